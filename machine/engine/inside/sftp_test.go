package inside

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pkg/sftp"
	"golang.org/x/sys/unix"
)

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newTestFiles returns a session on this machine's own files, which begins in an empty directory.
func newTestFiles(t testing.TB) *files {
	t.Chdir(t.TempDir())
	fds, err := os.Open("/proc/self/fd")
	must(t, err)
	same := idMap{{Count: 1 << 32}}
	f := newFiles(&thread{fds: int(fds.Fd()), account: account{ids: ids{uids: same, gids: same}}}, func() bool { return false })
	t.Cleanup(func() {
		f.closeAll()
		fds.Close()
	})
	return f
}

func connectSFTP(t *testing.T) *sftp.Client {
	f := newTestFiles(t)
	near, far := net.Pipe()
	served := make(chan error)
	go func() { served <- f.serve(far) }()
	client, err := sftp.NewClientPipe(near, near)
	must(t, err)
	t.Cleanup(func() {
		client.Close()
		<-served
	})
	return client
}

func wantContent(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s has %.40q, not %.40q: %v", file, got, want, err)
	}
}

func put(c *sftp.Client, name string, flags int, text string) error {
	file, err := c.OpenFile(name, os.O_WRONLY|os.O_CREATE|flags)
	if err != nil {
		return err
	}
	_, err = io.WriteString(file, text)
	return errors.Join(err, file.Close())
}

func TestSFTPFollowsLinksAsTheKernelDoes(t *testing.T) {
	c := connectSFTP(t)
	must(t, c.MkdirAll("runs/7"), c.Symlink("runs/7", "latest"), c.Symlink("latest/../next", "best"), c.Symlink("loop", "loop"),
		put(c, "latest/../config", 0, "right"))
	wantContent(t, "runs/config", "right")
	here, err := filepath.EvalSymlinks(os.Getenv("PWD"))
	must(t, err)
	for name, want := range map[string]string{
		"": "/", "latest": "/runs/7", "latest/..": "/runs", "latest/new/": "/runs/7/new", "best": "/runs/next",
		"new/new": "", "loop": "", "runs/config/new": "",
	} {
		if got, err := c.RealPath(name); (err != nil) != (want == "") || err == nil && got != filepath.Join(here, want) {
			t.Errorf("%q is %q: %v", name, got, err)
		}
	}
	if put(c, "best", os.O_EXCL, "") == nil || put(c, "loop", 0, "") == nil {
		t.Error("a link was followed for an exclusive open, or in a circle")
	}
	must(t, put(c, "best", 0, "model"))
	wantContent(t, "runs/next", "model")
}

func TestAnOpenFileOutlivesItsName(t *testing.T) {
	c := connectSFTP(t)
	file, err := c.Create("a")
	must(t, err)
	_, err = file.WriteAt([]byte("first"), 0)
	must(t, err, c.Rename("a", "b"), put(c, "a", 0, "another"), file.Chmod(0o400), file.Truncate(3), file.Sync())
	wantContent(t, "a", "another")
	wantContent(t, "b", "fir")
	must(t, c.Remove("b"))
	if is, err := file.Stat(); err != nil || is.Size() != 3 || is.Mode() != 0o400 {
		t.Errorf("%v, %v", is, err)
	}
}

func TestSFTPKeepsWhatAFileHas(t *testing.T) {
	c := connectSFTP(t)
	long := strings.Repeat("0123456789", 100_000)
	must(t, put(c, "log", 0, long), put(c, "log", os.O_APPEND, "end"), put(c, "new", 0, "new"), c.Link("log", "same"))
	if c.Rename("new", "log") == nil {
		t.Error("a plain rename has replaced a file")
	}
	must(t, c.PosixRename("new", "log"))
	wantContent(t, "log", "new")
	file, err := c.Open("same")
	must(t, err)
	if got, err := io.ReadAll(file); err != nil || string(got) != long+"end" {
		t.Errorf("%d bytes: %v", len(got), err)
	}
}

func TestSFTPOpensOnlySomeRegularFiles(t *testing.T) {
	c := connectSFTP(t)
	must(t, unix.Mkfifo("pipe", 0o600), c.Symlink("/dev/null", "device"), put(c, "file", 0, ""))
	for _, name := range []string{"pipe", "device"} {
		if err := put(c, name, 0, "x"); !errors.Is(err, os.ErrPermission) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i := range maxHandles + 1 {
		if _, err := c.Open("file"); (err != nil) != (i == maxHandles) {
			t.Fatalf("file %d: %v", i, err)
		}
	}
}

func TestSFTPListsALongDirectory(t *testing.T) {
	c := connectSFTP(t)
	for i := range 2*maxEntries + 1 {
		must(t, os.Symlink("nowhere", strings.Repeat("a", i+1)))
	}
	if list, err := c.ReadDir("."); err != nil || len(list) != 2*maxEntries+1 || list[0].Mode().Type() != os.ModeSymlink {
		t.Errorf("%d entries: %v", len(list), err)
	}
	f := files{users: map[uint32]string{5: "ann"}}
	line := f.formatEntry("tool", attributes{size: 12, uid: 5, gid: 6, mode: unix.S_IFREG | 0o5750, mtime: 1e9}, 2)
	if line != "-rwsr-x--T    2 ann      6              12 Sep  9  2001 tool" {
		t.Error(line)
	}
}

func TestSFTPCopiesOnTheServer(t *testing.T) {
	f := newTestFiles(t)
	long := strings.Repeat("x", 2*maxData+1)
	must(t, os.WriteFile("a", []byte(long), 0o600))
	for _, name := range []string{"a", "b", "a"} {
		f.answer(reply{}.begin(fxpOpen, 0).text(name).uint32(fxfRead|fxfWrite|fxfCreate).uint32(0), nil)
	}
	copyTo := func(handle string) bool {
		got := f.answer(reply{}.begin(fxpExtended, 0).text("copy-data").text("1").uint64(0, 0).text(handle).uint64(0), nil)
		return bytes.Equal(got, reply{}.status(0, nil))
	}
	if !copyTo("2") || copyTo("3") || copyTo("4") {
		t.Error("only another open file may be the target")
	}
	wantContent(t, "b", long)
	if f.ended = func() bool { return true }; copyTo("2") {
		t.Error("a copy outlasts its container")
	}
}

func TestAShortRequestDoesNothing(t *testing.T) {
	f := newTestFiles(t)
	must(t, os.WriteFile("a", []byte("kept"), 0o600))
	for _, whole := range []reply{
		reply{}.begin(fxpSetstat, 7).text("a").uint32(hasSize).uint64(1),
		reply{}.begin(fxpOpen, 7).text("a").uint32(fxfWrite | fxfTruncate).uint32(0),
		reply{}.begin(fxpExtended, 7).text("posix-rename@openssh.com").text("a").text("longer than eight"),
	} {
		for n := 5; n < len(whole); n++ {
			if got := f.answer(whole[:n], nil); !bytes.Equal(got, reply{}.status(7, unix.EINVAL)) {
				t.Errorf("%q: %q", whole[:n], got)
			}
		}
	}
	wantContent(t, "a", "kept")
	for _, length := range []uint32{0, maxPacket + 1} {
		if err := f.serve(bytes.NewBuffer(reply{}.uint32(length))); err != unix.EBADMSG {
			t.Errorf("a packet of %d bytes: %v", length, err)
		}
	}
}

// A panic would end the agent.
func TestEveryRequestGetsOneBoundedAnswer(t *testing.T) {
	f := newTestFiles(t)
	must(t, os.WriteFile("1", []byte("text"), 0o600))
	starts := []reply{}
	for kind := range byte(fxpSymlink + 2) {
		starts = append(starts, reply{}.begin(kind, 7))
	}
	for _, name := range extensions {
		starts = append(starts, reply{}.begin(fxpExtended, 7).text(name))
	}
	for _, start := range starts {
		for _, name := range []string{"", "1", "2", "3", "\x00", strings.Repeat("n", 5000)} {
			for _, number := range []uint64{0, 1, 1<<63 - 1, 1 << 63, 1<<64 - 1} {
				f.closeAll()
				f.opened = 0
				f.answer(reply{}.begin(fxpOpen, 0).text("1").uint32(fxfRead|fxfWrite|fxfCreate).uint32(0), nil)
				f.answer(reply{}.begin(fxpOpendir, 0).text("."), nil)
				packet := bytes.Clone(start.text(name).uint64(number, number).text("1").uint64(number, number))
				if got := f.answer(packet, nil); len(got) < 5 || len(got) > maxPacket {
					t.Errorf("%.60q: %d bytes", packet, len(got))
				}
			}
		}
	}
}

// FuzzSFTP sends each packet to a session with an open file "1" and an open directory "2".
func FuzzSFTP(f *testing.F) {
	random := rand.New(rand.NewPCG(37, 0))
	for _, whole := range []reply{
		reply{}.begin(fxpInit, 3),
		reply{}.begin(fxpOpen, 7).text("new").uint32(fxfWrite | fxfCreate).uint32(hasMode).uint32(0o600),
		reply{}.begin(fxpRead, 7).text("1").uint64(1).uint32(maxPacket),
		reply{}.begin(fxpWrite, 7).text("1").uint64(2).text("more"),
		reply{}.begin(fxpReaddir, 7).text("2"),
		reply{}.begin(fxpFsetstat, 7).text("1").uint32(hasSize|hasOwner|hasMode|hasTimes).uint64(9, 0).uint32(0o600).uint64(1),
		reply{}.begin(fxpSymlink, 7).text("file").text("link"),
		reply{}.begin(fxpExtended, 7).text("expand-path@openssh.com").text("~"),
		reply{}.begin(fxpExtended, 7).text("copy-data").text("1").uint64(0, 0).text("2").uint64(0),
		reply{}.begin(fxpExtended, 7).text("users-groups-by-id@openssh.com").text("\x00\x00\x00\x00").text("odd"),
	} {
		f.Add([]byte(whole))
		for range 8 {
			changed := bytes.Clone(whole)
			changed[random.IntN(len(changed))] = byte(random.Uint32() >> random.IntN(32))
			f.Add(changed)
		}
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		if len(packet) < 5 || len(packet) > maxPacket {
			return // serve refuses it
		}
		// The session has this machine's files, so no path may leave its directory.
		packet = []byte(strings.NewReplacer("/", "_", "..", "__").Replace(string(packet)))
		files := newTestFiles(t)
		must(t, os.WriteFile("file", []byte("text"), 0o600))
		files.answer(reply{}.begin(fxpOpen, 0).text("file").uint32(fxfRead|fxfWrite).uint32(0), nil)
		files.answer(reply{}.begin(fxpOpendir, 0).text("."), nil)
		got := files.answer(packet, nil)
		if len(got) < 5 || len(got) > maxPacket || packet[0] != fxpInit && !bytes.Equal(got[1:5], packet[1:5]) {
			t.Errorf("%.60q gets %d bytes: %.60q", packet, len(got), got)
		}
	})
}
