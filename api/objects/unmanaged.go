package objects

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Only the engines know the networks and volumes that were created with plain docker. Several hosts may have one of the same
// name, and HOST/NAME selects among them.

func (a *Objects) isUnmanagedOn(kind ledger.Kind, name, node string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsUnmanagedOn(kind, name, node) })
}

// FindUnmanaged returns the unmanaged networks or volumes with a name or ID. For a host that does not answer, it goes by the
// volumes that the host has reported.
func (a *Objects) FindUnmanaged(ctx context.Context, kind ledger.Kind, ref string) (list []Found) {
	if !wire.Reference.MatchString(ref) && (kind != ledger.Network || !fleet.NetworkName(ref)) {
		return nil
	}
	for _, one := range a.Hosts.Each(ctx, pathOf(kind, ref), nil) {
		if kind == ledger.Volume && isUnanswered(one) {
			reported := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) ledger.Reported { return l.FindReportedVolume(one.ID, ref) })
			if reported != ledger.ReportedAbsent {
				list = append(list, Found{Node: one.ID, ID: ref, Name: ref, isPresumed: reported == ledger.ReportedUnknown})
			}
			continue
		}

		var is struct{ ID, Name string }
		if one.Err != nil || json.Unmarshal(one.Body, &is) != nil || !a.isUnmanagedOn(kind, is.Name, one.ID) {
			continue
		}
		if kind == ledger.Volume {
			is.ID = is.Name
		}
		list = append(list, Found{Node: one.ID, ID: is.ID, Name: is.Name})
	}
	return list
}

// HasUnmanagedVolume reports whether any host has an unmanaged volume of this name. It fails if the name sorts after the end of a
// silent host's full report. All such names count as taken, so a search for a free one would never end.
func (a *Objects) HasUnmanagedVolume(ctx context.Context, name string) (bool, error) {
	list := a.FindUnmanaged(ctx, ledger.Volume, name)
	for _, f := range list {
		if f.isPresumed {
			return false, wire.Refusef(http.StatusServiceUnavailable, `host %s does not answer, and has so many volumes without an owner `+
				`that %s may be one of them: try again when "ddocker nodes" shows the host as alive`, a.Hosts.Name(f.Node), name)
		}
	}
	return len(list) > 0, nil
}

// isUnanswered reports whether a host has said neither that it has an object, nor that it lacks it.
func isUnanswered(one fleet.Answer) bool {
	refused, ok := errors.AsType[*wire.StatusError](one.Err)
	return one.Err != nil && (!ok || refused.Status != http.StatusNotFound)
}

// askObject finds an object that the ledger does not know. If several hosts have one, it takes this node's, or refuses the name.
func (a *Objects) askObject(ctx context.Context, kind ledger.Kind, ref string) (Found, error) {
	if host, name := a.CutNode(ref); host != nil {
		return a.findOnHost(ctx, kind, host, name)
	}
	list := a.FindUnmanaged(ctx, kind, ref)
	at := slices.IndexFunc(list, func(f Found) bool { return f.Node == a.Cfg.Self })
	switch {
	case len(list) == 0:
		return Found{}, &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(kind, ref)}
	case len(list) == 1:
		return list[0], nil
	case at < 0:
		return Found{}, a.refuseAmbiguous(kind, ref, list)
	}
	list[at].IsAmbiguous = true
	return list[at], nil
}

// findOnHost finds HOST/NAME. The names of the cluster's volumes depend on the caller, so [fleet.Fleet.FindVolume] finds those.
func (a *Objects) findOnHost(ctx context.Context, kind ledger.Kind, host *ledger.Node, name string) (Found, error) {
	if f, err := a.lookUp(kind, name); kind == ledger.Network && f.Object != nil {
		if _, isThere := f.Object.Instance(host.Node); isThere {
			return f, err
		}
	}
	for _, f := range a.FindUnmanaged(ctx, kind, name) {
		if f.Node == host.Node {
			return f, nil
		}
	}
	ref := host.Name + "/" + name
	if err := a.checkAnswers(ctx, kind, ref, host.Node); err != nil {
		return Found{}, err
	}
	return Found{}, &ledger.Refusal{Code: ledger.Unknown, Message: noSuch(kind, ref)}
}

// CheckUnambiguous refuses an administrator's change of f if several hosts have something under the name that was typed. Other
// users can only mean their own, and so does compose if the cluster has the name.
func (a *Objects) CheckUnambiguous(c *fleet.Call, kind ledger.Kind, typed string, f Found) error {
	host, _ := a.CutNode(typed)
	isPredefined := kind == ledger.Network && slices.Contains(wire.Predefined, typed)
	if host != nil || isPredefined || !a.Who(c).Admin() || c.Expects.IsSet() || c.IsFromCompose() && f.Object != nil {
		return nil
	}
	choices := a.FindUnmanaged(c.Context(), kind, typed)
	if f.Object != nil { // a name such as db may begin the ID of another network
		choices = append(slices.DeleteFunc(choices, func(other Found) bool { return other.Name != typed }), f)
	}
	if len(choices) > 1 {
		return a.refuseAmbiguous(kind, typed, choices)
	}
	return nil
}

func (a *Objects) refuseAmbiguous(kind ledger.Kind, name string, choices []Found) error {
	var refs []string
	for _, f := range choices {
		if f.Object != nil && f.Object.Restored { // its private name, because it may be on the same host
			refs = append(refs, f.Object.Name)
		} else {
			refs = append(refs, a.Hosts.Name(f.Node)+"/"+name)
		}
	}
	slices.Sort(refs)
	return wire.Invalid("%s %s is ambiguous: write %s", kind, name, strings.Join(refs, " or "))
}

// admitRow reports whether lists show a row of a node's engine. It adds the host to the row of an unmanaged network or volume.
func (a *Objects) admitRow(kind ledger.Kind, r wire.Row, node string) bool {
	name, _ := wire.StringField(r, "Name")
	if !a.isUnmanagedOn(kind, name, node) {
		return !a.hidden(kind, name, node)
	}
	if kind == ledger.Volume || !slices.Contains(wire.Predefined, name) {
		a.markUnmanaged(r, node)
	}
	return true
}

func (a *Objects) markUnmanaged(r wire.Row, node string) {
	r["Ddocker"] = wire.Raw(protocol.ObjectFacts{Node: a.Hosts.Name(node), Unmanaged: true})
}

func isMarkedUnmanaged(r wire.Row) bool {
	var facts protocol.ObjectFacts
	return json.Unmarshal(r["Ddocker"], &facts) == nil && facts.Unmanaged
}

// ListUnmanagedVolumes returns HOST/NAME for the named volumes without an owner on the hosts that answer.
func (a *Objects) ListUnmanagedVolumes(ctx context.Context) (refs []string) {
	for _, one := range a.Hosts.Each(ctx, "/volumes", nil) {
		var list struct{ Volumes []struct{ Name string } }
		json.Unmarshal(one.Body, &list) // empty for a host that does not answer
		for _, v := range list.Volumes {
			if !engine.AnonymousName.MatchString(v.Name) && a.isUnmanagedOn(ledger.Volume, v.Name, one.ID) {
				refs = append(refs, one.Name+"/"+v.Name)
			}
		}
	}
	return refs
}

// RefreshNamesakes makes the hosts report their unmanaged volumes before the caller's next command. A host that misses
// this request reports them within a minute.
func (a *Objects) RefreshNamesakes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, clearTimeout)
	defer cancel()
	query := indexQuery(ledger.See(a.Cfg.Log, (*ledger.Ledger).Index))
	var asking sync.WaitGroup
	for _, host := range a.Hosts.All() {
		if a.Hosts.Answers(host.ID) {
			asking.Go(func() { a.Hosts.Do(ctx, wire.Post, host.ID, local.PathNamesakes, query) })
		}
	}
	asking.Wait()
}

// CheckVolumeMeant is [Objects.CheckUnambiguous] for the volume in the path of a call.
func (a *Objects) CheckVolumeMeant(c *fleet.Call) error {
	if c.Volume.Is(ledger.Lost) {
		return nil
	}
	_, typed, _ := strings.Cut(c.URL.Path, "/volumes/")
	_, rest, _ := strings.Cut(c.Row.Path, "{}")
	return a.CheckUnambiguous(c, ledger.Volume, strings.TrimSuffix(typed, rest), a.locate(c.Ref, c.Volume))
}

// qualifyShadowed lists a volume without an owner as HOST/NAME if its name means another volume to the caller. Scripts remove
// what a list names.
func (a *Objects) qualifyShadowed(c *fleet.Call, rows []wire.Row) {
	who := a.Who(c)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		names := who.VolumeNames(l)
		for _, r := range rows {
			var about protocol.ObjectFacts
			if json.Unmarshal(r["Ddocker"], &about) != nil || !about.Unmanaged {
				continue
			}
			if name, _ := wire.StringField(r, "Name"); l.FindVolume(names, ledger.VolumeName(name)) != name {
				r["Name"] = wire.Raw(about.Node + "/" + name)
			}
		}
	})
}
