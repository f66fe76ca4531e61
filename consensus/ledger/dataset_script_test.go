package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

func (s *script) runDataset(verb string, a args) string {
	var c Command
	switch verb {
	case "dataset":
		content := protocol.DatasetContent{Digest: cmp.Or(a.key("digest"), a.word(0))}
		store := cmp.Or(a.key("store"), s.ledger.ChooseStore(a.word(1), a.key("owner")))
		c.AddDataset = &AddDataset{ID: a.word(0), Name: a.word(1), Node: a.key("on"), Owner: a.key("owner"), Store: store, Content: content}
	case "undataset":
		c.RemoveDataset = &RemoveDataset{IDs: a.words}
	case "hascopy":
		c.ReportCopy = &ReportCopy{Node: a.word(0), ID: a.word(1), Gone: a.has("gone"), Damaged: a.has("damaged")}
	case "evictcopy":
		c.EvictCopy = &EvictCopy{Node: a.word(0), ID: a.word(1), Others: a.keys["other"]}
	case "inheritdata":
		c.InheritDatasets = &InheritDatasets{}
		for _, d := range s.former.Datasets() {
			c.InheritDatasets.Versions = append(c.InheritDatasets.Versions, *d)
		}
	}
	data, err := Encode(c)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.apply(data)
}

func datasetState(b *strings.Builder, l *Ledger) {
	for _, d := range l.allDatasets() {
		fmt.Fprintf(b, "dataset %s: %s of %q on %v", d.ID, d.Ref(), d.Owner, d.Nodes)
		if len(d.Damaged) > 0 {
			fmt.Fprintf(b, ", damaged on %v", d.Damaged)
		}
		if !d.Used.IsZero() {
			b.WriteString(", used at " + d.Used.Format(time.TimeOnly))
		}
		if d.Removed {
			b.WriteString(", removed")
		}
		b.WriteString("\n")
	}
}

// consistentDatasets compares the indexes of datasets with newly computed ones.
func consistentDatasets(t fataler, l *Ledger) {
	t.Helper()
	var mounting index
	var versions versionIndex
	for _, p := range l.placements {
		var ids []string
		for _, m := range p.Data {
			ids = append(ids, m.ID)
		}
		mounting.set(p.ID, ids...)
	}
	for _, d := range l.Datasets() {
		versions.add(d)
	}
	if versions.count != l.versions.count || !maps.Equal(versions.pending, l.versions.pending) {
		t.Fatalf("the index of versions is %v, want %v", l.versions, versions)
	}
	if !maps.EqualFunc(mounting.ids, l.mounting.ids, slices.Equal) || !maps.EqualFunc(versions.byName, l.versions.byName, slices.Equal) {
		t.Fatalf("the indexes of datasets have %v and %v, want %v and %v", l.mounting.ids, l.versions.byName, mounting.ids, versions.byName)
	}
}
