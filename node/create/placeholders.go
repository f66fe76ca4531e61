package create

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
)

// LendVolumes keeps a placement's volumes as they are until done is called, and makes the placeholders among them empty
// directories. Without that, the engine neither creates the container nor copies any of its files. Container is the body of
// its create, or its inspection.
func (n *Creator) LendVolumes(ctx context.Context, names []string, container []byte) (done func(), err error) {
	if len(names) == 0 || n.Cfg.Files == nil {
		return func() {}, nil
	}
	if done, err = n.Cfg.Files.Lend(ctx, names); err != nil {
		return nil, fmt.Errorf("prepare the container's volumes on host %s: %w", n.Cfg.Name, err)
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
		if m.VolumeOptions.Subpath == "" || !slices.Contains(names, m.Source) {
			continue
		}
		if err := n.Cfg.Files.MakeInLoan(m.Source, m.VolumeOptions.Subpath); err != nil {
			n.Log.Debug("subpath of a volume not prepared", "volume", m.Source, "err", err) // the engine says that it is missing
		}
	}
	return done, nil
}

// LendForCreate is [Creator.LendVolumes] for the create of a placement's container. It returns an error while a move may still
// remove one of the placeholders: the engine would make an empty volume in its place.
func (n *Creator) LendForCreate(p *ledger.Placement, body []byte) (done func(), err error) {
	isSwept := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		return !slices.ContainsFunc(l.VolumesAway(p), func(o *ledger.Object) bool { return l.HasRemnantOf(o.Name, n.Cfg.ID) })
	})
	if !isSwept {
		return nil, fmt.Errorf("host %s has not finished cleaning up after an earlier move", n.Cfg.Name)
	}
	return n.LendVolumes(n.Life, p.Volumes, body)
}
