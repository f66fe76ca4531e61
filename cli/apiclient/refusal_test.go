package apiclient

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// These refusals come from the ledger, which words them as release 533faef does.
func TestTheSentenceOfAnOlderHostSaysWhetherWaitingHelps(t *testing.T) {
	gpus := func(n int, model string) []sched.GPURequest {
		return slices.Repeat([]sched.GPURequest{{Model: model}}, n)
	}
	port := []sched.PortRequest{{Container: 80, Host: 80, Proto: "tcp"}}
	l, index := ledger.New(), uint64(0)
	apply := func(c ledger.Command) *ledger.Refusal {
		data, err := ledger.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		index++
		return l.Apply(index, time.Unix(int64(index), 0), data).Refusal
	}
	must := func(c ledger.Command) {
		t.Helper()
		if refusal := apply(c); refusal != nil {
			t.Fatal(refusal)
		}
	}
	reserve := func(name string, r sched.Request) ledger.Command {
		return ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Request: r, Candidates: []string{"h1"}}}
	}
	want := func(c ledger.Command, helps bool) {
		t.Helper()
		refusal := apply(c)
		if refusal == nil || refusal.Code != ledger.Full {
			t.Fatalf("got %v, want no capacity", refusal)
		}
		if got := parseKind(http.StatusServiceUnavailable, refusal.Message+`: see "ddocker nodes"`); (got == protocol.KindFull) != helps {
			t.Errorf("the kind is %q for: %s", got, refusal)
		}
	}
	must(ledger.Command{Register: &ledger.Register{Node: "h1", Name: "h1", Capacity: ledger.Capacity{
		Cores: sched.CPUs(0, 1, 2, 3), Memory: 8 << 30, GPUs: []sched.GPU{{UUID: "a", Model: "TITAN Xp"}},
	}}})
	must(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	must(reserve("rests", sched.Request{GPUs: gpus(1, "")}))
	must(ledger.Command{Confirm: &ledger.Confirm{Placement: "rests", Node: "h1", Container: "c1"}})
	must(ledger.Command{Rest: &ledger.Rest{Placement: "rests", Node: "h1", Container: "c1"}})
	must(reserve("fills", sched.Request{Cores: sched.CPUs(0, 1), Memory: 6 << 30, GPUs: gpus(1, ""), Ports: port}))

	for _, r := range []sched.Request{{MilliCPU: 3 * sched.Core}, {Cores: sched.CPUs(1)}, {Memory: 4 << 30}, {GPUs: gpus(1, "TITAN Xp")}, {AllGPUs: true}, {Ports: port}} {
		want(reserve("new", r), true)
	}
	for _, r := range []sched.Request{
		{MilliCPU: 9 * sched.Core}, {Cores: sched.CPUs(9)}, {Memory: 99 << 30}, {GPUs: gpus(2, "")}, {GPUs: gpus(1, "H100")},
		{Host: "h9"}, {Only: []sched.Rule{{Words: "constraint:node==gpu*"}}},
	} {
		want(reserve("new", r), false)
	}
	wake := ledger.Command{Wake: &ledger.Wake{Placement: "rests", Node: "h1"}}
	want(wake, true)
	must(ledger.Command{Drain: &ledger.Drain{Node: "h1", By: "alice"}})
	want(reserve("new", sched.Request{}), false)
}
