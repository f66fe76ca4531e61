package objects

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A network on a silent machine is removed in the ledger, and its host removes it later. A volume is only given up: it stays
// under another name, see [ledger.Object.IsLeft].

// mustGiveUp reports whether the removal of a network or volume has to do without its engine, and may.
func (a *Objects) mustGiveUp(c *fleet.Call, f Found) (bool, error) {
	ctx, o := c.Context(), f.Object
	if o == nil || c.Expects.IsSet() || !ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return mayGiveUp(l, o) }) {
		return false, nil
	}

	isAbsent, err := a.ConfirmAbsent(ctx, f.Node)
	if err != nil {
		return false, err
	}
	return isAbsent || a.isOnlyLeftMounted(ctx, f), nil
}

// giveUpObject removes a network or volume that its engine cannot remove.
func (a *Objects) giveUpObject(w http.ResponseWriter, c *fleet.Call, f Found) error {
	ctx, o := c.Context(), f.Object
	f.Node = "" // no engine checks the users on that host, or removes its instance
	var err error
	if o.Kind == ledger.Volume {
		_, err = a.Decide(ctx, ledger.Command{ForgetVolume: &ledger.ForgetVolume{Name: o.Name, Owner: o.Owner, Present: true}})
	} else if err = a.checkRemoteUsers(f, a.findIdleHosts(ctx, f)); err == nil {
		err = a.undefine(context.WithoutCancel(ctx), c, f)
	}
	if err != nil {
		return a.CallVolumes(c).InRefusal(err)
	}
	if left := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.LeftVolume(o.Name) }); left != nil && o.Kind == ledger.Volume {
		wire.Warn(w.Header(), string("the files of volume "+left.Formerly+" are not deleted: they stay as volume "+left.Called()))
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// mayGiveUp reports whether nothing in the ledger keeps an object from being removed without its engine.
func mayGiveUp(l *ledger.Ledger, o *ledger.Object) bool {
	isFree := !o.Cache && !o.IsLeft() && o.Transfer == nil && len(l.UsersInService(o)) == 0
	return o.Kind == ledger.Network || isFree
}

// isOnlyLeftMounted reports whether a displaced container mounts a volume, and no other does. It must not keep the name taken.
func (a *Objects) isOnlyLeftMounted(ctx context.Context, f Found) bool {
	hasOldUsers := false // mayGiveUp has ruled out the others
	mayBe := func(l *ledger.Ledger) bool {
		hasOldUsers = len(l.UsersOf(f.Object)) > 0 || hasAbsentUser(l, f.Object)
		return hasOldUsers || slices.ContainsFunc(l.Records(ledger.Old|ledger.Stranded), func(r ledger.Record) bool { return slices.Contains(r.Past.Volumes, f.ID) })
	}
	if f.Object.Kind != ledger.Volume || !ledger.See(a.Cfg.Log, mayBe) {
		return false
	}
	var users []struct{ ID string }
	body, err := a.Hosts.Get(ctx, f.Node, wire.PathContainers, url.Values{"all": {"1"}, "filters": {wire.Filters{"volume": {f.ID}}.String()}})
	if err != nil || json.Unmarshal(body, &users) != nil {
		return false
	}
	displaced := ledger.See(a.Cfg.Log, (*ledger.Ledger).DisplacedIDs)
	return (hasOldUsers || len(users) > 0) && !slices.ContainsFunc(users, func(user struct{ ID string }) bool { return !displaced[user.ID] })
}

// inspectAbsent answers with a network on a silent machine, as the ledger knows it. Compose inspects a network before it removes it.
func (a *Objects) inspectAbsent(w http.ResponseWriter, c *fleet.Call, f Found) {
	r, containers := rowOf(f.Object), map[string]struct{ Name string }{}
	for _, p := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.UsersOf(f.Object) }) {
		if p.IsMade() && !a.Hosts.Answers(p.Node) {
			containers[p.Container] = struct{ Name string }{p.Name}
		}
	}
	r["Containers"] = wire.Raw(containers)
	a.addContainers(c, f, r)
	a.labelOwner(ledger.Network, r, nil)
	a.HideSettings(c, f.Object, r)
	a.hideContainers(c, r)
	a.AddOwner(r, f.Object)
	wire.Reply(w, http.StatusOK, r)
}

// describeAbsentVolume returns an engine's answer about a volume on a silent machine, as the ledger knows it.
func (a *Objects) describeAbsentVolume(f Found) *wire.Recorder {
	r := rowOf(f.Object)
	r["Status"] = wire.Raw(map[string]string{"Unreachable": "host " + a.Hosts.Name(f.Node) + " does not answer"})
	answer := &wire.Recorder{Headers: http.Header{}}
	wire.Reply(answer, http.StatusOK, r)
	return answer
}

// AdviseVolume returns the words that name the ways to the files of a volume whose host does not answer, or "".
func (a *Objects) AdviseVolume(name string) (words string) {
	view := a.View()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		o := l.Object(ledger.Volume, name)
		if o == nil {
			return
		}
		words = l.AdviseVolumeRestore(name)
		if mayGiveUp(l, o) && (a.IsMachineSilent(o.Home) || view.IsHung(l, o.Home)) {
			words += "; the files of volume " + name + ` can be used again when its host is back. To go on with an empty volume, run "ddocker volume rm ` +
				name + `" while the host is down, which deletes no files`
		}
	})
	return words
}

// hideFromCompose takes compose's labels from the row of a volume that has given its name up, and reports whether the filters
// then miss it.
func (a *Objects) hideFromCompose(c *fleet.Call, r wire.Row) (missed bool) {
	if !a.RowObject(ledger.Volume, r).IsLeft() {
		return false
	}
	r["Labels"] = wire.WithoutCompose(r["Labels"])
	f, _ := wire.ParseFilters(c.URL.Query().Get("filters")) // engines refuse what cannot be read
	return f.NamesCompose()
}
