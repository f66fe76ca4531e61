package ledger

import "testing"

// A node may inspect its engine while the creation of an object is about to be reported. The
// object counts as created by the cluster, whichever report comes last.
func TestWhatTheClusterMadeIsNotTakenForFound(t *testing.T) {
	for _, kind := range []Kind{Network, Volume} {
		for _, last := range []bool{false, true} {
			l := twoHosts(t)
			for _, n := range l.Nodes() {
				r := n.Register
				r.Speaks = Version
				must(t, l, Command{Register: &r})
			}
			must(t, l, Command{Raise: &Raise{To: Version}})
			home := l.NodeIDs()[0]
			must(t, l, Command{Define: &Define{Kind: kind, Name: "shop", Home: home}})
			for _, found := range []bool{!last, last} {
				must(t, l, Command{Made: &Made{Kind: kind, Name: "shop", Node: home, ID: "shop", Found: found}})
			}
			if i, ok := l.Object(kind, "shop").Instance(home); !ok || i.Found {
				t.Errorf("%s, found last %t: the ledger has %+v", kind, last, i)
			}
		}
	}
}
