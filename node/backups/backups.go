// Package backups keeps copies of other hosts' containers and volumes on this host, and chooses the backup hosts for this host's own.
package backups

import (
	"context"
	"sync"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/datasets"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/objects"
)

// Backups is what this life of the agent knows about backups beyond the ledger.
type Backups struct {
	*host.Host
	Images   *images.Images
	Datasets *datasets.Datasets
	Objects  *objects.Objects

	// looked and displaced belong to WatchBackups.
	looked    time.Time
	displaced string    // the newest displaced container
	urged     uint64    // see [ledger.Ledger.Urged]
	lagged    time.Time // when lags were last reported
	calm      calm
	listed    listing
	// checks belongs to VerifyCopies. It says by subject when its copies are checked next.
	checks map[string]time.Time

	// sweeping is held during a sweep, to which labelled belongs. That has what the labels on the disk say, by stage.
	sweeping host.Mutex
	labelled map[string]gist

	mu      sync.Mutex
	swept   []string // the inputs of the last sweep; nil if one is due
	unknown []stored // see sweepPlan
	passes  map[lane]pass
}

// lane is a sequence of copies. A bare copy has its own, so that it does not wait for hours behind a backup. So have
// volumes, of which thousands may be due at once.
type lane string

const (
	laneBackup lane = "backup"
	laneBare   lane = "bare copy"
	laneVolume lane = "backup of a volume"
)

func laneOf(s ledger.Subject) lane {
	switch p, isContainer := s.(*ledger.Placement); {
	case !isContainer:
		return laneVolume
	case p.Backup == nil:
		return laneBare
	}
	return laneBackup
}

// pass is a copy that is being made.
type pass struct {
	of     ledger.Subject
	stage  string
	cancel context.CancelCauseFunc
}

// New returns the Backups of a host.
func New(h *host.Host, i *images.Images, d *datasets.Datasets, o *objects.Objects) *Backups {
	return &Backups{Host: h, Images: i, Datasets: d, Objects: o, sweeping: make(host.Mutex, 1), passes: map[lane]pass{}, checks: map[string]time.Time{}}
}
