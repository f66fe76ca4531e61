package containers

import (
	"encoding/json"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Of another user's container, lists and inspections tell who runs what: its name, image, command, state, resources and
// addresses. A reader of a shared job gets the rest too, but no values that may be passwords.

var (
	mountOutline    = wire.Outline{}.With("Type Name")
	networksOutline = wire.Outline{"*": wire.Outline{}.With(
		"NetworkID EndpointID Gateway IPAddress IPPrefixLen IPv6Gateway GlobalIPv6Address GlobalIPv6PrefixLen MacAddress")}

	rowOutline = wire.Outline{
		"Mounts": mountOutline, "HostConfig": wire.Outline{}.With("NetworkMode"), "NetworkSettings": {"Networks": networksOutline},
	}.With("Id Names Image ImageID Command Created Ports SizeRw SizeRootFs Labels State Status Health Ddocker")

	inspectionOutline = wire.Outline{
		"State": wire.Outline{"Health": wire.Outline{}.With("Status FailingStreak")}.With(
			"Status Running Paused Restarting OOMKilled Dead Pid ExitCode Error StartedAt FinishedAt"),
		"Config": wire.Outline{}.With("Image Entrypoint Cmd Env Labels Tty OpenStdin ExposedPorts"),
		"HostConfig": wire.Outline{}.With(
			"NanoCpus CpuQuota CpuPeriod CpusetCpus Memory ShmSize DeviceRequests Runtime NetworkMode PortBindings RestartPolicy AutoRemove"),
		"NetworkSettings": wire.Outline{"Networks": networksOutline}.With("Ports IPAddress"),
		"Mounts":          mountOutline,
	}.With("Id Name Created Path Args Image RestartCount Driver Platform SizeRw SizeRootFs Ddocker")
)

// recordVariables are the cluster's own variables from which a [protocol.Record] is made, and a member's place in its sweep.
var recordVariables = slices.Concat(
	[]string{protocol.VariableAttempt, protocol.VariableCommit, protocol.VariableDirty, protocol.VariablePackages}, protocol.PlaceVariables())

// hideInInspection returns an inspection without what the caller may not read.
func (a *Containers) hideInInspection(c *fleet.Call, s status.Status, inspection []byte) []byte {
	switch {
	case c.Caller.Manages(s.Owner()):
		return inspection
	case a.ReadsContainer(c, s.Target):
		return hideValues(inspection)
	}

	inspection = wire.Set(inspectionOutline.Of(inspection), "Config/Env", []string{})
	inspection = wire.Edit(inspection, "Config/Labels", func(labels []byte) []byte { return wire.PublicLabels(labels) })
	if isByEngine := s.Reach == status.Up && s.Phase != status.Lost; isByEngine {
		inspection = wire.EditString(inspection, "State/Error", status.HideReason)
	}
	return inspection
}

// hideValues hides the values of variables and of drivers' options, and the output of health checks, which may repeat them.
func hideValues(inspection []byte) []byte {
	for _, path := range []string{"State/Health/Log/*/Output", "HostConfig/LogConfig/Config/*", "HostConfig/Mounts/*/VolumeOptions/DriverConfig/Options/*"} {
		inspection = wire.Set(inspection, path, wire.Hidden)
	}
	return wire.EditString(inspection, "Config/Env/*", func(variable string) string {
		if name, _, _ := strings.Cut(variable, "="); slices.Contains(recordVariables, name) {
			return variable
		}
		if submission := protocol.FindSubmission([]string{variable}); submission != nil {
			submission.HideValues()
			return submission.Variable()
		}
		return protocol.HideValue(variable)
	})
}

// replaceForeignSecrets returns an engine's inspection with another value for each secret of a former owner.
func replaceForeignSecrets(inspection []byte, owner, value string) []byte {
	var config engine.Secrets
	_ = json.Unmarshal(wire.Field(inspection, "Config"), &config) // then it has no variables either
	if !config.AreForeignTo(owner) {
		return inspection
	}

	inspection = wire.Set(inspection, "State/Health/Log/*/Output", wire.Hidden)
	return wire.Set(inspection, "Config/Env", config.Replace(value))
}

// readsRow reports whether the caller may read the contents of a listed container.
func (a *Containers) readsRow(c *fleet.Call, r containerRow) bool {
	return c.Caller.Manages(r.Owner) || ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool {
		return c.Caller.Reads(l.ContentsOf(ledger.Target{Placement: l.PlacementOf(r.id)}))
	})
}

// HideInRows returns rows without what the caller may not read, and without those that pass the filters only because of that.
func (a *Containers) HideInRows(c *fleet.Call, rows []containerRow, f wire.Filters) []containerRow {
	kept := rows[:0]
	for _, r := range rows {
		if !a.readsRow(c, r) {
			r.Data = wire.Edit(rowOutline.Of(r.Data), "Labels", func(labels []byte) []byte { return wire.PublicLabels(labels) })
			r.Data = wire.Edit(r.Data, "Ddocker", func(extra []byte) []byte {
				return wire.Set(wire.EditString(extra, "Why", status.HideReason), "Backup/Lacks", nil)
			})
			if !f.MatchLabels(wire.Field(r.Data, "Labels")) {
				continue
			}
		}
		kept = append(kept, r)
	}
	return kept
}
