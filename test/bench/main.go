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
	n         int    // samples for each side
	bin       string // path of the program
	dir       string // directory for temporary files
	hosts     int    // agents of the row crowd
	moveMB    int    // size of the container of the row moves, and of the volume of the row volume
	peakMB    int    // size of the larger volume for whose copies that row measures memory
	dataMB    int    // size of the dataset of the rows data and data-growth
	dataFiles int    // number of its files
	roundKeep int    // --keep of the backups of the row round
	before    string // the earlier commit, for the rows that compare with one
	beforeBin string // its program, in the directory of its source; see [bench.buildBefore]
	prebuilt  string // the program to measure, if the bench does not build it
	loopBin   string // the program of [beforeLoop], if the bench does not build it
	aging     agedOptions
	imaging   imageOptions
	want      []string
	out       io.Writer // for the rows
	failed    []string  // names of the rows that could not be measured
	table
}

func main() {
	if len(os.Args) == 4 && os.Args[1] == wireGuardCommand {
		if err := serveWireGuard(os.Args[2], os.Args[3]); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			os.Exit(1)
		}
		return
	}
	b := bench{out: os.Stdout}
	var rows string
	flag.IntVar(&b.n, "n", 7, "take this many `samples` of each side, fewer of long jobs: at least 7, or 1 to see only that the rows work")
	flag.StringVar(&rows, "rows", "", "measure only `these`: "+strings.Join(everything, ",")+"; "+groupAged+" is all aged-* but "+rowAgedPs+" and "+rowAgedDisk+", "+groupImage+" all image-*, and "+groupLoop+" all loop-*")
	flag.IntVar(&b.hosts, "hosts", 100, "run this many `agents` for the row crowd")
	flag.IntVar(&b.moveMB, "move-mb", 2000, "give the container of the row moves, and the volume of the row volume, this many `MB`; the disk needs seven times as much")
	flag.IntVar(&b.peakMB, "peak-mb", 2000, "in the row volume, compare the memory for this many `MB` with that for a tenth; the disk needs twice as much")
	flag.IntVar(&b.dataMB, "data-mb", 2000, "give the dataset of the rows data and data-growth this many `MB`; the disk needs four times and twice as much")
	flag.IntVar(&b.dataFiles, "data-files", 20_000, "divide that dataset into this many `files`")
	flag.IntVar(&b.roundKeep, "round-keep", 7, "keep this many `points` of each volume in the row round; each takes a round to make")
	flag.StringVar(&b.before, "before", "f36cac6d", "compare the rows rest, config, scale and volume with this `commit`")
	flag.StringVar(&b.prebuilt, "bin", "", "measure this `program` instead of building the working tree")
	flag.StringVar(&b.loopBin, "loop-before", "", "compare the rows loop-* with this `program` instead of building commit "+beforeLoop)
	b.aging.addFlags()
	b.imaging.addFlags()
	strict := flag.Bool("strict", false, "exit with an error if a target is missed")
	flag.Parse()
	if b.want = everything; rows != "" {
		b.want = strings.Split(rows, ",")
	}
	for group, its := range map[string][]string{groupAged: agedGroup, groupImage: imageGroup, groupLoop: loopGroup} {
		if i := slices.Index(b.want, group); i >= 0 {
			b.want = slices.Replace(b.want, i, i+1, its...)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := b.run(ctx)
	stop()
	if b.n == 1 {
		fmt.Fprintln(os.Stderr, "With -n 1 the jobs are smaller than their rows say: these figures mean nothing.")
	} else {
		b.printMissed(os.Stderr)
	}
	if err == nil && *strict && b.missed() > 0 {
		err = fmt.Errorf("%d targets missed", b.missed())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// These are the names of the rows for -rows.
const (
	rowRest     = "rest"
	rowIdle     = "idle"
	rowCreate   = "create"
	rowStop     = "stop"
	rowMany     = "many"
	rowList     = "list"
	rowDoctor   = "doctor"
	rowConfig   = "config"
	rowBurst    = "burst"
	rowHop      = "hop"
	rowFlow     = "flow"
	rowRelay    = "relay"
	rowLink     = "link"
	rowFan      = "fan"
	rowWayIn    = "forward"
	rowSpread   = "spread"
	rowSpans    = "spans"
	rowUp       = "up"
	rowSwarm    = "swarm"
	rowJoin     = "join"
	rowCut      = "cut"
	rowRotate   = "rotate"
	rowLeave    = "leave"
	rowStart    = "start"
	rowCrowd    = "crowd"
	rowPlace    = "place"
	rowScrape   = "scrape"
	rowPick     = "pick"
	rowScale    = "scale"
	rowPage     = "page"
	rowGPU      = "gpu"
	rowGPUPs    = "gpups"
	rowQueue    = "line"
	rowSubmit   = "submit"
	rowPackages = "packages"
	rowEdit     = "edit"
	rowJobs     = "jobs"
	rowMoves    = "moves"
	rowVolume   = "volume"
	rowPoints   = "points"
	rowRound    = "round"
	rowData     = "data"
	rowDataFan  = "data-fan"
	rowGrowth   = "data-growth"
	rowFailover = "failover"
	rowDisk     = "disk"
	rowHistory  = "history"
	rowEnded    = "ended"
	rowWeek     = "week"
	rowTurns    = "turns"

	groupLoop      = "loop"
	rowLoopFiles   = "loop-files"
	rowLoopSubmit  = "loop-submit"
	rowLoopMembers = "loop-members"

	groupImage       = "image"
	rowImageCommit   = "image-commit"
	rowImageSave     = "image-save"
	rowImageRun      = "image-run"
	rowImageOverlay2 = "image-overlay2"
	rowImageRegistry = "image-registry"
	rowImageGzip     = "image-gzip"
	rowImageUpdate   = "image-update"

	groupAged      = "aged"
	rowAgedRest    = "aged-rest"
	rowAgedSubmit  = "aged-submit"
	rowAgedRun     = "aged-run"
	rowAgedGap     = "aged-gap"
	rowAgedOldest  = "aged-oldest"
	rowAgedGPUs    = "aged-gpus"
	rowAgedBuild   = "aged-build"
	rowAgedRestart = "aged-restart"
	rowAgedPs      = "aged-ps"
	rowAgedImages  = "aged-images"
	rowAgedDisk    = "aged-disk"
)

var (
	agedGroup  = []string{rowAgedRest, rowAgedSubmit, rowAgedRun, rowAgedGap, rowAgedOldest, rowAgedGPUs, rowAgedBuild, rowAgedRestart, rowAgedImages}
	imageGroup = []string{rowImageCommit, rowImageSave, rowImageRun, rowImageOverlay2, rowImageRegistry, rowImageGzip, rowImageUpdate}
	loopGroup  = []string{rowLoopFiles, rowLoopSubmit, rowLoopMembers}
	onAged     = slices.Concat(agedGroup, []string{rowAgedPs})
	onThree    = []string{rowIdle, rowRest, rowCreate, rowStop, rowMany, rowDoctor, rowList, rowBurst, rowUp, rowHop, rowFlow, rowRelay, rowLink, rowWayIn, rowConfig, rowSpread}
	onLives    = []string{rowJoin, rowCut, rowRotate, rowLeave}
	everything = slices.Concat([]string{rowSwarm}, onThree, []string{rowFan}, onLives,
		[]string{rowScrape, rowSubmit, rowPackages, rowEdit, rowJobs, rowMoves, rowVolume, rowPoints, rowRound, rowData, rowDataFan, rowGrowth, rowFailover, rowDisk},
		loopGroup, imageGroup, onAged, []string{rowAgedDisk},
		[]string{rowCrowd, rowPlace, rowStart, rowPick, rowScale, rowSpans, rowPage, rowGPU, rowGPUPs, rowQueue, rowEnded, rowHistory, rowWeek, rowTurns})
)

// size returns the size of a job: the small one if the run only shows that the rows work.
func (b *bench) size(usual, small int) int {
	if b.n == 1 {
		return small
	}
	return usual
}

// few returns the number of samples for a job that takes seconds.
func (b *bench) few() int { return max(1, b.n/2) }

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
	if slices.ContainsFunc(b.want, func(row string) bool { return row != rowWeek && row != rowTurns }) {
		if err := b.build(ctx); err != nil {
			return err
		}
	}
	b.finish("the lab", b.onLab(ctx))
	b.finish(groupImage, b.onImages(ctx))
	b.onAged(ctx)
	b.measure(ctx, rowCrowd, b.crowd)
	b.measure(ctx, rowPlace, b.placements)
	b.measure(ctx, rowStart, b.start)
	b.measure(ctx, rowPick, func(context.Context) error { b.picks(); return nil })
	b.measure(ctx, rowScale, b.scale)
	b.measure(ctx, rowSpans, b.spans)
	b.measure(ctx, rowPage, b.page)
	b.measure(ctx, rowGPU, b.gpu)
	b.measure(ctx, rowGPUPs, b.gpuPs)
	b.measure(ctx, rowQueue, b.queue)
	b.measure(ctx, rowEnded, b.ended)
	b.measure(ctx, rowHistory, b.history)
	b.measure(ctx, rowWeek, b.week)
	b.measure(ctx, rowTurns, b.turns)
	if len(b.failed) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(b.failed, ", "))
	}
	return ctx.Err()
}

// measure measures a row if it is wanted, and prints its results.
func (b *bench) measure(ctx context.Context, row string, measure func(context.Context) error) {
	if b.wants(row) && ctx.Err() == nil {
		began := time.Now()
		b.finish(row, measure(ctx))
		b.say("%s took %.0f s", row, time.Since(began).Seconds())
	}
}

// finish prints the new results. An error is one of them, and does not end the run.
func (b *bench) finish(what string, err error) {
	if err != nil {
		b.absent(what, err.Error())
	}
	if err != nil && !errors.Is(err, lab.ErrNoCommit) { // a shallow clone only misses the target
		b.failed = append(b.failed, what)
	}
	b.print(b.out, what)
}

// build builds the program that is measured.
func (b *bench) build(ctx context.Context) error {
	b.bin = filepath.Join(b.dir, "ddocker")
	built := b.prebuilt
	if built == "" {
		built = b.bin + ".built"
		build := exec.CommandContext(ctx, "go", "build", "-o", built, "ddocker") // -trimpath would compile every package again
		build.Env = append(os.Environ(), "CGO_CFLAGS=-Wno-deprecated-declarations")
		build.Stderr = os.Stderr
		if err := build.Run(); err != nil {
			return fmt.Errorf("build the program: %w", err)
		}
	}

	// As "make install" does. The kernel maps the linker's own file in larger pieces, which count as memory.
	if out, err := exec.CommandContext(ctx, "install", built, b.bin).CombinedOutput(); err != nil {
		return fmt.Errorf("install the program: %w: %s", err, out)
	}
	return os.Setenv("DDOCKER_BIN", b.bin)
}

// onLab measures the rows that need real engines. They share one lab, which is reset between its uses.
func (b *bench) onLab(ctx context.Context) (err error) {
	type use struct {
		rows  []string
		hosts int
		run   func(context.Context, *lab.Lab) error
	}
	alone := func(row string, hosts int, measure func(context.Context, *lab.Lab) error) use {
		return use{[]string{row}, hosts, func(ctx context.Context, l *lab.Lab) error {
			b.measure(ctx, row, func(ctx context.Context) error { return measure(ctx, l) })
			return nil
		}}
	}
	uses := slices.DeleteFunc([]use{
		alone(rowSwarm, 3+b.plainEngines(), b.swarm), // first: it measures the memory of unused engines
		{onThree, 3 + b.plainEngines(), b.onThree},
		alone(rowFan, 1+b.receivers(), b.fan),
		{onLives, members, b.onLives},
		alone(rowScrape, 1, b.scrape),
		{[]string{rowSubmit, rowPackages, rowEdit, rowJobs}, 3, b.onDesk},
		{loopGroup, 2, b.onLoop},
		alone(rowMoves, 5, b.migrations),
		alone(rowVolume, 3, b.volumes),
		alone(rowPoints, 3, b.points),
		alone(rowRound, 3, b.round),
		alone(rowData, 4, b.data),
		alone(rowDataFan, 1+b.receivers(), b.dataFan),
		alone(rowGrowth, 4, b.dataGrowth),
		alone(rowFailover, 6, b.failover),
		alone(rowDisk, 3, b.disk),
	}, func(u use) bool { return !slices.ContainsFunc(u.rows, b.wants) })
	if len(uses) == 0 {
		return nil
	}
	hosts := slices.MaxFunc(uses, func(a, b use) int { return a.hosts - b.hosts }).hosts
	b.say("starting %d hosts", hosts)
	l, err := lab.Start(hosts)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	for i, u := range uses {
		if i > 0 {
			if err := errors.Join(ctx.Err(), l.Clean()); err != nil {
				return err
			}
		}
		b.finish(strings.Join(u.rows, ","), u.run(ctx, l))
	}
	return nil
}

// plainEngines returns the number of engines without an agent, beside a cluster of three.
func (b *bench) plainEngines() int { return b.size(3, 2) }

// onThree measures the rows that compare a cluster of three hosts with plain engines.
func (b *bench) onThree(ctx context.Context, l *lab.Lab) error {
	c, err := b.startThree(ctx, l, b.bin)
	if err != nil {
		return err
	}
	for _, part := range []struct {
		row     string
		measure func(context.Context, *cluster) error
		crowded bool // it uses the containers of [cluster.populate]
	}{
		{rowIdle, b.idle, false}, {rowRest, b.rest, false}, {rowCreate, b.create, false}, {rowStop, b.stop, false},
		{rowMany, b.many, true}, {rowDoctor, b.doctor, true}, {rowList, b.list, true},
		{rowBurst, b.burst, false}, {rowUp, b.composeUp, false}, {rowHop, b.hop, false}, {rowFlow, b.flow, false},
		{rowRelay, b.relay, false}, {rowLink, b.link, false}, {rowWayIn, b.forward, false},
		{rowConfig, b.config, false}, {rowSpread, b.spread, false},
	} {
		b.measure(ctx, part.row, func(ctx context.Context) error {
			if !part.crowded {
				if err := c.clear(ctx); err != nil {
					return err
				}
			}
			return part.measure(ctx, c)
		})
	}
	return nil
}

// say prints the progress.
func (b *bench) say(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s bench: %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}
