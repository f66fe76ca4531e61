//go:build vm

package vm

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// step is a part of the suite. One that follows "setup" finds a cluster without containers, and
// leaves it so.
type step struct {
	name string
	play func(site)
	// needed says that the later steps cannot work if this one fails.
	needed bool
}

func listSteps() []step {
	return []step{
		{name: "packages", play: buildPackages, needed: true},
		{name: "machines", play: raiseMachines, needed: true},
		{name: "upgrade", play: upgradeLastRelease},
		{name: "setup", play: setUpCluster, needed: true},
		{name: "commands", play: typeCommands},
		{name: "limits", play: onEach(enforceLimits)},
		{name: "cards", play: onEach(keepGPUs)},
		{name: "card-in-line", play: onEach(passGPUOn)},
		{name: "without-uvm", play: startWithoutUVM},
		{name: "reload", play: warnOfReload},
		{name: "ssh", play: onEach(useSSH)},
		{name: "ufw", play: openUFW},
		{name: "firewalld", play: openFirewalld},
		{name: "network-ufw", play: spreadBehindUFW},
		{name: "network-agents", play: outliveAgents},
		{name: "network-reboot", play: rebootNetwork},
		{name: "network-leave", play: leaveNetwork},
		{name: "private-home", play: mountPrivateHome},
		{name: "link-out-of-home", play: followLinkOutOfHome},
		{name: "nfs-server-off", play: restartWithoutServer},
		{name: "reboot-one", play: rebootOne},
		{name: "reboot-both", play: rebootBoth},
		{name: "power-cut-one", play: cutPowerOfOne},
		{name: "power-cut-both", play: cutPowerOfBoth},
		{name: "uninstall", play: uninstallFromUsedMachines}, // it leaves no cluster
	}
}

// TestSteps plays all steps on new guests, and removes those. With DDOCKER_VM_STEPS it plays the steps
// that are named there on the guests that exist, and keeps them. bin/vm/log gets each command with its
// output, and bin/vm/steps a line for each step.
func TestSteps(t *testing.T) {
	steps := listSteps()
	if names := os.Getenv("DDOCKER_VM_STEPS"); names != "" {
		steps = pickSteps(t, steps, names)
	} else {
		holdGuests(t)
	}
	log, verdicts := createFile(t, "log"), createFile(t, "steps")
	for _, step := range steps {
		began := time.Now()
		fmt.Fprintf(log, "==== %s\n", step.name)
		passed := t.Run(step.name, func(t *testing.T) {
			s := site{t, log}
			if !step.needed {
				s.here().must("test/vm/vm.sh up 1 2") // a step that has failed may have left one off
			}
			defer s.showJournals()
			step.play(s)
		})
		fmt.Fprintf(verdicts, "%s %-18s %s\n", map[bool]string{true: "PASS", false: "FAIL"}[passed], step.name, time.Since(began).Round(time.Second))
		if !passed && step.needed {
			t.Fatalf("the steps after %s were not played", step.name)
		}
	}
}

func pickSteps(t *testing.T, all []step, names string) (picked []step) {
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(s step) bool { return s.name == name })
		if i < 0 {
			t.Fatalf("DDOCKER_VM_STEPS: test/vm/steps_test.go has no step %q", name)
		}
		picked = append(picked, all[i])
	}
	return picked
}

// holdGuests makes the guests end with this process, however that ends.
func holdGuests(t *testing.T) {
	script := exec.Command("./vm.sh", "hold")
	script.Stderr = os.Stderr
	leash, err := script.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := script.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(leash.Close(), script.Wait()); err != nil {
			t.Errorf("take the guests down: %v", err)
		}
	})
}

func createFile(t *testing.T, name string) *os.File {
	file, err := os.Create("../../bin/vm/" + name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

func (s site) showJournals() {
	if !s.Failed() {
		return
	}
	for _, g := range []guest{g1, g2} {
		said, _ := s.root(g).run("journalctl --no-pager -n 25 -u ddocker") // a guest that is off says so
		s.Logf("the journal of %s:\n%s", g, said)
	}
}
