package tree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"ddocker/machine/files/filestest/specimen"
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		if os.Getenv("CI") != "" {
			t.Fatal("not root: the files that only root can make were not tested")
		}
		t.Skip("not root: THE FILES THAT ONLY ROOT CAN MAKE WERE NOT TESTED")
	}
}

func fingerprint(t testing.TB, dir string) []string {
	t.Helper()
	lines, err := specimen.Fingerprint(dir)
	must(t, err)
	return lines
}

func checkTree(t testing.TB, want []string, dir string) {
	t.Helper()
	if diff := specimen.Compare(want, fingerprint(t, dir)); diff != "" {
		t.Fatal(diff)
	}
}

func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// pair is a source and its target.
type pair struct {
	Source
	target Target
}

func newPair(t testing.TB) *pair {
	dir := t.TempDir()
	p := &pair{Source{Dir: dir + "/source"}, Target{Dir: dir + "/target", Index: dir + "/target.index"}}
	must(t, os.Mkdir(p.Dir, 0o755))
	return p
}

func (p *pair) at(name string) string { return filepath.Join(p.Dir, name) }

// tap records what a receiver reads and counts what it writes. It ends after limit bytes, and calls each before a read.
type tap struct {
	net.Conn
	limit   int
	each    func()
	read    []byte
	written int
}

func (c *tap) Read(p []byte) (int, error) {
	if len(c.read) >= c.limit {
		return 0, io.EOF
	}
	if c.each != nil {
		c.each()
	}
	n, err := c.Conn.Read(p[:min(len(p), c.limit-len(c.read))])
	c.read = append(c.read, p[:n]...)
	return n, err
}

func (c *tap) Write(p []byte) (int, error) {
	c.written += len(p)
	return c.Conn.Write(p)
}

// passThrough returns the bytes of files that have arrived.
func (p *pair) passThrough(c *tap) (received int64, err error) {
	here, there := net.Pipe()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer here.Close()
	sending.Go(func() { Send(there, p.Source) })
	c.Conn, p.target.Report = here, func(n int64) { received += n }
	err = Receive(context.Background(), c, p.target)
	return received, err
}

// pass copies and compares. It returns the bytes of files that have arrived, and those of the requests.
func (p *pair) pass(t testing.TB) (received int64, asked int) {
	t.Helper()
	c := &tap{limit: math.MaxInt}
	received, err := p.passThrough(c)
	must(t, err)
	checkTree(t, fingerprint(t, p.Dir), p.target.Dir)
	return received, c.written
}

// settle waits until the changes so far are of an earlier tick of the kernel's clock.
func settle(t testing.TB) {
	var now, coarse unix.Timespec
	must(t, unix.ClockGettime(unix.CLOCK_REALTIME, &now))
	for coarse.Nano() <= now.Nano() {
		must(t, unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &coarse))
	}
}

func patch(path string, data []byte, offset int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, offset)
	return errors.Join(err, f.Close())
}

func countDescriptors(t *testing.T) int {
	open, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	return len(open)
}

func TestEveryKindOfFileArrivesAndIsNotReadAgain(t *testing.T) {
	p := newPair(t)
	must(t, specimen.Build(p.Dir))
	settle(t)
	before := countDescriptors(t)
	received, _ := p.pass(t)
	if size, err := Measure(t.Context(), p.Source); err != nil || size.Bytes != received {
		t.Errorf("measured %d bytes, received %d: %v", size.Bytes, received, err)
	}
	if received, asked := p.pass(t); received != 0 || asked != window+1 {
		t.Errorf("without a change: %d bytes of requests, %d received", asked, received)
	}
	must(t, os.Remove(p.target.Index))
	if received, _ := p.pass(t); received != 0 {
		t.Errorf("without an index, %d bytes were sent again", received)
	}
	if after := countDescriptors(t); after > before {
		t.Errorf("%d descriptors are left open", after-before)
	}
}

func TestOnlyChangedBlocksTravelAlsoIfSizeAndMtimeStay(t *testing.T) {
	p := newPair(t)
	must(t, os.WriteFile(p.at("f"), noise(1, 2<<20), 0o644))
	info, err := os.Stat(p.at("f"))
	must(t, err)
	for i := range 6 {
		if i%2 == 0 { // otherwise the changes may be in the tick of the last pass
			settle(t)
		}
		p.pass(t)
		must(t, patch(p.at("f"), noise(byte(i+2), 20), 100), patch(p.at("f"), noise(byte(i+2), 20), 1<<20-10), os.Chtimes(p.at("f"), info.ModTime(), info.ModTime()))
		if received, _ := p.pass(t); received != 3*blockSize {
			t.Fatalf("received %d bytes", received)
		}
	}
}

// A write to a page that is dirty already changes no time.
func TestWritesThroughAMappingAreNotMissed(t *testing.T) {
	p := newPair(t)
	must(t, os.WriteFile(p.at("f"), noise(1, 4096), 0o644))
	f, err := os.OpenFile(p.at("f"), os.O_RDWR, 0)
	must(t, err)
	mapped, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_WRITE|unix.PROT_READ, unix.MAP_SHARED)
	must(t, err, f.Close())
	mapped[0]++
	settle(t)
	p.pass(t)
	mapped[0]++
	must(t, unix.Munmap(mapped))
	p.pass(t)
}

func TestATimeIsSettledOnlyAfterItsTick(t *testing.T) {
	now := unix.Timespec{Sec: 10, Nsec: 500}
	for when, want := range map[unix.StatxTimestamp]bool{
		{Sec: 9}: true, {Sec: 10}: false, {Sec: 10, Nsec: 499}: true, {Sec: 10, Nsec: 500}: false, {Sec: 11, Nsec: 1}: false,
	} {
		if isBefore(when, now) != want {
			t.Errorf("%v is not %v", when, want)
		}
	}
}

func TestAVeryDeepTreeArrives(t *testing.T) {
	p := newPair(t)
	root, err := os.OpenRoot(p.Dir)
	must(t, err)
	defer root.Close()
	must(t, root.MkdirAll(strings.Repeat("d/", 600), 0o755))
	p.pass(t)
	must(t, Remove(t.Context(), p.at("d")))
	p.pass(t)
}

func TestALayerKeepsWhiteoutsAndLosesWhatIsOfItsHost(t *testing.T) {
	needRoot(t)
	p := newPair(t)
	p.Layer = true
	must(t, os.Mkdir(p.at("opaque"), 0o755), unix.Setxattr(p.at("opaque"), "trusted.overlay.opaque", []byte("y"), 0),
		unix.Mknod(p.at("whiteout"), unix.S_IFCHR, 0), unix.Setxattr(p.Dir, "trusted.overlay.origin", []byte("o"), 0),
		os.WriteFile(p.at("libcuda.so.470.1.2"), []byte("a user's"), 0o644), os.Symlink("libcuda.so.470.1.2", p.at("libmine.so")),
		os.WriteFile(p.at("libcudart.so.12.2.1"), nil, 0o644))
	want := fingerprint(t, p.Dir)[1:]
	must(t, os.WriteFile(p.at("libnvidia-ml.so.535.104.05"), nil, 0o644), os.Symlink("libnvidia-ml.so.535.104.05", p.at("libnvidia-ml.so.1")))
	must(t, Copy(t.Context(), p.Source, p.target))
	if diff := specimen.Compare(want, fingerprint(t, p.target.Dir)[1:]); diff != "" {
		t.Error(diff)
	}
	if _, err := unix.Getxattr(p.target.Dir, "trusted.overlay.origin", nil); err != unix.ENODATA {
		t.Errorf("the origin has travelled: %v", err)
	}
	for name, key := range map[string]string{"opaque": "redirect", "libcudart.so.12.2.1": "metacopy"} {
		must(t, unix.Setxattr(p.at(name), "trusted.overlay."+key, nil, 0))
		_, measured := Measure(t.Context(), p.Source)
		for _, err := range []error{measured, Copy(t.Context(), p.Source, p.target)} {
			if _, ok := errors.AsType[*UnsupportedError](err); !ok || !strings.Contains(err.Error(), name) || !strings.Contains(err.Error(), key) {
				t.Errorf("%s: %v", key, err)
			}
		}
		must(t, unix.Removexattr(p.at(name), "trusted.overlay."+key))
	}
}

func TestTheMountPointsOfTheDriversOtherFilesStayBehind(t *testing.T) {
	for name, c := range map[string]struct {
		content string
		stays   bool
	}{
		"usr/bin/nvidia-smi": {"", true}, "usr/bin/nvidia-cuda-mps-server": {"", true}, "lib/firmware/nvidia/535.104.05/gsp_ga10x.bin": {"", true},
		"glvnd/egl_vendor.d/10_nvidia.json": {"", true}, "vulkan/icd.d/nvidia_icd.x86_64.json": {"", true}, "X11/xorg.conf.d/10-nvidia.conf": {"", true},
		"opt/bin/nvidia-smi": {"a user's", false}, "work/nvidia-smi": {}, "nvidia-smi": {}, "usr/bin/nvidia-mine": {}, "work/nvidia.json": {},
	} {
		for _, layer := range []bool{true, false} {
			p := newPair(t)
			p.Layer = layer
			must(t, os.MkdirAll(filepath.Dir(p.at(name)), 0o755), os.WriteFile(p.at(name), []byte(c.content), 0o644), Copy(t.Context(), p.Source, p.target))
			if _, err := os.Stat(filepath.Join(p.target.Dir, name)); (err != nil) != (c.stays && layer) {
				t.Errorf("%s, in a layer %v: %v", name, layer, err)
			}
		}
	}
}

func TestNoMountIsEntered(t *testing.T) {
	needRoot(t)
	p, other := newPair(t), t.TempDir()
	must(t, os.Mkdir(p.at("dir"), 0o755), os.WriteFile(p.at("file"), nil, 0o644), os.WriteFile(other+"/f", []byte("other"), 0o644))
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with its mounts
		err := unix.Unshare(unix.CLONE_NEWNS)
		for _, m := range []struct {
			from, at string
			flags    uintptr
		}{{"", "/", unix.MS_REC | unix.MS_PRIVATE}, {other, p.at("dir"), unix.MS_BIND}, {other + "/f", p.at("file"), unix.MS_BIND}} {
			if err == nil {
				err = unix.Mount(m.from, m.at, "", m.flags, "")
			}
		}
		if size, failed := Measure(t.Context(), p.Source); err == nil && (failed != nil || size.Bytes != 0 || size.Files != 1 || !slices.Contains(size.Mounts, "dir")) {
			err = fmt.Errorf("measured %+v: %v", size, failed)
		}
		if failed := Remove(t.Context(), p.at("dir")); err == nil && !errors.Is(failed, unix.EBUSY) {
			err = fmt.Errorf("the removal of a mount point: %v", failed)
		}
		done <- err
	}()
	must(t, <-done)
	_, err := os.Stat(other + "/f")
	must(t, err)
}

func TestATableKeepsItsValuesWhenItGrows(t *testing.T) {
	path := t.TempDir() + "/table"
	written := &table{path: path}
	for key := range uint64(3000) {
		must(t, written.put(key, 1), written.put(key, key+1))
	}
	written.close()
	read, err := openTable(path)
	must(t, err)
	defer read.close()
	for key := range uint64(3100) {
		if value, err := read.get(key); err != nil || key < 3000 && value != key+1 || key >= 3000 && value != 0 {
			t.Fatalf("key %d has %d: %v", key, value, err)
		}
	}
}

// change does something random to a tree. There are few names, so that they collide; most errors are part of the game.
func change(rng *rand.Rand, dir string) {
	root, err := os.OpenRoot(dir) // the links that it makes lead nowhere else
	if err != nil {
		return
	}
	defer root.Close()
	pick := func() string {
		name := "."
		for range 1 + rng.IntN(2) + rng.IntN(2)*rng.IntN(2) {
			name += "/" + string(rune('a'+rng.IntN(4)))
		}
		return name
	}
	name, size := pick(), rng.IntN(1<<rng.IntN(20))
	switch op := rng.IntN(16); op {
	case 0, 1:
		root.MkdirAll(name, 0o755)
	case 2:
		root.RemoveAll(name)
	case 3:
		root.Rename(name, pick())
	case 4, 5:
		for range 4 {
			root.Link(name, pick())
		}
	case 6:
		root.Symlink(pick(), name)
	case 7:
		root.Chmod(name, 0o700|os.FileMode(rng.IntN(0o100)))
	default:
		f, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			return
		}
		defer f.Close()
		offset := rng.Int64N(1 << rng.IntN(21))
		switch op {
		case 8:
			f.Truncate(offset)
		case 9:
			unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, int64(size))
		case 10:
			unix.Fsetxattr(int(f.Fd()), "user.x", []byte{byte(size)}, 0)
		case 11:
			unix.Fremovexattr(int(f.Fd()), "user.x")
		default:
			f.WriteAt(noise(byte(rng.Uint32()), size), offset)
		}
	}
}

// Passes go in place or beside a basis. Some are cut off, and during some the source changes.
func TestRandomTreesArriveAfterRandomPasses(t *testing.T) {
	seeds := uint64(6)
	fmt.Sscan(os.Getenv("DDOCKER_TREE_SEEDS"), &seeds)
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, p := rand.New(rand.NewPCG(seed, 0)), newPair(t)
			p.target.spillNames = seed%3 == 0
			p.target.Share = seed%4 != 0
			p.pass(t)
			for round := range 8 {
				p.target.Origin = fmt.Sprint(round / 3)
				var basis []string
				if rng.IntN(3) == 0 {
					basis = fingerprint(t, p.target.Dir)
					p.target.Basis, p.target.BasisIndex = p.target.Dir, p.target.Index
					p.target.Dir = fmt.Sprint(p.Dir, round)
					p.target.Index = p.target.Dir + ".index"
				}
				for range 1 + rng.IntN(3) {
					for range rng.IntN(25) {
						change(rng, p.Dir)
					}
					c := &tap{limit: math.MaxInt}
					switch rng.IntN(4) {
					case 0:
						c.limit = rng.IntN(1 << rng.IntN(20))
					case 1:
						c.each = func() { change(rng, p.Dir) }
					case 2:
						settle(t)
					}
					if _, err := p.passThrough(c); err != nil && len(c.read) < c.limit {
						t.Fatal(err)
					} else if err != nil {
						os.Remove(p.target.Index)
					}
				}
				_, err := p.passThrough(&tap{limit: math.MaxInt})
				must(t, err)
				if basis != nil {
					if diff := specimen.Compare(withoutLinks(basis), withoutLinks(fingerprint(t, p.target.Basis))); diff != "" {
						t.Fatal("the basis has changed: ", diff)
					}
					must(t, Remove(t.Context(), p.target.Basis))
					p.target.Basis = ""
				}
				checkTree(t, fingerprint(t, p.Dir), p.target.Dir)
			}
		})
	}
}

// withoutLinks removes the numbers of links from a fingerprint.
func withoutLinks(lines []string) (rest []string) {
	for _, line := range lines {
		rest = append(rest, strings.Join(slices.DeleteFunc(strings.Fields(line), func(f string) bool { return strings.HasPrefix(f, "links=") }), " "))
	}
	return rest
}

func TestMoreFilesThanOneWindowArrive(t *testing.T) {
	p := newPair(t)
	for i := range window*batch + 100 {
		must(t, os.WriteFile(p.at(fmt.Sprint(i)), fmt.Append(nil, i), 0o644))
	}
	p.pass(t)
}

// script is a connection that says some bytes and ignores what it hears.
type script struct{ io.Reader }

func (script) Write(p []byte) (int, error) { return len(p), nil }
func (script) Close() error                { return nil }

func listing(entries ...entry) (b []byte) {
	for _, e := range append([]entry{{mode: unix.S_IFDIR | 0o755}}, entries...) {
		e.uid, e.gid = uint32(os.Geteuid()), uint32(os.Getegid())
		b = appendEntry(append(b, sayEntry), &e)
	}
	return b
}

func TestInvalidNamesAreRefused(t *testing.T) {
	for _, name := range []string{"", ".", "..", "../x", "a/b", "a\x00", strings.Repeat("n", 256)} {
		said := listing(entry{name: name, mode: unix.S_IFREG})
		if err := Receive(t.Context(), script{bytes.NewReader(said)}, newPair(t).target); !errors.Is(err, errProtocol) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// Whatever the other side says, both ends return, and nothing beside the target changes.
func FuzzWire(f *testing.F) {
	p := newPair(f)
	must(f, os.Mkdir(p.at("d"), 0o755), os.WriteFile(p.at("d/f"), []byte("content"), 0o644), os.Link(p.at("d/f"), p.at("g")), os.Symlink("../source", p.at("l")))
	c := &tap{limit: math.MaxInt}
	_, err := p.passThrough(c)
	must(f, err)
	f.Add(c.read)
	f.Add(c.read[:len(c.read)/2])
	link := entry{name: "l", mode: unix.S_IFLNK | 0o777, target: "../source"}
	f.Add(listing(link, entry{name: "l", mode: unix.S_IFDIR | 0o777}, entry{name: "f", mode: unix.S_IFREG | 0o666}))
	f.Add(listing(link, entry{name: "l", mode: unix.S_IFREG | 0o666}))
	f.Add([]byte{askList, askFile, 2, 7, 0, 1, 0, 0, 0, askFile, 200, 1, askQuit})
	want := fingerprint(f, p.Dir)
	f.Fuzz(func(t *testing.T, said []byte) {
		p.target.Report = nil
		Receive(t.Context(), script{bytes.NewReader(said)}, p.target)
		Send(script{bytes.NewReader(said)}, p.Source)
		checkTree(t, want, p.Dir)
		must(t, Remove(t.Context(), p.target.Dir))
	})
}
