package dataset

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"ddocker/machine/disk"
)

func TestEightHostsFetchInAChain(t *testing.T) {
	const alone = 2 * time.Second
	has := contents{}
	for i := range 16 {
		has[fmt.Sprint(i)] = noise(byte(i), linkRate/8)
	}
	for fault, limit := range map[string]time.Duration{"none": 2 * alone, "death": 2 * alone, "silence": 2*stallTimeout + 8*alone} {
		inWorld(t, func(w *world) {
			holder := w.addHost()
			v, _ := holder.create("v1", has)
			began := time.Now()
			var all sync.WaitGroup
			for i := range 8 {
				h, isLost := w.addHost(), i == 3 && fault != "none"
				time.AfterFunc(alone/2, func() {
					for other := 1; isLost && fault == "silence" && other <= 9; other++ {
						w.net.Cut(h.id, fmt.Sprint("10.0.0.", other))
					}
					if isLost {
						w.net.Kill(h.machine)
					}
				})
				all.Go(func() {
					if err := h.fetch(v, holder); (err != nil) != isLost {
						w.Errorf("%s: host %d: %v", fault, i, err)
					} else if !isLost {
						h.mustHave(v, has)
					}
				})
				time.Sleep(10 * time.Millisecond)
			}
			if all.Wait(); time.Since(began) > limit {
				w.Errorf("%s: took %v", fault, time.Since(began))
			}
		})
	}
}

func TestAFetchResumesInsideAFile(t *testing.T) {
	for _, hasPowerCut := range []bool{false, true} {
		inWorld(t, func(w *world) {
			a, b, c, has := w.addHost(), w.addHost(), w.addHost(), contents{"a": "small", "huge": noise(1, linkRate)}
			v, _ := a.create("v1", has)
			b.create("v1", has)
			time.AfterFunc(900*time.Millisecond, func() { w.net.Kill(a.machine) })
			w.mustFail(c.fetch(v, a), nil, "cannot fetch")
			w.mustFail(c.Check(w.Context(), v), ErrMissing, "")
			if hasPowerCut {
				for _, path := range c.glob("partial/v1/files/*") {
					w.must(os.WriteFile(path, make([]byte, 5), 0))
				}
			}
			w.must(c.fetch(v, a, b))
			if c.mustHave(v, has); (b.sent.Load() > linkRate/2) != hasPowerCut {
				w.Errorf("sent %d bytes", b.sent.Load())
			}
		})
	}
}

func TestDamagedCopiesCompleteEachOther(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b, c := w.addHost(), w.addHost(), w.addHost()
		v, _ := a.create("v1", sample())
		w.must(b.fetch(v, a))
		a.rot(v, "a/b")
		w.mustFail(c.fetch(v, a), nil, `"a/b" differs`)
		w.must(os.Remove(b.path(v, "run")))
		w.must(c.fetch(v, a, b))
		c.mustHave(v, sample())
		for _, h := range []*host{a, b} {
			if copies, _ := h.List(w.Context()); !copies[0].IsDamaged {
				w.Errorf("%s has not noticed its damage", h.id)
			}
		}
	})
}

func TestSimultaneousFetchesDoNotOverfillADisk(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.addHost(), w.addHost()
		v1, _ := a.create("v1", contents{"a": noise(1, 100<<10)})
		v2, _ := a.create("v2", contents{"a": noise(2, 100<<10)})
		v2.Name = "other"
		b.usable.Store(150 << 10)
		results := make(chan error)
		go func() { results <- b.fetch(v1, a) }()
		go func() { results <- b.fetch(v2, a) }()
		if lack, ok := errors.AsType[*disk.Lack](<-results); !ok || lack.Need-lack.Usable != 50<<10 {
			w.Errorf("got %#v", lack)
		}
		if w.must(<-results); len(b.glob("*/*")) != 1 {
			w.Errorf("the store has %v", b.glob("*/*"))
		}

		everything := disk.Need{Dir: b.data, Size: disk.Mark{Bytes: b.usable.Load()}}
		w.must(b.cfg.Room.Check(w.Context(), disk.Request{Needs: []disk.Need{everything}}))
	})
}
