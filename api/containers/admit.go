package containers

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// AdmitCreate returns an error if the caller may not use a field of the body. It replaces the
// names of other containers by their IDs, because another user's container may have the name by
// the time the engine looks it up. For the same reason, it refuses networks that do not exist.
func (a *Containers) AdmitCreate(c *fleet.Call, top map[string]json.RawMessage) error {
	if a.Who(c).Admin() {
		return nil
	}
	if err := a.Admits(c, admission.CreateRules(), top); err != nil {
		return err
	}
	var spec request.Spec
	if err := json.Unmarshal(wire.Raw(top), &spec); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	for _, ref := range spec.Networks() {
		switch _, err := a.objects.FindObject(c.Context(), ledger.Network, ref); {
		case wire.IsUnknown(err):
			return wire.Invalid("%s", err) // not a 404: docker would answer that by pulling the image
		case err != nil:
			return err
		}
	}
	return a.ownContainers(c, top)
}

// ownContainers replaces the names of other containers in the body by their IDs. It returns an
// error if one of them does not belong to the caller.
func (a *Containers) ownContainers(c *fleet.Call, top map[string]json.RawMessage) error {
	host, err := fleet.ObjectIn(top, "HostConfig")
	if err != nil {
		return err
	}
	for _, key := range []string{"NetworkMode", "IpcMode", "PidMode"} {
		mode, err := wire.StringField(host, key)
		if err != nil {
			return err
		}
		if ref, joins := strings.CutPrefix(mode, admission.ModeContainer); joins {
			id, err := a.OwnContainer(c, ref)
			if err != nil {
				return err
			}
			host[key] = wire.Raw(admission.ModeContainer + id)
		}
	}
	if err := a.OwnReferences(c, host, "VolumesFrom", false); err != nil {
		return err
	}
	if err := a.OwnReferences(c, host, "Links", true); err != nil {
		return err
	}
	if host != nil {
		top["HostConfig"] = wire.Raw(host)
	}
	networking, err := fleet.ObjectIn(top, "NetworkingConfig")
	if err != nil || networking == nil {
		return err
	}
	endpoints, err := fleet.ObjectIn(networking, "EndpointsConfig")
	if err != nil || endpoints == nil {
		return err
	}
	for network := range endpoints {
		if err := a.OwnLinks(c, endpoints, network, network); err != nil {
			return err
		}
	}
	networking["EndpointsConfig"] = wire.Raw(endpoints)
	top["NetworkingConfig"] = wire.Raw(networking)
	return nil
}

// usable returns an error if the container uses containers, networks or images that the
// caller may not use.
func (a *Containers) usable(c *fleet.Call, body map[string]json.RawMessage) error {
	if a.Who(c).Admin() {
		return nil
	}
	var spec request.Spec
	if err := json.Unmarshal(wire.Raw(body), &spec); err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	if spec.Image != "" {
		if err := a.images.CheckImage(c, spec.Image); err != nil {
			return err
		}
	}
	if err := a.usesMounted(c, &spec); err != nil {
		return err
	}
	for _, ref := range spec.Companions() {
		if _, err := a.FindOwn(c, ref); err != nil {
			return err
		}
	}
	for _, ref := range spec.Networks() {
		if err := a.objects.CheckObjectUse(c, ledger.Network, ref); err != nil {
			return adviseProjectName(err, ref, spec.Labels[wire.LabelProject])
		}
	}
	return nil
}

// adviseProjectName adds a way out to the refusal of another user's network, if compose has named that after the project.
func adviseProjectName(err error, ref, project string) error {
	refused, is := errors.AsType[*wire.StatusError](err)
	switch {
	case project == "" || !strings.HasPrefix(ref, project+"_"):
	case wire.IsUnknown(err): // it exists, but the caller may not see it
		return wire.Refusef(http.StatusConflict, "the name of network %s is taken: %s", ref, adviceProjectName)
	case is && refused.Status == http.StatusForbidden:
		return wire.Forbid(ledger.Sentencef("%s: %s", wire.SentenceOf(err), adviceProjectName))
	}
	return err
}
