package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/creack/pty"

	"ddocker/agent/membership"
	"ddocker/consensus"
	"ddocker/protocol"
	"ddocker/test/lab"
)

// history compares a cluster whose ledger has a year of archived jobs with a new one. Both are whole agents beside engines in memory.
// The archived members are on hosts that are down, so no archive is read.
func (b *bench) history(ctx context.Context) (err error) {
	jobs := b.size(30_000, 300)
	var sides [2]*loopback // new and aged
	for side := range sides {
		l := &loopback{bin: b.bin, dir: filepath.Join(b.dir, fmt.Sprint("history", side))}
		l.life, l.end = context.WithCancel(ctx)
		defer func() { err = errors.Join(err, l.stop()) }()

		if err := l.foundWithHistory(side * jobs); err != nil {
			return err
		}
		sides[side] = l
	}
	young, aged := sides[0], sides[1]

	youngHeap, youngErr := young.measureHeap(ctx)
	agedHeap, agedErr := aged.measureHeap(ctx)
	if err := errors.Join(youngErr, agedErr); err != nil {
		return err
	}
	heading := fmt.Sprintf("%d archived jobs with %d members: an agent's heap grows by", jobs, jobs*10/3)
	b.limited(heading, agedHeap-youngHeap, "%.0f MB", 60, fmt.Sprintf("from %.0f MB", youngHeap))

	if err := b.compareJobCommands(ctx, sides); err != nil {
		return err
	}
	if err := b.joinHistory(ctx, aged); err != nil {
		return err
	}
	return b.snapshotHistory(ctx, aged, young)
}

// foundWithHistory starts the first agent, and puts archived jobs into its ledger while it is stopped for that.
func (l *loopback) foundWithHistory(jobs int) error {
	if err := errors.Join(os.Mkdir(l.dir, 0o755), l.grow(1)); err != nil {
		return err
	}
	first := l.running[0]
	l.running, l.agents = nil, nil
	if err := errors.Join(first.Process.Signal(syscall.SIGTERM), first.Wait()); err != nil {
		return err
	}

	stores, err := consensus.OpenStores(filepath.Join(l.path("n0", "state"), membership.DirRaft), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	state, err := consensus.Examine(stores)
	if err == nil {
		err = addHistory(state.Ledger, jobs)
	}
	if err == nil {
		err = consensus.Recover(stores, state, state.Voters[0], l.founder)
	}
	if err := errors.Join(err, stores.Close()); err != nil {
		return err
	}

	defer func(was string) { _ = os.Setenv("GODEBUG", was) }(os.Getenv("GODEBUG")) // it cannot fail if the next line has not
	if err := os.Setenv("GODEBUG", "gctrace=1"); err != nil {                      // for measureHeap
		return err
	}
	if err := l.startAgent(l.life, l.bin, "n0", l.founder, nil); err != nil {
		return err
	}

	// An agent answers before it has read its ledger.
	soon, cancel := context.WithTimeout(l.life, 5*time.Minute)
	defer cancel()
	return lab.Poll(soon, func() error {
		_, err := l.onTerminal(soon, "n0", "submit", "--no-code", busybox, "echo")
		return err
	})
}

var liveHeap = regexp.MustCompile(`->(\d+) MB, \d+ MB goal`)

// measureHeap returns the first agent's live heap in MB. It sends requests until the agent has collected its garbage twice.
func (l *loopback) measureHeap(ctx context.Context) (float64, error) {
	collections := func() [][][]byte {
		log, _ := os.ReadFile(l.path("n0", "log")) // startAgent has created it
		return liveHeap.FindAllSubmatch(log, -1)
	}

	wanted := len(collections()) + 1
	for len(collections()) <= wanted {
		if _, err := l.agents[0].nodes(ctx); err != nil {
			return 0, err
		}
	}

	mebibytes, err := strconv.ParseFloat(string(collections()[wanted][1]), 64)
	return mebibytes * (1 << 20) / 1e6, err
}

// onTerminal runs ddocker as a person does, and returns how long that took.
func (l *loopback) onTerminal(ctx context.Context, agent string, args ...string) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, l.bin, append([]string{"-H", "unix://" + l.socket(agent)}, args...)...)
	began := time.Now()
	terminal, err := pty.Start(cmd)
	if err != nil {
		return 0, err
	}
	defer terminal.Close()

	out, _ := io.ReadAll(terminal) // a terminal always ends with an error
	if err := cmd.Wait(); err != nil {
		return 0, fmt.Errorf("ddocker %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return time.Since(began), nil
}

func (b *bench) compareJobCommands(ctx context.Context, sides [2]*loopback) error {
	commands := []struct {
		name, line string
		times      [2]sample
	}{
		{name: "submit", line: "submit --no-code --name JOB " + busybox + " echo"},
		{name: "jobs wait", line: "jobs wait JOB"},
		{name: "jobs", line: "jobs"},
		{name: "notices", line: "notices"},
	}
	var unseen [2]sample

	for round := range 4 * b.n {
		for side, l := range sides {
			for i, c := range commands {
				took, err := l.onTerminal(ctx, "n0", strings.Fields(strings.ReplaceAll(c.line, "JOB", fmt.Sprint("today", round)))...)
				if err != nil {
					return err
				}
				commands[i].times[side].add(took)
			}

			began := time.Now()
			answer, err := l.agents[0].ask(ctx, http.MethodGet, protocol.PathUnseen, nil)
			if err != nil {
				return err
			}
			answer.Close()
			unseen[side].add(time.Since(began))
		}
	}

	for _, c := range commands {
		b.ratio("  ddocker "+c.name+" ÷ the same without history", c.times[1], c.times[0], 1.5)
	}
	b.ratio("  of each, the request for new notices", unseen[1], unseen[0], 0)
	return nil
}

// joinHistory adds hosts until one is only a reader. Each must know the oldest job.
func (b *bench) joinHistory(ctx context.Context, l *loopback) error {
	var joins sample
	for hasReader := false; !hasReader; {
		began := time.Now()
		if err := l.grow(len(l.agents) + 1); err != nil {
			return err
		}
		name := l.agents[len(l.agents)-1].name

		soon, cancel := context.WithTimeout(ctx, patience)
		err := lab.Poll(soon, func() error { _, err := l.onTerminal(soon, name, "jobs", "wait", pastJobName(0)); return err })
		cancel()
		joins.add(time.Since(began))

		nodes, listErr := l.agents[0].nodes(ctx)
		if err := errors.Join(err, listErr); err != nil {
			return err
		}
		hasReader = len(l.agents) > 3 && nodes[name].Role == "reader"
		if !hasReader && len(l.agents) > 8 {
			return fmt.Errorf("no host is a reader: %v", nodes)
		}
	}

	b.report("  a host joins, until it knows the oldest job", joins.median()/1e3, "%.1f s", joins.String())
	return nil
}

func (b *bench) snapshotHistory(ctx context.Context, aged, young *loopback) error {
	file := aged.path("n0", "snapshot")
	took, err := aged.onTerminal(ctx, "n0", "raft", "snapshot", "save", file)
	if err != nil {
		return err
	}
	saved, err := os.Stat(file)
	if err != nil {
		return err
	}
	b.report("  a snapshot is saved", took.Seconds(), "%.1f s", fmt.Sprintf("%d MB", saved.Size()/1e6))

	for i, l := range []*loopback{aged, young} {
		if took, err = l.onTerminal(ctx, "n0", "raft", "snapshot", "restore", "--yes", file); err != nil {
			return err
		}
		b.report("  it is restored in "+[]string{"its own", "another"}[i]+" cluster", took.Seconds(), "%.1f s", "")
	}
	return nil
}
