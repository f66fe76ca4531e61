package ledger

import (
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
)

// withVolume returns two hosts. On n1, the container "old" of alice has the volume data, and holds nothing.
func withVolume(t *testing.T, old func(*Reserve)) *Ledger {
	t.Helper()
	l := twoHosts(t)
	must(t, l, Command{Raise: &Raise{Version}})
	c := mountData("old", "n1")
	old(c)
	must(t, l, Command{Reserve: c})
	must(t, l, Command{Made: &Made{Kind: Volume, Name: "data", Node: "n1", ID: "data"}})
	must(t, l, Command{Confirm: &Confirm{Placement: "old", Container: "c-old"}})
	return l
}

func mountData(id, node string, follow ...string) *Reserve {
	return &Reserve{Placement: id, Name: id, Image: "debian", Owner: "alice", Volumes: []string{"data"}, Follow: follow, Candidates: []string{node}}
}

func wantRefused(t *testing.T, l *Ledger, c Command, words string) {
	t.Helper()
	if r := do(t, l, c).Refusal; r == nil || !strings.Contains(r.Message, words) {
		t.Fatalf("got %v, want a refusal with %q", r, words)
	}
}

func TestAVolumeFollowsTheFirstReservationThatNamesIt(t *testing.T) {
	l := withVolume(t, func(*Reserve) {})
	wantRefused(t, l, Command{Reserve: mountData("a", "n2")}, "volume data is on host gpu1")
	must(t, l, Command{Reserve: mountData("a", "n2", "data")})
	first := l.Object(Volume, "data").Transfer
	if first == nil || first.To != "n2" || first.For != "a" {
		t.Fatalf("the transfer is %+v", first)
	}
	wantRefused(t, l, Command{Reserve: mountData("b", "n1", "data")}, "volume data is moving")
	wantRefused(t, l, Command{Reserve: mountData("b", "n1")}, "volume data is moving to host gpu2")

	must(t, l, Command{Release: &Release{Placement: "a"}})
	must(t, l, Command{Reserve: mountData("b", "n2")})
	if now := restored(t, l).Object(Volume, "data").Transfer; now.ID != first.ID || now.For != "b" {
		t.Fatalf("a repeated reservation has made %+v of %+v", now, first)
	}
	must(t, l, Command{Release: &Release{Placement: "b"}})
	must(t, l, Command{Reserve: mountData("c", "n1", "data")})
	if o := l.Object(Volume, "data"); o.IsAwayFrom("n1") {
		t.Errorf("a transfer that no container awaits has not given way: %+v", o.Transfer)
	}
}

func TestOnlyServicesKeepAVolumeFromTheirProject(t *testing.T) {
	for name, c := range map[string]struct {
		oneOff, replaces string
		stays            bool
	}{"a service": {stays: true}, "a one-off": {oneOff: "True"}, "a service that is recreated": {replaces: "old"}} {
		l := withVolume(t, func(r *Reserve) { r.Project, r.Labels = "shop", map[string]string{protocol.LabelOneOff: c.oneOff} })
		r := mountData("a", "n2", "data")
		r.Project, r.Apart, r.Replaces = "shop", true, c.replaces
		if refusal := do(t, l, Command{Reserve: r}).Refusal; (refusal != nil) != c.stays || (l.Object(Volume, "data").Transfer == nil) != c.stays {
			t.Errorf("%s: %v, %+v", name, refusal, l.Object(Volume, "data"))
		}
	}
}

func TestAWaitingContainerGetsItsVolumeWhenItIsFree(t *testing.T) {
	for owner, follows := range map[string]bool{"alice": true, "root": false} {
		l := withVolume(t, func(*Reserve) {})
		must(t, l, Command{Reserve: mountData("starting", "n1")})
		r := mountData("a", "n2", "data")
		wantRefused(t, l, Command{Reserve: r}, "volume data is in use on host gpu1")
		r.Wait, r.Owner = true, owner
		must(t, l, Command{Reserve: r})
		must(t, l, Command{Confirm: &Confirm{Placement: "a", Container: "c-a"}})
		dispatch := Command{Dispatch: &Dispatch{Placement: "a", Candidates: []string{"n2"}}}
		wantRefused(t, l, dispatch, "no host")
		must(t, l, Command{Release: &Release{Placement: "starting"}})
		if do(t, l, dispatch); (l.Object(Volume, "data").Destination() == "n2") != follows || l.Placement("a").Dispatched() != follows {
			t.Errorf("%s's container is %v, and alice's volume %+v", owner, l.Placement("a").State(), l.Object(Volume, "data"))
		}
	}
}

func TestNoContainerWaitsBesideAnotherVolumeOfTheName(t *testing.T) {
	l := withVolume(t, func(*Reserve) {})
	must(t, l, Command{Made: &Made{Kind: Volume, Name: "data", Node: "n2", ID: "data", Found: true}})
	r := mountData("a", "n2", "data")
	r.Wait = true
	wantRefused(t, l, Command{Reserve: r}, "another volume with the name data")
}

func TestAVolumeWithFilesAndNoUserKeepsItsHome(t *testing.T) {
	l := twoHosts(t)
	must(t, l, Command{Raise: &Raise{Version}})
	must(t, l, Command{Define: &Define{Kind: Volume, Name: "data", Home: "n1", Owner: "alice"}})
	r := mountData("a", "n2")
	r.Filled = r.Volumes
	wantRefused(t, l, Command{Reserve: r}, "volume data is on host gpu1")
	r.Follow = r.Volumes
	must(t, l, Command{Reserve: r})
	if o := l.Object(Volume, "data"); o.Home != "n1" || o.Destination() != "n2" {
		t.Errorf("the volume is %+v", o)
	}
}

func TestAGroupMovesWithTheVolumesThatFollowIt(t *testing.T) {
	l := withVolume(t, func(*Reserve) {})
	for _, id := range []string{"a", "b"} {
		r := mountData(id, "n1")
		r.Project = "shop"
		must(t, l, Command{Reserve: r})
		must(t, l, Command{Confirm: &Confirm{Placement: id, Container: "c-" + id}})
	}
	move := &Move{Placements: []string{"a", "b"}, Candidates: []string{"n2"}}
	wantRefused(t, l, Command{Move: move}, "volume data cannot move away")
	move.Follow = []string{"data"}
	must(t, l, Command{Reserve: mountData("starting", "n1")})
	wantRefused(t, l, Command{Move: move}, "volume data is in use on host gpu1")
	must(t, l, Command{Release: &Release{Placement: "starting"}})
	must(t, l, Command{Move: move})
	if o := l.Object(Volume, "data"); o.Home != "n1" || o.Destination() != "n2" {
		t.Errorf("the volume is %+v", o)
	}
}

func TestADrainKeepsServicesWithAVolumeTogether(t *testing.T) {
	l := twoHosts(t)
	must(t, l, Command{Raise: &Raise{Version}})
	must(t, l, Command{Register: &Register{Node: "n3", Name: "gpu3", Capacity: Capacity{Cores: sched.CPUs(0), Memory: 8}}})
	for _, node := range []string{"n1", "n2", "n3"} {
		must(t, l, Command{Survey: &Survey{Node: node}})
	}
	must(t, l, Command{Define: &Define{Kind: Network, Name: "front", Owner: "alice", Home: "n1", Subnets: []Subnet{AnySubnet(22)}}})
	for _, id := range []string{"db", "web"} {
		r := mountData(id, "n1")
		r.Project, r.Networks = "shop", []string{"front"}
		must(t, l, Command{Reserve: r})
		must(t, l, Command{Confirm: &Confirm{Placement: id, Container: "c-" + id}})
	}
	must(t, l, Command{Drain: &Drain{Node: "n1", Move: &Deadline{}}})
	move := func(id string, to ...string) Command {
		volumes := []MountedVolume{{Name: "data", At: "/data"}}
		return Command{Migrate: &Migrate{Placement: id, Container: "c-" + id, Volumes: volumes, Candidates: to, Round: l.Node("n1").Evacuation.Round}}
	}
	must(t, l, move("db", "n2"))
	wantRefused(t, l, move("web", "n3"), "another service that mounts its volume is on host gpu2")
	if must(t, l, move("web", "n3", "n2")); l.Placement("web").Target() != "n2" {
		t.Errorf("web moves to %s", l.Placement("web").Target())
	}
}

func TestACancelledMoveIsNotRepeatedForAnotherWaiter(t *testing.T) {
	l := withVolume(t, func(*Reserve) {})
	must(t, l, Command{Reserve: mountData("starting", "n1")})
	for _, id := range []string{"a", "b"} {
		r := mountData(id, "n2", "data")
		r.Wait = true
		must(t, l, Command{Reserve: r})
		must(t, l, Command{Confirm: &Confirm{Placement: id, Container: "c-" + id}})
	}
	must(t, l, Command{Release: &Release{Placement: "starting"}})
	must(t, l, Command{AllowFollow: &AllowFollow{Placements: []string{"a", "b"}, Volumes: []string{"data"}}})
	must(t, l, Command{Dispatch: &Dispatch{Placement: "a", Candidates: []string{"n2"}}})
	cancel, _ := Encode(Command{AbortTransfer: &AbortTransfer{Volume: "data", Transfer: l.Object(Volume, "data").Transfer.ID, Reason: AbortCancelled}})
	applyChecked(t, l, l.Index()+1, start().Add(time.Second), cancel)
	wantRefused(t, l, Command{Dispatch: &Dispatch{Placement: "b", Candidates: []string{"n2"}}}, "no host")
	wantRefused(t, l, Command{StartTransfer: &StartTransfer{Volumes: []string{"data"}, To: "n2", For: "a"}}, "was cancelled")
	must(t, l, Command{StartTransfer: &StartTransfer{Volumes: []string{"data"}, To: "n2"}})
}

func TestAPreemptedJobWasNotPutFirstByItsOwner(t *testing.T) {
	first := &Placement{Owner: "alice", QueueEntry: &QueueEntry{Since: start().Add(time.Minute)}, Preemption: &Preemption{Stage: StageStopped}}
	second := &Placement{Owner: "alice", QueueEntry: &QueueEntry{Since: start()}}
	if why := twoHosts(t).WhyBefore(first, second, first.QueueEntry.Since); !strings.HasPrefix(why, "was preempted") {
		t.Errorf("it %s", why)
	}
}
