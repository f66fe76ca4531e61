package ledger

import "testing"

func TestAScratchMountNeedsLevel34(t *testing.T) {
	for _, isScratch := range []bool{false, true} {
		data := []DataMount{{ID: "plain"}, {ID: "other", Scratch: isScratch}}
		for name, c := range map[string]Command{
			"reserve": {Reserve: &Reserve{Data: data}},
			"move":    {Move: &Move{Beside: &Reserve{Data: data}}},
			"enlist":  {Enlist: &Enlist{Data: data}},
			"inherit": {Inherit: &Inherit{Things: Things{Containers: []LostEntry{{}, {Placement: Placement{Data: data}}}}}},
		} {
			if got := c.Since(); (got == level34) != isScratch || got < level28 {
				t.Errorf("%s with scratch %t needs level %d", name, isScratch, got)
			}
		}
	}
}
