package cluster

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

// reportTimeout bounds the wait until a host has reported a container that was just made there with plain docker.
const reportTimeout = 3 * time.Second

// chown gives things to another user. The answer has what was given, and warnings. A GET only checks.
func (a *Cluster) chown(w http.ResponseWriter, c *fleet.Call) error {
	command, err := a.readChown(c)
	if err != nil {
		return err
	}
	things, plan, err := a.planGift(c.Context(), command)
	if err != nil {
		return err
	}

	if expected := c.URL.Query().Get(protocol.QueryPaths); expected != "" && expected != plan.PathsDigest() {
		return wire.Refusef(http.StatusConflict, "nothing was given away, because a mounted path no longer leads where the plan said: repeat the command")
	}

	warnings := []string{}
	if c.Method == wire.Post {
		command.impacts = plans.Impacts(c.Caller.Name, plan.Effects...)
		if warnings, err = a.carryOutChown(c.Context(), command); err != nil {
			return err
		}
		warnings = append(warnings, slices.Concat(plan.Cautions(), a.warnOfPinned(c.Context(), command), ledger.See(a.Cfg.Log, warnOfHardLimits))...)
	}
	wire.Reply(w, http.StatusOK, protocol.Things{Things: a.thingRows(things, command.To), Warnings: warnings})
	return nil
}

// readChown returns the command that a request asks for.
func (a *Cluster) readChown(c *fleet.Call) (*chownPlan, error) {
	query := c.URL.Query()
	command := &chownPlan{}
	command.Chown = ledger.Chown{To: query.Get("to"), From: query.Get("from"), Kind: ledger.Kind(query.Get("kind")), Rename: wire.ParseBool(query.Get("rename"))}
	names, from := query["names"], command.From
	c.Audit.On(command.To)
	if len(names) == 0 && from == "" {
		return nil, wire.Invalid("name the containers, volumes, networks, images or datasets that should change owner, or name their current owner with --from")
	}
	if err := a.Cfg.Log.Read(c.Context()); err != nil {
		return nil, err
	}
	for _, user := range []string{command.To, from} {
		if err := a.checkKnown(user); err != nil && user != "" {
			return nil, err
		}
	}
	if len(names) == 0 {
		return command, nil
	}
	command.From, command.Found = "", map[string]ledger.Instance{}
	for _, name := range names {
		keys, err := a.keysOf(c, command, from, name)
		if err != nil {
			return nil, err
		}
		command.Keys = append(command.Keys, keys...)
	}
	return command, a.checkOwner(&command.Chown, from)
}

// checkOwner returns an error if one of the things that the command names is not the user's. Without a user, any
// owner will do.
func (a *Cluster) checkOwner(command *ledger.Chown, user string) error {
	if user == "" {
		return nil
	}
	has := map[string]bool{}
	for _, b := range ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []ledger.Belonging { return l.Belongings(user) }) {
		has[b.Key] = has[b.Key] || b.Kind == command.Kind
	}
	if slices.ContainsFunc(command.Keys, func(key string) bool { return !has[key] }) {
		return wire.Invalid("not every %s that you named belongs to %s, so nothing was changed: to give them away regardless of their owner, leave out --from", command.Kind, user)
	}
	return nil
}

// keysOf returns the ledger's keys for a name or an ID of the command's kind. It adds to the command what is found
// on a host. If from is a user, the name of a volume or dataset is that user's, and otherwise the caller's.
func (a *Cluster) keysOf(c *fleet.Call, command *chownPlan, from, ref string) ([]string, error) {
	ctx, typed := c.Context(), ref
	switch command.Kind {
	case ledger.KindContainer:
		key, err := a.containerKey(ctx, ref)
		if members := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Members(ref) }); wire.IsUnknown(err) && len(members) > 0 {
			var keys []string
			for _, p := range members {
				keys = append(keys, p.ID)
			}
			return keys, nil
		}
		return []string{key}, err
	case ledger.KindImage:
		_, _ = a.images.FindInLedger(c.Context(), ref) // restores archived code; imageKeys says what is wrong
		return a.imageKeys(a.images.ResolveHostPrefix(c, ref))
	case ledger.KindDataset:
		return a.datasetKeys(c, cmp.Or(from, c.Caller.Name), ref)
	case ledger.Volume:
		name := ledger.VolumeName(ref)
		if o := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.OwnVolume(from, name) }); o != nil && from != "" {
			return []string{o.Name}, nil
		}
		var err error
		if ref, err = a.objects.ResolveVolume(c, name); err != nil {
			return nil, err
		}
		if ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return l.VolumeRecord(ref).Is(ledger.Lost) }) {
			return []string{ref}, nil
		}
	case ledger.Network:
	default:
		return nil, nil // the ledger refuses the kind
	}
	f, err := a.objects.FindObject(ctx, command.Kind, ref)
	if err != nil {
		return nil, err
	}
	if from == "" {
		if err := a.objects.CheckUnambiguous(c, command.Kind, typed, f); err != nil {
			return nil, err
		}
	}
	if f.Object != nil {
		return []string{f.Object.Name}, nil
	}
	key, err := a.addUnmanaged(ctx, command, f)
	return []string{key}, err
}

func (a *Cluster) containerKey(ctx context.Context, ref string) (string, error) {
	t, refusal := a.Resolve(ctx, ref)
	lost := a.FindRecord(ref, ledger.Lost)
	if copies := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []ledger.Record { return l.LastCopiesNamed(ref) }); lost.Placement == nil && len(copies) > 0 {
		lost = copies[0]
	}
	if refusal != nil && refusal.Code == ledger.Unknown && lost.Placement != nil {
		return lost.Placement.ID, nil
	} else if refusal != nil {
		return "", refusal
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	reported := func(l *ledger.Ledger) bool {
		_, refusal := l.Resolve(t.Container)
		return refusal == nil
	}
	for t.Placement == nil && !ledger.See(a.Cfg.Log, reported) && clock.Sleep(ctx, reportTimeout/30) {
	}
	return t.Key(), nil
}

// imageKeys returns the name of an image, or all its names if ref is its ID or digest.
func (a *Cluster) imageKeys(ref string) (names []string, err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		found, refusal := l.FindImage(ref)
		switch i := l.Image(found.Name); {
		case refusal != nil:
			err = refusal
		case i != nil && i.ID == found.ID:
			names = []string{i.Name}
		case found.Name == "" && (strings.HasPrefix(found.ID, "sha256:"+strings.TrimPrefix(ref, "sha256:")) || strings.Contains(ref, "@")):
			names = l.ImageNames(found.ID)
		}
	})
	if err == nil && len(names) == 0 {
		err = wire.Invalid(`image %s has no name in the cluster, and only named images have owners: name it with "ddocker tag"`, ref)
	}
	return names, err
}
