package ledger

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"ddocker/sched"
)

// someOf returns up to six items, in any order and with repeats.
func someOf[T any](r *rand.Rand, item func(name string) T) (list []T) {
	for range r.IntN(7) {
		list = append(list, item(fmt.Sprint(r.IntN(8))))
	}
	return list
}

// amendable returns a ledger that takes an Amend of the node.
func amendable(t *testing.T) (l *Ledger, node string) {
	l = twoHosts(t)
	node = l.NodeIDs()[0]
	must(t, l, Command{Raise: &Raise{To: Version}})
	must(t, l, Command{Observe: &Observe{Node: node}})
	return l, node
}

func TestAnAmendHasTheEffectOfTheWholeObservation(t *testing.T) {
	if reflect.TypeFor[Amend]().NumField() != reflect.TypeFor[Observe]().NumField()+1 {
		t.Fatal("Amend needs every field of Observe, and the revision")
	}
	r := rand.New(rand.NewPCG(1, 2))
	whole, node := amendable(t)
	short := restored(t, whole)
	for round := range 300 {
		o := Observe{
			Node: node, Seen: whole.Index() - r.Uint64N(3), Unschedulable: []string{"", "full"}[r.IntN(2)], Store: fmt.Sprint(r.IntN(2)),
			Containers: someOf(r, func(s string) UnmanagedContainer { return UnmanagedContainer{ID: s, Created: start()} }),
			Ports:      someOf(r, func(s string) sched.Socket { return sched.Socket{Number: uint16(s[0]), Proto: "tcp"} }),
			Addresses:  someOf(r, func(s string) string { return "10.0.0." + s }),
			GPUs:       someOf(r, func(s string) UnavailableGPU { return UnavailableGPU{UUID: s} }),
			Images:     someOf(r, func(s string) Holding { return Holding{ID: s, Size: r.Int64N(2)} }),
			Mounts:     someOf(r, func(s string) Mount { return Mount{Path: "/" + s} }),
		}
		report := short.Report(o)
		must(t, whole, Command{Observe: &o})
		must(t, short, report)
		if report.Amend == nil || !bytes.Equal(saved(t, whole), saved(t, short)) {
			t.Fatalf("round %d: %+v gives\n%s\nnot\n%s", round, report.Amend, saved(t, short), saved(t, whole))
		}
	}
}

func TestAnAmendDoesNotGrowWithWhatStays(t *testing.T) {
	l, node := amendable(t)
	o := Observe{Node: node}
	for i := range 2000 {
		o.Images = append(o.Images, Holding{ID: fmt.Sprintf("sha256:%064d", i)})
	}
	must(t, l, l.Report(o))
	o.Images = append(o.Images[1:], Holding{ID: "sha256:f"})
	if data, err := Encode(l.Report(o)); err != nil || len(data) > 150 {
		t.Errorf("%s, %v", data, err)
	}
}

func TestAnAmendOfAnOlderObservationIsRefused(t *testing.T) {
	l, node := amendable(t)
	for _, between := range []Command{
		{Observe: &Observe{Node: node, Unschedulable: "full"}},
		{NameImage: &NameImage{Image: Image{Name: "web:1", ID: fmt.Sprintf("sha256:%064d", 1), Node: node}}},
	} {
		late := l.Report(Observe{Node: node, Store: "late"})
		must(t, l, between)
		if do(t, l, late).Refusal == nil || l.Node(node).Observed.Store != "" {
			t.Errorf("it was taken after %+v", between)
		}
	}
}

func TestOlderNodesGetWholeObservations(t *testing.T) {
	l := twoHosts(t)
	o := Observe{Node: l.NodeIDs()[0]}
	must(t, l, Command{Raise: &Raise{To: 9}})
	must(t, l, Command{Observe: &o})
	if l.Report(o).Observe == nil || bytes.Contains(saved(t, l), []byte("revision")) {
		t.Errorf("%+v\n%s", l.Report(o), saved(t, l))
	}
}
