package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ddocker/test/lab"
)

// bench is one run.
type bench struct {
	n      int    // samples for each side
	bin    string // path of the program
	dir    string // directory for temporary files
	hosts  int    // agents of the row crowd
	want   []string
	out    io.Writer // for the rows
	failed []string  // names of the rows that could not be measured
	table
}

func main() {
	b := bench{out: os.Stdout}
	var rows string
	flag.IntVar(&b.n, "n", 9, "take this many `samples` of each side: at least 7, or 1 to see only that the rows work")
	flag.StringVar(&rows, "rows", "", "measure only `these`: "+strings.Join(everything, ","))
	flag.IntVar(&b.hosts, "hosts", 100, "run this many `agents` for the row crowd")
	strict := flag.Bool("strict", false, "exit with an error if a target is missed")
	flag.Parse()
	if b.want = everything; rows != "" {
		b.want = strings.Split(rows, ",")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := b.run(ctx)
	stop()
	if b.n == 1 {
		fmt.Fprintln(b.out, "With -n 1 the jobs are smaller than their rows say: these figures mean nothing.")
	} else {
		b.printMissed(b.out)
	}
	if err == nil && *strict && b.missed() > 0 {
		err = fmt.Errorf("%d targets missed", b.missed())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// These are the names of the rows for -rows. Those up to swarm share one lab. Those from join to
// leave use a lab of their own, because they change the membership.
const (
	rowRest   = "rest"
	rowCreate = "create"
	rowMany   = "many"
	rowList   = "list"
	rowDoctor = "doctor"
	rowBurst  = "burst"
	rowImage  = "image"
	rowHop    = "hop"
	rowFlow   = "flow"
	rowRelay  = "relay"
	rowWayIn  = "forward"
	rowUp     = "up"
	rowSwarm  = "swarm"
	rowJoin   = "join"
	rowCut    = "cut"
	rowRotate = "rotate"
	rowLeave  = "leave"
	rowStart  = "start"
	rowCrowd  = "crowd"
	rowPlace  = "place"
	rowScrape = "scrape"
	rowPick   = "pick"
	rowScale  = "scale"
	rowPage   = "page"
	rowGPU    = "gpu"
	rowGPUPs  = "gpups"
	rowLine   = "line"
)

var (
	onLab      = []string{rowRest, rowCreate, rowMany, rowList, rowDoctor, rowBurst, rowImage, rowHop, rowFlow, rowRelay, rowWayIn, rowUp, rowSwarm}
	onLives    = []string{rowJoin, rowCut, rowRotate, rowLeave}
	everything = append(slices.Concat(onLab, onLives), rowPlace, rowScrape, rowPick, rowScale, rowPage, rowGPU, rowGPUPs, rowLine, rowStart, rowCrowd)
)

// size returns the size of a job: the small one if the run only shows that the rows work.
func (b *bench) size(usual, small int) int {
	if b.n == 1 {
		return small
	}
	return usual
}

func (b *bench) wants(row string) bool { return slices.Contains(b.want, row) }

func (b *bench) run(ctx context.Context) (err error) {
	for _, row := range b.want {
		if !slices.Contains(everything, row) {
			return fmt.Errorf("unknown row %q: the rows are %s", row, strings.Join(everything, ", "))
		}
	}
	if b.n < 7 && b.n != 1 {
		return errors.New("-n must be at least 7, or 1")
	}
	if b.dir, err = os.MkdirTemp("", "ddocker-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := b.build(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(onLab, b.wants) {
		b.finish("the lab", b.onLab(ctx))
	}
	if slices.ContainsFunc(onLives, b.wants) && ctx.Err() == nil {
		b.finish("the lab that changes", b.onLives(ctx))
	}
	b.measure(ctx, rowPlace, b.placements)
	b.measure(ctx, rowScrape, b.scrape)
	b.measure(ctx, rowPick, func(context.Context) error { b.picks(); return nil })
	b.measure(ctx, rowScale, b.scale)
	b.measure(ctx, rowPage, b.page)
	b.measure(ctx, rowGPU, b.gpu)
	b.measure(ctx, rowGPUPs, b.gpuPs)
	b.measure(ctx, rowLine, b.line)
	b.measure(ctx, rowStart, b.start)
	b.measure(ctx, rowCrowd, b.crowd)
	if len(b.failed) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(b.failed, ", "))
	}
	return ctx.Err()
}

// measure measures a row if it is wanted, and prints its results.
func (b *bench) measure(ctx context.Context, row string, measure func(context.Context) error) {
	if b.wants(row) && ctx.Err() == nil {
		b.say("measuring %s", row)
		b.finish(row, measure(ctx))
	}
}

// finish prints the new results. An error is one of them, and does not end the run.
func (b *bench) finish(what string, err error) {
	if err != nil {
		b.absent(what, err.Error())
		b.failed = append(b.failed, what)
	}
	b.print(b.out)
}

// build builds the program that is measured.
func (b *bench) build(ctx context.Context) error {
	b.bin = filepath.Join(b.dir, "ddocker")
	built := b.bin + ".built"
	build := exec.CommandContext(ctx, "go", "build", "-o", built, "ddocker") // -trimpath would compile every package again
	build.Env = append(os.Environ(), "CGO_CFLAGS=-Wno-deprecated-declarations")
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		return fmt.Errorf("build the program: %w", err)
	}
	// As "make install" does. The kernel maps the linker's own file in larger pieces, which count as memory.
	if out, err := exec.CommandContext(ctx, "install", built, b.bin).CombinedOutput(); err != nil {
		return fmt.Errorf("install the program: %w: %s", err, out)
	}
	return os.Setenv("DDOCKER_BIN", b.bin)
}

// onLab starts the lab, measures the rows that need real engines, and stops the lab.
func (b *bench) onLab(ctx context.Context) (err error) {
	b.say("starting six hosts")
	l, err := lab.Start(6)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	c, err := newCluster(ctx, l)
	if err != nil {
		return err
	}
	c.crowd, c.burst = b.size(30, 3), b.size(60, 3)
	for _, part := range []struct {
		row     string
		measure func(context.Context, *cluster) error
	}{
		{rowRest, b.rest}, {rowCreate, b.create}, {rowMany, b.many},
		{rowList, b.list}, {rowDoctor, b.doctor}, {rowBurst, b.burst}, {rowImage, b.images},
		{rowHop, b.hop}, {rowFlow, b.flow}, {rowRelay, b.relay}, {rowWayIn, b.forward}, {rowUp, b.composeUp}, {rowSwarm, b.swarm},
	} {
		b.measure(ctx, part.row, func(ctx context.Context) error { return part.measure(ctx, c) })
	}
	return nil
}

// say prints the progress.
func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s bench: %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}
