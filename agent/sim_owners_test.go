package agent

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
)

// disks is what a simulation knows of engines that have started without their data. simulation.mu guards it.
type disks struct {
	away      *enginetest.Disk // the data of the engine that runs without it now
	since     int64            // when it was taken away, in the time of the history
	swaps     int
	discarded []string // what was made on the empty disk, and has gone with it: IDs and names
	volumes   []string // acknowledged volumes
}

// emptyEngine restarts an engine without its data.
func (s *simulation) emptyEngine(h *simHost) {
	since := s.history.now()
	s.markEmpty(h, since)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disks.away, s.disks.since = h.twin.SwapDisk(nil), since
	s.disks.swaps++
}

// repairEngine restarts the engine with its data.
func (s *simulation) repairEngine(h *simHost) {
	s.mu.Lock()
	archived := h.listArchived()
	s.disks.discarded = h.twin.SwapDisk(s.disks.away).Contents()
	for _, row := range archived {
		s.disks.discarded = append(s.disks.discarded, row.ID, row.Names[0][1:])
	}
	s.disks.swaps++
	since := s.disks.since
	s.mu.Unlock()
	s.markEmpty(h, since)
}

// markEmpty is markOut for a machine that stays in the cluster. Containers whose creates got no answer lose
// and regain their names and ports, too.
func (s *simulation) markEmpty(h *simHost, since int64) {
	s.markOut(h, since)
	s.mu.Lock()
	s.outs[len(s.outs)-1].node = ""
	s.mu.Unlock()
	for i := range scarce {
		s.mayReturn(&work{name: fmt.Sprint("scarce", i), port: fmt.Sprintf("port %d of %s", 9000+i, h.name)}, since)
	}
}

// wasDiscarded reports whether the container was on the empty disk.
func (s *simulation) wasDiscarded(w *work) bool {
	return slices.ContainsFunc(append(strings.Split(w.name, " or "), w.id), func(ref string) bool { return slices.Contains(s.disks.discarded, ref) })
}

// aboutDiscarded reports whether a complaint is about an image that was on the empty disk and not on the whole one.
func (s *simulation) aboutDiscarded(wrong string) bool {
	return slices.ContainsFunc(s.disks.discarded, func(id string) bool {
		if !strings.HasPrefix(id, "sha256:") || !strings.Contains(wrong, id) {
			return false
		}
		_, err := s.outs[0].host.engine().ImageInspect(s.soon(), id)
		return err != nil
	})
}

// createVolume creates a volume that no container uses.
func (c *simClient) createVolume() {
	c.count++
	name, by := fmt.Sprintf("volume%d-%d", c.id, c.count), c.any()
	ctx, cancel := c.patience()
	defer cancel()
	c.mu.Lock()
	swaps := c.disks.swaps
	c.mu.Unlock()
	_, err := by.docker().VolumeCreate(ctx, volume.CreateOptions{Name: name})
	c.note(c.id, "volume create %s by %s: %v", name, by.name, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && swaps == c.disks.swaps { // otherwise the ledger may not know which disk has it
		c.disks.volumes = append(c.disks.volumes, name)
	}
}

// wrongOwners returns what the clients have made, still exists, and is not theirs. All clients are root.
func (s *simulation) wrongOwners() (wrong []string) {
	owners := map[string]string{}
	s.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
		for _, w := range s.works {
			if t, refusal := l.Resolve(w.id); refusal == nil {
				owners["container "+w.id] = t.Owner()
			}
		}
		for _, name := range s.disks.volumes {
			if o := l.Object(ledger.Volume, name); o != nil {
				owners["volume "+name] = o.Owner
			} else if !slices.Contains(s.disks.discarded, name) {
				owners["volume "+name] = ""
			}
		}
		for name := range s.images {
			if i := l.Image(name); i != nil && i.ID != "" {
				owners["image "+name] = i.Owner
			}
		}
	})
	for thing, owner := range owners {
		if owner != root {
			wrong = append(wrong, fmt.Sprintf("%s was root's, and belongs to %q unasked", thing, owner))
		}
	}
	slices.Sort(wrong)
	return wrong
}
