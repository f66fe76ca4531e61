package agent

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"github.com/coreos/go-systemd/v22/daemon"

	"ddocker/agent/link"
	"ddocker/machine/dataset"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/node/datasets"
)

// fileDatasets has the agent's notes on this host's copies of datasets.
const fileDatasets = "datasets.json"

// dropDatasets deletes the spare copies of a host that is out of its cluster.
func (a *agent) dropDatasets(ctx context.Context, left bool) {
	if left {
		a.node.Datasets.NoteLeft()
	}
	daemon.SdNotify(false, "EXTEND_TIMEOUT_USEC=3600000000") // millions of files take longer than systemd waits
	kept, err := datasets.DeleteSpare(ctx, a.data, a.engine, a.node.Cfg.DatasetsFile)
	if err != nil {
		a.Cfg.Logger.Warn(`cannot delete the spare copies of datasets: fix the cause, and run "ddocker dismantle"`, "err", err)
	}
	if kept != "" {
		a.Cfg.Logger.Warn(kept)
	}
}

// dropDatasetsOffline is dropDatasets without an agent.
func dropDatasetsOffline(ctx context.Context, cfg *link.Config, warnings io.Writer) error {
	e, err := engine.New(engine.Config{Host: cfg.DockerHost, Dial: cfg.DialEngine})
	if err != nil {
		return err
	}
	defer e.Close()
	disks := files.EngineDisks{Engine: e}
	room := disk.NewRoom(disk.NewMonitor(disks), func() disk.Rule { return disk.Rule{} })
	store := dataset.New(dataset.Config{Disks: disks, Room: room, Logger: cfg.Logger})
	kept, err := datasets.DeleteSpare(ctx, store, e, filepath.Join(cfg.DataDir, fileDatasets))
	if kept != "" {
		fmt.Fprintln(warnings, "WARNING: "+kept)
	}
	return err
}
