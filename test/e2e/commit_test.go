package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ddocker/internal/crash"
	"ddocker/test/lab"
)

// largeCommit is enough for the agent to read and unpack a commit itself.
const largeCommit = 17 * megabyte

// commitFlags are what users give to commit.
var commitFlags = [][]string{
	{"--author", "a user"},
	{"--message", "one\ntwo"},
	{"--change", `ENV PATH=/opt/bin:$PATH NEW="a b" KEPT=${KEPT:-unset}x`},
	{"--change", `LABEL note="$KEPT" own=replaced`},
	{"--change", `CMD ["sleep", "1"]`},
	{"--change", `CMD echo $HOME`},
	{"--change", `CMD []`},
	{"--change", `ENTRYPOINT ["env"]`},
	{"--change", `ENTRYPOINT []`},
	{"--change", `entrypoint exec env`},
	{"--change", "EXPOSE 80 53/udp"},
	{"--change", "WORKDIR /tmp/../bin/"},
	{"--change", "USER 0:7"},
}

// runFlags give a container settings that its commit takes over.
var runFlags = [][]string{
	{"-e", "KEPT=1"}, {"-e", "EMPTY="}, {"--label", "own=1"}, {"--expose", "90"}, {"-w", "/tmp"}, {"-u", "5"}, {"-v", "/volume"},
	{"--stop-signal", "SIGINT"}, {"--health-cmd", "true", "--health-interval", "1h"},
}

func pickFlags(random *rand.Rand, all [][]string) (flags []string) {
	for _, i := range random.Perm(len(all))[:random.IntN(len(all))] {
		flags = append(flags, all[i]...)
	}
	return flags
}

// describeConfig returns the configuration and the history of an image, without times.
func describeConfig(t *testing.T, h *lab.Host, image string) string {
	return h.Docker(t, "image", "inspect", "-f", "{{json .Config}} {{.Architecture}} {{.Os}} {{len .RootFS.Layers}} {{json (index . \"Author\")}}", image) +
		h.Docker(t, "history", "--no-trunc", "--format", "{{.CreatedBy}} {{json .Comment}}", image)
}

// fill makes a container's commit large.
func fill(t *testing.T, root string) {
	if err := os.WriteFile(root+"/filling", make([]byte, largeCommit), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Each commit is the base of the next. DDOCKER_COMMIT_SEEDS plays more chains.
func TestACommitEqualsTheEngines(t *testing.T) {
	l := lab.StartForTest(t, 4, "h3=overlay2", "h4=installed")
	l.Cluster(t)
	if r := l.Host(1).Run("sh", "-c", `echo '{"image_replicas": 1, "buffer": {"cpu": 0, "mem": 0}}' | ddocker config apply --yes -`); r.Code != 0 {
		t.Fatal(r.Stderr)
	}

	seeds, err := strconv.Atoi(cmp.Or(os.Getenv("DDOCKER_COMMIT_SEEDS"), "1"))
	if err != nil {
		t.Fatal(err)
	}
	for seed := 0; seed < seeds && !t.Failed(); seed++ {
		random, image := rand.New(rand.NewPCG(uint64(seed), 0)), "busybox"
		for i, host := range []int{1, 2, 1, 3, 4} {
			name := fmt.Sprintf("seed%d-%d", seed, i)
			compareCommits(t, l.Host(host), random, image, name)
			image = name

			// The last commit that the agent has made goes into each kind of engine.
			if i == 2 {
				compareCopies(t, l, name)
			}
		}
		l.Host(1).DDocker(t, "image", "prune", "-af", "--filter", "reference=seed*")
	}

	for _, h := range l.Hosts() {
		if log := h.AgentLog(); strings.Contains(log, "which is slower") || faulty.MatchString(log) {
			t.Errorf("the agent of %s wrote:\n%s", h.Name(), tail(log, 40))
		}
	}
}

// compareCommits plays a history on an image, and commits it through the cluster and with the engine.
func compareCommits(t *testing.T, h *lab.Host, random *rand.Rand, image, name string) {
	root := runVisibly(t, h, h.Agent(), name, image, append(pickFlags(random, runFlags), "--label", "ddocker.node="+h.Name())...)
	history{random, root}.play(t, 120)
	fill(t, root)

	flags, since := pickFlags(random, commitFlags), time.Now().Format(time.RFC3339Nano)
	docker(t, h, h.Agent(), slices.Concat([]string{"commit"}, flags, []string{name, name})...)
	events := docker(t, h, h.Agent(), "events", "--since", since, "--until", time.Now().Format(time.RFC3339Nano),
		"--filter", "type=container", "--filter", "container="+name, "--format", "{{.Action}}")
	if got := slices.Sorted(slices.Values(strings.Fields(events))); !slices.Equal(got, []string{"commit", "pause", "unpause"}) {
		t.Errorf("the commit of %s has the events %q", name, got)
	}

	engines := strings.TrimSpace(h.Docker(t, slices.Concat([]string{"commit"}, flags, []string{name})...))
	h.DDocker(t, "rm", "-fv", name)
	wantSameFiles(t, name, describeImage(t, h, name), describeImage(t, h, engines))
	if got, want := describeConfig(t, h, name), describeConfig(t, h, engines); got != want {
		t.Errorf("%s with %q:\n got %s\nwant %s", name, flags, got, want)
	}
	h.Docker(t, "rmi", engines)
}

// compareCopies copies an image of h1 to the other hosts, and through docker save.
func compareCopies(t *testing.T, l *lab.Lab, name string) {
	one, saved := l.Host(1), filepath.Join(t.TempDir(), "saved.tar")
	want, id := describeImage(t, one, name), one.SavedID(t, name)

	one.Docker(t, "save", "-o", saved, name)
	l.Host(4).Docker(t, "load", "-i", saved)
	one.DDocker(t, "image", "replicate", "--hosts", "h2,h3", name)
	for _, h := range l.Hosts()[1:] {
		wantSameFiles(t, name+" on "+h.Name(), describeImage(t, h, name), want)
		if got := h.SavedID(t, name); got != id {
			t.Errorf("%s saves %s as %s, and h1 as %s", h.Name(), name, got, id)
		}
	}
}

// stored lists what a host with containerd's store has of images and commits.
func stored(t *testing.T, l *lab.Lab, h *lab.Host) (all []string) {
	for _, pattern := range []string{"*/snapshots/*", "*/blobs/sha256/*", "*/ingest/*"} {
		found, _ := filepath.Glob(filepath.Join(l.Dir, h.Name(), "data/containerd/daemon", pattern)) // the pattern is valid
		for _, file := range found {
			all = append(all, filepath.Base(filepath.Dir(file))+"/"+filepath.Base(file))
		}
	}
	pauses, _ := filepath.Glob(filepath.Join(l.Dir, h.Name(), "state/commits/*")) // likewise
	return slices.Concat(all, pauses, strings.Fields(h.Docker(t, "images", "-aq")))
}

func TestADeadAgentLeavesNothingOfALargeCommitOrCopy(t *testing.T) {
	l := bare(t)
	l.Cluster(t)
	keepCopies(t, l, 1)
	one, two := l.Host(1), l.Host(2)
	fill(t, runVisibly(t, one, one.Agent(), "work", "busybox", "--label", "ddocker.node=h1"))

	die := func(h *lab.Host, step crash.Step, command ...string) {
		before := stored(t, l, h)
		h.StopAgent(t)
		t.Setenv("DDOCKER_CRASH", fmt.Sprintf("%s@%s/crashed", step, t.TempDir()))
		h.StartAgent(t)
		lab.Eventually(t, time.Minute, func() error { return eachAlive(l) })

		if r := h.Run(command...); r.Code == 0 {
			t.Fatalf("%q has succeeded, although the agent was to die at %s", command, step)
		}
		h.StartAgent(t)
		lab.Eventually(t, time.Minute, func() error {
			state := one.Docker(t, "inspect", "-f", "{{.State.Status}}", "work")
			if now := stored(t, l, h); !slices.Equal(now, before) || state != "running\n" {
				return fmt.Errorf("after %s, the container is %s, and %s has\n%q, not\n%q", step, state, h.Name(), now, before)
			}
			return nil
		})
	}

	for i, step := range []crash.Step{crash.ImageComing, crash.ImageLoaded} {
		die(one, step, "ddocker", "commit", "work", fmt.Sprint("lost:", i))
	}
	one.DDocker(t, "commit", "work", "kept:1")
	die(two, crash.ImageComing, "ddocker", "run", "--rm", "--node", "h2", "kept:1", "true")
}

func TestALayerWithGzipTravelsAsItIs(t *testing.T) {
	l := bare(t)
	l.Cluster(t)
	keepCopies(t, l, 1)
	one, two := l.Host(1), l.Host(2)

	// No quicker method comes near gzip with few different bytes in random order.
	random, text := rand.New(rand.NewPCG(1, 1)), make([]byte, largeCommit)
	for i := range text {
		text[i] = 'a' + byte(random.IntN(2))
	}
	if err := os.WriteFile(runVisibly(t, one, one.Engine(), "writer", "busybox")+"/text", text, 0o644); err != nil {
		t.Fatal(err)
	}
	const name = "text:1"
	one.Docker(t, "commit", "writer", name)
	lab.Eventually(t, time.Minute, func() error {
		if r := two.Run("ddocker", "image", "inspect", name); r.Code != 0 {
			return errors.New(r.Stderr)
		}
		return nil
	})

	blobs, _ := filepath.Glob(filepath.Join(l.Dir, "h1/data/containerd/daemon/*/blobs/sha256/*")) // the pattern is valid
	var packed int64
	for _, blob := range blobs {
		if info, err := os.Stat(blob); err == nil {
			packed += info.Size()
		}
	}

	before := received(t, two)
	one.DDocker(t, "image", "replicate", "--hosts", "h2", name)
	if came := received(t, two) - before; came > packed {
		t.Errorf("h2 has received %d bytes, and all blobs of h1 have %d", came, packed)
	}

	one.DDocker(t, "image", "replicate", "--hosts", "h3", name)
	for _, h := range l.Hosts()[1:] {
		if got, want := h.SavedID(t, name), one.SavedID(t, name); got != want {
			t.Errorf("%s saves the image as %s, and h1 as %s", h.Name(), got, want)
		}
	}
}
