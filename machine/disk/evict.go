package disk

import (
	"context"
	"maps"
	"slices"
	"time"
)

// Store has copies that other hosts have too: images, or datasets. It logs its own failures.
type Store interface {
	// Dirs returns one directory on each disk that has the copies.
	Dirs(ctx context.Context) []string
	// Spares returns the copies that could be evicted now, least recently used first, without the copy with the ID keep.
	Spares(ctx context.Context, keep string) []Spare
	// Evict checks again that a copy is spare, and reports whether it has deleted the copy.
	Evict(ctx context.Context, id string) bool
	// Limit returns the purpose whose free space [Room.Relieve] restores with these copies: ForFiles or ForReplica.
	Limit() Purpose
}

// Spare is a copy that no container needs here, and that enough other hosts have.
type Spare struct {
	ID   string
	Used time.Time
	// Size is what its eviction frees once the store's earlier spares are gone. So shared content counts for its last user.
	Size Mark
}

// candidate is a spare copy with its whereabouts.
type candidate struct {
	Spare
	store   Store
	devices []uint64
}

// EvictFrom names the stores with spare copies. Call it before the room is used.
func (r *Room) EvictFrom(stores ...Store) { r.stores = stores }

// listSpares returns the spare copies on the short disks, least recently used first.
func (r *Room) listSpares(ctx context.Context, stores []Store, short shortfall, keep string) (spares []candidate) {
	for _, store := range stores {
		var devices []uint64
		for _, dir := range store.Dirs(ctx) {
			if space, err := r.monitor.source.Space(dir); err == nil {
				devices = append(devices, space.Device)
			}
		}
		if !short.missing().hasAny(devices) {
			continue
		}

		for _, spare := range store.Spares(ctx, keep) {
			spares = append(spares, candidate{spare, store, devices})
		}
	}

	slices.SortStableFunc(spares, func(a, b candidate) int { return a.Used.Compare(b.Used) })
	return spares
}

// suffice reports whether spares free what is missing, by their known sizes.
func suffice(spares []candidate, missing amounts) bool {
	missing = maps.Clone(missing)
	for _, spare := range spares {
		missing.deduct(spare)
	}
	return len(missing) == 0
}

func (a amounts) hasAny(devices []uint64) bool {
	return slices.ContainsFunc(devices, func(device uint64) bool { return a[device] != Mark{} })
}

// deduct takes off what a spare frees, and drops the devices on which nothing is left.
func (a amounts) deduct(spare candidate) {
	for _, device := range spare.devices {
		a[device] = a[device].minus(spare.Size).atLeast(Mark{})
		if a[device] == (Mark{}) {
			delete(a, device)
		}
	}
}

// obtain is [Room.attempt], with evictions and further attempts if the first falls short.
func (r *Room) obtain(ctx context.Context, request Request, take func([]demand) shortfall) error {
	if short, err := r.attempt(request, take); len(short) == 0 || !request.Purpose.mayEvict() {
		return err
	}

	if !r.beginEvicting(ctx) {
		return context.Cause(ctx)
	}
	defer r.endEvicting()

	short, err := r.attempt(request, take) // the evictions of another request may have made room
	for len(short) > 0 {
		before := short
		spares := r.listSpares(ctx, r.stores, short, request.Keep)
		if !r.evict(ctx, short, spares, onlyIfEnough) {
			break
		}

		// Another plan makes up for other writers and for wrong sizes. But a disk that shows no gain must not cost every copy.
		short, err = r.attempt(request, take)
		if !short.hasGainedSince(before) {
			break
		}
	}
	if err != nil && ctx.Err() != nil { // the stores may not have answered
		return context.Cause(ctx)
	}
	return err
}

func (short shortfall) hasGainedSince(before shortfall) bool {
	for _, now := range short {
		for _, then := range before {
			hasMore := now.space.Free > then.space.Free || now.space.FreeFiles > then.space.FreeFiles
			if now.dir == then.dir && hasMore {
				return true
			}
		}
	}
	return false
}

// Relieve evicts spare copies from the disks that others have filled beyond the stores' limits.
func (r *Room) Relieve(ctx context.Context) {
	if !r.beginEvicting(ctx) {
		return
	}
	defer r.endEvicting()

	// A short disk concerns all stores, so that their copies go in one order. Only some have the stricter limit.
	strict := slices.DeleteFunc(slices.Clone(r.stores), func(s Store) bool { return s.Limit() != ForReplica })
	r.relieve(ctx, ForFiles, r.stores)
	r.relieve(ctx, ForReplica, strict)
}

func (r *Room) relieve(ctx context.Context, limit Purpose, stores []Store) {
	var short shortfall
	for _, store := range stores {
		for _, dir := range store.Dirs(ctx) {
			demands, _ := r.measure(Request{Purpose: limit, Needs: []Need{{Dir: dir}}}) // an empty store may have no directory
			short = append(short, findShort(demands, nil)...)
		}
	}

	if len(short) > 0 {
		r.evict(ctx, short, r.listSpares(ctx, stores, short, ""), asFarAsPossible)
	}
}

// effort says what happens if all spares together free less than is missing.
type effort int

const (
	onlyIfEnough    effort = iota // the work would fail anyway
	asFarAsPossible               // every byte helps the running containers
)

// evict deletes spares by their known sizes, and reports whether any has gone. When it returns, the disks show the gain.
func (r *Room) evict(ctx context.Context, short shortfall, spares []candidate, how effort) (hasEvicted bool) {
	missing := short.missing()
	for i, spare := range spares {
		if !missing.hasAny(spare.devices) {
			continue
		}
		// A store may have refused an earlier copy, so that the rest no longer suffice.
		isFutile := how == onlyIfEnough && !suffice(spares[i:], missing)
		if isFutile || ctx.Err() != nil {
			break
		}

		if spare.store.Evict(ctx, spare.ID) {
			hasEvicted = true
			missing.deduct(spare)
		}
	}

	if hasEvicted {
		for _, d := range short {
			_ = r.monitor.source.Sync(ctx, d.dir) // btrfs shows freed space only then; after a failure the disk just stays short
		}
	}
	return hasEvicted
}

func (r *Room) beginEvicting(ctx context.Context) bool {
	select {
	case r.evicting <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (r *Room) endEvicting() { <-r.evicting }
