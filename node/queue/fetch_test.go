package queue_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/protocol"
)

// stepWithInputs has the steps about datasets and images, which "add" mounts with data=ID and image=ID.
//
//	hosts HOST…              more hosts join
//	data ID HOST             the host gets the dataset
//	image ID HOST MIB…       the host gets an image with these layers; equal sizes are equal layers
//	refuse ID HOST           the copy of a dataset fails
//	fetching [HOST…]         exactly these hosts are fetching
func (w *lab) stepWithInputs(verb string, args []string) {
	switch verb {
	case "hosts":
		w.addHosts(args...)
	case "data":
		w.must(ledger.Command{AddDataset: &ledger.AddDataset{ID: args[0], Name: args[0], Node: args[1], Content: protocol.DatasetContent{Digest: "digest"}}})
		delete(w.fetches, queue.Fetch{ID: args[0], Node: args[1]})
	case "image":
		image := ledger.Image{Name: args[0] + ":1", ID: args[0], Node: args[1]}
		for i, size := range args[2:] {
			mib, _ := strconv.ParseInt(size, 10, 64)
			image.Layers = append(image.Layers, ledger.Layer{Chain: strings.Join(args[2:3+i], "+"), Size: mib << 20})
		}
		w.must(ledger.Command{NameImage: &ledger.NameImage{Image: image}})
		delete(w.fetches, queue.Fetch{ID: args[0], Node: args[1], IsImage: true})
	case "refuse":
		w.fetches[queue.Fetch{ID: args[0], Node: args[1]}] = queue.FetchPaused
	case "fetching":
		var nodes []string
		for f, state := range w.fetches {
			if state == queue.FetchRunning {
				nodes = append(nodes, f.Node)
			}
		}
		if slices.Sort(nodes); !slices.Equal(nodes, args) {
			w.t.Fatalf("fetching %s: %s are", args, nodes)
		}
	default:
		w.t.Fatalf("unknown step %s", verb)
	}
}

func TestHostsFetchInputs(t *testing.T) {
	sweep := func(members int, flags string) (steps string) {
		for i := range members {
			steps += fmt.Sprintf("add s%d rich any 2 sweep=s %s;", i+1, flags)
		}
		return steps
	}
	for name, story := range map[string]string{
		"members start at the data":      sweep(2, "data=d") + "want s1=runs s2=runs; fetching",
		"another host joins in":          sweep(3, "data=d") + "want s3=waits; fetching b; data d b; want s3=runs; fetching",
		"no more hosts than are filled":  "hosts c e;" + sweep(6, "data=d") + "fetching b c",
		"parallel limits the hosts":      "hosts c e;" + sweep(9, "data=d parallel=3") + "fetching b",
		"a dependent fetches later":      "add x rich a 4 job; add y rich b 1 after=x data=d; fetching; end x; fetching b",
		"another host after a failure":   "hosts c;" + sweep(3, "data=d") + "refuse d b; fetching c",
		"no source":                      "down a; add x rich b 1 job data=d; fetching",
		"others pass":                    sweep(4, "data=d") + "add x richer b 4 now; want x=runs",
		"a running copy is enough":       "hosts c;" + sweep(3, "data=d") + "add x richer b 4 now; fetching b",
		"free hosts first":               "hosts c; add x rich b 4 job;" + sweep(3, "data=d") + "fetching c",
		"a gang":                         "hosts c; add g rich any 4 gang data=d; fetching b; kept g0; data d b; want g0=runs g1=runs",
		"a host that never stays free":   "add x rich a 4 job; add y rich b 4 job; add w richer any 4 job data=d; add z rich b 4 job; fetching; end y; want z=runs; fetching b",
		"a host that will drain":         "add x rich a 4 port; add y rich b 1 job; add w richer any 4 job data=d; fetching b; kept w; data d b; kept w b",
		"the copy precedes a preemption": "add x rich a 4 job; add y rich b 4; sleep y 3h; pass 3h; add w ann any 1 job data=d; fetching b; none; data d b; want y=asleep/w/15",
		"a slow copy is not awaited":     "add x hog a 4; add w ann any 1 job data=d; pass 14m; none; pass 2m; want x=share/w/0",
		"no preemption beside free GPUs": "add x hog a 4; add w ann any 1 job data=d; fetching b; none; refuse d b; want x=share/w/0",
		"a large image":                  "image i a 100;" + sweep(3, "image=i") + "want s3=waits; fetching b; image i b 100; want s3=runs",
		"a small image":                  "image i a 60;" + sweep(3, "image=i") + "want s3=runs; fetching",
		"a small layer on a large base":  "image old b 900 1; image i a 900 2;" + sweep(3, "image=i") + "want s3=runs; fetching",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play("data d a;" + story) })
	}
}

// BenchmarkPlanFetches has 2,000 queued members beside 1,000 free hosts that lack their dataset.
func BenchmarkPlanFetches(b *testing.B) {
	w := newLab(b)
	w.play("data d a")
	for i := range 2002 {
		w.add(strings.Fields(fmt.Sprintf("s%d rich any 2 sweep=j%d data=d", i, i/500)))
	}
	for i := range 1000 {
		w.addHosts(fmt.Sprint("h", i))
	}
	facts := queue.Facts{Alive: func(string) bool { return true }, CanMove: func(*ledger.Ledger, string) bool { return true }}
	for b.Loop() {
		if fetches := queue.PlanAllFetches(w.l, w.now, facts, nil); len(fetches) < 1000 {
			b.Fatalf("only %d hosts fetch", len(fetches))
		}
	}
}
