package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"ddocker/test/lab"
)

// These are made by "lab.sh aged".
const (
	agedImage = "aged-base"
	oldestJob = "aged-edit1"
)

// store is an engine's image store.
type store string

const (
	containerdStore store = "containerd"
	overlay2Store   store = "overlay2"
)

func (s store) startLab(hosts int) (*lab.Lab, error) {
	if s == overlay2Store {
		return lab.Start(hosts, "h1=overlay2", "h2=overlay2", "h3=overlay2")
	}
	return lab.Start(hosts)
}

// history is what "lab.sh aged" gives a cluster.
type history struct{ submits, members, images int }

// agedOptions are the flags of the rows aged-*.
type agedOptions struct {
	history
	stores      []store
	lab         string
	still, rest time.Duration
	diskBin     string
}

func (o *agedOptions) addFlags() {
	o.stores = []store{containerdStore, overlay2Store}
	flag.Func("aged-store", "measure the rows aged-* only with this image `store`: containerd or overlay2", func(name string) error {
		if !slices.Contains(o.stores, store(name)) {
			return errors.New("a store is containerd or overlay2")
		}
		o.stores = []store{store(name)}
		return nil
	})

	flag.IntVar(&o.submits, "aged-submits", 1000, "age the cluster with this many edited `submits`")
	flag.IntVar(&o.members, "aged-members", 3000, "age it with this many ended `members` in all")
	flag.IntVar(&o.images, "aged-images", 200, "give each host this many other `images` for the row aged-images")
	flag.StringVar(&o.lab, "aged-lab", "", "age the lab of \"lab.sh up 2\" in this `directory`, and leave it up for another run; its agents are restarted")
	flag.DurationVar(&o.still, "aged-still", 65*time.Second, "measure when the engines have lost no container or image for this `long`")
	flag.DurationVar(&o.rest, "aged-rest", 2*time.Minute, "watch the aged cluster at rest for this `long`")
	flag.StringVar(&o.diskBin, "aged-disk-bin", "", "in the row aged-disk, use this `program` instead of building commit "+beforeArchive)
}

// ages compares an aged cluster with a new cluster and a plain engine. All have the same image store.
type ages struct {
	*bench
	store       store
	aged, fresh *desk
	beside      string // what the hosts have beyond the jobs, for the rows' titles
}

// onAged measures the rows aged-* for each store.
func (b *bench) onAged(ctx context.Context) {
	for _, s := range b.aging.stores {
		if slices.ContainsFunc(onAged, b.wants) && ctx.Err() == nil {
			b.finish(groupAged, b.compareAges(ctx, s))
		}
		b.measure(ctx, rowAgedDisk, func(ctx context.Context) error { return b.diskOfSweep(ctx, s) })
	}
}

func (b *bench) compareAges(ctx context.Context, s store) (err error) {
	freshLab, err := s.startLab(3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, freshLab.Stop()) }()

	agedLab, err := b.openAgedLab(s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, agedLab.Stop()) }()

	a := &ages{bench: b, store: s}
	if err := a.prepare(ctx, agedLab, freshLab); err != nil {
		return err
	}
	b.finish(groupAged, nil)

	// The last two rows leave containers in the plain engine and images in the aged cluster.
	a.measure(ctx, rowAgedRest, a.cpuAtRest)
	a.measure(ctx, rowAgedSubmit, a.editedSubmit)
	a.measure(ctx, rowAgedRun, a.runWithCore)
	a.measure(ctx, rowAgedGap, a.sweepGap)
	a.measure(ctx, rowAgedOldest, a.readOldest)
	a.measure(ctx, rowAgedGPUs, a.separateCreates)
	a.measure(ctx, rowAgedBuild, a.composeBuild)
	a.measure(ctx, rowAgedRestart, a.restart)
	a.measure(ctx, rowAgedPs, a.listAll)
	a.measure(ctx, rowAgedImages, a.besideImages)
	return nil
}

// openAgedLab returns the lab of -aged-lab with its agents stopped, or else a new lab.
func (b *bench) openAgedLab(s store) (*lab.Lab, error) {
	if b.aging.lab == "" {
		return s.startLab(2)
	}

	l, err := lab.Open(b.aging.lab, 2)
	if err != nil {
		return nil, err
	}
	return l, errors.Join(l.Do("halt", "2"), l.Do("halt", "1"))
}

// prepare starts both clusters, and ages the first.
func (a *ages) prepare(ctx context.Context, agedLab, freshLab *lab.Lab) (err error) {
	if a.fresh, err = a.newDesk(ctx, freshLab, a.bin); err != nil {
		return err
	}
	if a.aged, err = a.newDesk(ctx, agedLab, a.bin); err != nil {
		return err
	}

	info, err := a.aged.worker.Info(ctx)
	if err != nil {
		return err
	}
	if hasOverlay2 := store(info.Driver) == overlay2Store; hasOverlay2 != (a.store == overlay2Store) {
		return fmt.Errorf("the lab in %s does not have the store %s: give its own with -aged-store", agedLab.Dir, a.store)
	}

	if err := a.fresh.age(ctx, history{}); err != nil {
		return err
	}

	past := history{submits: a.size(a.aging.submits, 4), members: a.size(a.aging.members, 10)}
	began := time.Now()
	if err := a.aged.age(ctx, past); err != nil {
		return err
	}
	counts, err := a.awaitArchiving(ctx, a.aged)
	if err != nil {
		return err
	}

	what := fmt.Sprintf("aging to %d edited submits and %d ended members", past.submits, past.members)
	a.report(a.title(what), time.Since(began).Seconds(), "%.0f s", counts)
	return nil
}

func (a *ages) title(what string) string { return fmt.Sprintf("%s%s: %s", a.store, a.beside, what) }

// age gives the cluster this history in all. The desk's jobs use [agedImage] from then on.
func (d *desk) age(ctx context.Context, h history) error {
	cmd := d.scriptCommand(ctx, "aged", fmt.Sprint(h.submits), fmt.Sprint(h.members), fmt.Sprint(h.images))
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("lab.sh aged: %w", err)
	}

	d.image = agedImage
	return d.awaitWorker(ctx)
}

// awaitArchiving waits until the engines' counts of containers and images have stopped falling, and describes them.
func (b *bench) awaitArchiving(ctx context.Context, d *desk) (counts string, err error) {
	lowest, counts, err := d.countObjects(ctx)
	for fell := time.Now(); err == nil && time.Since(fell) < b.duration(b.aging.still); {
		if err := pause(ctx, b.duration(5*time.Second)); err != nil {
			return "", err
		}

		var total int
		total, counts, err = d.countObjects(ctx)
		if err == nil && total < lowest {
			lowest, fell = total, time.Now()
			b.say("still falling: %s", counts)
		}
	}
	return counts, err
}

// duration is like [bench.size], for a wait.
func (b *bench) duration(usual time.Duration) time.Duration {
	return time.Duration(b.size(int(usual), int(time.Second)))
}

// countObjects asks the engines themselves, because the agents count archived members too.
func (c *cluster) countObjects(ctx context.Context) (total int, description string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	var hosts []string
	for _, a := range c.agents {
		info, err := c.engine[a.name].Info(ctx)
		if err != nil {
			return 0, "", err
		}
		total += info.Containers + info.Images
		hosts = append(hosts, fmt.Sprintf("%s has %d containers and %d images", a.name, info.Containers, info.Images))
	}
	return total, strings.Join(hosts, ", "), nil
}
