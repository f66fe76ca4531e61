package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ddocker/test/lab"
)

// The rates of links.
const (
	gigabit = "1gbit"
	noLimit = "unlimited"
)

// trees names directories in treesAt: the content of an image, and that of an environment which is updated.
type trees struct {
	image       string
	environment string // with commas between
}

var (
	smallTrees = trees{"miniforge", "miniforge"}
	largeTrees = trees{"examples", "examples,launchers,research"}
)

// imageOptions are the flags of the rows image-*.
type imageOptions struct {
	sizes, links string
	n            int
}

func (o *imageOptions) addFlags() {
	flag.StringVar(&o.sizes, "image-trees", "", "measure the rows image-* with trees of these `sizes` (default small,large; small with -n 1); large needs 40 GB of disk")
	flag.StringVar(&o.links, "image-links", gigabit+","+noLimit, "measure those rows at these `rates`")
	flag.IntVar(&o.n, "image-n", 0, "take this many `samples` of those rows (default half of -n)")
}

// imageRow compares the sums of two lists of steps. The target holds for the large tree at 1 Gbit/s.
type imageRow struct {
	row, what string
	ours      []string
	yardstick []string
	most      float64
}

func listImageRows() []imageRow {
	limit := []string{stepTar}
	return []imageRow{
		{rowImageCommit, "commit ÷ tar", []string{stepCommit}, limit, 1.5},
		{rowImageCommit, "commit by plain docker ÷ tar", []string{stepDockerCommit}, limit, 1.5},
		{rowImageSave, "saving an environment ÷ tar", []string{stepSave}, limit, 1.5},
		{rowImageRun, "first run on another host ÷ tar", []string{stepRun}, limit, 1.3},
		{rowImageOverlay2, "first run on a host with overlay2 ÷ tar", []string{stepRunOverlay2}, limit, 2.3},
		{rowImageRegistry, "commit until it runs elsewhere ÷ plain commit, push, pull and run", []string{stepCommit, stepRun}, []string{stepPlainCommit, stepPush, stepPull}, 0.5},
		{rowImageGzip, "first run elsewhere of a pulled image ÷ pull and run, one layer", []string{stepRunPulled}, []string{stepPull}, 1},
		{rowImageGzip, "first run elsewhere of a pulled image ÷ pull and run, four layers", []string{stepRunPulled + layered}, []string{stepPull + layered}, 1},
	}
}

// onImages measures the rows image-*. They share their steps, so each step runs once for each sample, whichever rows need it.
func (b *bench) onImages(ctx context.Context) (err error) {
	if !slices.ContainsFunc(imageGroup, b.wants) {
		return nil
	}
	sizes := strings.Split(cmp.Or(b.imaging.sizes, "small,large"), ",")
	if b.imaging.sizes == "" && b.n == 1 {
		sizes = sizes[:1]
	}
	known := map[string]trees{"small": smallTrees, "large": largeTrees}
	if slices.ContainsFunc(sizes, func(size string) bool { return known[size] == trees{} }) {
		return fmt.Errorf("invalid -image-trees %q: use small, large or small,large", b.imaging.sizes)
	}

	l, err := lab.Start(4, overlay2Host+"=overlay2")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Stop()) }()
	m, err := b.newImageLab(ctx, l)
	if err != nil {
		return err
	}

	peaks := map[trees]map[step]*stepCost{}
	for _, size := range sizes {
		m.costs = map[step]*stepCost{}
		if err := b.moveTree(ctx, m, known[size]); err != nil {
			return err
		}
		peaks[known[size]] = m.costs
	}
	b.comparePeaks(peaks[largeTrees], peaks[smallTrees])

	for _, size := range sizes {
		b.measure(ctx, rowImageUpdate, func(ctx context.Context) error { return b.updateEnvironment(ctx, m, known[size]) })
	}
	return nil
}

func (b *bench) imageSamples() int { return cmp.Or(b.imaging.n, b.few()) }

func (b *bench) imageLinks() []string { return strings.Split(b.imaging.links, ",") }

// moveTree measures and prints all rows but image-update.
func (b *bench) moveTree(ctx context.Context, m *imageLab, of trees) error {
	rows, needs := slices.DeleteFunc(listImageRows(), func(r imageRow) bool { return !b.wants(r.row) }), map[string]bool{}
	if len(rows) == 0 {
		return nil
	}
	for _, r := range rows {
		for _, what := range slices.Concat(r.ours, r.yardstick) {
			needs[what] = true
		}
	}
	t, err := readTree(filepath.Join(treesAt, of.image))
	if err != nil {
		return err
	}

	b.say("%s has %d MB in %d files", of.image, t.bytes/1e6, len(t.files))
	trip := imageTrip{imageLab: m, tree: t, needs: needs, links: b.imageLinks()}
	if err := trip.run(ctx, b.imageSamples()); err != nil {
		return err
	}

	for _, link := range trip.links {
		for _, r := range rows {
			ours, our := m.sumSteps(r.ours, link)
			yardstick, their := m.sumSteps(r.yardstick, link)
			if of != largeTrees || link != gigabit {
				r.most = 0
			}
			b.limited(fmt.Sprintf("%d MB, %s: %s", t.bytes/1e6, link, r.what), ours/yardstick, "%.2f×", r.most, our+" ÷ "+their)
			b.print(b.out, r.row)
		}
	}
	return os.RemoveAll(m.blobs())
}

// sumSteps adds up the medians of some steps, and describes their costs.
func (m *imageLab) sumSteps(steps []string, link string) (sum float64, detail string) {
	var parts []string
	for _, what := range steps {
		cost := cmp.Or(m.costs[step{what, link}], m.costs[step{what: what}])
		sum, parts = sum+cost.median(), append(parts, cost.String())
	}
	return sum, strings.Join(parts, " + ")
}

// comparePeaks prints how the agents' memory grows with the tree, if both were measured.
func (b *bench) comparePeaks(large, small map[step]*stepCost) {
	peaks := [2]sample{{unit: "MB"}, {unit: "MB"}}
	for i, costs := range []map[step]*stepCost{large, small} {
		if len(costs) == 0 {
			return
		}
		for _, cost := range costs {
			peaks[i].values = append(peaks[i].values, cost.peak.values...)
		}
	}
	b.limited("peak memory of an agent in any step, the large tree ÷ the small one", peaks[0].quantile(1)/peaks[1].quantile(1), "%.2f×", 1.2, fmt.Sprintf("%s ÷ %s", peaks[0], peaks[1]))
	b.print(b.out, groupImage)
}
