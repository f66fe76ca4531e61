package disk

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func wantShortage(t *testing.T, err error, want protocol.DiskShortage) {
	t.Helper()
	var got protocol.DiskShortage
	if lack, isLack := errors.AsType[*Lack](err); isLack {
		got = lack.Shortage
	} else if err != nil {
		t.Fatal(err)
	}
	if got != want {
		t.Errorf("the shortage is %q, want %q: %v", got, want, err)
	}
}

func requestFiles(dir string, bytes int64) Request {
	return Request{Purpose: ForFiles, Needs: []Need{{dir, Mark{Bytes: bytes}}}}
}

func TestCopiesShareTheRoomOfTheDiskThatGetsThem(t *testing.T) {
	disks := mounts{"docker": {Device: 1, Free: 100, Total: 1000}, "containerd": {Device: 2, Free: 550, Total: 1000, FreeFiles: 150, TotalFiles: 1000}}
	ctx, room := t.Context(), NewRoom(NewMonitor(disks), func() Rule { return Rule{} })
	first, second := room.Claim(ForImage), room.Claim(ForImage)

	wantShortage(t, first.Grow(ctx, Need{"containerd", Mark{300, 60}}), "")
	wantShortage(t, second.Grow(ctx, Need{"containerd", Mark{201, 1}}), protocol.ShortOfSpace)
	wantShortage(t, second.Grow(ctx, Need{"containerd", Mark{200, 41}}), protocol.ShortOfInodes)
	for dir, usable := range map[string]int64{"docker": 25, "containerd": 175} {
		wantShortage(t, room.Check(ctx, requestFiles(dir, usable)), "")
		wantShortage(t, room.Check(ctx, requestFiles(dir, usable+1)), protocol.ShortOfSpace)
	}

	first.Release()
	wantShortage(t, second.Grow(ctx, Need{"containerd", Mark{500, 100}}), "")
}

// lateDisk has 1,000 bytes, of which files leave 75. Like btrfs, it shows freed space only after a sync.
type lateDisk struct {
	mounts
	free, unsynced int64
	ignoresSync    bool
	inUse          string // the ID of a copy whose eviction is refused
	evicted        []string
}

func (d *lateDisk) Space(dir string) (Space, error) {
	if dir == "other" {
		return Space{Device: 2, Free: 1000, Total: 1000}, nil
	}
	return Space{Device: 1, Free: d.free, Total: 1000}, nil
}

func (d *lateDisk) Sync(context.Context, string) error {
	if !d.ignoresSync {
		d.free, d.unsynced = d.free+d.unsynced, 0
	}
	return nil
}

// newRoom has the images a and c and the datasets b and d on the disk, and an older copy on another disk.
func (d *lateDisk) newRoom() *Room {
	room := NewRoom(NewMonitor(d), func() Rule { return Rule{ImagePercent: 85} })
	room.EvictFrom(letterStore{d, "docker", "ac", ForReplica}, letterStore{d, "docker", "bd", ForFiles}, letterStore{d, "other", "A", ForFiles})
	return room
}

func (d *lateDisk) wantEvicted(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(d.evicted, ""); got != want {
		t.Errorf("evicted %q, want %q", got, want)
	}
}

const letterBytes = 30

// letterStore has a copy for each letter. They were used in the order of the alphabet.
type letterStore struct {
	disk         *lateDisk
	dir, letters string
	limit        Purpose
}

func (s letterStore) Dirs(context.Context) []string { return []string{s.dir} }
func (s letterStore) Limit() Purpose                { return s.limit }

func (s letterStore) Spares(_ context.Context, keep string) (spares []Spare) {
	for _, letter := range s.letters {
		if id := string(letter); id != keep && !slices.Contains(s.disk.evicted, id) {
			spares = append(spares, Spare{ID: id, Used: time.Unix(int64(letter), 0), Size: Mark{Bytes: letterBytes}})
		}
	}
	return spares
}

func (s letterStore) Evict(_ context.Context, id string) bool {
	if id == s.disk.inUse {
		return false
	}
	s.disk.evicted = append(s.disk.evicted, id)
	s.disk.unsynced += letterBytes
	return true
}

func TestAReservationEvictsByKnownSizes(t *testing.T) {
	for name, c := range map[string]struct {
		disk          lateDisk
		bytes         int64
		keep, evicted string
		shortage      protocol.DiskShortage
	}{
		"a small shortage":        {bytes: 5, evicted: "a"},
		"one order for all sorts": {bytes: 61, evicted: "abc"},
		"all would not suffice":   {bytes: 121, shortage: protocol.ShortOfSpace},
		"the work builds on one":  {bytes: 5, keep: "a", evicted: "b"},
		"one is refused":          {disk: lateDisk{inUse: "a"}, bytes: 5, evicted: "b"},
		"the rest do not suffice": {disk: lateDisk{inUse: "a"}, bytes: 91, shortage: protocol.ShortOfSpace},
		"the gain never shows":    {disk: lateDisk{ignoresSync: true}, bytes: 5, evicted: "a", shortage: protocol.ShortOfSpace},
	} {
		t.Run(name, func(t *testing.T) {
			c.disk.free = 75
			request := requestFiles("docker", c.bytes)
			request.Keep = c.keep

			_, err := c.disk.newRoom().Reserve(t.Context(), request)
			wantShortage(t, err, c.shortage)
			c.disk.wantEvicted(t, c.evicted)
		})
	}
}

func TestQuestionsAndUnaskedCopiesEvictNothing(t *testing.T) {
	d := &lateDisk{free: 75}
	ctx, room := t.Context(), d.newRoom()

	wantShortage(t, room.Check(ctx, requestFiles("docker", 120)), "")
	wantShortage(t, room.Check(ctx, requestFiles("docker", 121)), protocol.ShortOfSpace)
	for _, purpose := range []Purpose{ForOptional, ForReplica, ForUnused} {
		wantShortage(t, room.Claim(purpose).Grow(ctx, Need{"docker", Mark{Bytes: 1}}), protocol.ShortOfSpace)
	}
	d.wantEvicted(t, "")
}

func TestAWriterDrawsOnItsClaimAndEvictsBeyondIt(t *testing.T) {
	d := &lateDisk{free: 175}
	ctx, room := t.Context(), d.newRoom()
	claim, err := room.Reserve(ctx, requestFiles("docker", 60))
	wantShortage(t, err, "")
	write := func(bytes int64) error {
		d.free -= bytes
		return claim.Spend(ctx, "docker", Mark{Bytes: bytes})
	}

	wantShortage(t, write(50), "")
	wantShortage(t, room.CheckFree(requestFiles("docker", 40)), "")
	wantShortage(t, room.CheckFree(requestFiles("docker", 41)), protocol.ShortOfSpace)
	d.wantEvicted(t, "")

	wantShortage(t, write(60), "")
	d.wantEvicted(t, "a")
}

func TestReliefKeepsEachStoreWithinItsLimit(t *testing.T) {
	for free, evicted := range map[int64]string{150: "", 140: "a", 75: "ac", 40: "abc"} {
		d := &lateDisk{free: free}
		d.newRoom().Relieve(t.Context())
		d.wantEvicted(t, evicted)
	}
}
