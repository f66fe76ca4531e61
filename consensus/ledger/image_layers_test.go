package ledger

import "testing"

func TestMissingFollowsNamesAndHoldings(t *testing.T) {
	l := New()
	base := Layer{Chain: "base", Size: 100}
	name := func(id, node string, layers ...Layer) Command {
		return Command{NameImage: &NameImage{Image: Image{Name: id + ":1", ID: id, Node: node, Layers: layers}}}
	}
	for i, step := range []struct {
		command Command
		missing int64
	}{
		{Command{Register: &Register{Node: "a", Name: "a"}}, 0},
		{Command{Register: &Register{Node: "b", Name: "b"}}, 0},
		{name("new", "a", base, Layer{Chain: "code", Size: 1}), 101},
		{name("old", "b"), 101},
		{name("old", "b", base), 1}, // its layers become known
		{name("other", "b", base), 1},
		{Command{Unname: &Unname{Name: "old:1", ID: "old"}}, 1},
		{Command{Observe: &Observe{Node: "b", Seen: 100}}, 101},
	} {
		data, err := Encode(step.command)
		if err != nil {
			t.Fatal(err)
		}
		refusal := l.Apply(l.Index()+1, l.at, data).Refusal
		if got := l.Missing("new")("b"); refusal != nil || got != step.missing {
			t.Fatalf("step %d: %d bytes are missing, want %d; refusal: %v", i, got, step.missing, refusal)
		}
	}
}
