package node_test

import (
	"fmt"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/node"
	"ddocker/node/host"
	"ddocker/node/nodetest"
)

// words returns steps as "verb subject".
func words(steps []node.Step) []string {
	list := []string{}
	for _, s := range steps {
		switch {
		case s.Remove != "":
			list = append(list, "remove "+s.Remove)
		case s.Command.Confirm != nil:
			list = append(list, fmt.Sprintf("confirm %s=%s", s.Command.Confirm.Placement, s.Command.Confirm.Container))
		case s.Command.Rename != nil:
			list = append(list, fmt.Sprintf("rename %s=%s", s.Command.Rename.Placement, s.Command.Rename.Name))
		case s.Command.Release != nil && s.Command.Release.Expired:
			list = append(list, "expire "+s.Command.Release.Placement)
		case s.Command.Release != nil:
			list = append(list, "release "+s.Command.Release.Placement)
		}
	}
	return list
}

func TestSettle(t *testing.T) {
	reserved := &ledger.Placement{ID: "p1", Name: "web"}
	made := &ledger.Placement{ID: "p1", Name: "web", Container: "c1"}
	box := engine.Container{ID: "c1", Name: "web", Placement: "p1"}
	running := func(c engine.Container) engine.Container { c.Running = true; return c }
	named := func(name string, c engine.Container) engine.Container { c.Name = name; return c }
	p1 := map[string]bool{"p1": true}
	for _, c := range []struct {
		name                 string
		placed               *ledger.Placement
		list                 []engine.Container
		open, fresh, expired map[string]bool
		steps                []string
		unmanaged            []string
	}{
		{name: "what agrees is left alone", placed: made, list: []engine.Container{box}},
		{name: "a container that was made but not confirmed is confirmed", placed: reserved, list: []engine.Container{box}, steps: []string{"confirm p1=c1"}},
		{name: "while its create is open, its caller confirms it", placed: reserved, list: []engine.Container{box}, open: p1},
		{name: "otherwise it is confirmed at once, even within the grace", placed: reserved, list: []engine.Container{box}, fresh: p1, steps: []string{"confirm p1=c1"}},
		{name: "a container that has gone is released", placed: made, steps: []string{"release p1"}},
		{name: "a reservation whose grace is over expires", placed: reserved, steps: []string{"expire p1"}},
		{name: "a reservation within its grace stays", placed: reserved, fresh: p1},
		{name: "so does one whose create is open", placed: reserved, open: p1},
		{name: "a container that came too late is removed", list: []engine.Container{box}, expired: p1, steps: []string{"remove c1"}},
		{name: "unless somebody has started it", list: []engine.Container{running(box)}, expired: p1, unmanaged: []string{"c1"}},
		{name: "a container without a placement belongs to a user", list: []engine.Container{box}, unmanaged: []string{"c1"}},
		{name: "so does a container made with plain docker", list: []engine.Container{{ID: "c2", Name: "db"}}, unmanaged: []string{"c2"}},
		{name: "a container renamed on its host keeps its placement", placed: made, list: []engine.Container{named("www", box)}, steps: []string{"rename p1=www"}},
		{name: "not while a call about it is open", placed: made, list: []engine.Container{named("www", box)}, open: p1},
		{
			name: "a container of a committed image has another's label and is an outsider", placed: made,
			list: []engine.Container{box, {ID: "c2", Name: "copy", Placement: "p1"}}, unmanaged: []string{"c2"},
		},
		{
			name: "also while the other waits to be confirmed", placed: reserved,
			list: []engine.Container{{ID: "c2", Name: "copy", Placement: "p1"}, box}, steps: []string{"confirm p1=c1"}, unmanaged: []string{"c2"},
		},
		{
			name: "also when the other has gone", placed: made,
			list: []engine.Container{{ID: "c2", Name: "copy", Placement: "p1"}}, steps: []string{"release p1"}, unmanaged: []string{"c2"},
		},
		{
			name: "a container renamed before it was confirmed is never taken for a late one", placed: reserved,
			list: []engine.Container{named("www", box)}, steps: []string{"release p1"}, unmanaged: []string{"c1"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var placed []*ledger.Placement
			if c.placed != nil {
				placed = append(placed, c.placed)
			}
			steps, unmanaged := node.Settle(placed, c.list, c.open, c.fresh, c.expired)
			got := []string{}
			for _, o := range unmanaged {
				got = append(got, o.ID)
			}
			nodetest.WantList(t, "steps", words(steps), c.steps...)
			nodetest.WantList(t, "outsiders", got, c.unmanaged...)
		})
	}
}

// A grace starts when a reservation is first seen without an open create. It is longer for creates
// that an earlier life of the agent may have started.
func TestGraces(t *testing.T) {
	reserved := []*ledger.Placement{{ID: "p1", Name: "web"}}
	start := time.Now()
	open := map[string]*host.Call{"p1": {}}
	type look struct {
		after  time.Duration // since the first look
		open   bool
		placed bool
		held   bool
	}
	for _, c := range []struct {
		name  string
		fresh bool // the agent has looked before, and saw nothing
		looks []look
	}{
		{"a new reservation has half a minute", true, []look{{0, false, true, true}, {host.Grace - 1, false, true, true}, {host.Grace, false, true, false}}},
		{"one from an earlier life has two", false, []look{{0, false, true, true}, {host.InheritedGrace - 1, false, true, true}, {host.InheritedGrace, false, true, false}}},
		{"an open create is waited for as long as it takes", true, []look{{0, true, true, true}, {time.Hour, true, true, true}}},
		{"the grace begins when the create is seen to have ended", true, []look{
			{0, true, true, true}, {59 * time.Second, false, true, true}, {59*time.Second + host.Grace - 1, false, true, true}, {59*time.Second + host.Grace, false, true, false},
		}},
		{"a create of this life is not inherited", false, []look{{0, true, true, true}, {time.Second, false, true, true}, {time.Second + host.Grace, false, true, false}}},
		{"a reservation that has gone is forgotten", true, []look{{0, false, true, true}, {host.Grace - 1, false, false, false}, {host.Grace, false, true, true}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := node.New(host.Config{Room: new(disk.Room)})
			if c.fresh {
				n.PendingPlacements(nil, start)
			}
			for i, l := range c.looks {
				n.Creating = map[string]*host.Call{}
				if l.open {
					n.Creating = open
				}
				var placed []*ledger.Placement
				if l.placed {
					placed = reserved
				}
				open, fresh := n.PendingPlacements(placed, start.Add(l.after))
				if got := open["p1"] || fresh["p1"]; got != l.held {
					t.Errorf("look %d, after %v: held is %v, want %v", i, l.after, got, l.held)
				}
			}
		})
	}
}

func TestAGraceBeginsAgainWithTheEndOfACreate(t *testing.T) {
	reserved := []*ledger.Placement{{ID: "p1", Name: "web"}}
	n, start := node.New(host.Config{Room: new(disk.Room)}), time.Now()
	n.PendingPlacements(nil, start)
	n.PendingPlacements(reserved, start)
	if _, _, err := n.CreateOnce(t.Context(), "p1", func() (int, []byte, error) { return host.StatusCreated, nil, nil }); err != nil {
		t.Fatal(err)
	}
	if _, fresh := n.PendingPlacements(reserved, start.Add(time.Hour)); !fresh["p1"] {
		t.Error("the grace is over, though the container may have appeared since the engine was asked")
	}
	if _, fresh := n.PendingPlacements(reserved, start.Add(time.Hour+host.Grace)); fresh["p1"] {
		t.Error("a reservation without a container is held for ever")
	}
}

func TestConfirmedPlacementIsHeldOnlyByAnOpenCall(t *testing.T) {
	n := node.New(host.Config{Room: new(disk.Room)})
	placed := []*ledger.Placement{{ID: "p1", Container: "c1"}, {ID: "p2", Container: "c2"}}
	n.Creating = map[string]*host.Call{"p1": {}}
	open, fresh := n.PendingPlacements(placed, time.Now())
	if !open["p1"] || open["p2"] || len(fresh) > 0 {
		t.Errorf("open are %v, fresh %v", open, fresh)
	}
}
