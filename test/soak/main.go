package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"ddocker/test/judge"
	"ddocker/test/lab"
)

const (
	// period is how long load and faults last between two quiet times.
	period = 3 * time.Minute
	// fewest is the smallest number of quiet times in a run.
	fewest = 4
	// clients is how many clients work at the same time, each on its own containers.
	clients = 4
)

// soak is one run.
type soak struct {
	lab      *lab.Lab
	judge    *judge.Judge
	out      string // directory
	seed     uint64
	began    time.Time
	expected expectations
	load     load
	// prize has the ID of the container that got each contended name, by name.
	prize sync.Map
	// givenUp has the names of the containers that may come back as NAME-on-HOST after their removal, by ID.
	givenUp sync.Map
	counts  counts

	mu         sync.Mutex // guards the fields below
	events     []event
	violations []event
	samples    []sample
	agreed     []time.Duration // how long the nodes took to agree in each quiet time
	failures   map[string]int  // counts errors that were not refusals, by their first words
}

// event is something that happened, or a violation.
type event struct {
	at   time.Time
	what string
}

func main() {
	long := flag.Duration("time", 30*time.Minute, "run for this `duration`")
	out := flag.String("out", "bin/soak", "write the report to this `directory`")
	seed := flag.Uint64("seed", rand.Uint64(), "choose the faults with this `seed`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s := &soak{out: *out, seed: *seed, expected: expectations{all: map[string]*own{}}, failures: map[string]int{}}
	err := s.run(ctx, *long)
	if len(s.samples) > 0 {
		err = errors.Join(err, s.report(*long))
	}
	for _, v := range s.violations {
		fmt.Fprintf(os.Stderr, "soak: %s: %s\n", v.at.Format(time.TimeOnly), v.what)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
	}
	if err != nil || len(s.violations) > 0 {
		stop()
		os.Exit(1)
	}
}

func (s *soak) run(ctx context.Context, long time.Duration) (err error) {
	dir, err := os.MkdirTemp("", "ddocker-soak-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := lab.Build(dir); err != nil {
		return err
	}
	if s.lab, err = lab.Start(3); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.keepLogs(), s.lab.Stop()) }()
	s.judge = judge.New(s.lab)
	for i := range s.lab.Hosts() { // otherwise an engine that restarts would stop its containers
		if err := s.lab.Do("live", fmt.Sprint(i+1)); err != nil {
			return err
		}
	}
	if err := s.lab.Do("agents"); err != nil {
		return err
	}
	s.began = time.Now()
	s.note("soak for %v, seed %d", long, s.seed)
	settling, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if _, err := s.judge.WaitForAgreement(settling); err != nil {
		return err
	}
	return s.periods(ctx, long)
}

// periods alternates between load with faults and quiet times until the time is up.
func (s *soak) periods(ctx context.Context, long time.Duration) error {
	if err := s.guard(ctx); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(s.seed, 0))
	length := min(period, long/fewest)
	var work sync.WaitGroup
	s.load.open()
	over, end := context.WithCancel(ctx)
	defer work.Wait()
	defer end()
	defer s.load.open() // so that no client waits for it for ever
	for i := range clients {
		c := s.newClient(i)
		work.Go(func() { c.work(over) })
	}
	for range 2 {
		work.Go(func() { s.follow(over) })
	}
	work.Go(func() { s.watchResources(over) })
	for ctx.Err() == nil && time.Since(s.began) < long {
		s.load.open()
		s.breakThings(ctx, random, length)
		repaired := time.Now()
		s.load.close()
		s.quiet(ctx, repaired)
	}
	end()
	s.load.open()
	work.Wait()
	if ctx.Err() == nil {
		s.clear(ctx)
	}
	s.judgeGrowth()
	return context.Cause(ctx)
}

// note adds an event to the report and prints it.
func (s *soak) note(format string, args ...any) {
	e := event{time.Now(), fmt.Sprintf(format, args...)}
	s.mu.Lock()
	s.events = append(s.events, e)
	s.mu.Unlock()
	fmt.Fprintf(os.Stderr, "%s soak: %s\n", e.at.Format(time.TimeOnly), e.what)
}

// violated records a violation.
func (s *soak) violated(format string, args ...any) {
	s.note("VIOLATION: "+format, args...)
	s.mu.Lock()
	s.violations = append(s.violations, event{time.Now(), fmt.Sprintf(format, args...)})
	s.mu.Unlock()
}

// load lets clients work or makes them wait.
type load struct {
	mu   sync.RWMutex // held for reading during each action
	gate sync.Mutex   // guards shut
	shut bool
}

func (l *load) open() {
	l.gate.Lock()
	defer l.gate.Unlock()
	if l.shut {
		l.shut = false
		l.mu.Unlock()
	}
}

// close waits for the current actions and lets no new ones start.
func (l *load) close() {
	l.gate.Lock()
	defer l.gate.Unlock()
	if !l.shut {
		l.shut = true
		l.mu.Lock()
	}
}

// do runs something while the gate is open.
func (l *load) do(something func()) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	something()
}
