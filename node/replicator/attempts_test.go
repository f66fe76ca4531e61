package replicator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
)

const here, there = "id-here", "id-there"

func history(t *testing.T, commands []ledger.Command) *ledger.Ledger {
	start := []ledger.Command{
		{Raise: &ledger.Raise{To: ledger.Version}},
		{Register: &ledger.Register{Node: here, Name: "here"}},
		{Register: &ledger.Register{Node: there, Name: "there"}},
	}

	l := ledger.New()
	for i, c := range append(start, commands...) {
		data, err := ledger.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Apply(uint64(i+1), time.Unix(int64(i), 0), data); r.Refusal != nil {
			t.Fatalf("command %d: %v", i, r.Refusal)
		}
	}
	return l
}

func has(node string, images ...ledger.Holding) ledger.Command {
	return ledger.Command{Observe: &ledger.Observe{Node: node, Images: images}}
}

func img(id string, names ...string) ledger.Holding { return ledger.Holding{ID: id, Names: names} }

// calls gives an image on the node there a name.
func calls(name, id string) ledger.Command {
	i := ledger.Image{Name: name, ID: id, Node: there, Layers: []ledger.Layer{{Chain: "x", Size: 1}}}
	return ledger.Command{NameImage: &ledger.NameImage{Image: i}}
}

func drains(node string) ledger.Command { return ledger.Command{Drain: &ledger.Drain{Node: node}} }

func TestPlanOfCopies(t *testing.T) {
	third := ledger.Command{Register: &ledger.Register{Node: "id-third", Name: "a-third"}}
	named := []ledger.Command{third, has(here, img("a"), img("b")), calls("web:1", "a")}
	base := ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "base:1", ID: "b", Node: here, Layers: []ledger.Layer{{Chain: "x", Size: 1}}}}}
	only := []ledger.Command{third, has(here, img("a", "web:1")), {Merge: &ledger.Merge{Node: here, Images: []ledger.Image{{Name: "web:1", ID: "a", Layers: []ledger.Layer{{Chain: "x", Size: 7}, {Chain: "y", Size: 9}}}}}}}
	silent := ledger.Command{Observe: &ledger.Observe{Node: "id-third", Unschedulable: ledger.EngineSilent}}
	owned := calls("web:2", "a")
	owned.NameImage.Image.Owner = "kim"
	code := calls("code.ddocker/kim:0123456789abcdef", "b")
	code.NameImage.Image.Layers = []ledger.Layer{{Chain: "x"}, {Chain: "code"}}
	after := func(more ...ledger.Command) []ledger.Command { return slices.Concat(named, more) }
	for _, c := range []struct {
		name   string
		ledger []ledger.Command
		node   string            // the node that plans; empty: here
		dead   []string          // for ten minutes
		away   []string          // for a second less
		failed []string          // targets that failed a moment ago
		coming map[string]string // images on their way, by target
		want   string
	}{
		{name: "an image on enough hosts is left", ledger: named},
		{name: "of equals the first by name is asked", ledger: only, want: "web:1 to id-third"},
		{name: "one that just failed is passed over", ledger: only, failed: []string{"id-third"}, want: "web:1 to id-there"},
		{name: "no host is asked if all have just failed", ledger: only, failed: []string{"id-third", there}},
		{name: "one that another image comes to is passed over", ledger: only, coming: map[string]string{"id-third": "b"}, want: "web:1 to id-there"},
		{name: "a copy on its way is one", ledger: only, coming: map[string]string{"id-third": "a"}},
		{name: "only a host that has the image acts", ledger: only, node: there},
		{name: "of several, the first", ledger: slices.Concat(named, []ledger.Command{base}), node: there, dead: []string{here}, want: "web:1 to id-third"},
		{name: "a dead host has no copy and gets none", ledger: only, dead: []string{"id-third"}, want: "web:1 to id-there"},
		{name: "no more copies than live hosts", ledger: only, dead: []string{"id-third", there}},
		{name: "the host that lacks the least is asked first", ledger: slices.Concat(only, []ledger.Command{calls("base:1", "b")}), want: "web:1 to id-there"},
		{name: "a host whose engine is silent is not asked", ledger: slices.Concat(only, []ledger.Command{silent}), want: "web:1 to id-there"},
		{name: "a host that reboots still counts", ledger: named, away: []string{there}},
		{name: "a drained host does not count", ledger: after(owned, drains(there)), want: "web:1 to id-third"},
		{name: "but a drain copies no unused image", ledger: after(drains(here), drains(there))},
		{name: "the base of a submitted directory is used", ledger: after(code, drains(there)), want: "web:1 to id-third"},
		{name: "a drained host is a source", ledger: after(owned, drains(here), drains(there)), want: "web:1 to id-third"},
		{name: "and no target", ledger: after(owned, drains(there), drains("id-third"))},
	} {
		t.Run(c.name, func(t *testing.T) {
			now, silent := time.Now(), map[string]time.Time{}
			for _, node := range c.dead {
				silent[node] = now.Add(-10 * time.Minute)
			}
			for _, node := range c.away {
				silent[node] = now.Add(-10*time.Minute + time.Second)
			}
			hosts := copyplan.Hosts{Ledger: history(t, c.ledger), Alive: func(node string) bool { return silent[node].IsZero() }, SilentSince: silent, Now: now}
			plans := hosts.DueImages(cmp.Or(c.node, here))

			lately := newAttempts()
			for _, node := range c.failed {
				lately.end(newRequest(plans[0], node), errors.New("no route"), now)
			}
			for node, image := range c.coming {
				lately.open[request{Item: copyplan.Item{Kind: copyplan.UnusedImage, ID: image}, target: node}] = true
			}

			var begun []string
			for _, r := range lately.begin(hosts, plans) {
				begun = append(begun, r.Name+" to "+r.target)
			}
			if got := strings.Join(begun, ", "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestOldCodeIsCopiedLastAndWithPauses(t *testing.T) {
	commands := []ledger.Command{has(here)}
	for i := range 40 {
		commands = append(commands, calls(fmt.Sprintf("code.ddocker/kim:%016d", i), fmt.Sprintf("%02d", i)))
	}
	hosts := copyplan.Hosts{Ledger: history(t, commands), Alive: func(string) bool { return true }, Now: time.Now()}
	lately := newAttempts()
	copyAll := func(plans []copyplan.Plan) (ids []string) {
		for begun := lately.begin(hosts, plans); len(begun) > 0; begun = lately.begin(hosts, plans) {
			ids = append(ids, begun[0].ID)
			lately.end(begun[0], nil, hosts.Now)
		}
		return ids
	}

	plans := hosts.DueImages(there)
	if got := copyAll(plans); len(got) != 16 || slices.Min(got) != "24" {
		t.Errorf("at once: %v", got)
	}
	hosts.Now = hosts.Now.Add(backlogPause)
	if got := copyAll(plans[:24]); len(got) != 1 {
		t.Errorf("after a pause: %v", got)
	}
}
