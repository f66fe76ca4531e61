package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// outcome is the result of one schedule, as TestSimulation prints it.
type outcome struct {
	Seed, Machines, Asked, Created, Waited, Runs int
	Faults, Took, Wrong                          []string
	Agree, Orphans                               float64
	Counts                                       map[string]int
	CreateAfter, Listed, Alone                   []float64
}

// sum has the results of all schedules.
type sum struct {
	schedules, failed, asked, created, waited, runs, machines int
	faults, took, counts                                      map[string]int
	agree, orphans, createAfter, listed, alone                []float64
	cpu                                                       map[string]time.Duration // by family
	played                                                    map[string]int           // likewise
	firsts                                                    []string                 // the first violation of each failure
}

func (s *sum) add(o *outcome) {
	if s.faults == nil {
		s.faults, s.took, s.counts = map[string]int{}, map[string]int{}, map[string]int{}
	}
	s.schedules++
	s.asked += o.Asked
	s.created += o.Created
	s.waited += o.Waited
	s.runs += o.Runs
	s.machines += o.Machines
	if len(o.Wrong) > 0 {
		s.failed++
	}
	for _, f := range o.Faults {
		s.faults[f]++
	}
	for _, f := range o.Took {
		s.took[f]++
	}
	for event, n := range o.Counts {
		s.counts[event] += n
	}
	s.agree = append(s.agree, o.Agree)
	s.orphans = append(s.orphans, o.Orphans)
	s.createAfter = append(s.createAfter, o.CreateAfter...)
	s.listed = append(s.listed, o.Listed...)
	s.alone = append(s.alone, o.Alone...)
}

func (s *sum) spent(family string, played int, p *os.ProcessState) {
	if s.cpu == nil {
		s.cpu, s.played = map[string]time.Duration{}, map[string]int{}
	}
	if p != nil && played > 0 {
		s.cpu[family] += p.UserTime() + p.SystemTime()
		s.played[family] += played
	}
}

// Limits for the figures. The one for creates applies only if there are enough of them for a p99.
const (
	nextCreate = 5 * time.Second // p99 of the first create after a leader's death
	lonelyList = time.Second     // the longest list while no machine hears another
	enough     = 100
)

// slow returns an error if a figure exceeds its limit. write must have sorted the figures before.
func (s *sum) slow() error {
	if n := len(s.createAfter); n >= enough && s.createAfter[(n-1)*99/100] >= nextCreate.Seconds() {
		return fmt.Errorf("after a leader's death, the p99 of %d creates is %.2f s; it must be less than %v", n, s.createAfter[(n-1)*99/100], nextCreate)
	}
	if n := len(s.alone); n > 0 && s.alone[n-1] >= lonelyList.Seconds() {
		return fmt.Errorf("a list took %.2f s while no machine heard another; it must take less than %v", s.alone[n-1], lonelyList)
	}
	return nil
}

// write sorts the figures and prints them.
func (s *sum) write(w io.Writer, took time.Duration) {
	if s.schedules == 0 {
		return
	}
	fmt.Fprintf(w, "%d schedules (%d machines, %d requests, %d containers made, %d stood in line, %d runs of jobs), %d broke a promise\n", s.schedules, s.machines, s.asked, s.created, s.waited, s.runs, s.failed)
	fmt.Fprintf(w, "%.0f a minute", float64(s.schedules)/took.Minutes())
	for _, family := range slices.Sorted(maps.Keys(s.played)) {
		fmt.Fprintf(w, "; %s: %d, %.2f CPU seconds each", family, s.played[family], s.cpu[family].Seconds()/float64(s.played[family]))
	}
	fmt.Fprintln(w)
	for _, row := range []struct {
		what   string
		values []float64
	}{
		{"all machines see the same, after the last fault", s.agree},
		{"nothing is half-made, after that", s.orphans},
		{"the next create runs, after a leader's death", s.createAfter},
		{"a list of a live agent", s.listed},
		{"the same, while no machine hears another", s.alone},
	} {
		if n := len(row.values); n > 0 {
			slices.Sort(row.values)
			fmt.Fprintf(w, "%-50s median %6.2f s, p99 %6.2f s, longest %6.2f s (n=%d)\n", row.what, row.values[n/2], row.values[n*99/100], row.values[n-1], n)
		}
	}
	fmt.Fprint(w, "faults, of them in effect:")
	for _, f := range slices.SortedFunc(maps.Keys(s.faults), func(a, b string) int { return cmp.Compare(s.faults[b], s.faults[a]) }) {
		fmt.Fprintf(w, " %s %d/%d,", f, s.faults[f], s.took[f])
	}
	fmt.Fprintln(w)
	for _, event := range slices.Sorted(maps.Keys(s.counts)) {
		fmt.Fprintf(w, "%8d %s\n", s.counts[event], event)
	}
	for _, wrong := range s.firsts { // in the form that test/suites.sh repeats at its end
		fmt.Fprintf(w, "failed: %.300s\n", strings.ReplaceAll(wrong, "\n", " "))
	}
}
