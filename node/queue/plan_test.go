package queue_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/sched"
	"ddocker/settings"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// build returns a ledger with the hosts a and b. Each reservation takes a whole host, and is made unless its name is "unmade".
func build(t *testing.T, reservations ...ledger.Reserve) *ledger.Ledger {
	return buildOn(t, []string{"a", "b"}, reservations...)
}

func buildOn(t *testing.T, nodes []string, reservations ...ledger.Reserve) *ledger.Ledger {
	l := ledger.New()
	apply := func(c ledger.Command) {
		data, err := ledger.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Apply(l.Index()+1, noon.Add(time.Duration(l.Index())), data); r.Refusal != nil {
			t.Fatal(r.Refusal)
		}
	}
	set := settings.Default()
	set.Buffer = settings.Buffer{}
	apply(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	apply(ledger.Command{Configure: &set})
	for _, node := range nodes {
		apply(ledger.Command{Register: &ledger.Register{Node: node, Name: node, Speaks: ledger.Version, Capacity: ledger.Capacity{Cores: sched.CPUs(0), Memory: 8}}})
		apply(ledger.Command{Observe: &ledger.Observe{Node: node}})
		apply(ledger.Command{Survey: &ledger.Survey{Node: node}})
	}
	for _, r := range reservations {
		r.Placement, r.Image, r.Request.Memory, r.Wait = r.Name, "debian", 8, true
		apply(ledger.Command{Reserve: &r})
		if r.Name != "unmade" {
			apply(ledger.Command{Confirm: &ledger.Confirm{Placement: r.Name, Container: "id of " + r.Name}})
		}
	}
	return l
}

func describe(commands []ledger.Command) string {
	var words []string
	for _, c := range commands {
		switch {
		case c.Dispatch != nil:
			words = append(words, fmt.Sprint("call ", c.Dispatch.Placement, " to ", c.Dispatch.Candidates))
		case c.Arrange.Away && c.Arrange.Host == "":
			words = append(words, c.Arrange.Placement+" is away")
		case c.Arrange.Away && len(c.Arrange.More) == 0:
			words = append(words, c.Arrange.Placement+" is away and keeps "+c.Arrange.Host)
		default:
			words = append(words, "keep "+c.Arrange.Host+strings.Join(c.Arrange.More, "")+" for "+c.Arrange.Placement)
		}
	}
	return strings.Join(words, ", ")
}

func TestPlan(t *testing.T) {
	a, b := []string{"a"}, []string{"b"}
	fillsA := ledger.Reserve{Name: "fills-a", Candidates: a, Time: time.Hour, Job: &ledger.Job{Name: "first"}}
	fillsB := ledger.Reserve{Name: "fills-b", Candidates: b}
	plain := ledger.Reserve{Name: "plain", Candidates: a}
	portable := ledger.Reserve{Name: "job", Candidates: a, Job: &ledger.Job{Name: "job", Body: "{}"}}
	unmade := ledger.Reserve{Name: "unmade", Candidates: a, Job: &ledger.Job{Name: "unmade", Body: "{}"}}
	excluded := ledger.Reserve{Name: "report", Candidates: a, Job: &ledger.Job{Name: "report", After: []ledger.Dependency{{Job: "first"}}}}
	for name, c := range map[string]struct {
		reservations []ledger.Reserve
		down         []string
		imageStays   bool
		want         string
	}{
		"one place goes to the first":           {[]ledger.Reserve{fillsA, plain, portable}, nil, false, "call plain to [b]"},
		"no host with room gets the image":      {[]ledger.Reserve{fillsA, plain}, nil, true, "plain is away and keeps a"},
		"the host with room is down":            {[]ledger.Reserve{fillsA, plain}, b, false, "plain is away and keeps a"},
		"only a job leaves a host that is down": {[]ledger.Reserve{fillsA, plain, portable}, a, false, "plain is away, call job to [b]"},
		"a create on a host that is down waits": {[]ledger.Reserve{fillsA, unmade, portable}, a, false, "unmade is away, call job to [b]"},
		"a barred job is skipped":               {[]ledger.Reserve{fillsA, excluded, plain}, nil, false, "call plain to [b]"},
		"no host is kept for a barred job":      {[]ledger.Reserve{fillsA, fillsB, excluded, plain}, nil, false, "keep a for plain"},
	} {
		facts := queue.Facts{
			Alive:   func(node string) bool { return !slices.Contains(c.down, node) },
			CanMove: func(*ledger.Ledger, string) bool { return !c.imageStays },
		}
		if got := describe(queue.Plan(build(t, c.reservations...), noon, facts)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPlanForAGang(t *testing.T) {
	a, b := []string{"a"}, []string{"b"}
	rank := func(rank int, on []string) ledger.Reserve {
		return ledger.Reserve{Name: fmt.Sprint("g", rank), Candidates: on, Job: &ledger.Job{Name: "g", Index: rank + 1, Gang: &ledger.Gang{Size: 2}}}
	}
	g0, g1, small := rank(0, a), rank(1, b), ledger.Reserve{Name: "small", Candidates: a}
	brief, endless := ledger.Reserve{Name: "fills", Candidates: a, Time: time.Hour}, ledger.Reserve{Name: "fills", Candidates: a}
	for name, c := range map[string]struct {
		reservations []ledger.Reserve
		down         []string
		after        time.Duration
		want         string
	}{
		"one call has all hosts":                  {[]ledger.Reserve{g0, g1, small}, nil, 0, "call g0 to [a b]"},
		"without all members it is skipped":       {[]ledger.Reserve{brief, g0, small}, nil, 0, "call small to [b]"},
		"a member's host is down":                 {[]ledger.Reserve{g0, g1}, b, 0, "g0 is away"},
		"the free host is kept with the busy one": {[]ledger.Reserve{brief, g0, g1}, nil, 0, "keep ab for g0"},
		"nothing is kept for an unknown time":     {[]ledger.Reserve{endless, g0, g1, small}, nil, time.Hour, "call small to [b]"},
		"but after a day it is":                   {[]ledger.Reserve{endless, g0, g1}, nil, 25 * time.Hour, "keep ab for g0"},
	} {
		facts := queue.Facts{
			Alive:   func(node string) bool { return !slices.Contains(c.down, node) },
			CanMove: func(*ledger.Ledger, string) bool { return true },
		}
		if got := describe(queue.Plan(build(t, c.reservations...), noon.Add(c.after), facts)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	facts := queue.Facts{Alive: func(node string) bool { return node != "c" }, CanMove: func(*ledger.Ledger, string) bool { return true }}
	if got := describe(queue.Plan(buildOn(t, []string{"a", "b", "c"}, brief, g0, g1), noon, facts)); got != "keep ab for g0" {
		t.Errorf("beside an empty host that is down: got %q", got)
	}
}

func TestNoHostsAreReservedForAGangThatMustSkipOne(t *testing.T) {
	rank := func(rank int, on string) ledger.Reserve {
		return ledger.Reserve{Name: fmt.Sprint("g", rank), Candidates: []string{on}, Job: &ledger.Job{Name: "g", Index: rank + 1, Gang: &ledger.Gang{Size: 2}}}
	}
	l := build(t, rank(0, "a"), rank(1, "b"))
	l.Placement("g1").Tried = []ledger.Try{{Node: "b", At: noon}}
	facts := queue.Facts{Alive: func(string) bool { return true }, CanMove: func(*ledger.Ledger, string) bool { return true }}
	for after, want := range map[time.Duration]string{time.Second: "", time.Minute: "call g0 to [a b]"} {
		if got := describe(queue.Plan(l, noon.Add(after), facts)); got != want {
			t.Errorf("after %v: got %q, want %q", after, got, want)
		}
	}
}

func TestNobodyIsDispatchedToAHostForAWhileAfterAStartHasFailedThere(t *testing.T) {
	waiter := func(name string) ledger.Reserve { return ledger.Reserve{Name: name, Candidates: []string{"a"}} }
	l := build(t, waiter("fills"), waiter("first"), waiter("second"))
	data, _ := ledger.Encode(ledger.Command{Release: &ledger.Release{Placement: "fills"}}) // plain values always encode
	l.Apply(l.Index()+1, noon, data)
	l.Placement("first").Why, l.Placement("first").Woke = "its GPU is in use", noon
	facts := queue.Facts{Alive: func(string) bool { return true }, CanMove: func(*ledger.Ledger, string) bool { return true }}
	for after, want := range map[time.Duration]string{time.Second: "call first to [b]", 5 * time.Second: "call first to [a], call second to [b]"} {
		if got := describe(queue.Plan(l, noon.Add(after), facts)); got != want {
			t.Errorf("after %v: got %q, want %q", after, got, want)
		}
	}
}

func TestMembersOfOneBatchOfTheLogAreQueuedInTheirOrder(t *testing.T) {
	a := []string{"a"}
	l := build(t, ledger.Reserve{Name: "fills-a", Candidates: a})
	for _, index := range []int{1, 2, 5, 4, 3, 6} {
		id := fmt.Sprint("p", 9-index)
		r := ledger.Reserve{Placement: id, Name: id, Candidates: a, Wait: true, Request: sched.Request{Memory: 8}, Job: &ledger.Job{Name: "fit", Index: index}}
		data, err := ledger.Encode(ledger.Command{Reserve: &r})
		if err != nil {
			t.Fatal(err)
		}
		l.Apply(l.Index()+1, noon.Add(time.Second), data)
	}
	var order []int
	for _, p := range l.Queue(noon) {
		order = append(order, p.Job.Index)
	}
	if !slices.Equal(order, []int{1, 2, 3, 4, 5, 6}) {
		t.Errorf("the order is %v", order)
	}
}
