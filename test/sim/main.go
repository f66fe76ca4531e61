package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

// chunk is how many schedules one process runs.
const chunk = 20

// chunkTimeout limits a process. One that takes longer has stopped the virtual clock.
const chunkTimeout = 5 * time.Minute

func main() {
	var r runner
	flag.IntVar(&r.count, "n", 500, "run this many general schedules, one seed each")
	flag.IntVar(&r.turns, "turns", 0, "and this many schedules of turns")
	flag.IntVar(&r.moves, "moves", 0, "and this many schedules of moves")
	flag.IntVar(&r.first, "seed", 1, "the first seed")
	flag.StringVar(&r.overlay, "overlay", "", "build the simulator with this go build -overlay `file`")
	flag.Func("until", "stop after the first violation that matches this `regexp`", func(text string) (err error) {
		r.until, err = regexp.Compile(text)
		return err
	})
	flag.StringVar(&r.traces, "traces", "bin/sim", "write the traces of failures to this `directory`")
	flag.IntVar(&r.jobs, "j", runtime.NumCPU(), "run this many processes at a time")
	flag.Parse()
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	failed, err := r.run(ctx, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	if err != nil || failed > 0 {
		os.Exit(1)
	}
}

// family is a kind of schedules.
type family struct {
	name, test string
	suffix     string // of its seeds in messages
}

// batch is the schedules of one process.
type batch struct {
	family
	first, count int
}

// listBatches returns all schedules to run.
func (r *runner) listBatches() (batches []batch) {
	for _, all := range []batch{
		{family{"general", "TestSimulation", ""}, r.first, r.count},
		{family{"turns", "TestSimulationOfTurns", " of turns"}, r.first, r.turns},
		{family{"moves", "TestSimulationOfMoves", " of moves"}, r.first, r.moves},
	} {
		for at := 0; at < all.count; at += chunk {
			batches = append(batches, batch{all.family, all.first + at, min(chunk, all.count-at)})
		}
	}
	return batches
}

// runner runs schedules.
type runner struct {
	count, turns, moves, first, jobs int
	overlay, traces                  string
	until                            *regexp.Regexp

	binary string
	mu     sync.Mutex // guards the fields below
	sum    sum
	found  bool // a violation matched until
}

func (r *runner) total() int { return r.count + r.turns + r.moves }

// run runs all schedules, prints a summary, and returns how many failed.
func (r *runner) run(ctx context.Context, out io.Writer) (failed int, err error) {
	dir, err := scratch()
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if err := r.build(ctx, dir, out); err != nil {
		return 0, err
	}
	if err := os.MkdirAll(r.traces, 0o777); err != nil {
		return 0, err
	}
	if r.traces, err = filepath.Abs(r.traces); err != nil {
		return 0, err
	}
	began := time.Now()
	chunks := make(chan batch)
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	go func() {
		defer close(chunks)
		for _, b := range r.listBatches() {
			select {
			case chunks <- b:
			case <-ctx.Done():
				return
			}
		}
	}()
	var all sync.WaitGroup
	for range r.jobs {
		all.Go(func() {
			for b := range chunks {
				r.play(ctx, dir, b, out)
				if r.enough() {
					enough()
				}
			}
		})
	}
	all.Wait()
	r.sum.write(out, time.Since(began))
	if r.sum.schedules < r.total() && !r.found {
		return r.sum.failed, fmt.Errorf("%d of %d schedules were played to their end", r.sum.schedules, r.total())
	}
	return r.sum.failed, r.sum.slow()
}

// scratch returns a directory for the agents' files, in memory if possible.
func scratch() (string, error) {
	if dir, err := os.MkdirTemp("/dev/shm", "ddocker-sim-"); err == nil {
		return dir, nil
	}
	return os.MkdirTemp("", "ddocker-sim-")
}

func (r *runner) build(ctx context.Context, dir string, out io.Writer) error {
	r.binary = filepath.Join(dir, "sim.test")
	args := []string{"test", "-c", "-o", r.binary}
	if r.overlay != "" {
		args = append(args, "-overlay", r.overlay)
	}
	build := exec.CommandContext(ctx, "go", append(args, "./agent")...)
	build.Stdout, build.Stderr = out, out
	if err := build.Run(); err != nil {
		return fmt.Errorf("build the simulator: %w", err)
	}
	return nil
}

func (r *runner) enough() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.found
}

// play runs some schedules in a process of its own, on one core.
func (r *runner) play(ctx context.Context, dir string, b batch, out io.Writer) {
	first, count := b.first, b.count
	ctx, cancel := context.WithTimeout(ctx, chunkTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.binary, "-test.run", "^"+b.test+"$", "-test.timeout", (2 * chunkTimeout).String())
	cmd.Env = append(os.Environ(), fmt.Sprintf("DDOCKER_SIM=%d,%d", first, count), "DDOCKER_SIM_TRACES="+r.traces,
		"TMPDIR="+dir, "GOMAXPROCS=1", "GOGC=400", "GODEBUG=tlsmlkem=0")
	text, err := cmd.CombinedOutput()
	r.mu.Lock()
	defer r.mu.Unlock()
	played, broken := 0, r.sum.failed
	lines := bufio.NewScanner(bytes.NewReader(text))
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		said, ours := strings.CutPrefix(lines.Text(), "SIM ")
		var o outcome
		if !ours || json.Unmarshal([]byte(said), &o) != nil {
			continue
		}
		played++
		r.sum.add(&o)
		for _, wrong := range o.Wrong {
			fmt.Fprintf(out, "seed %d%s: %s\n", o.Seed, b.suffix, wrong)
			r.found = r.found || r.until != nil && r.until.MatchString(wrong)
		}
		if len(o.Wrong) > 0 {
			r.sum.firsts = append(r.sum.firsts, fmt.Sprintf("seed %d%s: %s", o.Seed, b.suffix, o.Wrong[0]))
		}
	}
	r.sum.spent(b.name, played, cmd.ProcessState)
	if before := r.sum.schedules - played; before/1000 < r.sum.schedules/1000 {
		fmt.Fprintf(out, "%d of %d schedules, %d broke a promise\n", r.sum.schedules, r.total(), r.sum.failed)
	}
	unsaid := err != nil && r.sum.failed == broken // a test failed apart from the violations that the schedules reported
	if (played < count || unsaid) && (ctx.Err() == nil || errors.Is(ctx.Err(), context.DeadlineExceeded)) {
		r.sum.failed++
		file := filepath.Join(r.traces, fmt.Sprintf("%s-%d-%d.output", b.name, first, first+count-1))
		os.WriteFile(file, text, 0o666) // the message below names the file anyway
		said := fmt.Sprintf("seeds %d to %d%s: %d of %d were played to their end, then: %v (%s)", first, first+count-1, b.suffix, played, count, err, file)
		fmt.Fprintln(out, said)
		r.sum.firsts = append(r.sum.firsts, said)
	}
}
