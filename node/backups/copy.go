package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/host"
	"ddocker/protocol"
)

// backUpAll makes the first copy of a lane's queue. In the lanes that may have many, it goes on with the others.
func (n *Backups) backUpAll(in lane, queue []ledger.Subject) error {
	defer n.StartSweep()

	made, listed := map[string]bool{}, time.Now()
	for len(queue) > 0 && !made[queue[0].Thing().Key] {
		if err := n.backUp(queue[0]); err != nil || in == laneBackup {
			return err
		}
		made[queue[0].Thing().Key] = true
		queue = queue[1:]

		// A user may have asked for a copy meanwhile. A look at all subjects after each copy would take quadratic time.
		if len(queue) == 0 || time.Since(listed) >= host.LookEvery {
			listed = time.Now()
			n.Cfg.Log.View(func(l *ledger.Ledger) { queue = n.findDueCopies(l, l.Subjects(), listed)[in] })
		}
	}
	return nil
}

// reportForgotten sweeps if the next stage of a subject has a point already, as after "raft recover". The ledger then gives the
// next stage another name.
func (n *Backups) reportForgotten(s ledger.Subject) error {
	stage := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) string {
		if now := l.Subject(s.Keys()); now != nil && now.Copying() != nil {
			return l.NextStage(now.Copying()).Stage
		}
		return ""
	})
	if !ledger.See(n.Cfg.Log, n.examine(stage).isForgotten) {
		return nil
	}
	return n.sweep()
}

// backUp renews this host's copy of a subject, and records how that has ended.
func (n *Backups) backUp(due ledger.Subject) (err error) {
	if err := n.ReadLedger(); err != nil {
		return err
	}
	if err := n.reportForgotten(due); err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(n.Life)
	defer cancel(nil)
	s := n.beginPass(due, cancel)
	if s == nil {
		return nil
	}

	deposit := ledger.Deposit{Asked: s.Copying().Asked}
	deposit.Placement, deposit.Volume = s.Keys()
	deposit.BackupHost = ledger.See(n.Cfg.Log, func(l *ledger.Ledger) ledger.BackupHost { return l.NextStage(s.Copying()) })
	leader := newMember(s, deposit.Stage)
	switch s := s.(type) {
	case *ledger.Placement:
		deposit.With, err = n.copyContainer(ctx, s, leader)
	case *ledger.Object:
		deposit.With, err = n.copyMembers(ctx, n.addVolumes(ctx, leader, []string{s.Name}), func() error { return nil })
	}
	deposit.Copy, deposit.Directory = leader.Copy, leader.Directory
	n.mu.Lock()
	delete(n.passes, laneOf(s))
	n.swept = nil
	n.mu.Unlock()
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	} else if err != nil {
		n.Log.Warn("backup failed", logSubject(s), "err", err)
		deposit.Copy, deposit.Why, deposit.Unfit = nil, err.Error(), host.IsFinal(err)
	}
	_, err = n.Record(ledger.Command{Deposit: &deposit})
	return err
}

func logSubject(s ledger.Subject) slog.Attr {
	return slog.String(string(s.Thing().Kind), s.Thing().Name)
}

// beginPass returns the subject if its copy is still due, and notes that it is being made.
func (n *Backups) beginPass(due ledger.Subject, cancel context.CancelCauseFunc) ledger.Subject {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if s := l.Subject(due.Keys()); n.mayCopy(l, s, due) && n.isPassDue(l, s) {
			n.passes[laneOf(s)] = pass{s, l.NextStage(s.Copying()).Stage, cancel}
		}
	})
	return n.passes[laneOf(due)].of
}

// isPassDue reports whether a subject is due, or one of the volumes that it carries.
func (n *Backups) isPassDue(l *ledger.Ledger, s ledger.Subject) bool {
	for name := range findCarriers(l, []ledger.Subject{s}, n.Cfg.ID) {
		if l.IsBackupDue(l.Object(ledger.Volume, name), time.Now()) {
			return true
		}
	}
	return l.IsBackupDue(s, time.Now())
}

// copyContainer makes the leader's stage equal to a container, and returns the deposits of the volumes in its pass.
func (n *Backups) copyContainer(ctx context.Context, p *ledger.Placement, leader *member) ([]ledger.MemberDeposit, error) {
	from := files.Source{Node: p.Node, Container: p.Container}
	described, err := n.Cfg.Files.Describe(ctx, from)
	if err != nil {
		return nil, err
	}
	has, err := engine.ReadMakeup(described.Inspection)
	if err != nil {
		return nil, err
	}
	var made *ledger.Copy
	n.Cfg.Log.View(func(l *ledger.Ledger) { made, err = PlanCopy(l, p, &has) })
	if err != nil {
		return nil, err
	}
	if p.FailsOver() {
		made.Setup = p.Seen.Setup
		if err := n.bringMounted(ctx, p); err != nil {
			return nil, err
		}
		err := n.Datasets.ProvideFor(ctx, p)
		isFetchable := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.DataToFetch(p.Data, n.Cfg.ID)) > 0 })
		if err != nil && isFetchable { // another standby may have room, but none could get a lost version
			return nil, err
		}
	} else if len(p.ImageMounts) > 0 { // a restore needs these versions, but the files matter more
		if err := n.bringMounted(ctx, p); err != nil {
			n.Log.Warn("a backup lacks a mounted image", logSubject(p), "err", err)
		}
	}
	if leader.Copy, made.Image = made, described.Image; p.Backup == nil {
		return nil, n.copyBare(ctx, p, leader.pull.Stage, described)
	}
	keepNames := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []ledger.MountedVolume { // a restore gives the others private names
		return slices.DeleteFunc(slices.Clone(made.Volumes), func(v ledger.MountedVolume) bool {
			return l.NameOldUser(n.Cfg.ID, v.Name) != "" || l.Object(ledger.Volume, v.Name).IsAwayFrom(n.Cfg.ID)
		})
	})
	if _, err := n.Objects.CheckNoNamesakes(keepNames); err != nil { // the start of the copy asks again
		return nil, err
	}
	leader.pull.From, leader.pull.Parts = from, host.PartsOf(&ledger.Migration{Volumes: made.Volumes})
	n.Cfg.Log.View(func(l *ledger.Ledger) { leader.findBasis(l, n.Cfg.ID) })
	return n.copyMembers(ctx, n.addVolumes(ctx, leader, slices.Clone(p.Volumes)), func() error {
		_, err := n.Images.ProvideFrom(ctx, p, described.Image, p.Node)
		return err
	})
}

// bringMounted fetches the images that a container mounts. Its host may be the only one that has them.
func (n *Backups) bringMounted(ctx context.Context, p *ledger.Placement) error {
	for _, id := range p.Mounted {
		if _, err := n.Images.ProvideFrom(ctx, p, id, p.Node); err != nil {
			return err
		}
	}
	return nil
}

// copyBare keeps what a container needs to start again from its image. Files that were copied into the container cannot be told
// from those that it has written since, so the whole writable layer comes along then.
func (n *Backups) copyBare(ctx context.Context, p *ledger.Placement, stage string, described files.Description) error {
	body, err := engine.Rebuild(described.Inspection, "", false)
	if err == nil && n.Cfg.Admit != nil {
		_, err = n.Cfg.Admit(ctx, p, body)
	}
	if ledger.RefusalIn(err) != nil { // another host may have its mounts
		return host.Final(err)
	} else if err != nil {
		return err
	}
	if _, err := n.Images.ProvideFrom(ctx, p, described.Image, p.Node); err != nil {
		return err
	}
	if !p.Written {
		return n.Cfg.Files.Note(ctx, stage, described)
	}
	bare := label{Node: n.Cfg.ID}
	_, err = n.Cfg.Files.Pull(ctx, files.Pull{Stage: stage, Draft: bare.encode(), From: files.Source{Node: p.Node, Container: p.Container}})
	return err
}

// PlanCopy decides which volumes go into the copy of a container. One that is in the last copy stays there, even if another
// container has mounted it since, but not if it was given to another user. A bare copy has no volume.
func PlanCopy(l *ledger.Ledger, p *ledger.Placement, has *engine.Makeup) (*ledger.Copy, error) {
	switch {
	case l.HasLastCopyOfVolume(p):
		return nil, fmt.Errorf("one of its volumes is lost, and a new backup would replace the last copy of those files: %s", l.AdviseRestore(p))
	case l.CopiesAway(p, l.CopyOf(p)):
		return nil, errors.New(`one of its volumes has moved to another host, and a new backup would lack those files: start the container, or see "ddocker volume backup --help"`)
	case has.AutoRemove:
		return nil, errors.New("it runs with --rm, so it is deleted with its files when it exits")
	case has.Joins:
		return nil, errors.New("it shares the network, processes, volumes or a link of another container, so a restored backup could not start")
	}
	made := &ledger.Copy{Restart: cmp.Or(has.Restart, p.Restart), Binds: has.Binds, Omitted: slices.Clone(has.Omitted)}
	for _, at := range slices.Sorted(maps.Keys(has.Volumes)) {
		v := ledger.MountedVolume{Name: has.Volumes[at], At: at}
		o, named, why := l.Object(ledger.Volume, v.Name), slices.Contains(p.Volumes, v.Name), l.WhyOmitted(p, v.Name)
		if why == "" && !named && !engine.AnonymousName.MatchString(v.Name) { // the ledger does not know who else uses it
			why = protocol.OmitShared
		}
		switch {
		case named && o == nil:
			return nil, fmt.Errorf(`volume %s is missing on its host: see "ddocker doctor"`, v.Name)
		case named && (hasDevice(o) || o.Mounted):
			made.Omitted = append(made.Omitted, protocol.Omission{Path: at, Why: protocol.OmitRemote})
		case why == protocol.OmitCache:
			made.Omitted = append(made.Omitted, protocol.Omission{Path: at, Why: why})
		case p.Backup == nil:
			made.Shared = append(made.Shared, v)
		case l.AsksForBackup(p, o):
			made.Named = append(made.Named, v)
		case why == "", why == protocol.OmitShared && p.Backup.Copy != nil && slices.Contains(p.Backup.Copy.Volumes, v):
			made.Volumes = append(made.Volumes, v)
		default:
			made.Shared = append(made.Shared, v)
		}
	}
	return made, nil
}

// hasDevice reports whether a volume of the local driver is mounted from elsewhere.
func hasDevice(o *ledger.Object) bool {
	var spec struct{ DriverOpts map[string]string }
	return json.Unmarshal(o.Spec, &spec) == nil && spec.DriverOpts["device"] != ""
}
