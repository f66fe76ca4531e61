// Package freezer stops the processes of containers for a moment, through the file cgroup.freeze of cgroup v2. Unlike
// Docker's pause, that does not make a container unhealthy.
//
// A child process freezes and thaws, so containers go on even if the agent is killed or hangs. In case both processes are
// killed, each frozen group has a note: see [ThawAll].
package freezer

import (
	"bytes"
	"context"
	"errors"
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

	"ddocker/internal/clock"
)

const (
	// Limit is the longest time for which anything is frozen.
	Limit = 5 * time.Second
	// Notes has a link to the cgroup.freeze of each frozen group. A reboot thaws all groups and empties the directory. The
	// agent's systemd unit reads it, too.
	Notes = "/run/ddocker-frozen"
	// Command is the hidden command that runs [Child]. Its arguments are the directory of the notes and the groups.
	Command = "freeze-child"
)

// ErrLate means that the groups were thawed because [Limit] had passed.
var ErrLate = errors.New("the time for the pause is over")

// FindGroup returns the directory of a container's cgroup, or "" if it cannot be frozen. Root has /sys, and groups is the
// text of /proc/PID/cgroup of the container's first process, which may have moved to a group below the container's.
func FindGroup(root, groups, id string) string {
	_, unified, _ := strings.Cut("\n"+groups, "\n0::")
	unified, _, _ = strings.Cut(unified, "\n")
	parts := strings.Split(unified, "/")
	own := slices.IndexFunc(parts, func(part string) bool { return strings.Contains(part, id) })
	for _, mount := range []string{"sys/fs/cgroup", "sys/fs/cgroup/unified"} { // the second is beside cgroup v1
		group := filepath.Join(root, mount, filepath.Join(parts[:own+1]...))
		if _, err := os.Stat(filepath.Join(group, "cgroup.freeze")); err == nil && own >= 0 {
			return group
		}
	}
	return ""
}

// Freeze returns when all processes of the groups stand still. They go on when thaw is called or after [Limit]. Thaw returns
// an error unless they were frozen until then.
func Freeze(notes string, groups []string) (thaw func() error, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*Limit)
	child := exec.CommandContext(ctx, "/proc/self/exe", append([]string{Command, notes}, groups...)...)
	child.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-Z in the agent's terminal must not stop it
	var complaint bytes.Buffer
	child.Stderr, child.WaitDelay = &complaint, time.Second
	started := time.Now()
	in, noInput := child.StdinPipe()
	out, err := child.StdoutPipe()
	if err = errors.Join(noInput, err); err == nil {
		child.Cancel = in.Close
		err = child.Start()
	}
	if err != nil {
		cancel()
		return nil, err
	}
	thaw = func() error {
		cancel()
		if err := child.Wait(); child.ProcessState == nil || !child.ProcessState.Success() {
			if time.Since(started) >= Limit {
				err = ErrLate
			}
			return errors.Join(fmt.Errorf("%s: %w: %s", Command, err, bytes.TrimSpace(complaint.Bytes())), thawNoted(notes, groups))
		}
		return nil
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return nil, errors.Join(err, thaw())
	}
	return thaw, nil
}

// Child is all that the child process does. It freezes the groups, writes a line, and thaws them when its input ends or after
// [Limit]. It returns nil if they were frozen until the end of the input.
func Child(in io.Reader, out io.Writer, notes string, groups []string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()
	defer func() { err = errors.Join(err, thawNoted(notes, groups)) }()
	for _, group := range groups {
		if err := freeze(notes, group); err != nil {
			return err
		}
	}
	for slices.ContainsFunc(groups, isThawed) {
		if !clock.Sleep(ctx, time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	fmt.Fprintln(out, "frozen") // if the agent is gone, the input has ended too
	ended := make(chan struct{})
	go func() {
		io.Copy(io.Discard, in)
		close(ended)
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-ended:
	}
	if slices.ContainsFunc(groups, isThawed) {
		return errors.New("a container was thawed or has ended")
	}
	return nil
}

func freeze(notes, group string) error {
	file := filepath.Join(group, "cgroup.freeze")
	if state, err := os.ReadFile(file); err != nil {
		return err
	} else if bytes.HasPrefix(state, []byte("1")) { // a thaw would undo a user's pause
		return fmt.Errorf("%s is frozen already", group)
	}
	note := filepath.Join(notes, filepath.Base(group))
	os.Remove(note) // it may be left from an earlier run of the container
	if err := errors.Join(os.MkdirAll(notes, 0o700), os.Symlink(file, note)); err != nil {
		return err
	}
	return os.WriteFile(file, []byte("1"), 0)
}

func isThawed(group string) bool {
	events, _ := os.ReadFile(filepath.Join(group, "cgroup.events")) // on an error the container has ended
	return !bytes.Contains(events, []byte("frozen 1"))
}

// thawNoted thaws those of the groups that have a note. A note stays if its group may still be frozen.
func thawNoted(notes string, groups []string) (failed error) {
	for _, group := range groups {
		note := filepath.Join(notes, filepath.Base(group))
		file, err := os.OpenFile(note, os.O_WRONLY, 0)
		if err == nil {
			_, err = file.WriteString("0")
			file.Close()
		}
		if err == nil || errors.Is(err, os.ErrNotExist) {
			os.Remove(note)
		} else {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// ThawAll thaws the groups that an earlier agent and its child have left frozen.
func ThawAll(notes string) error {
	left, _ := filepath.Glob(filepath.Join(notes, "*")) // fails only for a bad pattern
	return thawNoted(notes, left)
}
