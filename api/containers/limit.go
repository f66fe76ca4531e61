package containers

import (
	"encoding/json"
	"net/http"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// update asks the holder to change the limits of a container. Higher limits need free capacity on that
// host.
func (a *Containers) update(w http.ResponseWriter, c *fleet.Call) error {
	fields, err := wire.Receive(w, c.Request, wire.UpdateShape())
	if err == nil && fields == nil {
		err = wire.Invalid("read the request: it is not a JSON object")
	}
	if err == nil {
		err = a.admitUpdate(c, fields)
	}
	if err != nil {
		return err
	}
	t, err := a.ReachSettled(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	var policy struct{ Name string }
	if json.Unmarshal(fields["RestartPolicy"], &policy) == nil && policy.Name != "" && t.Placement != nil && t.Placement.Backup != nil {
		w = &local.AfterSuccess{ResponseWriter: w, Then: func() error { return a.renewCopy(c, t.Placement) }}
	}
	a.Send(w, c.WithBody(fields), t.Node, t.Container)
	return nil
}

// renewCopy asks for a new copy of a container whose restart policy has changed: a restore gets the policy of the copy.
func (a *Containers) renewCopy(c *fleet.Call, p *ledger.Placement) error {
	if _, err := a.Decide(c.Context(), ledger.Command{SetBackup: &ledger.SetBackup{Placement: p.ID, Now: true}}); err != nil {
		a.Log.Warn("the backup of a container keeps the old restart policy until it is renewed", "container", p.Name, "err", err)
	}
	return nil
}

// admitUpdate returns an error if only administrators may set one of the limits.
func (a *Containers) admitUpdate(c *fleet.Call, fields map[string]json.RawMessage) error {
	g := a.GateOf(c)
	if g == nil {
		return nil
	}
	return g.Admit(admission.Admission{Check: admission.Swap, Fields: admission.ResourceRules()}, "", wire.Raw(fields))
}

// The least that engines accept.
const (
	leastMemory   = settings.LeastMemory
	leastNanoCPUs = 1e7
)

// ReadSize checks a new size for an existing container. It returns the request of the type, if one is named, with the size's GPUs.
func (a *Containers) ReadSize(typeName string, size protocol.Size) (kind string, r sched.Request, err error) {
	var spec request.Spec
	if typeName != "" {
		spec.Labels = map[string]string{protocol.LabelType: typeName}
	}
	for _, g := range size.GPUs {
		if g.Count != 0 || len(g.Devices) > 0 || g.Options[protocol.OptionShare] != "" {
			spec.HostConfig.DeviceRequests = append(spec.HostConfig.DeviceRequests, request.DeviceRequest{Count: g.Count, DeviceIDs: g.Devices, Options: g.Options, Capabilities: [][]string{{"gpu"}}})
		}
	}
	kind, r, err = spec.Request(ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings))
	if err == nil {
		err = a.FindGPUs(&r)
	}
	switch {
	case err != nil:
		return "", r, wire.Invalid("%s", err)
	case size.Memory != nil && *size.Memory != 0 && *size.Memory < leastMemory:
		return "", r, wire.Invalid("a container needs at least 6MB of memory: write a size such as 16g, or 0 for no limit")
	case size.NanoCPUs != nil && *size.NanoCPUs != 0 && *size.NanoCPUs < leastNanoCPUs:
		return "", r, wire.Invalid("a container needs at least 0.01 cores: write a number such as 4, or 0 for no limit")
	case len(size.GPUs) > 0 && len(spec.HostConfig.DeviceRequests) == 0:
		r.GPUs = nil // also those of the type
	}
	return kind, r, nil
}
