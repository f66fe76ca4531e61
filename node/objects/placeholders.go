package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// A volume whose files are on another host is a placeholder here: see docs/dev/files.md. Placeholders are made and removed only
// under Preparing, after a look at the ledger. So a volume that has just arrived without files does not become one again.

// labelsTimeout is how long a new placeholder waits for the labels that its volume has on another engine.
const labelsTimeout = 2 * time.Second

// needsPlaceholder reports whether the object, which may be nil, is a volume that this host has neither live nor sealed.
func (n *Objects) needsPlaceholder(o *ledger.Object) bool {
	return o != nil && o.Filled && o.Home != n.Cfg.ID && n.Cfg.Files != nil
}

// EnsurePlaceholder gives the engine the placeholder of a volume that is on another host. Any other volume stays as it is.
func (n *Objects) EnsurePlaceholder(ctx context.Context, name string) error {
	if err := n.Preparing.Acquire(ctx); err != nil {
		return err
	}
	defer n.Preparing.Release()
	n.clear(ctx, ledger.Volume, name)
	return n.ensurePlaceholder(ctx, name)
}

func (n *Objects) ensurePlaceholder(ctx context.Context, name string) error {
	var o *ledger.Object
	var lost *ledger.LostObject
	n.Cfg.Log.View(func(l *ledger.Ledger) { o, lost = l.Object(ledger.Volume, name), l.LostVolume(name) })
	if lost != nil && lost.Object.Filled { // the engine would make an empty volume for the container
		return fmt.Errorf("volume %s was lost on host %s", name, lost.Host)
	}
	if !n.needsPlaceholder(o) {
		return nil
	}
	if err := n.checkNoUnmanagedUser(ctx, o); err != nil {
		return err
	}
	err := n.Cfg.Files.MakePlaceholder(ctx, name)
	if engine.IsNotFound(err) {
		if err = n.createPlaceholder(ctx, o); err == nil {
			return nil
		}
	}
	if errors.Is(err, files.ErrHasFiles) && !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasRemnantOf(name, n.Cfg.ID) }) {
		return host.Final(n.refuseNamesake(name))
	}
	if i, known := o.Instance(n.Cfg.ID); err != nil || known && !i.Found {
		return err
	}
	return n.recordMade(ctx, o, ledger.Instance{ID: name})
}

// createPlaceholder creates the placeholder of a volume that the engine lacks.
func (n *Objects) createPlaceholder(ctx context.Context, o *ledger.Object) error {
	var facts files.VolumeFacts
	if len(o.Spec) == 0 && n.Cfg.Peers.Alive(o.Home) {
		soon, cancel := context.WithTimeout(ctx, labelsTimeout)
		facts, _ = n.Cfg.Files.ExamineVolume(soon, o.Home, o.Name, -1) // a container can do without the labels
		cancel()
	}

	// A placeholder begins as an ordinary volume. After a crash, only the record shows that the cluster may remove that.
	if err := n.recordMade(ctx, o, ledger.Instance{ID: o.Name}); err != nil {
		return err
	}
	if err := n.createVolume(ctx, o, facts); err != nil {
		return err
	}
	return n.Cfg.Files.MakePlaceholder(ctx, o.Name)
}

// createVolume creates a volume as its user has specified it, or else as another engine has it. One that exists stays as it is.
func (n *Objects) createVolume(ctx context.Context, o *ledger.Object, like files.VolumeFacts) error {
	body := o.Spec
	if len(body) == 0 {
		body, _ = json.Marshal(map[string]any{"Name": o.Name, "Labels": like.Labels, "DriverOpts": like.Options}) // cannot fail
	}
	status, reply, err := n.Cfg.Engine.CreateVolume(ctx, body)
	if err == nil && status != host.StatusCreated {
		var refused struct{ Message string }
		json.Unmarshal(reply, &refused) // without a message, the error has none either
		err = errors.New(refused.Message)
	}
	if err != nil {
		return fmt.Errorf("create volume %s on host %s: %w", o.Name, n.Cfg.Name, err)
	}
	return nil
}

// Receive makes the files of a volume's stage those of the volume, whose home this host must be by now. It may be repeated.
func (n *Objects) Receive(ctx context.Context, o *ledger.Object, stage string) error {
	if err := n.Preparing.Acquire(ctx); err != nil { // also waits for a call that has seen the former home
		return err
	}
	var like files.VolumeFacts
	if staged, err := n.Cfg.Files.Staged(stage); err == nil && staged.Volume != nil { // InstallVolume judges the stage
		like = *staged.Volume
	}
	err := n.createVolume(ctx, o, like)
	n.Preparing.Release()
	if err != nil {
		return err
	}
	return n.Cfg.Files.InstallVolume(ctx, stage, o.Name)
}

// SettleSealed gives a volume its sealed files back or deletes them, if it has such files and their transfer has ended.
func (n *Objects) SettleSealed(ctx context.Context, name string) error {
	p, err := n.Cfg.Files.FindPlaceholder(ctx, name)
	if p == nil || p.Sealed == 0 {
		return err
	}
	if err := n.CatchUp(); err != nil { // the replica must know the transfer; that this has ended then stays true
		return err
	}
	return n.CarryOutFate(ctx, name, p.Sealed)
}

// CarryOutFate does with sealed files what [ledger.Ledger.FateOfSealed] says. The replica must not be older than their transfer.
func (n *Objects) CarryOutFate(ctx context.Context, name string, transfer uint64) error {
	switch ledger.See(n.Cfg.Log, func(l *ledger.Ledger) ledger.Fate { return l.FateOfSealed(name, transfer, n.Cfg.ID, n.Cfg.Name) }) {
	case ledger.FateUnseal:
		return n.Cfg.Files.Unseal(ctx, name, transfer)
	case ledger.FateDelete:
		n.Cfg.Crash.At(crash.TransferDone)
		n.OfferAsBasis(ctx, name, transfer)
		return n.Cfg.Files.DropSealed(ctx, name, transfer)
	}
	return nil
}

// SetStrandedAside takes the copies out of use that this host has installed for transfers that were aborted afterwards.
func (n *Objects) SetStrandedAside(ctx context.Context) (err error) {
	list := func(l *ledger.Ledger) []*ledger.Object { return l.StrandedVolumes(n.Cfg.ID) }
	if len(ledger.See(n.Cfg.Log, list)) == 0 {
		return nil
	}
	if err := n.Preparing.Acquire(ctx); err != nil { // so no files are installed meanwhile
		return err
	}
	defer n.Preparing.Release()
	for _, o := range ledger.See(n.Cfg.Log, list) {
		err = errors.Join(err, n.Cfg.Files.SetAside(ctx, o.Name))
	}
	return err
}

// SettlePlaceholders makes the ledger and the engine agree on the listed placeholders.
func (n *Objects) SettlePlaceholders(ctx context.Context, listed map[string]files.Placeholder) (err error) {
	if len(listed) == 0 {
		return nil
	}
	if err := n.Preparing.Acquire(ctx); err != nil {
		return err
	}
	defer n.Preparing.Release()
	awaited := ledger.See(n.Cfg.Log, n.findAwaited)[ledger.Volume]
	for name, p := range listed {
		if p.Sealed == 0 {
			err = errors.Join(err, n.settlePlaceholder(ctx, name, awaited[name]))
		}
	}
	return err
}

// settlePlaceholder takes whether a lost container of this host mounts the placeholder.
func (n *Objects) settlePlaceholder(ctx context.Context, name string, isAwaited bool) error {
	var o *ledger.Object
	var isNeeded, isKnown, isMoving bool
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		lost := l.LostVolume(name)
		holdsName := lost != nil && lost.Host == n.Cfg.Name // without the placeholder its name would be taken for free
		isNeeded = isAwaited || holdsName || l.UsedOn(&ledger.Object{Kind: ledger.Volume, Name: name}, n.Cfg.ID)
		if o = l.Object(ledger.Volume, name); o != nil {
			i, has := o.Instance(n.Cfg.ID)
			isKnown = has && !i.Found
			isMoving = l.Arriving(o)
		}
	})
	switch {
	case isMoving:
		return nil
	case o != nil && o.Home == n.Cfg.ID:
		p, err := n.Cfg.Files.FindPlaceholder(ctx, name)
		if p == nil || p.Sealed != 0 || n.Object(ledger.Volume, name) != o {
			return err
		}
		return n.missVolume(name)
	case isNeeded && (isKnown || o == nil): // the usual case asks no engine, because creates wait meanwhile
		return nil
	case isNeeded:
		return n.ensurePlaceholder(ctx, name) // records it
	}
	if _, err := n.removePlaceholder(ctx, name); err != nil || o == nil {
		return err
	}
	if _, has := o.Instance(n.Cfg.ID); !has {
		return nil
	}
	return n.recordUnmade(ctx, ledger.Volume, name, name)
}

// missVolume records that the home of a volume lacks its files. Otherwise a container could get an empty volume in its place.
func (n *Objects) missVolume(name string) error {
	storage, _ := n.knownStorage()
	return n.recordMiss(ledger.Miss{Node: n.Cfg.ID, Was: storage, Now: storage, Objects: []ledger.ObjectRef{{Kind: ledger.Volume, Name: name, ID: name}}})
}

// removePlaceholder reports whether a volume is a placeholder. If so it removes it, unless files lie beside it, or a
// container has it or is being created with it.
func (n *Objects) removePlaceholder(ctx context.Context, name string) (is bool, err error) {
	if n.Cfg.Files == nil {
		return false, nil
	}
	p, err := n.Cfg.Files.FindPlaceholder(ctx, name)
	isUsed := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		// A create that a restore has overtaken still has the replaced name in its request.
		mayMount := func(user *ledger.Placement) bool { return user.NeedsRemount() && user.Remount.Volumes[name] != "" }
		return l.UsedOn(&ledger.Object{Kind: ledger.Volume, Name: name}, n.Cfg.ID) || slices.ContainsFunc(l.Live(n.Cfg.ID), mayMount)
	})
	if p != nil && p.IsBare() && !isUsed {
		_, err = n.Cfg.Engine.RemoveVolume(ctx, name)
	}
	return p != nil, err
}
