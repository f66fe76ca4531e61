package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"ddocker/cli/packages"
	"ddocker/protocol"
)

// The steps of an imageTrip.
const (
	stepTar          = "tar"
	stepCommit       = "commit"
	stepDockerCommit = "commit by docker"
	stepSave         = "save"
	stepRun          = "first run"
	stepRunOverlay2  = "first run with overlay2"
	stepPlainCommit  = "plain commit"
	stepPush         = "push"
	stepPull         = "pull"
	stepRunPulled    = "first run after a pull"
	// layered ends the names of the last two steps for an image with several layers.
	layered = " of layers"
)

// holderScript makes the running container "holder" with the command $1. It has the tree $2 where an installer leaves its result
// below $3. The files are hard links, if they can be.
const holderScript = `
$1 run -d --name holder --label ddocker.node=h1 --stop-timeout 0 busybox sleep 100000
upper=$($1 exec holder cat /proc/mounts | sed -n '1s/.*upperdir=\([^,]*\).*/\1/p')
$1 stop holder
mkdir -p "${upper:?}$3/opt"
cp -al "$2" "$upper$3/opt/env" 2>/dev/null || cp -aT "$2" "$upper$3/opt/env"
$1 start holder`

// saveScript sends the request with which --packages ends.
const saveScript = `curl -sS --fail-with-body --unix-socket "${DDOCKER_HOST#unix://}" "http://ddocker$1" -d "$2"`

// imageTrip makes images of a tree, and runs them on other hosts.
type imageTrip struct {
	*imageLab
	tree  tree
	needs map[string]bool // the steps to measure
	links []string
}

// run measures each step n times, and leaves no container or image.
func (t *imageTrip) run(ctx context.Context, n int) error {
	if err := t.shell(ctx, sourceHost, holderScript, "ddocker", t.tree.dir, packages.LayerDir); err != nil {
		return err
	}
	if t.needs[stepPull+layered] {
		if err := t.pushLayers(ctx); err != nil {
			return err
		}
	}

	for range n {
		for _, part := range []func(context.Context) error{t.tar, t.save, t.commit, t.push, t.pullAll} {
			if err := part(ctx); err != nil {
				return err
			}
		}
	}
	return t.shell(ctx, sourceHost, "ddocker rm -f holder")
}

// onEachLink does a job at each rate, if one of these steps is needed.
func (t *imageTrip) onEachLink(ctx context.Context, job func() error, steps ...string) error {
	for _, link := range t.links {
		if !slices.ContainsFunc(steps, func(what string) bool { return t.needs[what] }) {
			break
		}
		if err := t.setLink(ctx, link); err != nil {
			return err
		}
		if err := job(); err != nil {
			return err
		}
	}
	return nil
}

// tar measures the limit: the tree crosses the link by plain TCP, and is synced.
func (t *imageTrip) tar(ctx context.Context) error {
	unpacked := filepath.Join(t.lab.Dir, "unpacked")
	send, receive := "tar -b 512 -cC "+t.tree.dir+" .", fmt.Sprintf("mkdir %[1]s && tar -b 512 -BxC %[1]s && sync -f %[1]s", unpacked)
	return t.onEachLink(ctx, func() error {
		err := t.measure(ctx, step{stepTar, t.link}, receiverHost, func(took *sample) error { return t.pipe(ctx, took, sourceHost, receiverHost, send, receive) })
		return errors.Join(err, os.RemoveAll(unpacked))
	}, stepTar)
}

func (t *imageTrip) save(ctx context.Context) error {
	if !t.needs[stepSave] {
		return nil
	}
	body := fmt.Sprintf(`{"Digest": "sha256:%064d", "Dir": %q}`, 0, packages.LayerDir)
	if err := t.time(ctx, step{what: stepSave}, sourceHost, sourceHost, saveScript, protocol.FillPath(protocol.PathNewEnvironment, "holder"), body); err != nil {
		return err
	}
	return t.pruneGenerated(ctx)
}

func (m *imageLab) pruneGenerated(ctx context.Context) error {
	return m.shell(ctx, sourceHost, `ddocker image prune -af --filter "reference=*.ddocker/*"; [ -z "$(ddocker images -q "packages.ddocker/*")" ]`)
}

// commit measures the cluster's commits, and the first runs of the last one's image. No step finds the layers of an earlier one.
func (t *imageTrip) commit(ctx context.Context) error {
	const image = "bench-commit:1"
	remove := func() error { return t.shell(ctx, sourceHost, "ddocker rmi "+image) }
	if t.needs[stepDockerCommit] {
		err := t.time(ctx, step{what: stepDockerCommit}, sourceHost, sourceHost, `docker -H "$DDOCKER_HOST" commit holder `+image)
		if err := errors.Join(err, remove()); err != nil {
			return err
		}
	}
	if !t.needs[stepCommit] && !t.needs[stepRun] && !t.needs[stepRunOverlay2] {
		return nil
	}

	if err := t.time(ctx, step{what: stepCommit}, sourceHost, sourceHost, "ddocker commit holder "+image); err != nil {
		return err
	}
	return errors.Join(
		t.onEachLink(ctx, func() error { return t.runFirst(ctx, stepRun, receiverHost, image) }, stepRun),
		t.onEachLink(ctx, func() error { return t.runFirst(ctx, stepRunOverlay2, overlay2Host, image) }, stepRunOverlay2),
		remove(),
	)
}

// runFirst runs an image on a host that lacks it, and then removes that copy.
func (t *imageTrip) runFirst(ctx context.Context, what, host, image string) error {
	if err := t.time(ctx, step{what, t.link}, host, sourceHost, `ddocker run --rm --node "$1" "$2" true`, host, image); err != nil {
		return err
	}
	return t.shell(ctx, sourceHost, `ddocker rmi "$2@$1"`, host, image)
}

// push commits the tree with the plain engine, and pushes it to the registry on the same host, which has none of its layers.
func (t *imageTrip) push(ctx context.Context) error {
	isPushed := t.costs[step{what: stepPush}] != nil
	if !t.needs[stepPull] || isPushed && !t.needs[stepPush] {
		return nil
	}

	image := t.registry + "/one:latest"
	if err := t.shell(ctx, plainHost, holderScript, "docker", t.tree.dir, packages.LayerDir); err != nil {
		return err
	}
	if err := t.time(ctx, step{what: stepPlainCommit}, plainHost, plainHost, "docker commit holder "+image); err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(t.blobs(), "docker/registry/v2/repositories/one")); err != nil {
		return err
	}
	if err := t.time(ctx, step{what: stepPush}, plainHost, plainHost, "docker push -q "+image); err != nil {
		return err
	}
	return t.shell(ctx, plainHost, "docker rm -f holder; docker rmi "+image)
}

// pushLayers gives the registry an image with busybox, and the tree in four layers with gzip.
func (t *imageTrip) pushLayers(ctx context.Context) error {
	program, err := exec.LookPath("busybox")
	if err != nil {
		return err
	}
	dir := filepath.Join(t.dir, "layers")
	defer func() { _ = os.RemoveAll(dir) }() // otherwise it goes at the end of the run
	if err := t.shell(ctx, plainHost, `mkdir -p layers/bin; cp "$1" layers/bin/true`, program); err != nil {
		return err
	}

	quarter := t.tree.bytes / 4
	parts := append([][]string{{"bin/true"}}, t.tree.cut(quarter, quarter, quarter, t.tree.bytes)...)
	p := picture{t.registry + "/several:latest", make([]layer, len(parts))}
	var packing errgroup.Group
	for i, files := range parts {
		from := t.tree.dir
		if i == 0 {
			from = dir
		}
		packing.Go(func() (err error) {
			p.layers[i], err = newLayer(ctx, filepath.Join(dir, fmt.Sprint(i, ".gz")), from, files)
			return err
		})
	}
	if err := packing.Wait(); err != nil {
		return err
	}

	if err := t.engine[plainHost].take(ctx, p); err != nil {
		return err
	}
	return t.shell(ctx, plainHost, `docker push -q "$1"; docker rmi "$1"`, p.name)
}

func (t *imageTrip) pullAll(ctx context.Context) error {
	return errors.Join(t.pull(ctx, t.registry+"/one:latest", ""), t.pull(ctx, t.registry+"/several:latest", layered))
}

// pull pulls and runs an image with the source's own engine, and then runs it on the receiver through the cluster.
func (t *imageTrip) pull(ctx context.Context, image, suffix string) error {
	return t.onEachLink(ctx, func() error {
		err := t.time(ctx, step{stepPull + suffix, t.link}, sourceHost, sourceHost, `docker run --rm -q "$1" true`, image)
		if err == nil && t.needs[stepRunPulled+suffix] {
			err = t.runFirst(ctx, stepRunPulled+suffix, receiverHost, image)
		}
		return errors.Join(err, t.shell(ctx, sourceHost, `ddocker rmi "$1"`, image))
	}, stepPull+suffix)
}
