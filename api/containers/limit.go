package containers

import (
	"encoding/json"
	"net/http"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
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
