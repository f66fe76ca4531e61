package image_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ddocker/machine/image"
	"ddocker/machine/image/imagetest"
)

// gzipStore has one layer, whose size it guesses wrongly by offBy until it has measured.
type gzipStore struct {
	*imagetest.Store
	blob       []byte
	offBy      int64
	isMeasured atomic.Bool
}

func (s *gzipStore) Image(ctx context.Context, id string) (*image.Image, error) {
	im, err := s.Store.Image(ctx, id)
	if err != nil || s.isMeasured.Load() {
		return im, err
	}

	guess := *im
	guess.Layers, guess.IsGuessed = slices.Clone(im.Layers), true
	guess.Layers[0].Size += s.offBy
	return &guess, nil
}

func (s *gzipStore) Measure(context.Context, string) error {
	s.isMeasured.Store(true)
	return nil
}

func (s *gzipStore) OpenGzip(context.Context, string, string) (io.ReadCloser, int64, error) {
	return io.NopCloser(bytes.NewReader(s.blob)), int64(len(s.blob)), nil
}

// gzipHost adds a host that keeps a layer with gzip, and returns the image's ID.
func (w *world) gzipHost(name string, layer []byte, offBy int64) (id string, store *gzipStore) {
	var blob bytes.Buffer
	z := gzip.NewWriter(&blob)
	if _, err := z.Write(layer); errors.Join(err, z.Close()) != nil {
		w.t.Fatal(err)
	}

	store = &gzipStore{blob: blob.Bytes(), offBy: offBy}
	h := w.host(name, func(cfg *image.Config) {
		store.Store = cfg.Backend.(*imagetest.Store)
		cfg.Backend = store
	})
	return h.Add(layer), store
}

// sparseNoise returns bytes that any method compresses to about a quarter.
func sparseNoise(n int) []byte {
	b := noise(1, n)
	for at := 0; at < n; at += 4096 {
		clear(b[at+1024 : at+4096])
	}
	return b
}

func TestAPlainLayerTravelsCompressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, layer := newWorld(t), sparseNoise(8*mib)
		id, to := w.host("source").Add(layer), w.host("target")
		if err := to.mover.Bring(t.Context(), to.want(id, "source")); err != nil {
			t.Fatal(err)
		}

		w.has(to, id, layer)
		if sent := w.net.Sent("source"); sent > 3*mib {
			t.Errorf("%d bytes were sent", sent)
		}
	})
}

func TestOnlyAWrongGuessMakesAHolderMeasure(t *testing.T) {
	for _, offBy := range []int64{0, -512, 512} {
		synctest.Test(t, func(t *testing.T) {
			w, layer := newWorld(t), sparseNoise(mib)
			id, store := w.gzipHost("source", layer, offBy)
			to := w.host("target")
			if err := to.mover.Bring(t.Context(), to.want(id, "source")); err != nil {
				t.Fatalf("off by %d: %v", offBy, err)
			}

			w.has(to, id, layer)
			if store.isMeasured.Load() != (offBy != 0) {
				t.Errorf("off by %d, the holder has measured: %v", offBy, store.isMeasured.Load())
			}
		})
	}
}

func TestAPlainHolderContinuesALayerThatBeganWithGzip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, layer := newWorld(t), sparseNoise(8*mib)
		id, store := w.gzipHost("first", layer, 0)
		w.host("second").Add(layer)
		w.net.BeforeWrite("first", func(sent int64) error {
			if sent > int64(len(store.blob))*3/4 {
				return errors.New("the cable is cut")
			}
			return nil
		})

		to := w.host("target")
		if err := to.mover.Bring(t.Context(), to.want(id, "first", "second")); err != nil {
			t.Fatal(err)
		}
		w.has(to, id, layer)
		if sent := w.net.Sent("second"); sent == 0 || sent > int64(len(layer))/2 {
			t.Errorf("the second holder has sent %d bytes", sent)
		}
	})
}
