package ledger

import (
	"runtime"
	"slices"
	"testing"
)

// Allocations stand for the time for which the log waits.
func TestAnArchivedSweepIsLostAndAdoptedWithoutDecodingItForEachMember(t *testing.T) {
	const size, part = 1000, 256
	l := manyHosts(2)
	var refs []ContainerRef
	for i := 1; i <= size; i++ {
		ref := ContainerRef{hexID(i)[:32], hexID("container", i)}
		l.addLost(LostEntry{Host: "n0", Placement: *new(Placement{
			ID: ref.Placement, Name: ref.Placement, Node: "n0", Container: ref.Container, Owner: "ann",
			Job: &Job{Name: "sweep", Index: i}, End: &End{At: start()}, Archive: &Archived{},
		}).resting()})
		refs = append(refs, ref)
	}

	applyInParts := func(command func([]ContainerRef) Command, wantDormant int) {
		t.Helper()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for some := range slices.Chunk(refs, part) {
			data, err := Encode(command(some))
			if err != nil {
				t.Fatal(err)
			}
			l.Apply(l.Index()+1, start(), data)
		}
		runtime.ReadMemStats(&after)

		each := (after.Mallocs - before.Mallocs) / size
		if l.CountDormant("n0") != wantDormant || each > 1000 {
			t.Errorf("%d members are dormant, after %d allocations for each", l.CountDormant("n0"), each)
		}
	}
	adopt := func(some []ContainerRef) Command {
		c := &Adopt{Node: "n0"}
		for _, ref := range some {
			c.Containers = append(c.Containers, Returned{ContainerRef: ref, Name: ref.Placement})
		}
		return Command{Adopt: c}
	}

	applyInParts(adopt, size)
	applyInParts(func(some []ContainerRef) Command { return Command{Miss: &Miss{Node: "n0", Containers: some}} }, 0)
	applyInParts(adopt, size)
	applyInParts(func([]ContainerRef) Command { return Command{Remove: &Remove{Node: "n0"}} }, 0)
}
