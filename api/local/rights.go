package local

import (
	"encoding/json"
	"errors"

	"ddocker/api/admission"
	"ddocker/api/options"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// FindRefusedRights returns the gate's refusals of those powers over a host in a container's HostConfig that the overlay has not given.
func FindRefusedRights(g *admission.Gate, overlay *options.Overlay, hostConfig map[string]json.RawMessage) (refused []error, err error) {
	body, given := map[string]json.RawMessage{}, map[string]json.RawMessage{}
	if err := errors.Join(overlay.Apply(body), request.DecodeField(body, "HostConfig", &given)); err != nil {
		return nil, err
	}
	for _, key := range []string{"Privileged", "CapAdd", "Devices", "NetworkMode", "PidMode", "IpcMode", "UTSMode", "UsernsMode"} {
		if has := hostConfig[key]; has != nil && given[key] == nil {
			if err := g.AdmitFields(admission.HostRules(), "", wire.Raw(wire.Row{key: has})); err != nil {
				refused = append(refused, err)
			}
		}
	}
	return refused, nil
}

// admitFailover gives a failover the check of its owner's own restore. That covers the containers of older releases, which have no
// [ledger.Privileges]. An administrator may have granted rights with a container that was given away.
func (l *Local) admitFailover(p *ledger.Placement, body []byte) error {
	if !p.IsFailingOver() || !p.Given.IsZero() {
		return nil
	}
	g := l.gateFor(p.Owner)
	if g == nil {
		return nil
	}
	var create struct{ HostConfig wire.Row }
	overlay, err := options.Parse(g.Settings.Options)
	if err := errors.Join(err, json.Unmarshal(body, &create)); err != nil {
		return err
	}
	refused, err := FindRefusedRights(g, overlay, create.HostConfig)
	if len(refused) > 0 {
		return refused[0]
	}
	return err
}
