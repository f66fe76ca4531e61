package objects

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// IdentifyObject returns the network or volume that a request names, so that the caller's right to it
// can be checked.
func (a *Objects) IdentifyObject(ctx context.Context, kind ledger.Kind, ref string) (fleet.Thing, error) {
	if kind == ledger.Volume {
		v, err := a.FindVolumeRecord(ctx, ref)
		if err != nil {
			return fleet.Thing{}, err
		}
		return a.IdentifyVolume(ctx, ref, v)
	}
	f, err := a.FindObject(ctx, kind, ref)
	t := identify(kind, ref, f.Object)
	t.Free = f.Object == nil && slices.Contains(wire.Predefined, ref)
	return t, err
}

// IdentifyVolume is [Objects.IdentifyObject] for a volume that has been found.
func (a *Objects) IdentifyVolume(ctx context.Context, name string, v ledger.VolumeRecord) (fleet.Thing, error) {
	t := identify(ledger.Volume, name, v.Object)
	if !v.Is(ledger.Unmanaged) {
		return t, nil
	}
	owner, err := a.ownerOfVolume(ctx, a.locate(name, v))
	t.Owners, t.Identity = []string{owner}, fleet.UnmanagedIdentity
	return t, err
}

// identify returns what the ledger knows about the rights to a network or volume. O may be nil.
func identify(kind ledger.Kind, ref string, o *ledger.Object) fleet.Thing {
	t := fleet.Thing{Name: string(kind) + " " + ref, Unknown: &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(kind, ref)}}
	if o != nil {
		t.Name, t.Owners, t.Identity = string(kind)+" "+o.Name, []string{o.Owner}, o.Identity()
	}
	return t
}

// CheckObjectUse refuses the use of a network or volume that belongs to someone else. An unknown one is
// allowed.
func (a *Objects) CheckObjectUse(c *fleet.Call, kind ledger.Kind, ref string) error {
	t, err := a.IdentifyObject(c.Context(), kind, ref)
	if wire.IsUnknown(err) {
		return nil // a volume is then created, and an unknown network is refused by the engine
	}
	if err != nil {
		return err
	}
	if err := a.May(c, fleet.Owns, &t); !wire.IsUnknown(err) || kind == ledger.Network {
		return err
	}
	return &wire.StatusError{Status: http.StatusConflict, Message: "the name of " + t.Name + " is taken: choose another name"}
}

// RowObject returns the ledger's object for a row of a list, or nil if the cluster did not create
// it.
func (a *Objects) RowObject(kind ledger.Kind, r wire.Row) (o *ledger.Object) {
	var name string
	json.Unmarshal(r["Name"], &name) // an empty name matches no object
	if isMarkedUnmanaged(r) {
		return nil
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) { o = l.Object(kind, name) })
	return o
}

// AddOwner adds the object's owner and hosts to a row, under the key "Ddocker". It does nothing if
// o is nil.
func (a *Objects) AddOwner(r wire.Row, o *ledger.Object) {
	if o != nil {
		r["Ddocker"] = wire.Raw(a.factsOf(o))
	}
}

func (a *Objects) factsOf(o *ledger.Object) protocol.ObjectFacts {
	about := protocol.ObjectFacts{Node: a.Hosts.Name(o.Home), Owner: o.Owner, Confined: o.WhyConfined()}
	if o.Kind == ledger.Network {
		about.Hosts = ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []string { return l.HostNamesOf(o) })
	}
	if b := o.Backup; b != nil {
		about.Backup = &protocol.Backup{Every: request.FormatBackup(b.Every)}
		if c := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Copy { return l.CopyOf(o) }); c != nil {
			about.Backup.At = c.At
		}
		if b.Failure != nil {
			about.Backup.Failing = b.Failure.Since
		}
	}
	return about
}

// takeOwnerFilter returns the call of a list without the filters for owners, and these.
func takeOwnerFilter(c *fleet.Call) (*fleet.Call, wire.OwnerFilter) {
	query := c.URL.Query()
	f, err := wire.ParseFilters(query.Get("filters"))
	if err != nil || !f.NamesOwner() {
		return c, nil // engines refuse what cannot be read
	}
	owners := f.TakeOwner()
	query.Set("filters", f.String())
	return c.WithQuery(query), owners
}

// labelOwner puts the owner among the labels of a row or an inspection, where docker's templates can read it. It reports
// whether the owner passes the filter.
func (a *Objects) labelOwner(kind ledger.Kind, r wire.Row, owners wire.OwnerFilter) bool {
	var labels map[string]string
	json.Unmarshal(r["Labels"], &labels) // none, if it fails
	owner := ""
	if o := a.RowObject(kind, r); o != nil {
		owner = o.Owner
	}
	if labels[protocol.LabelOwner] != owner {
		r["Labels"] = wire.Raw(wire.WithOwner(labels, owner))
	}
	return owners.Matches(owner)
}

// MaySeeObject reports whether the caller may see the network or volume of a row.
func (a *Objects) MaySeeObject(c *fleet.Call, kind ledger.Kind, r wire.Row) bool {
	var name string
	json.Unmarshal(r["Name"], &name) // an empty name matches no object
	if kind == ledger.Network && slices.Contains(wire.Predefined, name) {
		return true
	}
	owner := a.OwnerOfObject(kind, name)
	if isMarkedUnmanaged(r) {
		// Users and compose would take a namesake for their own, and their rm of that name would hit their own.
		if owner != "" && (c.IsFromCompose() || !a.Who(c).Admin()) {
			return false
		}
		owner = ""
	}
	return a.Visibility(c)(owner)
}

// HideSettings hides the labels and the driver's options, which may have a password, in the row of a network or volume that is
// not the caller's. O is nil if the thing has no owner.
func (a *Objects) HideSettings(c *fleet.Call, o *ledger.Object, r wire.Row) (isHidden bool) {
	name, _ := wire.StringField(r, "Name") // engines write a string
	isPredefined := r["Id"] != nil && slices.Contains(wire.Predefined, name)
	if isPredefined || c.Caller.Manages(cmp.Or(o, &ledger.Object{}).Owner) {
		return false
	}

	r["Labels"] = wire.PublicLabels(r["Labels"])
	for key, path := range map[string]string{"Options": "*", "IPAM": "Options/*"} {
		if r[key] != nil {
			r[key] = wire.Set(r[key], path, wire.Hidden)
		}
	}
	return true
}

// showsRow is [Objects.HideSettings] for the row of a list. It reports whether the row still passes the filters.
func (a *Objects) showsRow(c *fleet.Call, o *ledger.Object, r wire.Row) bool {
	if !a.HideSettings(c, o, r) {
		return true
	}
	f, _ := wire.ParseFilters(c.URL.Query().Get("filters")) // engines refuse what cannot be read
	return f.MatchLabels(r["Labels"])
}

// hideContainers removes the containers that the caller may not see from a network's row.
func (a *Objects) hideContainers(c *fleet.Call, r wire.Row) {
	if !a.OnlyOwn(c) || r["Containers"] == nil {
		return
	}
	var all wire.Row
	json.Unmarshal(r["Containers"], &all) // if it is not an object, no container is shown
	sees := a.Visibility(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		maps.DeleteFunc(all, func(id string, _ json.RawMessage) bool { return !fleet.SeesContainer(l, sees, id) })
	})
	r["Containers"] = wire.Raw(all)
}

// warnOfOwner warns if the body of a create names another owner in the label that lists overwrite.
func (a *Objects) warnOfOwner(w http.ResponseWriter, c *fleet.Call, body map[string]json.RawMessage) {
	if owner := wire.Label(body["Labels"], protocol.LabelOwner); owner != "" && owner != a.Who(c).Name {
		wire.Warn(w.Header(), `the label ddocker.owner is ignored: an administrator can change the owner with "ddocker chown"`)
	}
}
