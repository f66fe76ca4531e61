package image

import (
	"context"
	"fmt"
	"slices"
)

// A new environment and the code on top of it are wanted at about the same time, and differ only in one small layer. Loaded side by
// side, both would bring the gigabytes below.

// awaitSharedLayers waits for the other transfers to this host that mostly bring layers of the image, and shows their progress.
// Until end is called, later transfers wait for this one likewise.
func (m *Mover) awaitSharedLayers(f *flight, im *Image) (end func(), err error) {
	for {
		missing, err := m.cfg.Backend.Missing(f.ctx, im)
		if err != nil {
			return nil, fmt.Errorf("find the missing layers of image %s: %w", short(im.ID), err)
		}

		other := m.beginLoading(f, missing)
		if other == nil {
			return func() {
				m.mu.Lock()
				defer m.mu.Unlock()
				f.loading = nil
			}, nil
		}
		if err := f.follow(other, missing); err != nil {
			return nil, err
		}
	}
}

// beginLoading notes the layers that a flight brings, unless it returns a flight to wait for. A waiting flight has no such layers,
// so no two wait for each other.
func (m *Mover) beginLoading(f *flight, missing []Layer) (other *flight) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, other := range m.flights {
		var shared, all int64
		for _, l := range other.loading {
			all += l.Size
			if hasChain(missing, l.Chain) {
				shared += l.Size
			}
		}

		// A small image must not wait for a large one that only has the same base.
		if shared > all/2 {
			return other
		}
	}

	f.loading = missing
	return nil
}

func hasChain(layers []Layer, chain string) bool {
	return slices.ContainsFunc(layers, func(l Layer) bool { return l.Chain == chain })
}

// follow waits for the end of another flight, and passes on how far that is with the layers.
func (f *flight) follow(other *flight, layers []Layer) error {
	r := reader{board: &other.news}
	for {
		news, more := r.news()
		for _, p := range news {
			if p.Current > 0 && slices.ContainsFunc(layers, func(l Layer) bool { return l.DiffID == p.Layer }) {
				f.news.move(p.Layer, p.Current, p.Total)
			}
		}

		select {
		case <-more:
		case <-other.done:
			return nil
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		}
	}
}
