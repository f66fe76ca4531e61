package ledger

import "testing"

// A restore plans before it proposes, so the ledger may have got the things in between.
func TestInheritChangesNoOwner(t *testing.T) {
	cluster := func(node, owner string) *Ledger {
		l := New()
		for _, c := range []Command{
			{Raise: &Raise{To: 12}},
			{Register: &Register{Node: node, Name: "gpu1"}},
			{Define: &Define{Kind: Volume, Name: "data", Owner: owner, Home: node}},
			{Made: &Made{Kind: Volume, Name: "data", Node: node, ID: "data"}},
			{NameImage: &NameImage{Image: Image{Name: "app:1", ID: "sha256:1", Node: node, Owner: owner}}},
			{Inherit: &Inherit{Things: Things{Containers: []LostEntry{{Placement: Placement{ID: "p1", Name: "job", Container: "c1", Owner: owner}, Host: "gpu1"}}}}},
			{Adopt: &Adopt{Node: node, Containers: []Returned{{ContainerRef: ContainerRef{"p1", "c1"}, Name: "job"}}}},
			{Inherit: &Inherit{Things: Things{Given: map[string]string{"c2": owner}}}},
		} {
			if r := do(t, l, c).Refusal; r != nil {
				t.Fatal(r)
			}
		}
		return l
	}
	l := cluster("new", "bob")
	do(t, l, Command{Inherit: &Inherit{Things: cluster("old", "ann").AllAsLost()}})
	if l = restored(t, l); len(l.Belongings("bob")) != 3 || l.given["c2"] != "bob" || len(l.lost)+len(l.lostObjects)+len(l.lostImages) > 0 {
		t.Errorf("bob has %v and %v; remembered are %v, %v and %v", l.Belongings("bob"), l.given, l.lost, l.lostObjects, l.lostImages)
	}
	for _, u := range []User{{Name: "root", Role: Member}, {Name: "a/b", Role: Member}, {Name: "kim", Role: "king"}} {
		if do(t, l, Command{Inherit: &Inherit{Origin: &Origin{Users: []User{{Name: "ann", Role: Admin}, u}}}}).Refusal == nil || len(l.users)+len(l.origins) > 0 {
			t.Errorf("%+v was not refused, or changed the ledger", u)
		}
	}
}
