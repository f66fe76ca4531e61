package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// takePart does this host's stages of a transfer, and watches the other host in between, until the transfer has ended.
func (n *Volumes) takePart(j *job) {
	for j.ctx.Err() == nil {
		if n.CatchUp() != nil { // a replica that is behind shows stages that are over
			clock.Tick(j.ctx, host.LookEvery)
			continue
		}
		o := n.find(j)
		if o == nil {
			return
		}
		do := n.awaitOther
		if o.Transfer.Turn() == n.Cfg.ID {
			do = n.doStage
		}
		if err := do(j, o); err != nil && j.ctx.Err() == nil {
			n.Log.Warn("volume not moved", "volume", o.Name, "stage", o.Transfer.Stage, "err", err)
			n.abort(j, o, err)
		}
	}
}

// find returns the job's volume, or nil if its transfer has ended.
func (n *Volumes) find(j *job) *ledger.Object {
	if o := n.Objects.Object(ledger.Volume, j.volume); o != nil && o.Transfer != nil && o.Transfer.ID == j.transfer {
		return o
	}
	return nil
}

func (n *Volumes) isStillAt(j *job, stage ledger.TransferStage) bool {
	o := n.find(j)
	return o != nil && o.Transfer.Stage == stage && j.ctx.Err() == nil
}

// abort proposes the end of a transfer until its stage is over. After the switch only the target may, and only without the files.
func (n *Volumes) abort(j *job, o *ledger.Object, why error) {
	c := ledger.AbortTransfer{Volume: o.Name, Transfer: j.transfer, Why: why.Error(), Reason: ledger.AbortFailed}
	if errors.Is(why, files.ErrInUse) {
		c.Reason = ledger.AbortInUse
	}
	isSwitched := o.Transfer.Stage == ledger.TransferSwitched
	if isSwitched {
		c.Node = n.Cfg.ID
	}
	// After the switch the stage goes first: the proposal may be applied late, and nothing must be installed by then.
	var err error
	if isSwitched || errors.Is(why, files.ErrNoSpace) {
		err = n.Cfg.Files.Drop(j.ctx, StageName(o.Name), files.DropScratch)
	}
	if err == nil || !isSwitched {
		_, err = n.Record(ledger.Command{AbortTransfer: &c})
	}
	if err != nil {
		clock.Tick(j.ctx, host.LookEvery)
	}
}

// awaitOther returns when the other host has done its stage. It fails if that host is silent or has no leader, while this one has.
func (n *Volumes) awaitOther(j *job, o *ledger.Object) error {
	other, stage := o.Transfer.Turn(), o.Transfer.Stage
	ctx, cancel := context.WithCancel(j.ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	silent := make(chan error, 1)
	if stage != ledger.TransferSwitched { // the target may have the files in use
		watching.Go(func() { silent <- n.WatchOther(ctx, func() (string, bool) { return other, true }) })
	}
	for changed := n.Cfg.Changed(); n.isStillAt(j, stage); changed = n.Cfg.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
		case err := <-silent:
			return err
		}
	}
	return nil
}

// doStage repeats this host's work on a stage until the ledger shows another. It fails if that is hopeless.
func (n *Volumes) doStage(j *job, o *ledger.Object) error {
	t, work := o.Transfer, n.seal
	switch {
	case o.Extraction() != "":
		work = n.extract
	case t.Stage == ledger.TransferCopying:
		work = n.copyFiles
	case t.Stage == ledger.TransferSwitched:
		work = n.install
	}
	var tries host.Tries
	for ; n.isStillAt(j, t.Stage); clock.Tick(j.ctx, host.LookEvery) {
		before := j.received.Load()
		err := work(j, o)
		if err == nil {
			n.advance(j, t.Stage)
			return nil
		}
		isHopeless := tries.Fail(j.received.Load() > before) || isFinal(err)
		if isHopeless && o.Extraction() != "" {
			return err
		}
		if t.Restore != nil { // it is stored from below level 29, and its abort would give the backup up
			isHopeless = errors.Is(err, files.ErrIncomplete)
			j.full.Store(errors.Is(err, files.ErrNoSpace) || engine.LacksSpace(err.Error()))
		}
		if isHopeless && (t.Stage != ledger.TransferSwitched || n.isUninstalled(j, err)) {
			return err
		}
		n.Log.Debug("volume not moved yet", "volume", o.Name, "stage", t.Stage, "err", err)
	}
	return nil
}

func isFinal(err error) bool {
	for _, kind := range []error{files.ErrInUse, files.ErrMounted, files.ErrPlaceholder, files.ErrIncomplete} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return host.IsFinal(err) || engine.IsNotFound(err)
}

// isUninstalled reports whether an installation that has failed is known to have given the volume no files.
func (n *Volumes) isUninstalled(j *job, failure error) bool {
	facts, err := n.Cfg.Files.ExamineVolume(j.ctx, n.Cfg.ID, j.volume, -1)
	return errors.Is(failure, files.ErrHasFiles) || engine.IsNotFound(err) || err == nil && facts.IsPlaceholder
}

// advance proposes the end of a stage until the ledger has it, or the transfer has ended.
func (n *Volumes) advance(j *job, from ledger.TransferStage) {
	c := ledger.AdvanceTransfer{Volume: j.volume, Transfer: j.transfer, Node: n.Cfg.ID, To: from.Next(), Linked: j.isLinked}
	for n.isStillAt(j, from) {
		if _, err := n.Record(ledger.Command{AdvanceTransfer: &c}); err != nil {
			clock.Tick(j.ctx, host.LookEvery)
		}
	}
}

func (n *Volumes) seal(j *job, o *ledger.Object) error {
	ctx, cancel := context.WithTimeout(j.ctx, host.MovePatience) // it waits for a start or a cp
	defer cancel()
	if err := n.checkNotKept(ctx, o); err != nil {
		return err
	}
	if err := n.Cfg.Files.Seal(ctx, o.Name, j.transfer); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.TransferSealed)
	return nil
}

// checkNotKept returns [files.ErrInUse] if a container could not start again without the volume: see [ledger.Ledger.IsKeptBy].
func (n *Volumes) checkNotKept(ctx context.Context, o *ledger.Object) error {
	if !o.Stays {
		return nil
	}
	facts, err := n.Cfg.Files.ExamineVolume(ctx, n.Cfg.ID, o.Name, -1)
	for _, user := range facts.Users {
		if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.IsKeptBy(o, user.ID) }) {
			return fmt.Errorf("volume %s on %s: %w", o.Name, n.Cfg.Name, files.ErrInUse)
		}
	}
	return err
}

// copyFiles pulls the sealed files.
func (n *Volumes) copyFiles(j *job, o *ledger.Object) error {
	if err := n.Objects.SettleSealed(j.ctx, o.Name); err != nil { // the volume may have left only just now
		return err
	}
	if err := n.Objects.EnsurePlaceholder(j.ctx, o.Name); err != nil {
		return err
	}
	slots := n.copies
	if o.Transfer.Drain {
		slots = n.drainCopies
	}
	if err := slots.Acquire(j.ctx); err != nil {
		return err
	}
	defer slots.Release()

	pass := files.Pull{
		Stage: StageName(o.Name), From: files.Source{Node: o.Transfer.From, Volume: o.Name, Transfer: j.transfer},
		Seeds: n.FindSeeds(ledger.MountedVolume{Name: o.Name, At: files.WholeVolume}),
	}
	size, err := n.pullWhileMeasuring(j, pass)
	if errors.Is(err, files.ErrNoSpace) && size != nil {
		err = n.pullWithRoom(j, pass, *size)
	}
	if err != nil {
		return err
	}
	n.Log.Info("volume copied", "volume", o.Name, "received", j.received.Load())
	n.Cfg.Crash.At(crash.TransferCopied)
	if isLinked, err := n.Cfg.Files.IsLinked(pass.Stage); !isLinked {
		return err
	}

	borrowed := files.Size{Volumes: j.expected.Load() - j.received.Load()}
	if err := n.Cfg.Files.CheckSpace(j.ctx, borrowed); err != nil { // the restore points need their own files
		return err
	}
	return n.Cfg.Files.Separate(j.ctx, pass.Stage)
}

// pullWhileMeasuring makes a pass into free space. It measures the volume meanwhile, so that the walk does not delay the first byte.
// The size is nil if it is not known.
func (n *Volumes) pullWhileMeasuring(j *job, pass files.Pull) (size *files.Size, err error) {
	ctx, cancel := context.WithCancelCause(j.ctx)
	defer cancel(nil)
	pass.EvictsNothing = true

	var release func() // is set if the volume fits
	var measuring sync.WaitGroup
	measuring.Go(func() {
		facts, err := n.Cfg.Files.ExamineVolume(ctx, pass.From.Node, j.volume, 0)
		if err == nil {
			size = &facts.Size
			j.expected.Store(size.Bytes())
			release, err = n.Cfg.Files.Reserve(ctx, []files.Pull{pass}, []files.Size{*size})
		}
		if errors.Is(err, files.ErrNoSpace) {
			cancel(err)
		}
	})
	if err = n.pull(ctx, j, pass); err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}

	// The size says how much room must be made, or how much was linked.
	isLinked, _ := n.Cfg.Files.IsLinked(pass.Stage)
	if !isLinked && !errors.Is(err, files.ErrNoSpace) {
		cancel(nil)
	}
	measuring.Wait()
	if release != nil {
		release()
	}
	return size, err
}

// pullWithRoom continues a pass if spare copies can make room for the rest. How much that is shows only while no pass runs.
func (n *Volumes) pullWithRoom(j *job, pass files.Pull, size files.Size) error {
	release, err := n.Cfg.Files.Reserve(j.ctx, []files.Pull{pass}, []files.Size{size})
	if err != nil {
		return err
	}
	defer release()
	return n.pull(j.ctx, j, pass)
}

// pull is one pass, whose bytes add to the job's progress.
func (n *Volumes) pull(ctx context.Context, j *job, pass files.Pull) error {
	before := j.received.Load()
	pass.Report = func(bytes int64) { j.received.Store(before + bytes) }
	_, err := n.Cfg.Files.Pull(ctx, pass)
	return err
}

func (n *Volumes) install(j *job, o *ledger.Object) (err error) {
	j.received.Store(j.expected.Load()) // the stage may have had some of it
	n.Cfg.Crash.At(crash.TransferSwitched)
	stage, restore := StageName(o.Name), o.Transfer.Restore
	if restore != nil && o.Extraction() == "" {
		stage = restore.Stage
	}
	if restore != nil && restore.Other != "" {
		if err := n.Cfg.Files.Unshare(j.ctx, restore.Other); err != nil {
			return err
		}
	}
	if j.isLinked, err = n.Cfg.Files.IsLinked(stage); err != nil {
		return err
	}
	if err := n.Objects.Receive(j.ctx, o, stage); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.TransferInstalled)
	return nil
}
