package networks

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/network/mesh"
)

func TestNamesEndTenSecondsAfterTheirContainer(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		name      string
		container engine.Container
		placement ledger.Placement
		idle      time.Duration // since it ended or was about to start; 0 if that was long ago
		want      string
	}{
		{"it runs", engine.Container{Running: true}, ledger.Placement{}, 0, "[] [] 1m0s"},
		{"it has ended long ago", engine.Container{}, ledger.Placement{}, 0, "[p] [] 1m0s"},
		{"it has just ended", engine.Container{}, ledger.Placement{}, 3 * time.Second, "[] [] 7s"},
		{"it is still listed as running", engine.Container{Running: true}, ledger.Placement{}, time.Second, "[] [] 9s"},
		{"it was just made", engine.Container{Fresh: true, Created: now.Add(-4 * time.Second)}, ledger.Placement{}, 0, "[] [] 6s"},
		{"it was never started", engine.Container{Fresh: true}, ledger.Placement{}, 0, "[p] [] 1m0s"},
		{"a job is about to start", engine.Container{Fresh: true}, ledger.Placement{Job: &ledger.Job{}}, 0, "[] [] 1m0s"},
		{"it is muted", engine.Container{}, ledger.Placement{Muted: true}, 0, "[] [] 1m0s"},
		{"its engine has started it", engine.Container{Running: true}, ledger.Placement{Muted: true}, 0, "[] [p] 1m0s"},
	} {
		c.container.ID, c.placement.ID = "c", "p"
		idle := map[string]time.Time{}
		if c.idle > 0 {
			idle["c"] = now.Add(-c.idle)
		}
		mute, unmute, next := decideMutes(map[string]*ledger.Placement{"c": &c.placement}, []engine.Container{c.container}, idle, now)
		if got := fmt.Sprint(mute, unmute, next); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestASurveyLeavesOutWhatTheClusterChoseAndKeepsTheLargestRoutes(t *testing.T) {
	l := ledger.New()
	for i, c := range []ledger.Command{
		{Raise: &ledger.Raise{To: ledger.Version}},
		{Register: &ledger.Register{Node: "n1", Name: "gpu1"}}, {Survey: &ledger.Survey{Node: "n1"}},
		{Define: &ledger.Define{Kind: ledger.Network, Name: "shop", Home: "n1", Subnets: []ledger.Subnet{ledger.AnySubnet(ledger.SubnetBits)}}},
	} {
		data, err := ledger.Encode(c)
		if result := l.Apply(uint64(i+1), time.Now(), data); err != nil || result.Refusal != nil {
			t.Fatal(err, result.Refusal)
		}
	}
	chosen, theirs, lan := netip.MustParsePrefix("172.31.252.0/22"), netip.MustParsePrefix("172.18.0.0/16"), netip.MustParsePrefix("192.168.0.0/24")
	networks := []engine.Network{{Name: "shop", Subnets: []netip.Prefix{chosen}}, {Name: "theirs", Subnets: []netip.Prefix{theirs}}}
	routes := []mesh.Route{{Prefix: chosen}, {Prefix: theirs}, {Prefix: lan}, {Prefix: lan}}
	const want = "[{172.18.0.0/16 theirs} {192.168.0.0/24 }]"
	if got := fmt.Sprint(findTaken(l, routes, networks)); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for i := range 10 * ledger.MaxTaken {
		routes = append(routes, mesh.Route{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 32)})
	}
	if got := findTaken(l, routes, networks); len(got) != ledger.MaxTaken || fmt.Sprint(got[:2]) != want {
		t.Errorf("of many routes, %d are kept, first %v", len(got), got[:2])
	}
}
