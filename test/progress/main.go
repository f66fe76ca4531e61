package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

func main() { follow(os.Stdin, os.Stdout, strings.Join(os.Args[1:], "")) }

// repeatedLines is how much the totals repeat of the start of a failed test's output, and of its end.
const repeatedLines = 8

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// run is a package whose tests are running.
type run struct {
	test   string // the one that began last
	passed int
	failed bool
	output map[string][]string // by test, until it ends; "" for the package itself
}

type progress struct {
	out     io.Writer
	began   time.Time
	done    int
	total   string
	running map[string]*run
	counts  map[string]int // tests and subtests, by the action that ended them
	ended   []event        // tests without their subtests
	failed  []string       // the name of each failure, and the end of its output
}

func follow(in io.Reader, out io.Writer, total string) {
	events := make(chan event)
	go func() {
		defer close(events)
		for lines := bufio.NewReader(in); ; {
			line, err := lines.ReadBytes('\n')
			var e event
			if json.Unmarshal(line, &e) != nil {
				e = event{Output: string(line)}
			}
			if events <- e; err != nil {
				return
			}
		}
	}()
	p := progress{out: out, began: time.Now(), total: total, running: map[string]*run{}, counts: map[string]int{}}
	for tick := time.Tick(30 * time.Second); ; {
		select {
		case e, more := <-events:
			if !more {
				p.printTotals()
				return
			}
			p.take(e)
		case <-tick:
			if len(p.running) == 0 {
				p.say("compiling")
			}
			for _, name := range slices.Sorted(maps.Keys(p.running)) {
				p.say("     %s: %d passed, now %s", name, p.running[name].passed, p.running[name].test)
			}
		}
	}
}

func (p *progress) say(format string, args ...any) {
	fmt.Fprintf(p.out, "%6s %3d/%s  %s\n", time.Since(p.began).Round(time.Second), p.done, p.total, fmt.Sprintf(format, args...))
}

func (p *progress) take(e event) {
	if e.Package == "" { // the compiler's
		io.WriteString(p.out, e.Output)
		return
	}
	if p.running[e.Package] == nil {
		p.running[e.Package] = &run{test: "preparing", output: map[string][]string{}}
	}
	r := p.running[e.Package]
	switch e.Action {
	case "run":
		r.test = e.Test
	case "output":
		r.output[e.Test] = append(r.output[e.Test], e.Output)
	case "pass", "skip", "fail":
		p.end(r, e)
	}
}

// printTotals names the slowest tests and the failed ones, and counts all.
func (p *progress) printTotals() {
	slices.SortStableFunc(p.ended, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range p.ended[:min(5, len(p.ended))] {
		if e.Elapsed >= 10 {
			fmt.Fprintf(p.out, "slow: %s %s (%.0f s)\n", e.Package, e.Test, e.Elapsed)
		}
	}
	for _, line := range p.failed {
		fmt.Fprintf(p.out, "failed: %.300s\n", line)
	}
	fmt.Fprintf(p.out, "%d passed, %d failed, %d skipped\n", p.counts["pass"], p.counts["fail"], p.counts["skip"])
}

// shortenOutput returns the start and the end of a failed test's output. A script's output ends with
// the logs of its hosts, so the lines up to the one that has failed are returned instead.
func shortenOutput(output []string) []string {
	if at := slices.IndexFunc(output, func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "FAIL: ") }); at >= 0 {
		return output[max(0, at+1-2*repeatedLines) : at+1]
	}
	if len(output) > 2*repeatedLines {
		return slices.Concat(output[:repeatedLines], output[len(output)-repeatedLines:])
	}
	return output
}

func (p *progress) end(r *run, e event) {
	// A package that fails without a failed test did not compile, crashed or ran out of time.
	if e.Test != "" || e.Action == "fail" && !r.failed {
		p.counts[e.Action]++
		if e.Action == "fail" {
			r.failed = true
			p.failed = append(p.failed, strings.TrimSpace(e.Package+" "+e.Test))
			for _, line := range shortenOutput(r.output[e.Test]) {
				p.failed = append(p.failed, "  "+strings.TrimSpace(line))
			}
		}
	}
	if e.Test != "" && !strings.Contains(e.Test, "/") {
		p.ended = append(p.ended, e)
	}
	for _, test := range slices.Sorted(maps.Keys(r.output)) {
		// After a panic or a timeout, tests have no end of their own.
		if e.Action == "fail" && e.Test == "" || e.Action != "pass" && e.Test != "" && test == e.Test {
			io.WriteString(p.out, strings.Join(r.output[test], ""))
		}
	}
	if delete(r.output, e.Test); e.Test == "" {
		delete(p.running, e.Package)
		if p.done++; e.Action != "skip" { // which means that it has no tests
			p.say("%s %s (%.0f s)", strings.ToUpper(e.Action), e.Package, e.Elapsed)
		}
	} else if e.Action == "pass" {
		r.passed++
	}
}
