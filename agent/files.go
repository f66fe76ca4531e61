package agent

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"path/filepath"

	"github.com/coreos/go-systemd/v22/daemon"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/engine/archive"
	"ddocker/machine/engine/witness"
	"ddocker/machine/files"
	"ddocker/node/host"
)

// dirStages is the directory in which the agent records the copies of containers' files that this host has.
const dirStages = "stages"

// buildEngine builds the client of the engine, whose requests pass through the archive.
func (a *agent) buildEngine() (err error) {
	own := &files.EngineDisks{}
	throughArchive := func(direct http.RoundTripper) http.RoundTripper {
		a.archive = archive.New(archive.Config{
			Host: a.Cfg.Name, Disks: cmp.Or[files.Disks](a.Cfg.Disks, own), Crash: a.Cfg.Crash, Logger: a.Cfg.Logger,
			Dir:         func(ctx context.Context) (string, error) { return a.files.ArchiveDir(ctx) },
			EmptyImage:  func(ctx context.Context) (string, error) { return a.engine.EmptyImage(ctx) },
			Claim:       func(purpose disk.Purpose) *disk.Claim { return a.room.Claim(purpose) },
			MakeRoomFor: func(r *http.Request) { a.engine.MakeRoomFor(r) },
			CheckCode:   func(ctx context.Context, code string) error { return a.node.Images.CheckCode(ctx, code) },
			Recall:      func(id string) *archive.Remembered { return a.node.Images.Recall(id) },
			RestoreImage: func(ctx context.Context, code, id string) (string, error) {
				return a.node.Images.RestoreImage(ctx, code, id)
			},
		}, direct)
		return a.archive
	}

	witnessed := a.Cfg.Witnessed
	if witnessed == nil {
		witnessed = witnessFile(&a.Cfg).Read
	}

	a.engine, err = engine.New(engine.Config{
		Host: a.Cfg.DockerHost, Dial: a.Cfg.DialEngine, CPUTime: a.Cfg.CPUTime, Freeze: a.Cfg.Freeze, Witnessed: witnessed, Logger: a.Cfg.Logger,
		ImageCache: filepath.Join(a.Cfg.DataDir, membership.FileImageCache),
		MakeRoom:   func(ctx context.Context) { a.files.MakeRoom(ctx) }, Archive: throughArchive,
	})
	own.Engine = a.engine
	return err
}

func witnessFile(cfg *link.Config) witness.File {
	return witness.File(filepath.Join(cfg.DataDir, membership.FileEnds))
}

// buildDisks builds the parts that measure the engine's disks.
func (a *agent) buildDisks() {
	a.disks = disk.NewMonitor(a.archive.Disks())
	a.room = host.NewRoom(a.disks, a.Log)
}

// buildFiles builds the parts that copy datasets and the files of containers between hosts.
func (a *agent) buildFiles(disks files.Disks) {
	peer := func(id string) http.RoundTripper { return link.NodeTransport{Transport: a.Transport, ID: id} }
	a.data = dataset.New(dataset.Config{Self: a.ID.NodeID(), Name: a.Cfg.Name, Disks: disks, Room: a.room, Peer: peer, Logger: a.Cfg.Logger})
	a.files = files.New(files.Config{
		Self: a.ID.NodeID(), Name: a.Cfg.Name, Dir: filepath.Join(a.Cfg.DataDir, dirStages),
		Inspect: a.engine.Inspect, Disks: disks, Room: a.room, Ballast: a.Cfg.Disks == nil,
		Peer: peer, Crash: a.Cfg.Crash, Logger: a.Cfg.Logger,
		ImageID: func(ctx context.Context, own string) (string, error) { return a.node.Images.IdentifyArchived(ctx, own) },
		Pauser:  a.engine, OnDamage: func() { a.node.Kick() },
	})
}

// pathLeader is the route on which one host of a move asks the other whether it can read the ledger.
const pathLeader = "/rpc/leader"

func (a *agent) hasLeader(ctx context.Context, node string) bool {
	return link.Post(ctx, link.NodeTransport{Transport: a.Transport, ID: node}, "http://node"+pathLeader, struct{}{}, &struct{}{}) == nil
}

func (a *agent) serveLeader(ctx context.Context, _ struct{}) (struct{}, error) {
	return struct{}{}, a.Log.Read(ctx)
}

// keepingMember is a membership whose leave looks after the copies on this host.
type keepingMember struct {
	*membership.Membership
	agent *agent
}

// Leave first finds the copies that must stay. Other hosts do not answer afterwards.
func (m keepingMember) Leave(ctx context.Context, by string, force bool) error {
	if err := m.agent.node.Backups.PrepareLeave(ctx, force); err != nil {
		return err
	}
	if err := m.agent.node.Datasets.PrepareLeave(ctx, force); err != nil {
		return err
	}
	if force {
		if err := m.agent.node.Volumes.KeepLeaving(); err != nil {
			return err
		}
	}
	return m.Membership.Leave(ctx, by, force)
}

// dropStages removes what a host that is out of its cluster has of other hosts' containers. Restore points stay, and so
// does all else unless the host has left by itself.
func (a *agent) dropStages(ctx context.Context, left bool) {
	a.node.Volumes.SettleAfterLeaving(ctx, left)
	stages, err := a.files.Stages()
	for _, stage := range stages {
		if !left {
			a.Cfg.Logger.Warn(`cannot remove a container's copied files from Docker's "ddocker-stages" directories`, "copy", stage)
			continue
		}
		daemon.SdNotify(false, "EXTEND_TIMEOUT_USEC=3600000000") // millions of files take longer than systemd waits
		err = errors.Join(err, a.node.Backups.DropUnlessPoint(ctx, stage))
	}
	if err != nil {
		a.Cfg.Logger.Warn(`cannot remove the copied files of containers from Docker's "ddocker-stages" directories`, "err", err)
	}
}
