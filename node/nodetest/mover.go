package nodetest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/machine/image/store"
)

// buildImages creates what a life of the host's agent needs to move images.
func (h *Host) buildImages(room *disk.Room) *store.Library {
	own := imageEngine{h.Docker}
	if h.Disk.total == 0 {
		h.Disk.Set(1<<40, 2<<40)
	}
	library := store.NewLibrary(store.LibraryConfig{Engine: own, Root: func(ctx context.Context) (store.Root, error) {
		if h.Blind {
			h.Looks.Add(1)
			time.Sleep(h.Slow)
			return store.Root{}, ErrUnplugged
		}
		r, err := h.Docker.Root(ctx)
		return store.Root{Driver: r.Driver, Containerd: r.Containerd}, err
	}})
	h.Mover = image.New(image.Config{
		Self: h.ID, Engine: own, Backend: library, Dir: h.dir, Room: room, Remove: own.remove,
		Peer:   func(id string) http.RoundTripper { return wire{h.W, h.ID, id} },
		From:   func(r *http.Request) string { return r.Header.Get("From") },
		Logger: slog.New(slog.DiscardHandler),
	})
	return library
}

// imageEngine is an engine in the form that package image uses.
type imageEngine struct{ *engine.Engine }

func (e imageEngine) Layers(ctx context.Context, ref string) (id string, diffIDs []string, size int64, err error) {
	id, diffIDs, size, err = e.ImageLayers(ctx, ref)
	return id, diffIDs, size, unknownImage(err)
}

func (e imageEngine) Load(ctx context.Context, archive io.Reader) error {
	return e.LoadImage(ctx, archive)
}

func (e imageEngine) Save(ctx context.Context, ref string) (io.ReadCloser, error) {
	archive, err := e.SaveImage(ctx, ref)
	return archive, unknownImage(err)
}

func (e imageEngine) List(ctx context.Context) (map[string][]string, error) {
	return e.ImageNames(ctx)
}

func (e imageEngine) remove(ctx context.Context, id string) error {
	_, err := e.RemoveImage(ctx, id, false)
	return unknownImage(err)
}

func unknownImage(err error) error {
	if err != nil && engine.IsNotFound(err) {
		return fmt.Errorf("%w: %w", image.ErrNotFound, err)
	}
	return err
}

// fakeDisk is the space that a host reports.
type fakeDisk struct {
	Root    string       // the engine's data root, a real directory
	Before  func()       // is called before each reading, unless it is nil
	Lookups atomic.Int32 // calls of DataDirs

	mu          sync.Mutex // guards what follows
	free, total int64
}

// Set sets the free and the total bytes.
func (d *fakeDisk) Set(free, total int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free, d.total = free, total
}

// DataDirs implements [disk.Source].
func (d *fakeDisk) DataDirs(context.Context) ([]disk.Dir, error) {
	d.Lookups.Add(1)
	return []disk.Dir{{Path: d.Root, HasImages: true}}, nil
}

// Space implements [disk.Source].
func (d *fakeDisk) Space(string) (disk.Space, error) {
	if d.Before != nil {
		d.Before()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return disk.Space{Free: d.free, Total: d.total}, nil
}

// Sync implements [disk.Source].
func (*fakeDisk) Sync(context.Context, string) error { return nil }

// wire carries requests from one host's mover or store of datasets to another's.
type wire struct {
	w        *World
	from, to string
}

func (c wire) RoundTrip(r *http.Request) (*http.Response, error) {
	if !(Peers{c.w}).Alive(c.to) {
		return nil, ErrUnplugged
	}
	ctx, cancel := context.WithCancel(r.Context())
	r = r.Clone(ctx)
	r.Header.Set("From", c.from)
	body, into := io.Pipe()
	a := &answer{header: http.Header{}, into: into, begun: make(chan int, 1)}
	go func() {
		if h := (Peers{c.w}).Host(c.to); strings.HasPrefix(r.URL.Path, "/rpc/dataset/") {
			h.Cfg.Datasets.Handler().ServeHTTP(a, r)
		} else {
			h.Mover.Handler().ServeHTTP(a, r)
		}
		a.WriteHeader(http.StatusOK)
		into.Close()
	}()
	select {
	case status := <-a.begun:
		length, err := strconv.ParseInt(a.header.Get("Content-Length"), 10, 64)
		if err != nil {
			length = -1
		}
		return &http.Response{
			Status: http.StatusText(status), StatusCode: status, Header: a.header, ContentLength: length,
			Body: hungUp{body, cancel}, Request: r,
		}, nil
	case <-ctx.Done():
		cancel()
		body.Close()
		return nil, ctx.Err()
	}
}

// answer is a ResponseWriter whose body is read while it is written.
type answer struct {
	header http.Header
	into   *io.PipeWriter
	once   sync.Once
	begun  chan int
}

func (a *answer) Header() http.Header { return a.header }

func (a *answer) Flush() { a.WriteHeader(http.StatusOK) }

func (a *answer) WriteHeader(status int) {
	if status >= http.StatusOK {
		a.once.Do(func() { a.begun <- status })
	}
}

func (a *answer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.into.Write(p)
}

// hungUp is the body of a response. To close it ends the request.
type hungUp struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (h hungUp) Close() error {
	h.cancel()
	return h.ReadCloser.Close()
}
