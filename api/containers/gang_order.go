package containers

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/sched"
	"ddocker/settings"
)

// rdmaDevices is the directory with the devices of InfiniBand and RoCE.
const rdmaDevices = "/dev/infiniband"

// nameMember gives the body of a gang's member its host name, which is also its alias on the user's networks.
func nameMember(top map[string]json.RawMessage, labels map[string]string) {
	if job, _ := (&request.Spec{Labels: labels}).Job(); job != nil && job.Gang != nil { // orderJob has the error
		top["Hostname"] = wire.Raw(ledger.MemberHostName(job.Name, job.Index-1))
	}
}

// orderGang completes the order of a gang's member. It refuses a gang that could never run.
func (a *Containers) orderGang(c *fleet.Call, spec *request.Spec, job *ledger.Job, o *Order) error {
	g, r := job.Gang, &o.Reserve
	if g.RDMA && !a.Who(c).Admin() && !ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings).Allows(settings.AllowRDMA) {
		return admission.Refused("--rdma", "", settings.AllowRDMA)
	}
	switch mode := spec.HostConfig.NetworkMode; {
	case mode == "host":
		g.Network, o.hostNetwork = ledger.GangHostNetwork, false
		r.Request.Ports = append(r.Request.Ports, sched.PortRequest{Proto: "tcp"})
	case mode == "" || mode == "default" || mode == "bridge":
		g.Network = ledger.GangOwnNetwork
	case g.Size > 1 && !slices.ContainsFunc(r.Endpoints, func(e ledger.Endpoint) bool { return len(e.Asked) == 0 }):
		return wire.Invalid("the members of job %s could not reach each other on network %s: leave out --network and --ip, or name a multi-host network%s",
			job.Name, mode, a.explainConfined(r.Networks))
	}
	if g.Network == ledger.GangOwnNetwork && len(spec.Networks()) > 0 {
		return wire.Invalid("job %s cannot be on the default network and another one: name only the other", job.Name)
	}
	if err := a.checkUntied(job, o); err != nil {
		return err
	}
	r.Job, r.Apart = job, false
	if refusal := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckGang(r) }); refusal != nil {
		return refusal
	}
	return o.writeGang(job)
}

// explainConfined returns the end of a sentence about the first of the networks that cannot spread, or "".
func (a *Containers) explainConfined(networks []string) string {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		for _, name := range networks {
			if o := l.Object(ledger.Network, name); o != nil && o.Span == nil {
				return fmt.Sprintf(" (network %s is limited to one host: %s)", name, o.WhyConfined())
			}
		}
		return ""
	})
}

// checkUntied refuses a gang whose members would all be tied to one host.
func (a *Containers) checkUntied(job *ledger.Job, o *Order) error {
	r := &o.Reserve
	why := a.explainConfined(r.Networks)
	if at := slices.IndexFunc(r.Volumes, func(name string) bool { return !slices.Contains(r.Caches, name) }); at >= 0 {
		name := cmp.Or(o.typedVolumes[r.Volumes[at]], r.Volumes[at])
		why = "volume " + name + " is on one host only: mount a directory that all hosts share, or " + adviseDataset(name)
	} else if r.Request.Host != "" {
		why = strings.TrimSuffix("it is tied to host "+r.Request.Host+": "+r.Request.HostReason, ": ")
	} else if why != "" {
		why = "it uses a single-host network" + why
	}
	if why == "" || job.Gang.Size == 1 {
		return nil
	}
	return &ledger.Refusal{Code: ledger.Invalid, Message: fmt.Sprintf("job %s needs %d hosts, but %s", job.Name, job.Gang.Size, why)}
}

// writeGang writes the gang's own network and the needs of RDMA into the body. The holder adds what depends on the
// members' places.
func (o *Order) writeGang(job *ledger.Job) error {
	var top map[string]json.RawMessage
	err := json.Unmarshal(o.body, &top)
	config, fault := fleet.ObjectIn(top, "HostConfig")
	if config == nil {
		config = map[string]json.RawMessage{}
	}
	if job.Gang.Network == ledger.GangOwnNetwork {
		config["NetworkMode"] = wire.Raw(ledger.JobNetwork(job.Name))
		delete(top, "NetworkingConfig")
	}
	if job.Gang.RDMA {
		var devices, limits []map[string]any
		err = errors.Join(err, request.DecodeField(config, "Devices", &devices), request.DecodeField(config, "Ulimits", &limits))
		config["Devices"] = wire.Raw(append(devices, map[string]any{"PathOnHost": rdmaDevices, "PathInContainer": rdmaDevices, "CgroupPermissions": "rwm"}))
		if !slices.ContainsFunc(limits, func(limit map[string]any) bool { return limit["Name"] == "memlock" }) {
			config["Ulimits"] = wire.Raw(append(limits, map[string]any{"Name": "memlock", "Soft": -1, "Hard": -1}))
		}
	}
	if err := errors.Join(err, fault); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	top["HostConfig"] = wire.Raw(config)
	o.body = wire.Raw(top)
	return nil
}
