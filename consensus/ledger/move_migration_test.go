package ledger

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ddocker/sched"
	"ddocker/settings"

	"pgregory.net/rapid"
)

// drawMigration draws a command that is likely to begin the migration of a placement, or to take it further.
func drawMigration(t *rapid.T, l *Ledger, p *Placement) Command {
	node, verb := pool(t, "target", "n", 3), rapid.IntRange(0, 11).Draw(t, "migration verb")
	size, volumes := p.Request, []MountedVolume(nil)
	if verb%3 == 0 {
		size.Memory = rapid.Int64Range(1, 6).Draw(t, "memory")
	}
	for _, name := range p.Volumes {
		volumes = append(volumes, MountedVolume{Name: name, At: "/" + name})
	}
	switch {
	case p.IsMigrating() && verb == 11:
		return Command{Abort: &Abort{Placement: p.ID, Migration: p.Migration.ID}}
	case p.IsMigrating():
		c := nextStep(p)
		c.Ran, c.Restart = !p.Rests() && verb < 8, []string{"", "always"}[verb%2]
		return Command{Proceed: c}
	case verb > 9 && len(l.remnants) > 0:
		return Command{Sweep: &Sweep{Node: l.remnants[0].Node, Migration: l.remnants[0].Migration, Kept: verb == 11}}
	case verb > 7:
		return Command{Wake: &Wake{Placement: p.ID, Node: p.Node, Wait: true, Relocation: &Relocation{Nodes: l.NodeIDs(), Request: size, Volumes: volumes}}}
	}
	return Command{Migrate: &Migrate{Placement: p.ID, Container: p.Container, Candidates: []string{node}, Request: size, Volumes: volumes, Start: verb%2 == 1}}
}

// drawBesideMigration draws the next command for three placements that compete for cores, GPUs, ports and volumes.
func drawBesideMigration(t *rapid.T, l *Ledger) Command {
	id, node, verb := pool(t, "placement", "p", 3), pool(t, "node", "n", 3), rapid.IntRange(0, 19).Draw(t, "verb")
	p := l.Placement(id)
	switch lost := slices.IndexFunc(l.lost, func(p LostEntry) bool { return p.Placement.ID == id && p.Placement.IsMade() }); {
	case p == nil && lost >= 0 && verb < 15:
		ref := ContainerRef{id, l.lost[lost].Placement.Container}
		return Command{Adopt: &Adopt{Node: node, Containers: []Returned{{ContainerRef: ref, Name: id, Running: verb%2 == 0}}}}
	case p == nil:
		c := &Reserve{Placement: id, Name: id, Image: "debian", Candidates: []string{node}, Wait: verb%2 == 0, Spare: verb%5 == 0}
		c.Volumes = rapid.SampledFrom([][]string{{id}, nil, {id}, {"p1"}}).Draw(t, "volumes")
		c.Request = sched.Request{
			Memory: 3, MilliCPU: rapid.SampledFrom([]int64{300, 1000}).Draw(t, "cpu"), GPUs: make([]sched.GPURequest, rapid.IntRange(0, 1).Draw(t, "GPUs")),
			Ports: rapid.SliceOfN(rapid.SampledFrom([]sched.PortRequest{{Proto: "tcp"}, {Host: 25000, Proto: "tcp"}, {Host: 80, End: 81, Proto: "tcp"}}), 0, 1).Draw(t, "ports"),
		}
		if verb%4 == 0 {
			c.Job = &Job{Name: "j", Index: int(id[1]), Retries: 1}
		}
		return Command{Reserve: c}
	case !p.IsMade() && !p.IsMigrating() && verb < 18:
		return Command{Confirm: &Confirm{Placement: id, Node: p.Node, Container: fmt.Sprint("c", l.Index())}}
	case verb < 12:
		return drawMigration(t, l, p)
	case verb == 19:
		return rapid.SampledFrom([]Command{
			{Miss: &Miss{Node: p.Node, Containers: []ContainerRef{{id, p.Container}}}},
			{Release: &Release{Placement: id, Node: p.Node, Unseen: true}},
			{Chown: &Chown{To: "alice", Kind: KindContainer, Keys: []string{id}}},
			{Keep: &Keep{Placement: id}}, {Terms: &Terms{Placement: id, Spare: true}}, {Rename: &Rename{id, id}},
			{Limit: &Limit{Placement: id, Memory: 4}}, {Observe: &Observe{Node: node}},
			{Made: &Made{Kind: Volume, Name: id, Node: p.Node, ID: id}}, {Unmade: &Unmade{Volume, id, node, id}},
		}).Draw(t, "command")
	}
	if c := drawStep(t, l); c.Confirm == nil || !l.Placement(c.Confirm.Placement).HasReached(MigrationSwitched) {
		return c
	}
	return Command{Observe: &Observe{Node: node}}
}

func TestAMigrationLosesNoContainerAndHoldsNothingTwice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &replicas{a: New(), b: New(), at: start()}
		apply := func(c Command) {
			data, err := Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s", data)
			before := r.a.Migrating()
			r.index++
			result, _ := applyChecked(t, r.a, r.index, r.at, data)
			if r.b.Apply(r.index, r.at, data); result.Refusal != nil || len(before)+len(r.a.migrating) == 0 {
				return // the checks are slow, and other histories make them for these
			}
			consistent(t, r.a)
			consistentContainers(t, r.a)
			for _, p := range before {
				keepsPromise(t, r.a, p, &c)
			}
		}
		set := withBuffer(0)
		set.Limits, set.Stopped = settings.Limits{}, rapid.SampledFrom([]string{"", string(settings.StoppedRests)}).Draw(t, "stopped")
		apply(Command{Raise: &Raise{Version}})
		apply(Command{Configure: set})
		for _, node := range []string{"n1", "n2", "n3"} {
			capacity := Capacity{Cores: sched.CPUs(0, 1), Memory: 8, GPUs: []sched.GPU{{UUID: node + "a", Model: "A100"}}}
			apply(Command{Register: &Register{Node: node, Name: node, Speaks: Version, Capacity: capacity}})
		}
		for step := range 60 {
			if apply(drawBesideMigration(t, r.a)); step == 30 {
				r.restore(t)
			}
		}
		r.agree(t)
	})
}

// keepsPromise fails if a command has left a placement that was migrating without a whole container, or has taken the
// migration for the end of a job.
func keepsPromise(t *rapid.T, l *Ledger, was *Placement, c *Command) {
	is, old := l.Placement(was.ID), was.Container
	if was.HasReached(MigrationSwitched) {
		old = was.Migration.Other.Container
	}
	switch {
	case is == nil:
		isGivenUp := c.Displace != nil && c.Displace.Node == was.Source()
		if was.HasReached(MigrationSwitched) && l.nodes[was.Source()] != nil && !isGivenUp {
			t.Fatalf("%s is gone, although its source has it", was.ID)
		}
	case !is.IsMigrating() && is.Migrated.Why != "" && c.Confirm == nil && (is.Node != was.Source() || is.Container != old):
		t.Fatalf("%s is container %q on %s after the abort, and was %s on %s", was.ID, is.Container, is.Node, old, was.Source())
	case is.IsFrozen() && was.Job != nil && (is.Job.Retried != was.Job.Retried || !reflect.DeepEqual(is.End, was.End)):
		t.Fatalf("job %s has ended by its move", was.ID)
	case was.Succeeded() && !is.Succeeded() && c.Wake == nil && !was.Migration.Start:
		t.Fatalf("job %s has succeeded, and is %v now", was.ID, is.State())
	}
}

// played returns a script that has carried out the steps, on two empty hosts.
func played(t *testing.T, steps string) *script {
	s := &script{t: t, ledger: New(), at: start()}
	s.ledger.raise(&Raise{Version})
	for step := range strings.SplitSeq("register n1 gpu1 cores=0-3 memory=8; register n2 gpu2 cores=0-3 memory=8; configure buffer=0:0;"+steps, ";") {
		if result := s.run(strings.Fields(step)); !strings.HasPrefix(result, "ok") {
			t.Fatalf("%s: %s", step, result)
		}
	}
	return s
}

func TestTheFirstIDOfAContainerOutlastsAnyNumberOfMoves(t *testing.T) {
	s := played(t, "reserve p web on=n1; confirm p first"+strings.Repeat("; migrate p to=n2; advanceto p done; migrate p to=n1; advanceto p done", maxWas))
	if p := s.ledger.PlacementOf("first"); p == nil || len(p.Was) != maxWas {
		t.Errorf("the first ID leads to %+v", p)
	}
	consistentContainers(t, s.ledger)
}

// The other cluster may have hosts that would drop these fields, and has none of the nodes that they name.
func TestAnotherClusterInheritsNothingOfMigrations(t *testing.T) {
	s := played(t, "reserve p web on=n1 cpu=4000; confirm p c; migrate p to=n2; abort p; migrate p to=n2;"+
		"reserve q db on=n1 cpu=1000 wait; confirm q d; wake q on=n1 wait roam=n2")
	things := s.ledger.AllAsLost()
	for _, lost := range things.Containers {
		if p := lost.Placement; p.Migration != nil || p.Migrated != nil || p.HasQueueEntry() && p.QueueEntry.Relocation != nil {
			t.Errorf("it gets %+v", p)
		}
	}
	if len(things.Containers) != 2 || !s.ledger.Placement("p").IsMigrating() || s.ledger.Placement("q").QueueEntry.Relocation == nil {
		t.Errorf("it gets %+v, and leaves %+v", things.Containers, s.ledger.Placed("n1"))
	}
}

func TestASnapshotWithHalfAMigrationIsRefused(t *testing.T) {
	text := string(saved(t, played(t, "reserve p web on=n1; confirm p c; migrate p to=n2").ledger))
	if err := New().Restore(strings.NewReader(strings.Replace(text, `"other":{"node":"n2"`, `"other":{"node":"n9"`, 1))); err == nil {
		t.Error("it was read")
	}
}

func TestACancelThatComesAfterTheEndOfItsMigrationIsRefused(t *testing.T) {
	l := played(t, "reserve p web on=n1; confirm p c; migrate p to=n2").ledger
	cancel := &Abort{Placement: "p", Migration: l.Placement("p").Migration.ID, Cancel: true}
	for l.Placement("p").IsMigrating() {
		must(t, l, Command{Proceed: nextStep(l.Placement("p"))})
	}
	if refusal := l.abortAsked(cancel).Refusal; refusal == nil || !strings.Contains(refusal.Message, "has arrived") {
		t.Errorf("it gets %v", refusal)
	}
}
