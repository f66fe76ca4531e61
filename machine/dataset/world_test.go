package dataset

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"ddocker/machine/disk"
	"ddocker/machine/files"
	"ddocker/protocol/filestream"
	"ddocker/test/vnet"
)

// linkRate is the bytes that a host sends in a second.
const linkRate = 1 << 20

type world struct {
	*testing.T
	net   *vnet.Net
	hosts byte
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(&world{T: t, net: vnet.New(1)}) })
}

func (w *world) must(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func (w *world) mustFail(err, kind error, words string) {
	if w.Helper(); err == nil || kind != nil && !isAny(err, kind) || !strings.Contains(err.Error(), words) {
		w.Fatalf("got %v, want %v with %q", err, kind, words)
	}
}

type host struct {
	*world
	*Store
	files.Disks
	id, data             string
	machine              *vnet.Host
	link                 chan struct{}
	sent, usable, inodes atomic.Int64
}

func (h *host) DataDirs(context.Context) ([]disk.Dir, error) { return []disk.Dir{{Path: h.data}}, nil }
func (h *host) Sync(context.Context, string) error           { return nil }

func (h *host) Space(string) (disk.Space, error) { // with totals so small that nothing is reserved
	return disk.Space{Free: h.usable.Load(), Total: 1, FreeFiles: h.inodes.Load(), TotalFiles: 1}, nil
}

type slowWriter struct {
	http.ResponseWriter
	host *host
}

func (s slowWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s slowWriter) Write(p []byte) (int, error) {
	s.host.link <- struct{}{}
	time.Sleep(time.Duration(len(p)) * time.Second / linkRate)
	<-s.host.link
	s.host.sent.Add(int64(len(p)))
	return s.ResponseWriter.Write(p)
}

func (w *world) addHost() *host {
	w.hosts++
	h := &host{world: w, id: net.IPv4(10, 0, 0, w.hosts).String(), data: w.TempDir(), link: make(chan struct{}, 1)}
	h.machine = w.net.Boot(h.id)
	h.usable.Store(1 << 40)
	h.inodes.Store(1 << 40)
	h.Store = New(Config{
		Self: h.id, Name: h.id, Disks: h, Logger: slog.New(slog.DiscardHandler),
		Room: disk.NewRoom(disk.NewMonitor(h), func() disk.Rule { return disk.Rule{} }),
		Peer: func(node string) http.RoundTripper {
			return &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
				return h.machine.Dial(w.Context(), node+":80")
			}}
		},
	})
	listener, err := h.machine.Listen(":80")
	w.must(err)
	handler := h.Handler()
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(slowWriter{w, h}, r) }))
	w.Cleanup(func() {
		w.net.Kill(h.machine)
		time.Sleep(time.Minute)
	})
	return h
}

// contents has files by path. "/" is an empty directory, "->" begins a link, and "#!" an executable.
type contents map[string]string

func noise(seed byte, size int) string {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return string(data)
}

func (w *world) makeSource(has contents) string {
	dir := w.TempDir()
	for name, text := range has {
		path := filepath.Join(dir, name)
		w.must(os.MkdirAll(filepath.Dir(path), 0o700))
		switch {
		case text == "/":
			w.must(os.Mkdir(path, 0o700))
		case strings.HasPrefix(text, "->"):
			w.must(os.Symlink(text[2:], path))
		case strings.HasPrefix(text, "#!"):
			w.must(os.WriteFile(path, []byte(text), 0o700|fs.ModeSetuid))
		default:
			w.must(os.WriteFile(path, []byte(text), 0o600))
		}
	}

	// Equal contents make equal versions, and have the time of makeArchive's members.
	w.must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		w.setTime(path, time.Unix(0, 0))
		return err
	}))
	return dir
}

// setTime does not follow a link.
func (w *world) setTime(path string, to time.Time) {
	at := unix.NsecToTimespec(to.UnixNano())
	w.must(unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
}

func (h *host) openDraft() *Draft {
	d, err := h.OpenDraft(h.Context(), "data", "user")
	h.must(err)
	return d
}

// upload breaks off after limit bytes.
func (h *host) upload(id string, has contents, limit int64) (v Version, sent int64, err error) {
	return h.uploadDirectory(id, h.makeSource(has), limit, nil)
}

// uploadDirectory adds the files to a base, unless that is nil.
func (h *host) uploadDirectory(id, dir string, limit int64, base *Version) (v Version, sent int64, err error) {
	ctx, d := h.Context(), h.openDraft()
	defer d.Close()
	source, err := filestream.Scan(ctx, dir, filestream.Options{})
	h.must(err)
	var known, stream bytes.Buffer
	h.must(d.WriteKnown(ctx, &known))
	h.must(filestream.Send(ctx, &stream, source, &known, func(p filestream.Progress) { sent = p.Sent }))
	err = d.Receive(ctx, io.LimitReader(&stream, limit))
	if err == nil && base != nil {
		err = d.Extend(ctx, *base)
	}
	if err == nil {
		v, err = d.Commit(ctx, id)
	}
	return v, sent, err
}

func (h *host) create(id string, has contents) (v Version, sent int64) {
	h.Helper()
	v, sent, err := h.upload(id, has, 1<<40)
	h.must(err)
	h.mustHave(v, has)
	return v, sent
}

func (h *host) fetch(v Version, from ...*host) error {
	f := Fetch{Version: v}
	for _, other := range from {
		f.From = append(f.From, other.id)
	}
	return h.Fetch(h.Context(), f)
}

func (h *host) path(v Version, name string) string {
	return filepath.Join(h.data, dirRoot, dirVersions, v.ID, "files", name)
}

func (h *host) stat(v Version, name string) fs.FileInfo {
	info, err := os.Lstat(h.path(v, name))
	h.must(err)
	return info
}

// rot changes a file, but not its size or time.
func (h *host) rot(v Version, name string) {
	info := h.stat(v, name)
	h.must(os.WriteFile(h.path(v, name), make([]byte, info.Size()), 0))
	h.must(os.Chtimes(h.path(v, name), time.Time{}, info.ModTime()))
}

func (h *host) glob(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(h.data, dirRoot, pattern))
	return paths
}

func (h *host) mustHave(v Version, want contents) {
	h.Helper()
	dir, err := h.Dir(h.Context(), v.ID)
	h.must(err)
	got := contents{}
	h.must(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		h.must(err)
		name, _ := filepath.Rel(dir, path)
		delete(got, filepath.Dir(name))
		text, _ := os.ReadFile(path)
		mode := fs.FileMode(0o644)
		switch target, _ := os.Readlink(path); {
		case target != "":
			text, mode = []byte("->"+target), fs.ModeSymlink|0o777
		case info.IsDir():
			text, mode = []byte("/"), fs.ModeDir|0o755
		case bytes.HasPrefix(text, []byte("#!")):
			mode = 0o755
		}
		if got[name] = string(text); info.Mode() != mode {
			h.Errorf("%q has mode %v", name, info.Mode())
		}
		return nil
	}))
	if !maps.Equal(got, want) {
		h.Fatalf("%s has %.20q, want %.20q", h.id, got, want)
	}
	h.must(h.Check(h.Context(), v))
}

func sample() contents {
	return contents{
		"a/b": "inner", "a.txt": "after a/b", "empty": "", "void": "/", "run": "#!sh", "odd \n\xff\\": "bytes",
		"blobs/1": "weights", "snapshots/x/model": "->../../blobs/1", "latest": "->snapshots/x", "dangling": "->a/none",
	}
}
