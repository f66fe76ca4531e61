package local

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// A placement names only the volumes that its container has asked for by name. So the holder asks its engine what a container
// really mounts: also the volumes of other containers, and anonymous ones.

// volumes returns the names of the volumes in an inspection, or in the row of a list.
func (m *mounts) volumes() (names []string) {
	for _, one := range m.Mounts {
		if one.Type == "volume" && one.Name != "" { // the body of a create has no such name
			names = append(names, one.Name)
		}
	}
	return names
}

// anonymousVolumes returns those of them that the engine has named.
func (m *mounts) anonymousVolumes() []string {
	return slices.DeleteFunc(m.volumes(), func(name string) bool { return !engine.AnonymousName.MatchString(name) })
}

// listBorrowedMounts returns those volumes of an inspected container that belong to another user than the owner of p by now.
func (l *Local) listBorrowedMounts(ctx context.Context, p *ledger.Placement, has *mounts) (borrowed []ledger.Borrowed, err error) {
	var makers map[string]string
	if names := has.anonymousVolumes(); len(names) > 0 && ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) bool { return lg.HasGiven(l.Cfg.Self) }) {
		if makers, err = l.findMakers(ctx, names); err != nil {
			return nil, err
		}
	}
	for _, name := range has.volumes() {
		owner := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) string { return lg.VolumeOwner(l.Cfg.Self, name, makers[name]) })
		owner = cmp.Or(l.findOwnerAway(ctx, name, p), owner)
		if owner == "" || owner == p.Owner {
			continue
		}
		given := l.OptionVolumes(p.Owner)
		if !ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) bool { return given.Shares(lg, name) }) {
			borrowed = append(borrowed, ledger.Borrowed{Kind: ledger.Volume, Name: name, Owner: owner})
		}
	}
	return borrowed, nil
}

// findOwnerAway returns the other user whose volume a placeholder of p leads to, or "". The name may have gone to that user while
// this host was down.
func (l *Local) findOwnerAway(ctx context.Context, name string, p *ledger.Placement) string {
	o := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) *ledger.Object { return lg.Object(ledger.Volume, name) })
	if o == nil || o.Owner == p.Owner || o.Home == l.Cfg.Self || l.Files == nil {
		return ""
	}
	if isAway, _ := l.Files.IsPlaceholder(ctx, name); !isAway { // after an error, no copy reads the volume either
		return ""
	}
	return o.Owner
}

// admitVolumes returns an error if the owner of s would reach another user's volume through one of the containers.
func (l *Local) admitVolumes(ctx context.Context, s *subject, containers ...string) error {
	if s.p == nil || l.gateFor(s.p.Owner) == nil {
		return nil
	}
	for _, container := range containers {
		var has mounts
		if err := l.Inspect(ctx, url.PathEscape(container), &has); err != nil {
			return err
		}
		borrowed, err := l.listBorrowedMounts(ctx, s.p, &has)
		if err := cmp.Or(err, l.refuseBorrowed(s, borrowed)); err != nil {
			return err
		}
	}
	return nil
}

// admitEntry returns an error if no new process or session may enter a container, because a volume has changed its owner
// since the start.
func (l *Local) admitEntry(ctx context.Context, container string) error {
	s, err := l.findSubject(ctx, container)
	if err != nil {
		return err
	}
	return l.admitVolumes(ctx, s, container)
}

// findMakers returns the owners of anonymous volumes, by name: that of the oldest container that mounts each. It asks for the
// volumes with these names, or without names for all.
func (l *Local) findMakers(ctx context.Context, names []string) (map[string]string, error) {
	query := url.Values{"all": {"1"}}
	if len(names) > 0 {
		query.Set("filters", wire.Filters{"volume": names}.String())
	}
	var list []struct {
		mounts
		ID      string
		Created int64
	}
	if err := l.readEngine(ctx, wire.PathContainers+"?"+query.Encode(), "its containers", &list); err != nil {
		return nil, err
	}
	owners, oldest := map[string]string{}, map[string]time.Time{}
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		for _, c := range list { // newest first
			owner, created := lg.UnmanagedOwners()[c.ID], time.Unix(c.Created, 0)
			if p := lg.PlacementOf(c.ID); p != nil {
				owner, created = p.Owner, p.Created // also if it was recreated since
			}
			for _, name := range c.anonymousVolumes() {
				if at, seen := oldest[name]; !seen || !created.After(at) {
					owners[name], oldest[name] = owner, created
				}
			}
		}
	})
	if len(names) > 0 {
		maps.DeleteFunc(owners, func(name, _ string) bool { return !slices.Contains(names, name) })
	}
	return owners, nil
}

// watchAnonymous is called before containers are removed, with names as for findMakers. The caller must call keep after the
// removal: the volumes then stay with their owners.
func (l *Local) watchAnonymous(ctx context.Context, names []string) (keep func() error) {
	before, err := l.findMakers(ctx, names)
	maps.DeleteFunc(before, func(_, owner string) bool { return owner == "" })
	return func() error {
		if len(before) == 0 {
			return err
		}
		now, err := l.findMakers(ctx, names)
		maps.DeleteFunc(before, func(name, owner string) bool { return now[name] == owner })
		if err != nil || len(before) == 0 {
			return err
		}
		return l.Cfg.Node.KeepAnonymous(ctx, before)
	}
}

// FindHeir returns who gets the anonymous volumes that a removed container leaves. Those of a container that an administrator has
// made for an account get no owner, or the administrator's prune would take them.
func FindHeir(l *ledger.Ledger, t ledger.Target) string {
	if t.Placement.AccountName() != "" && l.RoleOf(t.Owner()) == ledger.Admin {
		return ""
	}
	return t.Owner()
}

// watchVolumes is watchAnonymous for all volumes that only one container leads to. Request is the container's removal. If one
// of its anonymous volumes was given to another user, the request is changed to keep them.
func (l *Local) watchVolumes(ctx context.Context, container string, request *url.URL) (keep func() error) {
	query := request.Query()
	remove := wire.ParseBool(query.Get("v"))
	var t ledger.Target
	displaced, hasHeir := false, false
	l.Cfg.Log.View(func(lg *ledger.Ledger) {
		t, _ = lg.Resolve(container)
		displaced, hasHeir = lg.IsDisplaced(container), FindHeir(lg, t) != ""
	})
	var has mounts
	if displaced || remove || hasHeir {
		if err := l.Inspect(ctx, container, &has); err != nil {
			return func() error { return err }
		}
	}
	isOthers := func(name string) bool {
		return ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) string { return lg.VolumeOwner(l.Cfg.Self, name, t.Owner()) }) != t.Owner()
	}
	if slices.ContainsFunc(has.anonymousVolumes(), isOthers) {
		query.Del("v")
		request.RawQuery = query.Encode()
	}
	keepAnonymous := func() error { return nil }
	if names := has.anonymousVolumes(); len(names) > 0 {
		keepAnonymous = l.watchAnonymous(ctx, names)
	}
	old := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) map[string]string { return lg.OldVolumes(t, has.volumes()) })
	return func() error {
		err := keepAnonymous()
		for name, whose := range old {
			var failed error
			if remove && whose == t.Owner() {
				failed = l.Cfg.Node.RemoveOldVolume(ctx, name)
			} else {
				failed = l.Cfg.Node.KeepOldVolume(ctx, name, whose)
			}
			err = errors.Join(err, failed)
		}
		return err
	}
}

// readEngine reads the engine's answer about something. If the engine does not know the thing, it leaves into as it is.
func (l *Local) readEngine(ctx context.Context, path, about string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, mountsTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, wire.Get, "http://ddocker"+path, nil)
	if err != nil {
		return err
	}
	resp, err := l.Engine.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("ask the Docker Engine of %s about %s: %w", l.Cfg.Name, about, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("ask the Docker Engine of %s about %s: %s", l.Cfg.Name, about, wire.ReadError(resp))
	}
	return json.NewDecoder(http.MaxBytesReader(nil, resp.Body, wire.MaxAnswer)).Decode(into)
}
