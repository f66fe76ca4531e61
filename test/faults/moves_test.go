//go:build faults

package faults

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/internal/crash"
	"ddocker/test/lab"
)

// tour leads from h2 over each ordered pair of three hosts, and back to h2.
var tour = []int{3, 1, 2, 1, 3, 2}

// TestFilesAreTheSameAfterManyMoves moves a tree with every kind of file between each pair of engines and stores, and goes on
// until it has moved 150 times.
func TestFilesAreTheSameAfterManyMoves(t *testing.T) {
	t.Parallel()
	const moves = 150
	v := newTraveller(t)
	v.addSpecimens()
	for _, to := range tour {
		v.play(fmt.Sprintf("h%d to h%d", v.at, to), func() {
			v.move(to)
			v.checkOn(to)
		})
	}
	before := v.countPiles()
	for i := len(tour); i < moves; i++ {
		if v.move(tour[i%len(tour)]); (i+1)%(2*len(tour)) == 0 { // an engine remembers only 256 events
			v.checkRuns()
		}
	}
	v.checkOn(2)
	lab.Eventually(t, settled, func() error {
		if now := v.countPiles(); !maps.Equal(now, before) {
			return fmt.Errorf("after %d moves: %v\nafter %d: %v", len(tour), before, moves, now)
		}
		if starts := strings.Count(v.docker(asked, "logs", v.firstID[:12]), "started\n"); starts != moves+1 {
			return fmt.Errorf("its log has %d starts, want %d", starts, moves+1)
		}
		return nil
	})
	t.Logf("after %d moves, as after %d: %v", moves, len(tour), before)
}

// countPiles counts what might grow with each move.
func (v *traveller) countPiles() map[string]int {
	piles := map[string]int{}
	for i, h := range v.Hosts() {
		piles[h.Name()+" images"] = len(strings.Fields(h.Docker(v.t, "images", "-aq")))
		piles[h.Name()+" layers"] = len(v.glob(i+1, "data/overlay2/*/diff")) + len(v.glob(i+1, snapshotter+"/snapshots/*"))
	}
	for _, list := range []string{".Config.Env", ".Config.Labels", ".Mounts", ".NetworkSettings.Ports"} {
		piles[list] = len(v.Host(v.at).Docker(v.t, "inspect", "-f", "{{range "+list+"}}.{{end}}", "nb")) - 1
	}
	return piles
}

// TestAMoveSurvivesEveryStep makes the agent of the source or the target kill itself at each step of a move.
func TestAMoveSurvivesEveryStep(t *testing.T) {
	t.Parallel()
	v := newTraveller(t)
	v.addSpecimens()
	ofSource := []crash.Step{crash.MigrateFrozen, crash.MigrateStopped, crash.MigrateAside, crash.MigrateRemoved, crash.MigrateSwept}
	for _, step := range crash.Steps() {
		if strings.HasPrefix(string(step), "migrate.") {
			v.play(string(step), func() { v.crashAt(slices.Contains(ofSource, step), step) })
		}
	}
	for _, step := range []crash.Step{crash.MigrateRemoved, crash.MigrateSwept} { // the target reaches them after a failure
		v.play(string(step)+" on the target", func() { v.crashAt(false, crash.MigrateInstalled, step) })
	}
}

// crashAt moves the container while one agent dies at the first step, and in its next lives at the others.
func (v *traveller) crashAt(source bool, steps ...crash.Step) {
	from, to, dies := v.at, v.other(), v.other()
	if source {
		dies = from
	}
	v.change("echo " + string(steps[0]) + " | busybox tee -a /layer/steps /named/steps /anonymous/steps")
	v.arm(dies, steps[0])
	os.Remove(v.flag(dies))
	_, wait := v.beginMove(to)
	for i, step := range steps {
		if i > 0 {
			os.Remove(v.flag(dies))
			v.start(dies, step) // it may die before it answers
		}
		v.awaitDeath(dies, step)
	}
	v.Host(dies).StartAgent(v.t)
	switch got := wait(); {
	case got.Code == 0:
		v.checkOn(to)
	case strings.Contains(got.Stderr, "was not moved"):
		v.checkOn(from)
	case strings.Contains(got.Stderr, "has arrived on"): // its host was too long away to start it
		v.checkOn(to)
	default:
		v.t.Errorf("the client does not say where the container is: %+v", got)
	}
}

// TestAnInterruptedMoveLeavesTheContainer cuts a cable, or types Ctrl-C, while the container runs and while it is stopped.
func TestAnInterruptedMoveLeavesTheContainer(t *testing.T) {
	t.Parallel()
	v := newTraveller(t)
	v.addSpecimens()
	for _, pass := range []string{"first", "last"} {
		for _, fault := range []string{"Ctrl-C", "target cut off", "source cut off"} {
			v.play(fault+" in the "+pass+" pass", func() {
				from, to := v.Host(v.at), v.Host(v.other())
				started := from.Docker(v.t, "inspect", "-f", "{{.State.StartedAt}}", "nb")
				client, wait := v.beginSlowMove(v.other(), pass == "last")
				want := "was not moved"
				switch fault {
				case "Ctrl-C":
					client.Signal(os.Interrupt)
					want = "The move is cancelled: nb runs on " + from.Name()
				case "target cut off":
					to.Cut(v.t)
				case "source cut off":
					from.Cut(v.t)
				}
				if got := wait(); got.Code == 0 || !strings.Contains(got.Stdout+got.Stderr, want) {
					v.t.Errorf("want %q: %+v", want, got)
				}
				from.Mend(v.t)
				to.Mend(v.t)
				v.whole(3)
				v.checkOn(v.at)
				if now := from.Docker(v.t, "inspect", "-f", "{{.State.StartedAt}}", "nb"); pass == "first" && now != started {
					v.t.Errorf("it was started again at %s", now)
				}
			})
		}
	}
	v.move(3)
	v.checkOn(3)
}

// beginSlowMove is [traveller.beginMove] over a slow link. It returns in the middle of the first or the last pass.
func (v *traveller) beginSlowMove(to int, last bool) (*os.Process, func() lab.Result) {
	script := writeBallast
	if last {
		script = "touch /late"
	}
	v.change("busybox rm -f /late /ballast; " + script)
	v.Host(to).LimitRate(v.t, "8mbit")
	client, wait := v.beginMove(to)
	lab.Eventually(v.t, settled, func() error {
		if len(v.globLayerStages(to, "*/*/layer/ballast")) == 0 {
			return errors.New("the target does not receive the ballast")
		}
		return nil
	})
	return client, wait
}

// TestAMoveMeetsAFullDisk fills the disk of the target before a move and in its passes, and then that of the source.
func TestAMoveMeetsAFullDisk(t *testing.T) {
	t.Setenv("DDOCKER_LAB_DISKS", "h3=100m")
	v := newTraveller(t) // without specimens: an older kernel's tmpfs lacks extended attributes
	small := v.Host(3)
	v.full = small.Name()
	filler := filepath.Join(v.Dir, "h3", "data", "filler")
	inside := func(script string) {
		if err := v.Do("inside", "3", "sh", "-c", script); err != nil {
			v.t.Fatal(err)
		}
	}
	fill := func() { inside("cat /dev/zero >" + filler + "; true") }
	awaitDisk := func(isFull bool) {
		lab.Eventually(v.t, 15*time.Second, func() error {
			for _, h := range v.Hosts() {
				if nodes := h.DDocker(v.t, "nodes"); strings.Contains(nodes, "disk full") != isFull {
					return fmt.Errorf("want a full disk: %v, but %s shows:\n%s", isFull, h.Name(), nodes)
				}
			}
			return nil
		})
	}
	for _, when := range []string{"before", "in the first pass", "in the last pass"} {
		v.play("the target's "+when, func() {
			var wait func() lab.Result
			want := "disk space"
			if when == "before" {
				fill()
				awaitDisk(true)
				want = "disk is full"
				wait = func() lab.Result { return v.Host(1).Run("ddocker", "move", "nb", "h3") }
			} else {
				_, wait = v.beginSlowMove(3, when == "in the last pass")
				fill()
			}
			if got := wait(); got.Code == 0 || !strings.Contains(got.Stderr, "h3") || !strings.Contains(got.Stderr, want) {
				v.t.Errorf("want an error about the capacity on h3: %+v", got)
			}
			small.Mend(v.t)
			v.checkOn(2)
			inside("rm " + filler)
			awaitDisk(false)
		})
	}
	v.play("the source's", func() {
		v.change("busybox rm -f /late")
		v.move(3)
		v.checkOn(3)
		fill()
		v.move(2)
		v.checkOn(2)
		inside("rm " + filler)
	})
}
