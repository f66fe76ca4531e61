package doctor

import (
	"strings"
	"testing"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestDatasetsWithTooFewLiveCopies(t *testing.T) {
	hosts := []*Host{{ID: "a", Alive: true}, {ID: "b", Alive: true}, {ID: "c", Name: "h3"}}
	for _, c := range []struct {
		hosts               int
		nodes, digest, want string
		bytes               int64
	}{
		{3, "a b", "d", "", 1},
		{3, "a c", "d", "only one live host", 1},
		{3, "a", "d", "", 1e12},
		{1, "a", "d", "", 1},
		{3, "c", "d", "bring h3 back", 1e12},
		{3, "", "d", "no host has a whole copy of these datasets: mnist@2 (kim)", 1},
		{3, "", "", "", 0},
	} {
		d := &ledger.Dataset{Name: "mnist", Number: 2, Owner: "kim", Nodes: strings.Fields(c.nodes), Content: protocol.DatasetContent{Digest: c.digest, Bytes: c.bytes}}
		l := ledger.New()
		for i, h := range hosts[:c.hosts] {
			entry, _ := ledger.Encode(ledger.Command{Register: &ledger.Register{Node: h.ID, Name: h.ID}})
			l.Apply(uint64(i+1), d.Created, entry)
		}
		plan := copyplan.Hosts{Ledger: l, Alive: func(node string) bool { return node != "c" }}.PlanDataset(d)

		got := ""
		for _, x := range uncopiedDatasets(&Cluster{Hosts: hosts[:c.hosts], Datasets: []Dataset{{d, plan}}, Now: d.Created.Add(time.Hour)}) {
			got += x.Problem + ": " + x.Advice
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
