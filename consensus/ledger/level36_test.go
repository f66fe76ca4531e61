package ledger

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ddocker/protocol"
)

// ledgerOfLevel35 has datasets of ann, whose names say what uses them.
func ledgerOfLevel35(t *testing.T, visibility string) *Ledger {
	var datasets, placements []string
	for _, name := range []string{"idle", "own", "admins", "running", "queued", "pending", "lost", "forgotten", "private", "shared"} {
		sharing, digest := "", "x"
		switch name {
		case "private", "shared":
			sharing = name
		case "pending":
			digest = ""
		}
		datasets = append(datasets, fmt.Sprintf(`{"id":%q,"name":%[1]q,"number":1,"owner":"ann","sharing":%q,"content":{"digest":%q}}`, name, sharing, digest))
	}
	datasets = append(datasets, `{"id":"later","name":"running","number":2,"owner":"ann","content":{"digest":"y"}}`)

	mounting := func(id, owner, more string) string {
		return fmt.Sprintf(`{"id":%q,"node":"n1","name":%[1]q,"container":%[1]q,"owner":%q,"data":[{"id":%[1]q}]%[3]s}`, id, owner, more)
	}
	const isQueued = `,"last":{},"turn":{}`
	placements = append(placements, mounting("own", "ann", ""), mounting("admins", "root", ""), mounting("running", "bob", ""),
		mounting("queued", "bob", isQueued), mounting("pending", "bob", isQueued), mounting("private", "bob", ""))
	lost := fmt.Sprintf(`{"placement":%s},{"placement":%s,"quiet":true}`, mounting("lost", "bob", ""), mounting("forgotten", "bob", ""))

	snapshot := fmt.Sprintf(`{"v":35,"index":9,"settings":{"StartPort":25000,"Visibility":%q},"nodes":1,"placements":%d,"datasets":[%s],"lost":[%s]}
{"register":{"node":"n1","name":"h1"}}
%s`, visibility, len(placements), strings.Join(datasets, ","), lost, strings.Join(placements, "\n"))
	l := New()
	if err := l.Restore(strings.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestTheRiseLeavesOnlyMarkedAndUsedDatasetsShared(t *testing.T) {
	for visibility, want := range map[string][]string{"": {"lost", "pending", "queued", "running", "shared"}, "own": {"shared"}} {
		l := ledgerOfLevel35(t, visibility)
		if readsIdle := l.MayReadDataset("bob", Member, l.Dataset("idle")); readsIdle != (visibility == "") {
			t.Errorf("under visibility %q, an old log lets a colleague read: %t", visibility, readsIdle)
		}
		l.RaiseInMemory(start())
		l.RaiseInMemory(start())

		for _, d := range l.Datasets() {
			if d.Sharing == "" || l.MayReadDataset("eve", Member, d) != slices.Contains(want, d.Name) {
				t.Errorf("under visibility %q, %s has the sharing %q", visibility, d.Ref(), d.Sharing)
			}
		}

		var things []ImpactedThing
		for _, name := range want {
			things = append(things, ImpactedThing{protocol.ItemDataset, name})
		}
		if got := l.Impacts(); len(got) != 1 || got[0].To != "ann" || !slices.Equal(got[0].Things, things) {
			t.Errorf("under visibility %q, the owners are told %+v", visibility, got)
		}
	}
}

func TestANewClusterTellsNobodyOfSharing(t *testing.T) {
	l := New()
	l.RaiseInMemory(start())
	if got := l.Impacts(); len(got) > 0 {
		t.Errorf("the owners are told %+v", got)
	}
}
