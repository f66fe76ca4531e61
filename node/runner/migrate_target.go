package runner

import (
	"bytes"
	"cmp"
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
	"ddocker/node/create"
	"ddocker/node/host"
)

// The target's part of a migration: it copies the files to a stage, and makes the new container with them.

const (
	// maxPasses is how often the files of a running container are copied at most before it is stopped.
	maxPasses = 5
	// shortPass is the time of a pass after which another one would gain nothing.
	shortPass = 2 * time.Second
)

// copyMost brings the image and the files while the container may run, until what changes meanwhile is little or gets no less.
func (n *Runners) copyMost(p *ledger.Placement, m *migration) error {
	n.Cfg.Crash.At(crash.MigrateBegun)
	from := files.Source{Node: p.Node, Container: p.Container}
	if err := n.checkVolumesAbsent(p); err != nil {
		return err
	}
	size, err := n.Cfg.Files.Measure(m.ctx, from, host.PartsOf(p.Migration))
	if err != nil {
		return err
	}
	if len(size.Mounts) > 0 { // it was mounted after the move was planned
		return host.Final(fmt.Errorf("its host has mounted a file system at %s, whose files would stay behind", size.Mounts[0]))
	}
	m.expected.Store(size.Bytes())
	described, err := n.Cfg.Files.Describe(m.ctx, from)
	if err != nil {
		return err
	}
	if err := n.checkMounts(p, described.Inspection); err != nil {
		return err
	}
	for _, id := range append([]string{described.Image}, p.Mounted...) {
		if _, err := n.Images.ProvideFrom(m.ctx, p, id, from.Node); err != nil {
			return err
		}
	}
	if p.Migration.Other.Holds { // a container that stays stopped fetches its datasets at its next start
		if err := n.Creator.Datasets.ProvideFor(m.ctx, p); err != nil {
			return err
		}
	}
	size.IsLocal = from.Node == n.Cfg.ID
	release, err := n.Cfg.Files.Reserve(m.ctx, []files.Pull{{Stage: StageName(m.id), Parts: host.PartsOf(p.Migration)}}, []files.Size{size})
	if err != nil {
		return err
	}
	defer release()
	last := int64(-1)
	for range maxPasses {
		began := time.Now()
		sent, err := n.pull(p, m, false)
		if err != nil {
			return err
		}
		if sent == 0 || time.Since(began) < shortPass || last >= 0 && sent > last/2 {
			break
		}
		last = sent
	}
	if err := n.checkMounts(p, described.Inspection); err != nil { // the copy may have taken hours
		return err
	}
	if err := n.checkOpen(p); err != nil {
		return host.Final(err)
	}
	n.Cfg.Crash.At(crash.MigrateCopied)
	return n.proceed(p, ledger.Proceed{To: ledger.MigrationCopied})
}

// pull is one pass over the files of a placement that is still its source's.
func (n *Runners) pull(p *ledger.Placement, m *migration, final bool) (sent int64, err error) {
	if refusal := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.RefuseGivenAnonymous(p) }); refusal != nil {
		return 0, host.Final(refusal)
	}
	before := m.received.Load()
	pulled, err := n.Cfg.Files.Pull(m.ctx, files.Pull{
		Stage: StageName(m.id), From: files.Source{Node: p.Node, Container: p.Container}, Parts: host.PartsOf(p.Migration), Final: final,
		Seeds: n.FindSeeds(p.Migration.Volumes...), Report: func(bytes int64) { m.received.Store(before + bytes) },
	})
	return pulled.Bytes, err
}

// checkVolumesAbsent returns an error if this engine has a volume with the name of one that travels. It would be overwritten.
func (n *Runners) checkVolumesAbsent(p *ledger.Placement) error {
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.HasRemnant(p.ID, n.Cfg.ID) }) {
		return fmt.Errorf("host %s has not finished cleaning up after an earlier move", n.Cfg.Name)
	}
	if certain, err := n.Objects.CheckNoNamesakes(p.Migration.ArrivingVolumes()); err != nil || !certain {
		return cmp.Or(err, fmt.Errorf("host %s cannot tell which volumes it has", n.Cfg.Name))
	}
	return nil
}

// checkMounts returns an error if the inspected container could not have its mounts here. That is asked before the copy and before the stop.
func (n *Runners) checkMounts(p *ledger.Placement, inspection []byte) error {
	body, err := engine.Rebuild(inspection, "", false)
	if err == nil {
		_, err = n.admit(p, body)
	}
	isForbidden := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.WhyForbidden(p, ledger.OnCreate) != "" })
	if err != nil && isForbidden && p.HasQueueEntry() { // otherwise it would be dispatched to one host after another
		if _, failed := n.Record(ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Quit: true, Why: err.Error()}}); failed != nil {
			return failed
		}
	}
	if isHopeless(err) {
		return host.Final(err)
	}
	return err
}

// checkOpen returns an error if this host could not start the container now. That is asked before the container is stopped.
func (n *Runners) checkOpen(p *ledger.Placement) error {
	to := &p.Migration.Other
	if why := n.Creator.Unenforced(&to.Place); why != "" {
		return fmt.Errorf("host %s: %s", n.Cfg.Name, why)
	}
	if !to.Holds || len(to.Place.GPUs) == 0 {
		return nil
	}
	n.GPUs.Verify(n.Life, 0)
	if why := n.GPUs.Unusable(to.Place.GPUs); why != nil {
		return ledger.Refuse(ledger.Conflict, why)
	}
	return nil
}

// copyRest completes the stage, and takes the placement over.
func (n *Runners) copyRest(p *ledger.Placement, m *migration) error {
	if _, err := n.pull(p, m, true); err != nil {
		return err
	}
	if err := n.checkVolumesAbsent(p); err != nil {
		return err
	}
	n.Cfg.Crash.At(crash.MigrateComplete)
	m.switched = true
	return n.proceed(p, ledger.Proceed{To: ledger.MigrationSwitched})
}

// arrive makes the new container with the files of the stage, and confirms it. It tries once: after a failure the
// container is better off on its source.
func (n *Runners) arrive(r *runner, p *ledger.Placement, m *migration) error {
	old := &stagedContainer{n, r, p, m}
	if p.IsRestoring() { // the start of a backup begins at this stage
		m.switched, m.tried = !m.tried && !n.hasUnconfirmed(p), true
	}
	if m.installed != "" {
		return old.confirm(m.installed)
	}
	if !m.switched {
		return host.Final(fmt.Errorf("host %s was interrupted while it made the new container", n.Cfg.Name))
	}
	m.switched = false
	n.Cfg.Crash.At(crash.MigrateSwitched)
	_, err := n.recreate(p, old, crash.MigrateMade)
	if err != nil && m.installed == "" {
		return host.Final(fmt.Errorf("host %s: %w", n.Cfg.Name, err))
	}
	return err // only the leader's answer is missing
}

// stagedContainer is a predecessor whose files are in a stage on this host. What is left of it, or of the new container after
// a failure, becomes a remnant when the migration ends.
type stagedContainer struct {
	n *Runners
	r *runner
	p *ledger.Placement
	m *migration
}

func (old *stagedContainer) giveFiles(id string) error {
	var live []string
	if old.p.IsRestoring() {
		for _, v := range old.p.Migration.Restore.Live {
			live = append(live, v.At)
		}
	}
	if err := old.n.Cfg.Files.Install(old.n.Life, stageOf(old.p), id, live...); err != nil {
		return err
	}
	old.m.installed = id
	old.n.Cfg.Crash.At(crash.MigrateInstalled)
	return nil
}

func (old *stagedContainer) confirm(id string) error {
	if old.p.IsPausedByMove() {
		old.n.note(old.r, func(notes *Notes) { notes.Paused = &Instance{Container: id} })
	}
	return old.n.proceed(old.p, ledger.Proceed{To: ledger.MigrationArrived, Container: id})
}

func (*stagedContainer) stay(_ string, failure error) error { return failure }

func (*stagedContainer) leave(string) error { return nil }

func (old *stagedContainer) prepare() ([]byte, error) {
	n, p, m := old.n, old.p, old.m
	if err := n.stageBackup(p, m); err != nil {
		return nil, err
	}
	described, err := n.Cfg.Files.Staged(stageOf(p))
	if err != nil {
		return nil, err
	}
	image, err := n.Images.ProvideFrom(m.ctx, p, described.Image, p.Source())
	if err != nil {
		return nil, err
	}
	if err := n.Objects.Prepare(p); err != nil {
		return nil, err
	}
	if err := n.Networks.Join(n.Life, p.ID); err != nil && !p.Apart {
		return nil, err
	}
	if taken := n.Ports.BusyPorts(p); taken != "" && p.Source() != n.Cfg.ID {
		return nil, fmt.Errorf("port %s is in use by a process of the host", taken)
	}
	body, err := create.ArrivalBody(described.Inspection, p)
	if err == nil {
		body, err = renewVolumes(body, described.Inspection, p)
	}
	if err == nil && p.IsRestoring() { // its networks may have been recreated; CompleteBody writes the present addresses
		body, err = engine.DropAddresses(body, p.Migration.Restore.Before.Placement.ChosenAddresses())
	}
	if err == nil {
		body, err = n.admit(p, body)
	}
	if err == nil && p.Source() != n.Cfg.ID { // after a failure it releases the placement, which then goes back
		body, err = n.Creator.ProvideMounted(p, body)
	} else if err == nil {
		body, err = n.Creator.KeepMounted(p, body)
	}
	if err != nil {
		return nil, err
	}
	_, shared, gpus := n.Creator.Granted(p.ID)
	as := *p // a container that rests is made with what it may get
	as.Grant = *p.Place()
	return n.Creator.CompleteBody(body, &as, shared, n.Creator.GpuMeans(&as, image, body, gpus), image)
}

// renewVolumes gives the named volumes in a body their names on this host. The anonymous volumes that a container has taken over
// by their names get new ones, like all anonymous volumes. An old container may keep such a volume on the source, which would then
// block the way back. A restore also replaces the volumes that its copy lacks.
func renewVolumes(body, inspection []byte, p *ledger.Placement) ([]byte, error) {
	var in struct {
		Mounts []struct {
			Name, Destination string
			RW                bool
		}
	}
	if err := json.Unmarshal(inspection, &in); err != nil {
		return nil, err
	}
	arriving, renamed, kept := p.Migration.ArrivingVolumes(), map[string]string{}, slices.Clone(p.Volumes)
	changes := p.IsRestoring()
	if p.IsRestoring() {
		arriving = append(arriving, p.Migration.Restore.Live...)
	}
	for _, m := range in.Mounts {
		at := slices.IndexFunc(arriving, func(v ledger.MountedVolume) bool { return v.At == m.Destination })
		isAnonymous := engine.AnonymousName.MatchString(m.Name) && !slices.Contains(p.Volumes, m.Name)
		switch {
		case at >= 0 && arriving[at].Name != m.Name:
			renamed[m.Name], changes = arriving[at].Name, true
		case at >= 0 && isAnonymous && m.RW && bytes.Count(body, []byte(m.Name)) == 1: // two mounts of a volume need its name
			changes = true
		case !p.IsRestoring():
			kept = append(kept, m.Name)
		}
	}
	if !changes {
		return body, nil
	}
	return engine.ReplaceVolumes(body, renamed, kept)
}

// finishMigration lets the old container go, if the new one is still there now that the ledger protects it.
func (n *Runners) finishMigration(p *ledger.Placement, m *migration) error {
	n.Cfg.Crash.At(crash.MigrateArrived)
	_, err := n.Cfg.Engine.Origin(n.Life, p.Container)
	if engine.IsNotFound(err) {
		return errors.Join(err, n.ReleaseAbsent(n.Life, p.Container))
	}
	if err != nil {
		return err
	}
	done := ledger.Proceed{To: ledger.MigrationDone}
	if done.Linked, err = n.Cfg.Files.IsLinked(StageName(m.id)); err != nil {
		return err
	}
	if err := n.proceed(p, done); err != nil {
		return err
	}
	n.Log.Info("container has arrived", "container", p.Name, "from", n.HostName(p.Source()), "bytes", m.received.Load())
	n.Cfg.Crash.At(crash.MigrateDone)
	return nil
}

// stageBackup makes the stage of a restore ready to be installed. It does nothing for another migration.
func (n *Runners) stageBackup(p *ledger.Placement, m *migration) error {
	r := p.Migration.Restore
	if r == nil || r.Point == nil {
		return n.keepOtherCopy(m.ctx, p)
	}
	all := files.Assembly{Stage: stageOf(p), Node: r.Point.Node, Container: r.Point.Stage, Volumes: files.Pieces{}, Report: m.received.Store}
	for _, v := range r.Volumes {
		if v.From == nil {
			continue
		}
		piece := files.Piece{Node: v.From.Node, Stage: v.From.Stage}
		if piece.Stage == r.Point.Stage {
			piece.Path = v.At
		}
		all.Volumes[v.At] = piece
	}
	if err := n.Cfg.Files.Assemble(m.ctx, all); err != nil || r.Discard {
		return n.AdviseOnDamage(err, r.Point.Stage, p.Name)
	}
	return n.Cfg.Files.Separate(m.ctx, all.Stage)
}

// keepOtherCopy separates the copy that a restore does not take from the one that it does.
func (n *Runners) keepOtherCopy(ctx context.Context, p *ledger.Placement) error {
	if !p.IsRestoring() || p.Backup == nil || p.Backup.LastConsistent == nil || p.Backup.LastConsistent.Node != n.Cfg.ID {
		return nil
	}
	if err := n.Cfg.Files.Unshare(ctx, p.Backup.LastConsistent.Stage); err != nil {
		return fmt.Errorf("keep the backup's other copy (free some disk space, or give that copy up with --discard-other-copy): %w", err)
	}
	return nil
}
