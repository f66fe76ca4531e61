package ledger

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// replica returns the reservation of a container of alice's service web, with an anti-affinity against that service. All three
// hosts of [spanned] are candidates, the first one first, as for proposers that have not heard of each other.
func replica(name string) *Reserve {
	return &Reserve{Placement: name, Name: name, Owner: "alice", Image: "debian", Candidates: []string{"n1", "n2", "n3"},
		Networks: []string{"net"}, Spread: true, Project: "shop", Labels: map[string]string{labelProject: "shop", labelService: "web"},
		Avoids: []Avoid{{Key: labelService, Value: "web"}}}
}

// hostsOf creates containers from reservations that change has edited, and returns their nodes.
func hostsOf(t *testing.T, l *Ledger, change func(*Reserve), names ...string) string {
	t.Helper()
	var nodes []string
	for _, name := range names {
		r := replica(name)
		change(r)
		nodes = append(nodes, create(t, l, r).Node)
	}
	return strings.Join(nodes, " ")
}

func wantHosts(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("the hosts are %q, want %q", got, want)
	}
}

func wantRuledOut(t *testing.T, l *Ledger, c Command) {
	t.Helper()
	if r := do(t, l, c).Refusal; r == nil || !strings.Contains(r.Message, "does not meet affinity:") {
		t.Fatalf("%v is refused with %+v, want the rule", verbsOf(&c), r)
	}
}

func asIs(*Reserve) {}

// recreating makes a reservation replace the container whose name lacks the last letter.
func recreating(r *Reserve) { r.Replaces = r.Name[:len(r.Name)-1] }

func TestAHardAntiAffinityIsDecidedInTheLog(t *testing.T) {
	for _, rule := range []Avoid{
		{Key: labelService, Value: "web"}, {Key: labelService, Value: "w?*"}, {Key: AvoidContainer, Value: "web*"},
		{Key: "of-the-image", Value: "x", Self: true}, {Key: AvoidContainer, Value: "/^web/", Self: true},
	} {
		l := spanned(t, 3, SubnetBits)
		avoid := func(r *Reserve) { r.Avoids = []Avoid{rule} }
		wantHosts(t, hostsOf(t, l, avoid, "web1", "web2", "web3"), "n1 n2 n3")
		fourth := replica("web4")
		avoid(fourth)
		wantRuledOut(t, l, Command{Reserve: fourth})
		wantHosts(t, hostsOf(t, l, func(r *Reserve) { avoid(r); recreating(r) }, "web3x", "web1x", "web2x"), "n3 n1 n2")
	}
}

func TestWildcardsOfAnAntiAffinity(t *testing.T) {
	for pattern, want := range map[string]bool{"*": true, "a*": true, "*b/c": true, "a?ab*c*": true, "*a*b/c": true, "a": false, "?": false, "*b": false, "aäab/c?": false} {
		if matchWildcards(pattern, "aäab/c") != want {
			t.Errorf("%s: want %v", pattern, want)
		}
	}
}

func TestReplicasPreferTheHostsWithTheFewestOthers(t *testing.T) {
	for _, prefer := range []func(*Reserve){
		func(r *Reserve) { r.Avoids[0].Soft = true },
		func(r *Reserve) { r.Avoids, r.Failover = nil, time.Minute },
	} {
		l := spanned(t, 3, SubnetBits)
		wantHosts(t, hostsOf(t, l, func(r *Reserve) { prefer(r); r.Candidates = []string{"n1"} }, "a", "b", "c"), "n1 n1 n1")
		wantHosts(t, hostsOf(t, l, func(r *Reserve) { prefer(r); recreating(r) }, "ax", "bx", "cx"), "n2 n3 n1")
		wantHosts(t, hostsOf(t, l, prefer, "d", "e", "f"), "n1 n2 n3")
	}
}

func TestANewcomerWithoutARulePrefersAnotherHostAndBlocksNoUpdate(t *testing.T) {
	l := spanned(t, 3, SubnetBits)
	wantHosts(t, hostsOf(t, l, asIs, "a", "b"), "n1 n2")
	wantHosts(t, hostsOf(t, l, func(r *Reserve) { r.Avoids, r.Spread = nil, false }, "plain", "other"), "n3 n3")
	wantHosts(t, hostsOf(t, l, func(r *Reserve) { r.Avoids, r.Candidates = nil, []string{"n1"} }, "pinned"), "n1")
	wantHosts(t, hostsOf(t, l, recreating, "ax"), "n1")
}

func TestOtherUsersCountOnlyIfVisibleAndNeverAgainstAFailover(t *testing.T) {
	l := spanned(t, 3, SubnetBits)
	hostsOf(t, l, func(r *Reserve) { r.Owner = "bob" }, "a", "b", "c")
	wantRuledOut(t, l, Command{Reserve: replica("d")})
	wantHosts(t, hostsOf(t, l, func(r *Reserve) { r.Failover = time.Minute }, "d"), "n1")
	must(t, l, Command{Configure: &settings.Settings{StartPort: 25000, Visibility: "own"}})
	wantHosts(t, hostsOf(t, l, asIs, "e", "f"), "n2 n3")
}

func TestMembersOfASweepTakeTurnsOnTheHosts(t *testing.T) {
	l, index := spanned(t, 3, SubnetBits), 0
	hostsOf(t, l, func(r *Reserve) { index++; r.Wait, r.Job = true, &Job{Name: "sweep", Index: index} }, "a", "b", "c", "d", "e")
	next := func() string {
		_, nodes := l.Next(start(), func(*Placement, string) bool { return true })
		return strings.Join(nodes, ",")
	}
	wantHosts(t, next(), ",")
	if do(t, l, Command{Dispatch: &Dispatch{Placement: "d", Candidates: []string{"n1", "n2", "n3"}}}).Refusal == nil {
		t.Fatal("d is dispatched beside another member")
	}
	must(t, l, Command{Begin: &Begin{Placement: "b", Node: "n2"}})
	must(t, l, Command{Rest: &Rest{Placement: "b", Node: "n2", Container: "id of b", End: &End{}, Run: l.Placement("b").Run}})
	wantHosts(t, next(), "n2,")
	wantHosts(t, must(t, l, Command{Dispatch: &Dispatch{Placement: "d", Candidates: []string{"n1", "n2", "n3"}}}).Node, "n2")
	wantHosts(t, next(), "")
}

func TestAMoveKeepsAnAntiAffinityAndHoldsBothHosts(t *testing.T) {
	l := spanned(t, 3, SubnetBits)
	hostsOf(t, l, asIs, "a", "b")
	migrate := func(id string, to ...string) Command {
		return Command{Migrate: &Migrate{Placement: id, Container: "id of " + id, Candidates: to}}
	}
	wantRuledOut(t, l, Command{Move: &Move{Placements: []string{"a"}, Candidates: []string{"n2"}}})
	wantHosts(t, must(t, l, migrate("a", "n2", "n3")).Target(), "n3")
	wantRuledOut(t, l, migrate("b", "n1", "n3"))
}

func TestARecreatedServiceKeepsItsAddressAndPortOnAnyHost(t *testing.T) {
	for _, fixed := range []bool{false, true} {
		for _, to := range []string{"n1", "n2"} {
			l := spanned(t, 3, SubnetBits)
			service := func(name, node string, number byte) *Reserve {
				r := replica(name)
				r.Avoids, r.Candidates = nil, []string{node}
				r.Request.Ports = []sched.PortRequest{{Host: 9000, End: 9005, Container: 9000, Proto: "udp"}}
				if fixed {
					r.Endpoints = []Endpoint{{Network: "net", Asked: []netip.Addr{netip.AddrFrom4([4]byte{172, 31, 252, number})}}}
				}
				return r
			}
			has := func(p *Placement) string { return fmt.Sprint(p.Endpoint("net").Addresses, p.Grant.Ports) }
			olds := []*Placement{create(t, l, service("a", "n1", 10)), create(t, l, service("b", "n1", 11))}
			for i, old := range slices.Backward(olds) {
				r := service(old.Name+"x", to, byte(10+i))
				recreating(r)
				now := create(t, l, r)
				if has(now) != has(old) {
					t.Errorf("%s has %s on %s, and had %s", old.Name, has(now), to, has(old))
				}
				if to != "n1" && (l.AddressTwin(now) != old || l.AddressTwin(old) != now) {
					t.Errorf("nothing keeps %s and %s from running at once", old.Name, now.Name)
				}
			}
			must(t, l, Command{Release: &Release{Placement: "ax"}}) // compose has given up
			if now := l.Placement("a"); now != olds[0] || l.AddressTwin(now) != nil {
				t.Errorf("after an aborted recreate, a is %+v", now)
			}
		}
	}
}

func TestAQueuedSuccessorGetsTheAddressWhenTheOldContainerIsGone(t *testing.T) {
	l := spanned(t, 3, SubnetBits)
	old := create(t, l, replica("a"))
	r := replica("ax")
	r.Replaces, r.Wait, r.Candidates, r.Request.Memory = "a", true, []string{"n2"}, 8
	full := onNet("full", "n2")
	full.Reserve.Request.Memory = 8
	must(t, l, full)
	p := create(t, l, r)
	if !p.Waits() || !slices.Equal(p.Endpoint("net").Addresses, old.Endpoint("net").Addresses) || len(l.MayTake(p)) > 0 {
		t.Fatalf("%+v may go to %d hosts", p, len(l.MayTake(p)))
	}
	must(t, l, Command{Release: &Release{Placement: "a"}})
	must(t, l, Command{Dispatch: &Dispatch{Placement: "ax", Candidates: []string{"n3"}}})
}

func TestAContainerThatIsFailingOverCountsOnBothHosts(t *testing.T) {
	for _, steps := range []string{copiedWeb, copiedJob} {
		l := playFailover(t, steps+"failover p").ledger
		p := l.Placement("p")
		crowd := l.CrowdOf(&Placement{Owner: p.Owner, Avoids: []Avoid{{Key: AvoidContainer, Value: p.Name}}})
		for node, want := range map[string]bool{"n1": true, "n2": true, "n3": false} {
			if _, is := crowd.RulesOut(node); is != want {
				t.Errorf("%s rules out %s: %t", p.Name, node, is)
			}
		}
	}
}

func TestAReplicaPrefersAnotherHostThanTheStandbyOfOneThatAvoidsIt(t *testing.T) {
	l := playFailover(t, copiedWeb).ledger
	p := *l.Placement("p")
	p.Avoids = []Avoid{{Key: AvoidContainer, Value: "web*"}}
	l.replace(&p)
	crowd := l.CrowdOf(&Placement{Name: "web2", Owner: p.Owner, Avoids: p.Avoids})
	if _, isOut := crowd.RulesOut("n2"); isOut || crowd.Compare("n3", "n2") >= 0 {
		t.Errorf("the standby is ruled out: %t, and counts %d", isOut, crowd.Count("n2"))
	}
}
