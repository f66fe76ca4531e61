package main

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMedianAndQuantilesOfASample(t *testing.T) {
	for _, c := range []struct {
		name             string
		values           []float64
		median, p99, max float64
	}{
		{"odd", []float64{3, 1, 2}, 2, 3, 3},
		{"even", []float64{4, 1, 3, 2}, 2.5, 4, 4},
		{"one", []float64{5}, 5, 5, 5},
		{"an outlier", []float64{1, 1, 1, 1, 1, 1, 1, 1, 90}, 1, 90, 90},
	} {
		s := sample{values: c.values}
		if s.median() != c.median || s.quantile(0.99) != c.p99 || s.quantile(1) != c.max {
			t.Errorf("%s: median %v, p99 %v, max %v", c.name, s.median(), s.quantile(0.99), s.quantile(1))
		}
	}
	if !math.IsNaN(sample{}.median()) || !math.IsNaN(sample{}.quantile(0.5)) {
		t.Error("an empty sample has a median")
	}
}

func TestP99OfManyIsNotTheirLargest(t *testing.T) {
	var s sample
	for i := range 200 {
		s.add(time.Duration(i+1) * time.Millisecond)
	}
	if got := s.quantile(0.99); got != 198 {
		t.Errorf("p99 of 1 to 200 ms is %v", got)
	}
}

func TestWhatIsOverItsLimitIsMissedAndSaidTwice(t *testing.T) {
	ours, plain := sample{values: []float64{12, 12, 12}}, sample{values: []float64{10, 10, 10}}
	var b table
	b.ratio("slow", ours, plain, 1.15)
	b.ratio("fast enough", ours, plain, 1.2)
	b.ratio("for information", ours, plain, 0)
	b.atLeast("too few", 49, "%.0f %%", 50, "")
	b.limited("nothing measured", math.NaN(), "%.1f", 1, "")
	if b.missed() != 3 {
		t.Errorf("%d rows missed, not 3", b.missed())
	}
	var out strings.Builder
	b.printMissed(&out)
	for _, want := range []string{"MISSED: slow is 1.20×, demanded is ≤ 1.15×", "MISSED: too few is 49 %, demanded is ≥ 50 %", "MISSED: nothing measured"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

func TestRowsOfSeveralPrintsFormOneMarkdownTable(t *testing.T) {
	var out strings.Builder
	b := table{swarms: map[job]string{jobJoin: "4 s"}}
	b.limited("save | load", 3, "%.0f s", 2, "two\nlines")
	b.besideSwarm(jobJoin)
	b.print(&out, "first")
	b.limited("  its part", 1, "%.0f s", 0, "")
	b.print(&out, "second")
	want := "| `first` | save \\| load | 3 s (missed) | 4 s | ≤ 2 s | two lines |\n| `second` | … its part | 1 s |  |  |  |\n"
	if _, rows, _ := strings.Cut(out.String(), "---|\n"); rows != want {
		t.Errorf("the table is\n%s", &out)
	}
}

func TestAnUnknownRowIsRefused(t *testing.T) {
	b := bench{n: 7, want: []string{"creat"}}
	if err := b.run(t.Context()); err == nil || !strings.Contains(err.Error(), "pick") {
		t.Errorf("run says %v", err)
	}
}

func TestCrowdedStopsAtTheFirstFault(t *testing.T) {
	broken := errors.New("broken")
	_, err := crowded(t.Context(), time.Minute, func(_ int, i int64) error {
		if i > 100 {
			return broken
		}
		return nil
	})
	if !errors.Is(err, broken) {
		t.Errorf("crowded says %v", err)
	}
}

func TestAPictureHoldsTheLayersThatItNames(t *testing.T) {
	source, err := readTree(".")
	if err != nil {
		t.Fatal(err)
	}
	parts := source.cut(100_000, source.bytes)
	if len(parts[0])+len(parts[1]) != len(source.files) {
		t.Errorf("%d files are cut into %q", len(source.files), parts)
	}
	lower, err := newLayer(t.Context(), t.TempDir()+"/lower", source.dir, parts[0])
	if err != nil {
		t.Fatal(err)
	}
	upper, err := newLayer(t.Context(), t.TempDir()+"/upper", source.dir, parts[1])
	if err != nil {
		t.Fatal(err)
	}
	p := picture{"a:b", []layer{lower, upper}}
	r, w := io.Pipe()
	go func() { w.CloseWithError(p.archive(w)) }()
	if n := entries(t, r); n != 4 {
		t.Errorf("there are %d files, not 4", n)
	}
	if lower.diffID == upper.diffID || p.moved() != lower.moved+upper.moved || lower.moved < 100_000 {
		t.Errorf("layers %+v of %d bytes", p.layers, p.moved())
	}
}

// entries counts the files of an archive and checks the digests of its layers.
func entries(t *testing.T, archive io.Reader) (n int) {
	files := tar.NewReader(archive)
	for {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return n
		}
		if err != nil {
			t.Fatal(err)
		}
		n++
		text, err := io.ReadAll(files)
		if err != nil {
			t.Fatal(err)
		}
		if name, ok := strings.CutSuffix(head.Name, ".tar"); ok && name != fmt.Sprintf("%x", sha256.Sum256(text)) {
			t.Errorf("%s holds something else", head.Name)
		} else if !ok && !json.Valid(text) {
			t.Errorf("%s is no JSON", head.Name)
		}
	}
}

func TestAnErrorAmongTheMessagesIsAnError(t *testing.T) {
	for text, want := range map[string]string{
		`{"status":"a"}{"stream":"b"}`:                        "<nil>",
		`{"status":"a"}{"error":"no room"}{"error":"second"}`: "no room",
		`{"status":`: "unexpected EOF",
	} {
		if err := outcome(strings.NewReader(text)); fmt.Sprint(err) != want {
			t.Errorf("%s is %v", text, err)
		}
	}
}

func TestAProcessIsMeasured(t *testing.T) {
	self := fmt.Sprint(os.Getpid())
	if pid, err := processWith(os.Args[0]); err != nil || pid != self {
		t.Errorf("this is process %s, not %s: %v", self, pid, err)
	}
	if _, err := processWith("no", "such words"); err == nil {
		t.Error("a process is found that does not exist")
	}
	if err := forgetPeak(self); err != nil {
		t.Error(err)
	}
	for _, field := range []string{"VmRSS", "VmHWM"} {
		if n, err := memory(self, field); err != nil || n < 1<<20 {
			t.Errorf("%s is %d bytes: %v", field, n, err)
		}
	}
	if _, err := memory(self, "VmNone"); err == nil {
		t.Error("VmNone has a value")
	}
}

func TestTrialsTakeTurnsAndCountOnlyTheirOwnCPU(t *testing.T) {
	self := fmt.Sprint(os.Getpid())
	used := func() time.Duration {
		sum, err := cpuTime(self)
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}

	const work = 10 * time.Millisecond
	var order []daemon
	workAs := func(kind daemon) *trial {
		return &trial{
			find: func() (daemons, error) { return daemons{self: kind}, nil },
			act: func(*sample) error {
				order = append(order, kind)
				for end := used() + work; used() < end; {
				}
				return nil
			},
		}
	}

	agent, engine, before := workAs(agentDaemon), workAs(dockerDaemon), used()
	if err := runTrials(t.Context(), 2, 0, agent, engine); err != nil {
		t.Fatal(err)
	}

	if !slices.Equal(order, []daemon{agentDaemon, dockerDaemon, dockerDaemon, agentDaemon}) {
		t.Errorf("the order is %v", order)
	}
	if min(agent.cpu[agentDaemon], engine.cpu[dockerDaemon]) < 2*work || agent.cpu.total()+engine.cpu.total() > used()-before {
		t.Errorf("the trials count %v and %v of %v", agent.cpu, engine.cpu, used()-before)
	}
}

func TestARowIsPrintedAtOnceAndItsFailureEndsNothing(t *testing.T) {
	var out strings.Builder
	b := bench{want: everything, out: &out}
	b.measure(t.Context(), rowScale, func(context.Context) error { return os.ErrClosed })
	b.measure(t.Context(), rowQueue, func(context.Context) error {
		b.limited("failures printed", float64(strings.Count(out.String(), "not measured")), "%.0f so far", 0, "")
		return nil
	})
	if text := out.String(); !strings.Contains(text, "1 so far") || strings.Count(text, "not measured") != 1 || len(b.failed) != 1 {
		t.Errorf("failed: %v\n%s", b.failed, text)
	}
}

// These rows put parts of the agent together by themselves, so a change to a part can break them.
func TestRowsWithoutAgentsCanBeMeasured(t *testing.T) {
	b := bench{n: 1, dir: t.TempDir()}
	rows := map[string]func(context.Context) error{
		rowScale: b.listFleet, rowSpans: b.spans, rowPage: b.page, rowGPUPs: b.gpuPs, rowQueue: b.queue, rowEnded: b.ended,
	}
	for name, measure := range rows {
		t.Run(name, func(t *testing.T) {
			before := len(b.rows)
			if err := measure(t.Context()); err != nil || len(b.rows) == before {
				t.Errorf("%d figures, error %v", len(b.rows)-before, err)
			}
		})
	}
}
