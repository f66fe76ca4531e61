package containers

import (
	"encoding/json"
	"net/http"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// update asks the holder to change the limits of a container. Higher limits need free room on that
// host.
func (a *Containers) update(w http.ResponseWriter, c *fleet.Call) {
	fields, err := wire.Receive(w, c.Request, wire.UpdateShape())
	if err == nil && fields == nil {
		err = wire.Invalid("read the request: it is no JSON object")
	}
	if err == nil {
		err = a.admitUpdate(c, fields)
	}
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	if t, ok := a.LocateSettled(w, c, c.Ref); ok {
		a.Send(w, c.WithBody(fields), t.Node, t.Container)
	}
}

// admitUpdate returns an error if only administrators may set one of the limits.
func (a *Containers) admitUpdate(c *fleet.Call, fields map[string]json.RawMessage) error {
	g := a.GateOf(c)
	if g == nil {
		return nil
	}
	return g.Admit(admission.Admission{Check: admission.Swap, Fields: admission.ResourceRules()}, "", wire.Raw(fields))
}
