//go:build engines

// Package engines tests one cluster with Docker Engines of several ages and image stores. An
// image that is committed on one of them must be the same on every other.
//
// Building the newer engines takes minutes, so these tests do not run with the others:
//
//	make test-engines
//
// DDOCKER_ENGINES is the directory in which build.sh has put the engines.
package engines

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// patience limits the waits for work in the background.
const patience = 15 * time.Second

// raise creates a cluster of three kinds of engines: Debian's, with its layers in overlay2, a new
// one that also uses overlay2, and a new one with containerd's store. The cluster makes no copies
// of images by itself, and removes none, however full this machine's disk is.
func raise(t *testing.T) *lab.Lab {
	if os.Getenv("DDOCKER_ENGINES") == "" {
		t.Fatal("no engines to test: run make test-engines, or set DDOCKER_ENGINES to where test/engines/build.sh put them")
	}
	if err := lab.Build(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	l := lab.StartForTest(t, 3, "h1=installed", "h2=overlay2")
	t.Cleanup(func() {
		for _, h := range l.Hosts() {
			if log := h.AgentLog(); t.Failed() || strings.Contains(log, "WARNING: DATA RACE") {
				t.Errorf("the agent of %s wrote:\n%s", h.Name(), log)
			}
		}
	})
	l.Cluster(t)
	settings := `ddocker config show | sed 's/\("image_replicas": \)[0-9]*/\11/; s/\("image_disk_percent": \)[0-9]*/\1100/' | ddocker config apply -`
	if r := l.Host(1).Run("sh", "-c", settings); r.Code != 0 {
		t.Fatalf("%s\n%s", settings, r.Stderr)
	}
	return l
}

// cluster runs the stock docker client against the host's agent.
func cluster(t *testing.T, h *lab.Host, args ...string) string {
	t.Helper()
	r := h.Run(append([]string{"docker", "-H", h.Agent()}, args...)...)
	if r.Code != 0 {
		t.Fatalf("%s: docker %s: exit code %d\n%s%s", h.Name(), strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout)
}

func TestAnImageIsTheSameOnEveryEngine(t *testing.T) {
	l := raise(t)
	t.Run("each store is read directly", func(t *testing.T) {
		nodes := l.Host(1).DDocker(t, "nodes", "--verbose")
		for host, store := range map[string]string{"h1": "overlay2", "h2": "overlay2", "h3": "containerd"} {
			if !regexp.MustCompile(`(?m)^`+host+` .*`+store).MatchString(nodes) || strings.Contains(nodes, "engine API") {
				t.Errorf("%s is not read as %s:\n%s", host, store, nodes)
			}
		}
	})
	for _, from := range l.Hosts() {
		for _, to := range l.Hosts() {
			if from != to {
				t.Run(from.Name()+" to "+to.Name()+" and back", func(t *testing.T) { thereAndBack(t, l, from, to) })
				t.Run("built on "+from.Name()+" for "+to.Name(), func(t *testing.T) { built(t, l, from, to) })
			}
		}
	}
}

// thereAndBack commits an image on one host and creates a container from it on the other. It
// commits that one as well, and creates a container from the result on the first host.
func thereAndBack(t *testing.T, l *lab.Lab, from, to *lab.Host) {
	before := stores(t, l)
	work := "work-" + from.Name() + "-" + to.Name()
	first, second, third := work+":first", work+":second", work+":third"

	create(t, from, from, "busybox", work+"-1")
	stuff(t, from, work+"-1")
	cluster(t, from, "commit", work+"-1", first)

	create(t, to, from, first, work+"-2", "sh", "-c", changes)
	start(t, to, work+"-2")
	cluster(t, to, "commit", work+"-2", second)

	create(t, to, to, second, work+"-3", "sh", "-c", "echo 3 >/three && busybox rm /hard/ümläut")
	compare(t, second, from, to)
	start(t, from, work+"-3")
	cluster(t, from, "commit", work+"-3", third)

	create(t, to, from, third, work+"-4", "true")
	start(t, to, work+"-4")
	compare(t, third, to, from)

	for _, name := range []string{first, second, third} {
		sameEverywhere(t, l, name)
	}
	for i := range 4 {
		cluster(t, to, "rm", fmt.Sprintf("%s-%d", work, i+1))
	}
	cluster(t, to, "rmi", first, second, third)
	lab.Eventually(t, patience, func() error { return differ(before, stores(t, l)) })
}

// built builds an image on one host, twice under the same name, and runs it on the other. That
// host then saves the image and loads it. All hosts must use the same ID for it.
func built(t *testing.T, l *lab.Lab, from, to *lab.Host) {
	name, dir := "built-"+from.Name()+"-"+to.Name()+":1", t.TempDir()
	run := func(image, want string) {
		t.Helper()
		if got := cluster(t, from, "run", "--rm", "--label", "ddocker.node="+to.Name(), image, "cat", "/said"); got != want {
			t.Errorf("%s says %q on %s, want %q", image, got, to.Name(), want)
		}
	}
	var ids []string
	for _, word := range []string{"first", "second"} {
		for file, text := range map[string]string{"Dockerfile": "FROM busybox\nCOPY said /said\n", "said": word} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		// Use docker's own builder, because the newer one is a plugin.
		r := from.Run("env", "DOCKER_BUILDKIT=0", "docker", "-H", from.Agent(), "build", "-q", "-t", name, dir)
		if r.Code != 0 {
			t.Fatalf("build on %s: exit code %d\n%s%s", from.Name(), r.Code, r.Stdout, r.Stderr)
		}
		run(name, word)
		ids = append(ids, strings.TrimSpace(r.Stdout))
		if id := cluster(t, to, "image", "inspect", "--format", "{{.Id}}", name); strings.TrimSpace(r.Stdout) != id {
			t.Errorf("%s is built as %s and known as %s", name, r.Stdout, id)
		}
	}
	sameEverywhere(t, l, name, ids[0])
	id, archive := cluster(t, to, "images", "-q", "--no-trunc", name), filepath.Join(dir, "saved.tar")
	cluster(t, to, "save", "-o", archive, name)
	cluster(t, from, "rmi", name)
	if told := cluster(t, from, "load", "-i", archive); told != "Loaded image: "+name {
		t.Errorf("loaded on %s: %s", from.Name(), told)
	}
	run(name, "second")
	box := "of-" + from.Name() + "-" + to.Name()
	create(t, from, to, id, box)
	if of := cluster(t, from, "ps", "-a", "--filter", "ancestor="+id, "--format", "{{.Names}}"); of != box {
		t.Errorf("the containers of %s are %q, want %s", id, of, box)
	}
	if is := cluster(t, from, "inspect", "--format", "{{.Image}}", box); is != id {
		t.Errorf("%s is made of %s, want %s", box, is, id)
	}
	cluster(t, from, "rm", box)
	cluster(t, from, "rmi", name)
}

// changes removes and replaces files of lower layers.
const changes = `set -e
cd /hard
busybox rm -r gone
busybox rm gone-file
busybox rm -r replaced && busybox mkdir replaced && echo new >replaced/new
busybox chmod 2750 kept
busybox chown 12:34 file
`

// create creates a container on one host through another host's agent.
func create(t *testing.T, through, on *lab.Host, image, name string, command ...string) {
	t.Helper()
	args := []string{"create", "--label", "ddocker.node=" + on.Name(), "--name", name, image}
	cluster(t, through, append(args, command...)...)
	if ids := on.Docker(t, "ps", "-aq", "--filter", "name=^/?"+name+"$"); strings.Count(ids, "\n") != 1 {
		t.Fatalf("%s is not on %s", name, on.Name())
	}
}

// start runs a container's command to its end.
func start(t *testing.T, through *lab.Host, name string) {
	t.Helper()
	cluster(t, through, "start", name)
	if code := cluster(t, through, "wait", name); code != "0" {
		t.Fatalf("%s ended with exit code %s\n%s", name, code, cluster(t, through, "logs", name))
	}
}

// stuff copies all kinds of files into a container.
func stuff(t *testing.T, through *lab.Host, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := through.Command(ctx, "docker", "-H", through.Agent(), "cp", "-", name+":/")
	cmd.Stdin = bytes.NewReader(lab.HardCases(t))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("docker cp: %v\n%s", err, out)
	}
}

// compare compares the files of an image on two hosts. It also checks that both hosts save the
// image with the same ID.
func compare(t *testing.T, image string, source, receiver *lab.Host) {
	t.Helper()
	want, got := source.Tree(t, image), receiver.Tree(t, image)
	if len(want) < 300 {
		t.Errorf("%s has %d files on %s", image, len(want), source.Name())
	}
	for name, is := range got {
		if was, ok := want[name]; !ok || is != was {
			t.Errorf("%s of %s is\n%+v on %s and\n%+v on %s", name, image, is, receiver.Name(), was, source.Name())
		}
	}
	for name := range want {
		if _, ok := got[name]; !ok {
			t.Errorf("%s of %s is missing on %s", name, image, receiver.Name())
		}
	}
	if here, there := receiver.SavedID(t, image), source.SavedID(t, image); here != there {
		t.Errorf("%s is saved as %s on %s and as %s on %s", image, here, receiver.Name(), there, source.Name())
	}
}

// sameEverywhere checks that all agents list the image once, with the digest of its configuration
// as its ID, and that no image belongs to a single host.
func sameEverywhere(t *testing.T, l *lab.Lab, image string, former ...string) {
	t.Helper()
	id := cluster(t, l.Host(1), "image", "inspect", "--format", "{{.Id}}", image)
	repository, tag, _ := strings.Cut(image, ":")
	row := regexp.MustCompile(`(?m)^` + repository + ` +` + tag + ` +` + id + ` `)
	for _, h := range l.Hosts() {
		if list := h.DDocker(t, "images", "--no-trunc"); len(row.FindAllString(list, -1)) != 1 || strings.Contains(list, "@h") {
			t.Errorf("%s does not list %s once as %s:\n%s", h.Name(), image, id, list)
		}
		if h.Run("docker", "-H", h.Engine(), "image", "inspect", image).Code != 0 {
			continue // the image has not been copied to this host
		}
		if got := h.SavedID(t, image); got != id && !slices.Contains(former, got) { // an engine keeps a name until its new image arrives
			t.Errorf("%s saves %s as %s, not %s", h.Name(), image, got, id)
		}
	}
}

// stores returns the images and the files in the stores of all engines.
func stores(t *testing.T, l *lab.Lab) map[string]string {
	t.Helper()
	kept := map[string]string{}
	for _, h := range l.Hosts() {
		kept[h.Name()+"'s list"] = h.Docker(t, "images", "-a", "--no-trunc", "--format", "{{.Repository}}:{{.Tag}} {{.Digest}} {{.ID}}")
		for _, part := range []string{
			"image/overlay2/imagedb/content/sha256", "image/overlay2/layerdb/sha256", "overlay2",
			"containerd/daemon/io.containerd.content.v1.content/blobs/sha256",
		} {
			dir := filepath.Join(l.Dir, h.Name(), "data", part)
			files, err := os.ReadDir(dir)
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
			var names []string
			for _, f := range files {
				names = append(names, f.Name())
			}
			kept[dir] = strings.Join(names, "\n")
		}
	}
	return kept
}

func differ(before, after map[string]string) error {
	for _, what := range slices.Sorted(maps.Keys(after)) {
		if before[what] != after[what] {
			return fmt.Errorf("%s was\n%s\nand is\n%s", what, before[what], after[what])
		}
	}
	return nil
}
