package create

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

const (
	// settlePoll is the time between two looks at a volume that is being installed or removed.
	settlePoll = 50 * time.Millisecond
	// emptyPatience is how long a create waits for volumes that are empty, or may be.
	emptyPatience = 5 * time.Second
)

// LendVolumes keeps volumes as they are until done is called, and makes the placeholders among them empty directories.
// Without that, the engine neither creates a container with them nor copies any of its files. Container is the body of its
// create, or its inspection.
func (n *Creator) LendVolumes(ctx context.Context, names []string, container []byte) (done func(), err error) {
	if len(names) == 0 || n.Cfg.Files == nil {
		return func() {}, nil
	}
	var has struct {
		HostConfig struct {
			Mounts []struct {
				Source        string
				VolumeOptions struct{ Subpath string }
			}
		}
	}
	json.Unmarshal(container, &has) // the engine refuses what cannot be read
	for _, m := range has.HostConfig.Mounts {
		if m.VolumeOptions.Subpath != "" && slices.Contains(names, m.Source) {
			names = append(slices.Clip(names), m.Source+"/"+m.VolumeOptions.Subpath)
		}
	}
	if done, err = n.Cfg.Files.Lend(ctx, names); err != nil {
		return nil, fmt.Errorf("prepare the container's volumes on host %s: %w", n.Cfg.Name, err)
	}
	return done, nil
}

// followRestore gives a body the volumes that a restore has put in the place of its own since the reservation. Those have no
// placeholders here, so the engine would make empty volumes of their names.
func (n *Creator) followRestore(p *ledger.Placement, body []byte) ([]byte, error) {
	if !p.NeedsRemount() {
		return body, nil
	}
	if err := n.Objects.Prepare(p); err != nil {
		return nil, err
	}
	return engine.RenameVolumes(body, p.Remount.Volumes)
}

// LendForCreate lends volumes and datasets for the create of a placement's container. It first waits for the volumes that the
// engine may lack in a moment: it would make an empty one in their place.
func (n *Creator) LendForCreate(p *ledger.Placement, body []byte) (done func(), err error) {
	n.awaitEmpty(p)
	ctx, cancel := context.WithTimeout(n.Life, host.ProposeTimeout)
	defer cancel()
	if n.hasUnsettled(ctx, p) {
		for n.hasUnsettled(ctx, p) {
			if !clock.Sleep(ctx, settlePoll) {
				return nil, fmt.Errorf("host %s has not finished an earlier move of the container's volumes: try again in a moment", n.Cfg.Name)
			}
		}
		if err := n.Objects.Prepare(p); err != nil {
			return nil, err
		}
	}
	returnVolumes, err := n.LendVolumes(n.Life, p.Volumes, body)
	if err != nil {
		return nil, err
	}
	_, returnData, err := n.LendData(n.Life, DataLinksOf(p))
	if err != nil {
		returnVolumes()
		return nil, err
	}
	return func() {
		returnData()
		returnVolumes()
	}, nil
}

// awaitEmpty waits for the empty volumes that are moving here. Only at the create does the engine give an empty volume the
// image's files and their owner.
func (n *Creator) awaitEmpty(p *ledger.Placement) {
	ctx, cancel := context.WithTimeout(n.Life, emptyPatience)
	defer cancel()
	for _, name := range p.Volumes {
		for n.mayArriveEmpty(ctx, name) {
			if !clock.Sleep(ctx, settlePoll) {
				return
			}
		}
	}
}

func (n *Creator) mayArriveEmpty(ctx context.Context, name string) bool {
	o := n.Objects.Object(ledger.Volume, name)
	if !o.IsAwayFrom(n.Cfg.ID) || o.Destination() != n.Cfg.ID {
		return false
	}
	facts, _ := n.Cfg.Files.ExamineVolume(ctx, o.ReadAt(), name, 1) // it fails at the moment of the seal
	return facts.Size.Files == 0
}

// hasUnsettled reports whether a volume is about to be removed as a remnant, or to be installed where no placeholder is.
func (n *Creator) hasUnsettled(ctx context.Context, p *ledger.Placement) (is bool) {
	var arriving []string
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, o := range l.VolumesAway(p) {
			is = is || l.HasRemnantOf(o.Name, n.Cfg.ID)
			if o.Home == n.Cfg.ID && o.Transfer.To == n.Cfg.ID {
				arriving = append(arriving, o.Name)
			}
		}
	})
	return is || slices.ContainsFunc(arriving, func(name string) bool {
		isPlaceholder, _ := n.Cfg.Files.IsPlaceholder(ctx, name) // false after an error
		return !isPlaceholder
	})
}
