package containers

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// maxPrivileges is the size of the largest [ledger.Privileges] as JSON, in bytes.
const maxPrivileges = 64 << 10

// recordPrivileges adds to an order what its body, as the client has sent it, needs of the settings.
func (a *Containers) recordPrivileges(c *fleet.Call, o *Order, body map[string]json.RawMessage) error {
	r, s := &o.Reserve, ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	asked := admission.ListPrivileges(body)
	if asked.User = a.findRecreatedUser(c, r.Name); asked.User != "" {
		gate := admission.Gate{User: asked.User, Settings: s}
		if err := gate.AdmitFields(admission.CreateRules(), "", wire.Raw(body)); err != nil {
			return wire.Forbidden(`the rules for %s hold when you recreate that user's container, unless you take it over with "ddocker chown": %s`, asked.User, err)
		}
		_, name, _ := strings.Cut(r.Name, "_")
		o.warnings = append(o.warnings, fmt.Sprintf(`the new container belongs to you: give it back with "ddocker chown %s container %s"`, asked.User, name))
	}
	if r.Job != nil && r.Job.Gang != nil && r.Job.Gang.RDMA {
		asked.Words = append(asked.Words, settings.AllowRDMA)
	}
	if len(asked.Paths) > 0 {
		shared, err := a.Local.SharedRequest(s, r.Owner)
		if err != nil {
			return err
		}
		given := append(shared.Sources(), a.Cfg.Socket) // the holder decides about these
		asked.Paths = slices.DeleteFunc(asked.Paths, func(path string) bool { return slices.Contains(given, path) })
	}
	if asked.User == "" && a.Who(c).Admin() {
		var err error
		if asked.Approved, err = a.approveBorrowed(c, r.Name, body); err != nil {
			return err
		}
	}
	if len(wire.Raw(asked)) > maxPrivileges {
		return wire.Invalid("the container's host paths, devices and other privileges take more than %d KiB: name fewer, or mount a parent directory", maxPrivileges>>10)
	}
	r.Privileges = asked
	return nil
}

// approveBorrowed checks the containers whose mounts an administrator's new container takes, by --volumes-from or in a recreate.
// It returns their present real paths, as far as a user could redirect them later.
func (a *Containers) approveBorrowed(c *fleet.Call, name string, body map[string]json.RawMessage) (ledger.Approval, error) {
	var host struct{ VolumesFrom []string }
	if err := request.DecodeField(body, "HostConfig", &host); err != nil {
		return nil, err
	}

	approved := ledger.Approval{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if short := recreatedID(name); short != "" {
			old, _ := l.Resolve(short) // an unknown container has no approval
			maps.Copy(approved, l.ApprovalOf(ledger.KindContainer, old.Key()))
		}
	})
	for _, from := range host.VolumesFrom {
		ref, _, _ := strings.Cut(from, ":")
		lender, unknown := a.Resolve(c.Context(), ref)
		if unknown != nil || lender.Owner() == "" {
			continue
		}
		held, err := a.CheckUse(c.Context(), lender, ledger.OnCopy)
		if err != nil {
			return nil, err
		}
		maps.Copy(approved, held)
	}

	if len(approved) == 0 {
		return nil, nil
	}
	return approved, nil
}

// findRecreatedUser returns the ordinary user whose container an administrator's compose recreates under this name, or "".
// That user has chosen the image, and can change the links in the mounted paths.
func (a *Containers) findRecreatedUser(c *fleet.Call, name string) string {
	short := recreatedID(name)
	if short == "" || !a.Who(c).Admin() {
		return ""
	}
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string {
		if old, _ := l.Resolve(short); old.Placement != nil && !fleet.Common(l, old.Placement.RulesUser()) {
			return old.Placement.RulesUser()
		}
		return ""
	})
}
