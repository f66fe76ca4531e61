package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"

	"github.com/docker/docker/api/types/image"
	"golang.org/x/sync/errgroup"

	"ddocker/test/lab"
)

// fanRate is the speed of every link, low enough for two cores to serve nine hosts.
const fanRate = "40mbit"

// receivers returns to how many hosts the row fan brings an image.
func (b *bench) receivers() int { return b.size(8, 2) }

// fan measures how an image spreads when users create containers of it on many hosts at once, each
// through another node. Like real images, it has a few large layers between small ones.
func (b *bench) fan(ctx context.Context, l *lab.Lab) error {
	t, err := readTree(filepath.Join(treesAt, smallTrees.image))
	if err != nil {
		return err
	}
	var sizes []int64
	for _, kB := range []int{16_000, 100, 1_000, 12_000, 500, 200, 3_000, 6_000, 1_200} {
		sizes = append(sizes, int64(kB*b.size(1000, 100)))
	}
	p := picture{name: "bench-fan:latest"}
	for i, files := range t.cut(sizes...) {
		one, err := newLayer(ctx, filepath.Join(b.dir, fmt.Sprint("fan", i)), t.dir, files)
		if err != nil {
			return err
		}
		p.layers = append(p.layers, one)
	}
	c, err := b.newCluster(l)
	if err != nil {
		return err
	}
	if err := c.startAgents(ctx, 1+b.receivers()); err != nil {
		return err
	}
	if _, _, err := c.whole(ctx); err != nil {
		return err
	}
	if err := c.agents[0].oneCopy(ctx); err != nil {
		return err
	}
	for _, a := range c.agents {
		if err := c.limitLink(ctx, a.name, fanRate); err != nil {
			return err
		}
	}
	var one, all sample
	copies := sample{unit: "×"}
	for range b.few() {
		if _, err := c.spread(ctx, p, 1, &one); err != nil {
			return err
		}
		sent, err := c.spread(ctx, p, b.receivers(), &all)
		if err != nil {
			return err
		}
		copies.values = append(copies.values, float64(sent)/float64(p.moved()))
	}
	b.ratio("links of 40 Mbit/s, image of 40 MB in 9 layers: creates on 8 hosts at once ÷ on one", all, one, 1.5)
	b.limited("  copies that the source sends, the most", copies.quantile(1), "%.2f", 1.2, copies.String())
	return nil
}

// spread gives the image to the first host and creates a container of it on each of the next n. It adds
// the time of the creates to took, removes everything, and returns the bytes that the first host sent.
func (c *cluster) spread(ctx context.Context, p picture, n int, took *sample) (sent int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	source, receivers := c.agents[0], c.agents[1:1+n]
	if err := source.take(ctx, p); err != nil {
		return 0, err
	}
	_, before, err := c.traffic(source.name)
	if err != nil {
		return 0, err
	}
	err = timed(took, func() error {
		var creates errgroup.Group
		for i, r := range receivers {
			config := sleeper(r.name)
			config.Image = p.name
			creates.Go(func() error { _, err := c.agents[i].ContainerCreate(ctx, config, nil, nil, nil, ""); return err })
		}
		return creates.Wait()
	})
	if err != nil {
		return 0, err
	}
	_, after, err := c.traffic(source.name)
	if err != nil {
		return 0, err
	}
	for _, r := range receivers {
		if _, err := c.engine[r.name].ImageInspect(ctx, p.name); err != nil {
			return 0, fmt.Errorf("after a create on %s: %w", r.name, err)
		}
	}
	if err := empty(ctx, c.agents[:1]); err != nil {
		return 0, err
	}
	_, err = source.ImageRemove(ctx, p.name, image.RemoveOptions{})
	return after - before, err
}

// oneCopy sets the number of copies of an image to one, so that the cluster makes none by itself.
func (s *site) oneCopy(ctx context.Context) error {
	was, err := s.ask(ctx, http.MethodGet, "/ddocker/settings?format=file", nil)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	_, err = text.ReadFrom(was)
	if err := errors.Join(err, was.Close()); err != nil {
		return err
	}
	replicas := regexp.MustCompile(`("image_replicas": )\d+`)
	if !replicas.Match(text.Bytes()) {
		return fmt.Errorf("find image_replicas in the settings:\n%s", &text)
	}
	now, err := s.ask(ctx, http.MethodPost, "/ddocker/settings?name=bench", bytes.NewReader(replicas.ReplaceAll(text.Bytes(), []byte("${1}1"))))
	if err != nil {
		return err
	}
	return now.Close()
}
