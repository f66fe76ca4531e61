package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/host"
)

// Two kinds of volumes can only be reached through their container: anonymous ones, and those of a displaced container, whose
// names have gone to its successor's. When the container goes, they become ordinary volumes of their owner.

// KeepAnonymous records the owners of anonymous volumes, by the volumes' names. It skips those that the engine has removed.
func (n *Objects) KeepAnonymous(ctx context.Context, owners map[string]string) error {
	has, err := n.Cfg.Engine.Volumes(ctx)
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		if has[name] != "" && n.Object(ledger.Volume, name) == nil {
			err = errors.Join(err, n.giveVolume(name, owners[name]))
		}
	}
	return err
}

// giveVolume records a volume of this engine that the ledger does not have as the owner's.
func (n *Objects) giveVolume(name, owner string) error {
	found := map[string]ledger.Instance{name: {Node: n.Cfg.ID, ID: name}}
	_, err := n.Record(ledger.Command{Chown: &ledger.Chown{To: owner, Kind: ledger.Volume, Keys: []string{name}, Found: found, Rename: true}})
	return err
}

// KeepOldVolume gives a volume of a displaced container that is gone a name of its own, unless it has one.
func (n *Objects) KeepOldVolume(ctx context.Context, name, owner string) error {
	if o := n.Object(ledger.Volume, name); o.IsLeft() && o.Home == n.Cfg.ID {
		return nil
	}
	if err := n.Preparing.Acquire(ctx); err != nil {
		return err
	}
	defer n.Preparing.Release()
	return n.renameVolume(ctx, name, owner)
}

// RemoveOldVolume removes a volume of a displaced container that is gone, as "volume rm" would: together with its backup, and
// not while a container on another host mounts it.
func (n *Objects) RemoveOldVolume(ctx context.Context, name string) error {
	if err := n.Preparing.Acquire(ctx); err != nil { // a reconciliation would take it for a removal with plain docker
		return err
	}
	defer n.Preparing.Release()
	o := n.Object(ledger.Volume, name)
	hasFiles := o.IsLeft() && o.Home == n.Cfg.ID
	if hasFiles && o.Filled && len(ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.UsersOf(o) })) > 0 {
		return nil
	}
	removed, err := n.Cfg.Engine.RemoveVolume(ctx, name)
	if !removed || !hasFiles {
		return err
	}
	_, err = n.Record(ledger.Command{Undefine: &ledger.Undefine{Kind: ledger.Volume, Name: name, ID: o.ID, Index: o.Index, Done: []string{n.Cfg.ID}}})
	return ledger.ExceptRefusal(err)
}

// supersededHere returns the old volumes that this engine may have: see [ledger.Ledger.SupersededVolumes].
func (n *Objects) supersededHere() (list []objectHere) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if len(l.Remnants(n.Cfg.ID)) > 0 { // a move may have left a newer volume of such a name
			return
		}
		for _, lost := range l.SupersededVolumes(n.Cfg.ID) {
			list = append(list, objectHere{Object: &lost.Object})
		}
	})
	return list
}

// settleOldVolume is KeepOldVolume for a volume that no removal has renamed. It waits a while, because a user's removal may be
// under way that takes the volume along. The caller must hold Preparing.
func (n *Objects) settleOldVolume(ctx context.Context, o *ledger.Object) {
	unused, err := n.Cfg.Files.IsVolumeUnused(ctx, o.Name)
	switch since, seen := n.nameless[versionOf(o)]; {
	case !unused:
		delete(n.nameless, versionOf(o))
	case !seen:
		n.nameless[versionOf(o)] = time.Now()
	case time.Since(since) >= host.Grace:
		err = n.renameVolume(ctx, o.Name, o.Owner)
		n.nameless[versionOf(o)] = time.Now() // a failure is not repeated at once
	}
	if err != nil {
		n.Log.Warn("the volume of a replaced container is not renamed yet", "volume", o.Name, "err", err)
	}
}

// renameVolume moves the files of a volume that no container has into a new one, NAME-on-HOST, and removes the empty rest. The
// files move in one step, so a crash leaves at most an empty volume too many. The caller must hold Preparing.
func (n *Objects) renameVolume(ctx context.Context, name, owner string) error {
	if unused, err := n.Cfg.Files.IsVolumeUnused(ctx, name); !unused {
		return err
	}
	has, err := n.Cfg.Engine.Volumes(ctx)
	if err != nil {
		return err
	}
	called, free := name, ""
	var records []ledger.LostRef
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, lost := range l.SupersededVolumes(n.Cfg.ID) {
			if lost.Object.Name == name {
				called, owner, records = string(lost.Object.Called()), lost.Object.Owner, append(records, lost.Ref())
			}
		}
		free = n.NameWithHost(called)
		for try := 2; has[free] != "" || l.VolumeNamed(free) != nil; try++ {
			free = n.NameWithHost(called) + "-" + strconv.Itoa(try)
		}
	})
	if owner != "" {
		if err := n.giveVolume(free, owner); err != nil {
			return err
		}
	}
	body, _ := json.Marshal(map[string]string{"Name": free}) // cannot fail
	status, reply, err := n.Cfg.Engine.CreateVolume(ctx, body)
	if err == nil && status != host.StatusCreated {
		err = fmt.Errorf("create volume %s: %s", free, reply)
	}
	if err == nil {
		err = n.Cfg.Files.SwapVolumes(ctx, name, free)
	}
	empty := free
	if err == nil {
		n.Log.Info("the volume of a removed, replaced container was renamed", "was", name, "volume", free)
		empty = name
	}
	if err = errors.Join(err, n.discard(ctx, ledger.Leftover{Kind: ledger.Volume, Name: empty, Instance: ledger.Instance{ID: empty}})); err != nil {
		return err
	}
	storage, _ := n.knownStorage()
	return n.recordMiss(ledger.Miss{Node: n.Cfg.ID, Was: storage, Now: storage, Removed: records})
}

// refuseNamesake returns the refusal of a volume that cannot come to this host, because the engine has another one of its name.
func (n *Objects) refuseNamesake(name string) error {
	old := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string { return l.NameOldUser(n.Cfg.ID, name) })
	if old == "" {
		return fmt.Errorf(`host %s has a different volume named %s: an admin must save its files and remove it there, or rename it if "ddocker volume ls" shows it: see "ddocker chown --help"`, n.Cfg.Name, name)
	}
	return fmt.Errorf(`host %s has a different volume named %s, which belongs to the old container %s: save that container's own files with "ddocker cp %s:PATH .", and remove it with "ddocker rm %s", which keeps the volume as %s`,
		n.Cfg.Name, name, old, old, old, n.NameWithHost(name))
}

// CheckNoNamesakes returns an error if this engine lists a volume with one of these names, other than a placeholder.
// It first removes the empty ones that the cluster has abandoned here. Certain says that the list is complete.
func (n *Objects) CheckNoNamesakes(volumes []ledger.MountedVolume) (certain bool, err error) {
	if len(volumes) == 0 {
		return true, nil
	}
	for _, v := range volumes {
		if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasRemnantOf(v.Name, n.Cfg.ID) }) {
			return false, fmt.Errorf("host %s has not finished cleaning up after an earlier move", n.Cfg.Name)
		}
	}
	if err := n.discardAbandoned(volumes); err != nil {
		return false, err
	}
	has, certain, err := n.Cfg.Engine.ListVolumes(n.Life)
	for _, v := range volumes {
		if has[v.Name] == "" {
			continue
		}
		if isPlaceholder, err := n.Cfg.Files.IsPlaceholder(n.Life, v.Name); err != nil {
			return false, err
		} else if !isPlaceholder {
			return certain, host.Final(n.refuseNamesake(v.Name))
		}
	}
	return certain, err
}
