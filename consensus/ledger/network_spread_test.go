package ledger

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"ddocker/sched"
)

// consistentSpans fails if two hosts have the same address of a network, as a container's or in a block.
func consistentSpans(t fataler, l *Ledger) {
	t.Helper()
	vnis := map[uint32]string{}
	for _, o := range l.Objects(Network) {
		if o.Span == nil {
			continue
		}
		if other := vnis[o.Span.VNI]; other != "" {
			t.Fatalf("%s and %s have the same VNI", other, o.Name)
		}
		vnis[o.Span.VNI] = o.Name
		users := map[netip.Addr][]*Placement{}
		for _, p := range l.UsersOf(o) {
			for i := 0; p.Endpoint(o.Name) != nil && i < len(p.Endpoint(o.Name).Addresses); i++ {
				a := p.Endpoint(o.Name).Addresses[i]
				if !o.Span.contains(a) {
					t.Fatalf("%s has %s, which is not of %s", p.ID, a, o.Name)
				}
				for _, q := range users[a] {
					if q.Node != p.Node && p.Recreates != q.ID && q.Recreates != p.ID {
						t.Fatalf("%s has %s of %s on %s, and so has %s on %s", p.ID, a, o.Name, p.Node, q.ID, q.Node)
					}
				}
				users[a] = append(users[a], p)
			}
		}
		for block, node := range o.Span.Blocks {
			if node != "" && o.Span.BlockOf(node) != block {
				t.Fatalf("%s has two blocks of %s", node, o.Name)
			}
		}
	}
}

func spanState(b *strings.Builder, l *Ledger) {
	for _, o := range l.Objects(Network) {
		if o.Confined != "" {
			fmt.Fprintf(b, "network %s is confined: %s\n", o.Name, o.Confined)
		}
		if o.Span == nil {
			continue
		}
		for block, node := range o.Span.Blocks {
			for i := 0; node != "" && i < len(o.Span.Subnets); i++ {
				addresses, gateway := o.Span.Subnets[i].Block(block)
				fmt.Fprintf(b, "network %s on %s: %s, gateway %s, block %s\n", o.Name, l.NodeName(node), o.Span.Subnets[i].Prefix, gateway, addresses)
			}
		}
		for _, p := range l.UsersOf(o) {
			if e := p.Endpoint(o.Name); e != nil {
				fmt.Fprintf(b, "%s has %v of %s, muted: %t\n", p.ID, e.Addresses, o.Name, p.Muted)
			}
		}
	}
}

// subnets reads subnet=PREFIX[@GATEWAY], where a prefix of 0.0.0.0 is chosen by the ledger.
func (a args) subnets() (list []Subnet) {
	for _, text := range a.keys["subnet"] {
		prefix, gateway, _ := strings.Cut(text, "@")
		s := Subnet{Prefix: netip.MustParsePrefix(prefix)}
		s.Gateway, _ = netip.ParseAddr(gateway)
		s.Chosen = s.Prefix.Addr().IsUnspecified()
		list = append(list, s)
	}
	return list
}

// endpoints reads ip=NETWORK@ADDRESS.
func (a args) endpoints() (list []Endpoint) {
	for _, text := range a.keys["ip"] {
		network, address, _ := strings.Cut(text, "@")
		list = append(list, Endpoint{Network: network, Asked: []netip.Addr{netip.MustParseAddr(address)}})
	}
	return list
}

func (a args) survey() *Survey {
	s := &Survey{Node: a.word(0), Unable: a.key("unable")}
	for _, text := range a.keys["taken"] {
		prefix, network, _ := strings.Cut(text, "@")
		s.Taken = append(s.Taken, Taken{netip.MustParsePrefix(prefix), network})
	}
	for _, text := range a.keys["pool"] {
		prefix, bits, _ := strings.Cut(text, "@")
		s.Pools = append(s.Pools, Pool{netip.MustParsePrefix(prefix), int(a.number(bits))})
	}
	return s
}

// drawSpreading draws a command that is likely to succeed, for a network with few addresses.
func drawSpreading(t *rapid.T, l *Ledger) Command {
	id, node := pool(t, "placement", "p", 6), pool(t, "node", "n", 3)
	p, endpoint := l.Placement(id), Endpoint{Network: "net1"}
	if last := rapid.SampledFrom([]byte{0, 0, 0, 0, 2, 3, 49, 50}).Draw(t, "address"); last != 0 {
		endpoint.Asked = []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, last})}
	}
	verb := rapid.IntRange(0, 11).Draw(t, "verb")
	switch {
	case l.Node(node) == nil:
		return Command{Register: &Register{Node: node, Name: "gpu" + node[1:], Capacity: Capacity{Cores: sched.CPUs(0), Memory: 8}}}
	case l.Node(node).Survey == nil:
		return Command{Survey: &Survey{Node: node}}
	case l.Object(Network, "net1") == nil && verb < 6:
		return Command{Define: &Define{Kind: Network, Name: "net1", Home: node, Subnets: []Subnet{{Prefix: netip.MustParsePrefix("10.0.0.0/26")}, {Prefix: netip.MustParsePrefix("fd00::/64")}}}}
	case verb == 0:
		adopt := &Adopt{Node: node}
		for _, lost := range l.LostObjects() {
			adopt.Objects = append(adopt.Objects, lost.Ref())
		}
		for _, lost := range l.RememberedPlacements() {
			adopt.Containers = append(adopt.Containers, Returned{ContainerRef: ContainerRef{lost.Placement.ID, lost.Placement.Container}, Name: lost.Placement.Name})
		}
		return Command{Adopt: adopt}
	case p == nil:
		return Command{Reserve: &Reserve{
			Placement: id, Name: id, Image: "debian", Request: sched.Request{Memory: 3}, Candidates: []string{node}, Networks: []string{"net1"}, Endpoints: []Endpoint{endpoint},
			Project: "shop", Replaces: pool(t, "replaces", "p", 12), Spread: verb > 2, Wait: verb%2 == 0,
		}}
	case p.IsMigrating() && verb > 2, p.IsMade() && verb > 9:
		return drawMigration(t, l, p)
	case !p.IsMade() && verb > 2:
		return Command{Confirm: &Confirm{Placement: id, Container: fmt.Sprint("c", l.Index())}}
	}
	return rapid.SampledFrom([]Command{
		{Release: &Release{Placement: id, Node: p.Node, Unseen: verb%2 == 0}},
		{Attach: &Attach{Placement: id, Network: "net1", Endpoint: &endpoint}},
		{Attach: &Attach{Placement: id, Network: "net1", Detach: true}},
		{Move: &Move{Placements: []string{id}, Candidates: []string{node}}},
		{Dispatch: &Dispatch{Placement: id, Candidates: []string{node}}},
		{Rest: &Rest{Placement: id, Node: p.Node, Container: p.Container, Again: true}},
		{Made: &Made{Kind: Network, Name: "net1", Node: node, ID: "e" + node}},
		{Miss: &Miss{Node: node, Objects: []ObjectRef{{Network, "net1", "e" + node}}}},
		{Mute: &Mute{Node: p.Node, Placements: []string{id}}},
	}).Draw(t, "command")
}

func TestOnlyARecreatePutsAnAddressOnTwoHostsAfterAnyHistory(tb *testing.T) {
	rapid.Check(tb, func(t *rapid.T) {
		r := &replicas{a: twoHosts(tb), b: twoHosts(tb), at: start()}
		r.a.raise(&Raise{Version})
		r.b.raise(&Raise{Version})
		for range 40 {
			data, err := Encode(drawSpreading(t, r.a))
			if err != nil {
				t.Fatal(err)
			}
			r.index++
			r.a.Apply(r.index, r.at, data)
			r.b.Apply(r.index, r.at, data)
			if consistentSpans(t, r.a); r.index == 20 {
				r.restore(t)
			}
		}
		if a, b := written(t, r.a.Snapshot()), written(t, r.b.Snapshot()); string(a) != string(b) {
			t.Fatalf("one replica holds %s\nthe other %s", a, b)
		}
	})
}

func TestANetworkGivesEachFreeAddressOnceAndThenSaysWhatHelps(t *testing.T) {
	l := twoHosts(t)
	must(t, l, Command{Raise: &Raise{Version}})
	must(t, l, Command{Survey: &Survey{Node: "n1"}})
	must(t, l, Command{Survey: &Survey{Node: "n2"}})
	must(t, l, Command{Define: &Define{Kind: Network, Name: "net", Home: "n1", Subnets: []Subnet{AnySubnet(26)}}})
	var got []netip.Addr
	for i := 0; ; i++ {
		c := place(fmt.Sprint("p", i), fmt.Sprint("web", i), sched.Request{})
		c.Reserve.Networks, c.Reserve.Spread, c.Reserve.Candidates = []string{"net"}, true, []string{fmt.Sprint("n", i%2+1)}
		result := l.reserve(c.Reserve)
		if result.Refusal != nil {
			if !strings.Contains(result.Refusal.Message, "no available addresses on network net (172.31.255.192/26)") {
				t.Error(result.Refusal)
			}
			break
		}
		got = append(got, result.Placement.Endpoint("net").Addresses...)
	}
	// 64 addresses, less the subnet's own, the gateway and two blocks.
	if len(slices.Compact(got)) != 46 || !slices.IsSortedFunc(got, netip.Addr.Compare) || got[0].String() != "172.31.255.194" {
		t.Errorf("the addresses are %v", got)
	}

	must(t, l, Command{Confirm: &Confirm{Placement: "p2", Container: "c2"}})
	must(t, l, Command{Rest: &Rest{Placement: "p2", Node: "n1", Container: "c2"}})
	for _, c := range []struct {
		id, node string
		shares   bool
	}{{"a", "n2", false}, {"b", "n1", true}, {"c", "n1", false}} {
		r := place(c.id, c.id, sched.Request{}).Reserve
		r.Networks, r.Spread, r.Candidates = []string{"net"}, true, []string{c.node}
		if p := l.reserve(r).Placement; (p != nil) != c.shares || p != nil && p.Endpoint("net").Addresses[0] != got[2] {
			t.Errorf("beside a resting container on n1, %s on %s gets %+v", c.id, c.node, p)
		}
	}
}

// spanned returns a ledger with this many hosts, and the network "net" on the first.
func spanned(t *testing.T, hosts, bits int) *Ledger {
	l := New()
	for i := 1; i <= hosts; i++ {
		l.register(&Register{Node: fmt.Sprint("n", i), Name: fmt.Sprint("gpu", i), Speaks: Version, Capacity: Capacity{Cores: sched.CPUs(0), Memory: 8}})
		l.survey(&Survey{Node: fmt.Sprint("n", i)})
	}
	must(t, l, Command{Raise: &Raise{Version}})
	must(t, l, Command{Define: &Define{Kind: Network, Name: "net", Home: "n1", Subnets: []Subnet{AnySubnet(bits)}}})
	return l
}

func onNet(id, node string) Command {
	return Command{Reserve: &Reserve{Placement: id, Name: id, Image: "debian", Candidates: []string{node}, Networks: []string{"net"}, Spread: true}}
}

func TestWhereAContainerInTheQueueMayGoCostsTheSameOnALargeNetwork(t *testing.T) {
	cost := func(containers int) float64 {
		l := spanned(t, 5, SubnetBits)
		for i := range containers {
			must(t, l, onNet(fmt.Sprint("p", i), "n1"))
		}
		p := *l.Placement("p0")
		p.QueueEntry = &QueueEntry{}
		return testing.AllocsPerRun(5, func() {
			if hosts := l.MayTake(&p); len(hosts) != 5 {
				t.Fatalf("%d hosts may take it", len(hosts))
			}
		})
	}
	if small, large := cost(2), cost(200); large > 2*small {
		t.Errorf("%.0f allocations with 2 containers, and %.0f with 200", small, large)
	}
}

func TestHostsThatHaveLeftANetworkDoNotUseUpItsAddresses(t *testing.T) {
	l := spanned(t, 10, 26)
	must(t, l, onNet("db", "n1"))
	for i := 2; i <= 10; i++ {
		id, node := fmt.Sprint("job", i), fmt.Sprint("n", i)
		must(t, l, onNet(id, node))
		must(t, l, Command{Made: &Made{Kind: Network, Name: "net", Node: node, ID: "e" + node}})
		must(t, l, Command{Release: &Release{Placement: id, Node: node}})
		if i > 2 { // n2 keeps its instance, and so its block
			must(t, l, Command{Unmade: &Unmade{Kind: Network, Name: "net", Node: node, ID: "e" + node}})
		}
	}
	if got := l.Object(Network, "net").Span.Blocks; !slices.Equal(got, []string{"n1", "n2", "n10"}) {
		t.Errorf("the blocks are those of %v", got)
	}
}

func TestAChosenSubnetStaysOffAHostThatHasGotARouteToIt(t *testing.T) {
	l := spanned(t, 2, SubnetBits)
	for route, ruledOut := range map[string]bool{"172.31.0.0/16": true, "172.31.253.0/24": true, "172.31.252.0/22": false, "172.30.0.0/16": false} {
		l.survey(&Survey{Node: "n2", Taken: []Taken{{Prefix: netip.MustParsePrefix(route)}}})
		eligible, _ := l.EligibilityOfNew(onNet("db", "n2").Reserve)
		x, _ := eligible.RulesOut(l.Node("n2"))
		if why := x.Reason(); strings.Contains(why, "a route to "+route) != ruledOut {
			t.Errorf("with a route to %s: %q", route, why)
		}
	}
}

func TestAChosenSubnetIsTheHighestFreeOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, s := New(), &Survey{Node: "n1", Pools: []Pool{{Base: netip.MustParsePrefix("10.0.0.0/19")}}}
		for range rapid.IntRange(0, 8).Draw(t, "routes") {
			first := netip.AddrFrom4([4]byte{10, 0, byte(rapid.IntRange(0, 40).Draw(t, "at")), 0})
			s.Taken = append(s.Taken, Taken{Prefix: netip.PrefixFrom(first, rapid.IntRange(20, 26).Draw(t, "bits")).Masked()})
		}
		l.register(&Register{Node: "n1", Name: "gpu1"})
		l.survey(s)
		var want netip.Prefix
		for third := 0; third < 32; third += 4 {
			p := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, byte(third), 0}), SubnetBits)
			if !slices.ContainsFunc(s.Taken, func(r Taken) bool { return r.Prefix.Overlaps(p) }) {
				want = p
			}
		}
		if got, _ := l.FindSubnet("n1", SubnetBits); got != want {
			t.Fatalf("beside %v: %v, want %v", s.Taken, got, want)
		}
	})
}
