package ledger

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ddocker/sched"
)

// fataler is a *testing.T or a *rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// holdings is a simple model of what the ledger sums up: it maps the full name of each thing to
// its holder.
type holdings map[string]string

// heldOf computes the holdings from a ledger's placements and observations alone.
func heldOf(l *Ledger) holdings {
	held := holdings{}
	for _, p := range l.placements {
		for _, thing := range append(things(l, p.Node, &p.Grant), parts(&p.Grant)...) {
			held[thing] = p.ID
		}
		for _, thing := range otherThings(l, p) {
			held[thing] = p.ID
		}
		held["name "+p.Name] = p.ID
	}
	for _, n := range l.nodes {
		for _, o := range n.Observed.Containers {
			for _, thing := range append(things(l, n.Node, &o.Grant), parts(&o.Grant)...) {
				held[thing] = o.ID
			}
			held["name "+o.Name] = o.ID
		}
		for _, p := range n.Observed.Ports {
			for _, at := range bound(l, p) {
				held[n.Node+at] = "a process"
			}
		}
	}
	return held
}

// things returns a name for everything in the grant that only one container can hold. A GPU can
// only be in one machine, whatever the nodes say.
func things(l *Ledger, node string, g *sched.Grant) []string {
	var list []string
	for _, c := range g.Cores.List() {
		list = append(list, fmt.Sprint(node, " core ", c))
	}
	for _, uuid := range g.GPUs {
		list = append(list, "GPU "+uuid)
	}
	for _, b := range g.Ports {
		for _, at := range bound(l, b.Socket()) {
			list = append(list, node+at)
		}
	}
	return list
}

// addresses returns the IP addresses that hosts have in histories.
func addresses() []string { return []string{"127.0.0.1", "10.0.0.9"} }

// bound names the port at each IP address at which the socket excludes others.
func bound(l *Ledger, s sched.Socket) (list []string) {
	for _, ip := range addresses() {
		if l.replaysBelow(7) || s.IP == ip || sched.IsAllAddresses(s.IP) {
			list = append(list, fmt.Sprint(" port ", s.Port(), " at ", ip))
		}
	}
	return list
}

// wholeOf returns the physical GPU of which a device is a part, or "". In histories, "s1.0" is a MIG device
// of "s1".
func wholeOf(uuid string) string {
	whole, _, part := strings.Cut(uuid, ".")
	if !part {
		return ""
	}
	return whole
}

// parts names the GPUs of which the grant has MIG devices.
func parts(g *sched.Grant) (list []string) {
	for _, uuid := range g.GPUs {
		if whole := wholeOf(uuid); whole != "" {
			list = append(list, "parts of GPU "+whole)
		}
	}
	return list
}

// free fails if the new placement got something that was held before, or a port of the cluster's
// choice that was held on any node.
func (held holdings) free(t fataler, l *Ledger, p *Placement) {
	t.Helper()
	for _, thing := range append(things(l, p.Node, &p.Grant), "name "+p.Name) {
		if by, ok := held[thing]; ok && by != p.Replaces {
			t.Fatalf("%s got %s, which %s holds", p.ID, thing, by)
		}
	}
	for _, uuid := range p.Grant.GPUs {
		for _, thing := range []string{"GPU " + wholeOf(uuid), "parts of GPU " + uuid} {
			if by, ok := held[thing]; ok && by != p.Replaces {
				t.Fatalf("%s got GPU %s, and %s holds %s", p.ID, uuid, by, thing)
			}
		}
	}
	for i, request := range p.Request.Ports {
		if p.Last != nil {
			break // it waits: its ports are among the things above
		}
		for _, node := range []string{"n1", "n2", "n3"} {
			b := p.Grant.Ports[i]
			for _, at := range bound(l, sched.Socket{Number: b.Host, Proto: b.Proto}) {
				if by, ok := held[node+at]; ok && request.Host == 0 {
					t.Fatalf("%s was given port %v, which %s holds on %s", p.ID, b.Port(), by, node)
				}
			}
		}
	}
}

// consistent fails if two placements hold the same thing, or if the ledger's sums and indexes
// differ from its records.
func consistent(t fataler, l *Ledger) {
	t.Helper()
	consistentGone(t, l)
	consistentGangs(t, l)
	consistentMigrations(t, l)
	holder, names := map[string]string{}, map[string]string{}
	for _, p := range l.placements {
		for _, thing := range slices.Concat(things(l, p.Node, &p.Grant), otherThings(l, p), []string{"name " + p.Name}) {
			if other, ok := holder[thing]; ok && other != p.ID && other != p.Replaces && l.placements[other].Replaces != p.ID {
				t.Fatalf("%s and %s both hold %s", other, p.ID, thing)
			}
			holder[thing] = p.ID
		}
		for _, whole := range p.Grant.Of {
			if slices.Contains(p.Grant.GPUs, whole) {
				t.Fatalf("%s holds GPU %s and a part of it", p.ID, whole)
			}
		}
		names[p.Name] = p.ID
		if l.nodes[p.Node].held[p.ID] != p {
			t.Fatalf("placement %s is missing on its node", p.ID)
		}
	}
	for id, p := range l.placements {
		if l.waiting[id] != (p.QueueEntry != nil && p.Last != nil && p.Migration == nil && (p.Gang() == nil || p.Rank() == 0)) {
			t.Fatalf("placement %s is in the index of those in the queue: %t", id, l.waiting[id])
		}
		if l.spares[id] != (p.Spare && p.State() != StateResting) {
			t.Fatalf("placement %s is %v; in the index of spare ones: %t", id, p.State(), l.spares[id])
		}
		if l.earmarks[id] != p.IsEarmarked() || l.leaving[id] != (p.IsNoticed() || p.IsStopping()) || l.leaving[id] && p.State() != StateHolding ||
			p.WasPreempted() && p.State() == StateHolding {
			t.Fatalf("placement %s is %v with %+v; in the indexes it is earmarked %t, leaving %t", id, p.State(), p.Preemption, l.earmarks[id], l.leaving[id])
		}
	}
	if !maps.Equal(names, l.names) {
		t.Fatalf("names are %v, want %v", l.names, names)
	}
	summed(t, l)
	consistentObjects(t, l)
	consistentImages(t, l)
	consistentDatasets(t, l)
	if len(l.memos.order) != len(l.memos.byID) || len(l.memos.order) > maxMemos || len(l.expired) > maxExpired {
		t.Fatalf("%d and %d memos, %d expired", len(l.memos.order), len(l.memos.byID), len(l.expired))
	}
}

// summed compares the sums of every host with newly computed ones.
func summed(t fataler, l *Ledger) {
	t.Helper()
	ports := map[sched.Port]int32{}
	var hosts []*sched.Host
	for _, n := range l.Nodes() {
		hosts = append(hosts, n.host)
		want := sched.Held{Whole: l.replaysBelow(7)}
		var resting []*Placement
		for _, p := range n.held {
			if p.Last != nil { // it keeps some ports
				for _, b := range p.Grant.Ports {
					want.AddSocket(b.Socket())
				}
				resting = append(resting, p)
				continue
			}
			want.Add(&p.Grant)
		}
		sumOtherSides(l, n, &want)
		for _, d := range l.displaced {
			if d.Node == n.Node {
				want.Add(d.Holds)
			}
		}
		for _, o := range n.Observed.Containers {
			want.AddOutside(&o.Grant)
		}
		for _, s := range n.Observed.Ports {
			want.AddSocket(s)
		}
		spared(t, n, resting, want.Clone())
		if got := describe(n, &n.host.Held); got != describe(n, &want) || fmt.Sprint(n.host.Held) != fmt.Sprint(want) {
			t.Fatalf("%s holds %s, want %s: %v, %v", n.Name, got, describe(n, &want), n.host.Held, want)
		}
		for p := range want.Ports() {
			ports[p]++
		}
	}
	staked(t, l)
	if !slices.Equal(hosts, l.hosts) {
		t.Fatalf("the list of hosts differs from the nodes, or is not sorted by name")
	}
	for proto, counts := range l.ports {
		for number := uint16(25000); counts != nil && number < 25040; number++ {
			p := sched.Port{Number: number, Proto: proto}
			if counts[number] != ports[p] {
				t.Fatalf("port %v is held on %d hosts, %d are counted", p, ports[p], counts[number])
			}
		}
	}
}

// spared compares what new containers should leave alone with what is held and what resting
// placements had.
func spared(t fataler, n *Node, resting []*Placement, want sched.Held) {
	t.Helper()
	resting = slices.DeleteFunc(slices.Clone(resting), func(p *Placement) bool { return p.Archive != nil })
	if len(resting) == 0 {
		if n.spared != nil {
			t.Fatalf("%s spares something for nothing", n.Name)
		}
		return
	}
	for _, p := range resting {
		last := *p.Last
		last.Ports = nil
		want.Add(&last)
	}
	if n.spared == nil || fmt.Sprint(*n.spared) != fmt.Sprint(want) {
		t.Fatalf("%s spares %v, want %v", n.Name, n.spared, want)
	}
}

// staked compares the GPUs of every host with what a new look at all nodes gives.
func staked(t fataler, l *Ledger) {
	t.Helper()
	for _, n := range l.Nodes() {
		if len(n.host.GPUs) != len(n.Capacity.GPUs) {
			t.Fatalf("%s has %d GPUs, and registered %d", n.Name, len(n.host.GPUs), len(n.Capacity.GPUs))
		}
		for i, g := range n.host.GPUs {
			told := n.Capacity.GPUs[i]
			closed := slices.ContainsFunc(n.Observed.GPUs, func(s UnavailableGPU) bool { return s.UUID == g.UUID })
			for _, other := range l.nodes {
				if other != n && (slices.Contains(claimedGPUs(other), g.UUID) || g.Of != "" && slices.Contains(claimedGPUs(other), g.Of)) {
					closed = true
				}
			}
			isDrained := slices.ContainsFunc(n.DrainedGPUs, func(d DrainedGPU) bool { return d.UUID == g.UUID || d.UUID == g.Of })
			closed = closed || cut(n, i) || isDrained
			if closed != !g.Unavailable.IsZero() || !told.Unavailable.IsZero() || told.UUID != g.UUID || told.Model != g.Model {
				t.Fatalf("%s: GPU %+v of the registered %+v is wrongly open or closed", n.Name, g, told)
			}
			if why := l.unschedulableReason(n, holdersOn(n), i); g.Unavailable != why {
				t.Fatalf("%s: GPU %s is closed with the reason %q, want %q", n.Name, g.UUID, g.Unavailable, why)
			}
		}
	}
}

// cut reports whether the device is a part of a GPU that is held as a whole, or a GPU of which a
// part is held or registered.
func cut(n *Node, i int) bool {
	c := n.Capacity.GPUs[i]
	grants := []sched.Grant{}
	for _, p := range n.held {
		grants = append(grants, p.Grant)
	}
	for _, p := range n.guests {
		grants = append(grants, p.Migration.Other.Place)
	}
	for _, o := range n.Observed.Containers {
		grants = append(grants, o.Grant)
	}
	for j, d := range n.Capacity.GPUs {
		if d.Of == c.UUID && c.UUID != "" || d.UUID == c.UUID && j != i {
			return true
		}
	}
	return slices.ContainsFunc(grants, func(g sched.Grant) bool {
		return slices.Contains(g.Of, c.UUID) || c.Of != "" && slices.Contains(g.GPUs, c.Of)
	})
}

// describe describes everything that is held on a node.
func describe(n *Node, h *sched.Held) string {
	var gpus, ports []string
	for _, g := range n.Capacity.GPUs {
		if h.HasGPU(g.UUID) {
			gpus = append(gpus, g.UUID)
		}
	}
	for p := range h.Ports() {
		ports = append(ports, fmt.Sprint(p.Number, "/", p.Proto))
	}
	slices.Sort(ports)
	var held []string
	say := func(format string, amount any) {
		if v := reflect.ValueOf(amount); v.IsValid() && !v.IsZero() {
			held = append(held, fmt.Sprintf(format, amount))
		}
	}
	say("cores %s", h.Cores.String())
	say("%d thousandths", h.MilliCPU)
	say("%d bytes", h.Memory)
	say("%d containers", h.Containers)
	say("%d sharing", h.Sharers)
	say("GPUs %v", gpus)
	say("ports %v", ports)
	return strings.Join(held, ", ")
}

func FuzzApply(f *testing.F) {
	for _, c := range []Command{
		{}, {Register: &Register{Node: "n1", Name: "gpu1"}}, {Observe: &Observe{Node: "n2", Unschedulable: "drained"}},
		place("p3", "db", sched.Request{MilliCPU: 1000, Ports: []sched.PortRequest{{Proto: "udp"}}}),
		{ID: "r1", Release: &Release{Placement: "p1", Expired: true}}, {Rename: &Rename{Placement: "p1", Name: "x"}},
		{Configure: withBuffer(2)}, {AddToken: &Token{Hash: "h", Uses: 1}}, {Revoke: &Revoke{"h"}}, {Drain: &Drain{Node: "n1"}}, {LabelNode: &LabelNode{"n2", map[string]string{"zone": "a"}}}, {UseToken: &UseToken{Hash: "h"}},
		{ID: "r2", Claim: &Claim{Claim: "c1", Name: "x:1", Node: "n1"}}, {Unclaim: &Unclaim{Claim: "c"}},
		{NameImage: &NameImage{Claim: "c", Image: Image{Name: "making:1", ID: "sha256:e1", Node: "n1", Layers: []Layer{{"sha256:l1", 3}}}}},
		{Merge: &Merge{Node: "n2", Images: []Image{{Name: "debian:12", ID: "sha256:d1"}}}},
		{Unname: &Unname{Name: "debian:12", ID: "sha256:d1", Force: true}}, {Evict: &Evict{Node: "n2", ID: "sha256:d1"}},
		{Define: &Define{Kind: Network, Name: "net", Home: "n1"}}, {Made: &Made{Kind: Network, Name: "front", Node: "n2", ID: "e2"}}, {Unmade: &Unmade{Network, "front", "n1", "e1"}},
		{Undefine: &Undefine{Kind: Network, Name: "front", ID: "e1"}}, {Attach: &Attach{Placement: "p1", Network: "front"}}, {Move: &Move{Placements: []string{"p1"}, Candidates: []string{"n2"}}},
		{Register: &Register{Node: "n2", Name: "gpu2", Capacity: Capacity{Cores: sched.CPUs(0, 1), GPUs: []sched.GPU{{UUID: "card-n1", Near: sched.CPUs(1), Far: []int{0}}}, Topology: sched.Topology{Nodes: []sched.CPUSet{sched.CPUs(0)}, Physical: []sched.CPUSet{sched.CPUs(0, 1)}}}}},
		{Observe: &Observe{Node: "n1", GPUs: []UnavailableGPU{{UUID: "card-n1", Why: "busy: used by python"}, {UUID: "card-n1", Why: ""}}, Containers: []UnmanagedContainer{{ID: "o", Name: "o", Grant: sched.Grant{GPUs: []string{"card-n2"}}}}}},
		place("p3", "db", sched.Request{MilliCPU: 2000, GPUs: []sched.GPURequest{{Model: "titan xp", Memory: 1}, {Index: "0:1", Profile: "1g.5gb", UUID: "card-n2"}}}),
		{Remove: &Remove{Node: "n1", Force: true}}, {Forget: &Forget{Placement: "p1"}}, {Vote: &Vote{"n2", Never}}, {Raise: &Raise{5}},
		{AddUser: &AddUser{Name: "alice", Role: Member}}, {ChangeUser: &ChangeUser{"alice", Admin}}, {RemoveUser: &RemoveUser{"alice"}}, {AddKey: &AddKey{"alice", UserKey{"k", start().Add(1)}}},
		{Migrate: &Migrate{Placement: "p1", Container: "c1", Candidates: []string{"n2"}}}, {Proceed: &Proceed{Placement: "p1", Node: "n2", To: MigrationCopied}},
		{Rotate: &Rotate{Kind: GossipKey, ID: "r1", Data: "d"}}, {Advance: &Advance{GossipKey, "r1", Use}},
		{Observe: &Observe{Node: "n2", Seen: 3, Images: []Holding{has("sha256:f1", "debian:12")}}},
	} {
		data, err := Encode(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		l := full(t)
		applyChecked(t, l, l.Index()+1, start(), data)
		applyChecked(t, l, l.Index()+1, start(), data)
		consistent(t, l)
		if got, want := saved(t, restored(t, l)), saved(t, l); string(got) != string(want) {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	})
}
