package containers

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// inspectContainer answers as the container's engine does, but with the cluster's IDs of networks
// and the caller's names of volumes. It leaves out the cores and device rules that the cluster
// itself has set, and what the caller may not read.
func (a *Containers) inspectContainer(w http.ResponseWriter, c *fleet.Call) error {
	r, err := a.Read(c, c.Container.Target)
	switch {
	case err != nil:
		return err
	case r.Away != nil && !c.AcceptsAbsence():
		return r.Away.Refusal
	case r.Away != nil:
		r.Body = a.inspectAbsent(a.StatusOf(r.Facts), r.Away)
		w.Header().Set(protocol.HeaderWarning, url.PathEscape(r.Away.Says))
	case !json.Valid(r.Body):
		return wire.Refusef(http.StatusBadGateway, "the answer of host %s broke off: try again", a.Hosts.Name(r.Node))
	case string(wire.Field(r.Body, "State/Running")) == "true":
		a.lastInspections.note(r.Container, r.Placement, r.Body)
	default:
		a.lastInspections.forget(r.Container)
	}
	w.Header().Set("Content-Type", wire.TypeJSON)
	json.Unmarshal(wire.Field(r.Body, "State/Status"), &r.EngineState) // it stays empty
	w.Write(a.showInspection(c, a.StatusOf(r.Facts), r.Body))
	return nil
}

// showInspection returns an inspection, which must be valid JSON, as the caller sees it.
func (a *Containers) showInspection(c *fleet.Call, s status.Status, text []byte) []byte {
	t := s.Target
	if !c.Caller.Admin() { // first, while the label still says whose they are
		text = replaceForeignSecrets(text, t.Owner(), wire.Hidden)
	}
	text = editInspection(text, t.Placement, a.objects.ClientNetworkIDs(t.Node), a.CallVolumes(c))
	if p := t.Placement; p != nil && (p.Backup != nil || bytes.Contains(text, []byte(protocol.LabelBackup))) {
		text = showBackup(text, p)
	}
	text = showAccount(text, t.Placement)
	text = a.showData(text, t.Placement)
	text = showFailover(text, a.DescribeFailover(c, t.Placement))
	text = addAwayVolumes(text, a.describeAway(c, map[string]status.Status{t.Container: s})[t.Container])
	if s.Is(ledger.Old) {
		text = wire.Edit(text, "Config/Labels", wire.WithoutCompose)
	}
	if t.GivenTo != "" {
		text = showOwner(text, &ledger.Placement{Owner: t.GivenTo})
	}
	text = showMoveInInspection(text, s)
	text = showAddressInInspection(text, a.onlyAddress(t.Node))
	text = addOrigin(text, a.Hosts.Name(t.Node))
	return a.hideInInspection(c, s, text)
}

// editInspection returns an inspection, which must be valid JSON, as the client sees it.
func editInspection(text []byte, p *ledger.Placement, ids objects.NetworkIDs, names fleet.VolumeNames) []byte {
	for _, edit := range editsFor(p) {
		text = edit(text, p)
	}
	return names.InContainer(ids.InContainer(text))
}

// edit takes something out of an inspection that the cluster has put into the container.
type edit func(inspection []byte, p *ledger.Placement) []byte

// editsFor returns the edits that the inspection of a placement's container needs. P may be nil.
func editsFor(p *ledger.Placement) (edits []edit) {
	if p == nil {
		return nil
	}
	if p.Place().IsUnpinned() {
		edits = append(edits, hideSharedCores)
	}
	if len(p.Place().GPUs) > 0 {
		edits = append(edits, hideGrantRules, showGPUs)
	}
	if p.Request.Share() > 0 {
		edits = append(edits, showShare)
	}
	if len(p.Endpoints) > 0 {
		edits = append(edits, hideChosenAddresses)
	}
	if len(p.Was) > 0 {
		edits = append(edits, showImage)
	}
	if !p.Given.IsZero() {
		edits = append(edits, showOwner)
	}
	if p.IsRenamed() {
		edits = append(edits, showJob)
	}
	if p.Restart != "" {
		edits = append(edits, showRestartPolicy)
	}
	return edits
}

// hideSharedCores removes the cores that are left for a container without cores of its own. Its client
// did not ask for them, and would do so if it recreated the container from the inspection.
func hideSharedCores(inspection []byte, _ *ledger.Placement) []byte {
	return wire.Set(inspection, "HostConfig/CpusetCpus", "")
}

// hideGrantRules removes the device rules that came with the granted GPUs.
func hideGrantRules(inspection []byte, _ *ledger.Placement) []byte {
	return wire.Edit(inspection, "HostConfig/DeviceCgroupRules", func(value []byte) []byte {
		var rules []string
		json.Unmarshal(value, &rules) // null is an empty list
		if own := engine.WithoutGrantRules(rules); len(own) < len(rules) {
			return wire.Raw(own)
		}
		return value
	})
}

// showGPUs names the granted GPUs in place of their alias, and no driver. Users can read that, and can make
// another container from it.
func showGPUs(inspection []byte, p *ledger.Placement) []byte {
	uuids, aliased := p.Place().GPUs, false
	inspection = wire.Edit(inspection, "HostConfig/DeviceRequests/*", func(request []byte) []byte {
		var r engine.DeviceRequest
		if json.Unmarshal(request, &r) == nil && r.Driver == engine.DriverHook {
			return wire.Set(request, "Driver", "")
		} else if !engine.NamesAlias(r) {
			return request
		}
		aliased = true
		return wire.Set(wire.Set(request, "Driver", ""), "DeviceIDs", uuids)
	})
	if !aliased {
		return inspection
	}
	const visible = engine.VisibleDevices + "="
	return wire.EditString(inspection, "Config/Env/*", func(variable string) string {
		if strings.HasPrefix(variable, visible) {
			return visible + strings.Join(uuids, ",")
		}
		return variable
	})
}

// showShare shows the option that the engine never sees. Without it, a container that is made from the inspection would get a
// whole GPU.
func showShare(inspection []byte, p *ledger.Placement) []byte {
	var requests []engine.DeviceRequest
	json.Unmarshal(wire.Field(inspection, "HostConfig/DeviceRequests"), &requests) // NVIDIA's runtime needs none
	if len(requests) == 0 {
		requests = []engine.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}
	}
	requests[0].Options = map[string]string{protocol.OptionShare: protocol.FormatShare(p.Request.Share())}
	return wire.Set(inspection, "HostConfig/DeviceRequests", requests)
}

// showOwner names the present owner in the label, which never changes on the engine.
func showOwner(inspection []byte, p *ledger.Placement) []byte {
	return wire.Edit(inspection, "Config/Labels", func(labels []byte) []byte { return withOwnerLabel(labels, p.Owner) })
}

// showImage names the image that the user asked for, if the container was recreated with its files.
func showImage(inspection []byte, p *ledger.Placement) []byte {
	if !hasSavedFiles(wire.Field(inspection, "Config/Labels")) {
		return inspection
	}
	return wire.Set(inspection, "Config/Image", p.Image)
}

// hasSavedFiles reports whether these are the labels of a container that was recreated with its files.
// Its engine then shows an image without a name. Labels is valid JSON, or nil.
func hasSavedFiles(labels []byte) bool {
	return labels != nil && string(wire.Field(labels, engine.LabelFiles)) == `""`
}

// showRestartPolicy shows the policy that the ledger keeps while the engine must not start the container.
func showRestartPolicy(inspection []byte, p *ledger.Placement) []byte {
	return wire.Edit(inspection, "HostConfig/RestartPolicy", func(policy []byte) []byte {
		var has container.RestartPolicy
		if json.Unmarshal(policy, &has) != nil || has != engine.ParseRestart("") {
			return policy
		}
		kept := engine.ParseRestart(p.Restart)
		return wire.Set(wire.Set(policy, "Name", kept.Name), "MaximumRetryCount", kept.MaximumRetryCount)
	})
}
