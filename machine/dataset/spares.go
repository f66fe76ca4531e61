package dataset

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ddocker/machine/disk"
)

// RankSpares returns copies in the order of their eviction, with what each would free. Used has their last uses by ID.
func (s *Store) RankSpares(ctx context.Context, used map[string]time.Time) (all []disk.Spare, err error) {
	byName, err := s.listByName(ctx)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	for name, copies := range byName {
		arriving := s.listBuilding(name)

		var spares []disk.Spare
		for i, c := range copies {
			last, isSpare := used[c.ID]
			if i == 0 && len(arriving) > 0 { // the latest copy is lending its files
				last = now
			}
			if isSpare {
				spares = append(spares, disk.Spare{ID: c.ID, Used: slices.MaxFunc([]time.Time{last, c.Arrived}, time.Time.Compare)})
			}
		}

		slices.SortFunc(spares, compareSpares)
		measureGains(ctx, spares, copies, arriving)
		all = append(all, spares...)
	}

	slices.SortFunc(all, compareSpares)
	return all, ctx.Err()
}

func compareSpares(a, b disk.Spare) int {
	return cmp.Or(a.Used.Compare(b.Used), cmp.Compare(a.ID, b.ID))
}

// measureGains sets the sizes of one dataset's spares, which go in this order. A file gains nothing while a neighbouring version
// links it, or if an arriving version would have to fetch it again.
func measureGains(ctx context.Context, spares []disk.Spare, latestFirst, arriving []Copy) {
	staying := slices.Clone(latestFirst)
	for i, spare := range spares {
		at := slices.IndexFunc(staying, func(c Copy) bool { return c.ID == spare.ID })
		going := staying[at]
		staying = slices.Delete(staying, at, at+1)

		neighbours := staying[max(0, at-maxBases):min(len(staying), at+maxBases)]
		shared := countShared(ctx, going, slices.Concat(neighbours, arriving))
		files := max(0, going.Content.Files-shared.Files)
		// On average, a file leaves half of its last block unused.
		spares[i].Size = disk.Mark{Bytes: going.Content.Bytes - shared.Bytes + files*blockSize/2, Files: files}
	}
}

// listBuilding returns the drafts and fetches of a dataset that are under way. Their manifests may be missing or incomplete.
func (s *Store) listBuilding(name string) (copies []Copy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, of := range s.building {
		if of == name {
			copies = append(copies, Copy{at: at})
		}
	}
	return copies
}
