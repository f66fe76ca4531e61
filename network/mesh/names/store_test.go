package names

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ddocker/internal/systemd"

	"golang.org/x/sys/unix"
)

func TestMain(m *testing.M) {
	if os.Getenv("DDOCKER_TEST_NEXT_AGENT") == "" {
		os.Exit(m.Run())
	}
	New(Config{}) // of an agent that fails before it runs
	// The next agent's engine is down. Each line of the input has the clients of a table.
	s := newTestServer(func(context.Context, string) (Container, error) { return Container{}, errors.New("down") })
	for _, socket := range append(systemd.TakeSockets(), systemd.TakeSockets()...) {
		fmt.Print(socket.Name())
	}
	fmt.Println()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		s.Set(context.Background(), tableOf(strings.Fields(lines.Text())...))
		fmt.Println()
	}
	s.Close()
}

// store is a fake of systemd's.
type store struct {
	t     *testing.T
	conn  *net.UnixConn
	files []*os.File
}

func newStore(t *testing.T) *store {
	path := fmt.Sprintf("@ddocker-names-test-%d", os.Getpid())
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path})
	must(t, err)
	t.Setenv("NOTIFY_SOCKET", path)
	s := &store{t: t, conn: conn}
	t.Cleanup(func() {
		conn.Close()
		s.remove(func(*os.File) bool { return true })
	})
	return s
}

func (s *store) remove(match func(*os.File) bool) {
	s.files = slices.DeleteFunc(s.files, func(f *os.File) bool { return match(f) && f.Close() == nil })
}

// expect handles the messages that have arrived, and checks how many descriptors are stored then.
func (s *store) expect(want int) {
	s.t.Helper()
	text, rights := make([]byte, 512), make([]byte, 512)
	for control(s.conn, func(fd int) error {
		n, rightsSize, _, _, err := unix.Recvmsg(fd, text, rights, unix.MSG_CMSG_CLOEXEC)
		if err != nil {
			return err
		}
		command, name, _ := strings.Cut(string(text[:n]), "\nFDNAME=")
		if command == "FDSTOREREMOVE=1" {
			s.remove(func(f *os.File) bool { return f.Name() == name })
		} else if strings.HasPrefix(command, "FDSTORE=1\n") {
			messages, _ := unix.ParseSocketControlMessage(rights[:rightsSize])
			fds, _ := unix.ParseUnixRights(&messages[0])
			for _, fd := range fds {
				s.files = slices.Insert(s.files, 0, os.NewFile(uintptr(fd), name))
			}
		}
		return nil
	}) == nil {
	}
	if len(s.files) != want {
		s.t.Fatalf("%d descriptors are stored, want %d", len(s.files), want)
	}
}

type nextAgent struct {
	*exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

// startAgent starts a process with a socket of the socket unit, and with the stored descriptors.
func (s *store) startAgent() nextAgent {
	a := nextAgent{Cmd: exec.Command("sh", "-c", `LISTEN_PID=$$ exec "$0"`, os.Args[0])}
	unit, err := newSocket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	must(s.t, err)
	defer unit.Close()
	names := "ddocker.socket"
	for _, file := range s.files {
		names += ":" + file.Name()
	}
	a.ExtraFiles = append([]*os.File{unit}, s.files...)
	a.Env = append(os.Environ(), "DDOCKER_TEST_NEXT_AGENT=1", "LISTEN_FDNAMES="+names, "LISTEN_FDS="+strconv.Itoa(len(a.ExtraFiles)))
	a.in, _ = a.StdinPipe()
	out, _ := a.StdoutPipe()
	a.out, a.Stderr = bufio.NewReader(out), os.Stderr
	must(s.t, a.Start())
	s.t.Cleanup(a.kill)
	if got, _ := a.out.ReadString('\n'); got != "ddocker.socket\n" {
		s.t.Fatalf("the sockets of the unit are %q", got)
	}
	return a
}

func (a nextAgent) set(id string) {
	fmt.Fprintln(a.in, id)
	a.out.ReadString('\n')
}

func (a nextAgent) kill() {
	a.Process.Kill()
	a.Wait()
}

func TestQueriesWaitForTheNextAgent(t *testing.T) {
	w := newWorld(t)
	store := newStore(t)
	ids := []string{w.create(), w.create(), w.create(), w.create()}
	stays, leaves, ends, partial := w.start(ids[0]), w.start(ids[1]), w.start(ids[2]), w.start(ids[3])
	w.set(ids...)
	store.expect(12)
	ends.end()
	w.Notice(t.Context(), ids[2])
	store.expect(9)
	must(t, w.Close())
	store.expect(9)
	// A full store has taken only a part of one set.
	last := store.files[slices.IndexFunc(store.files, func(f *os.File) bool { return strings.Contains(f.Name(), shortID(ids[3])) })]
	store.remove(func(f *os.File) bool { return f == last })

	for range 2 {
		udp, tcp, outside := stays.dial("udp"), stays.dial("tcp"), stays.dial("udp")
		send(t, udp, "db")
		send(t, tcp, "db")
		send(t, outside, "outside")
		next := store.startAgent()
		next.set(ids[0])
		receive(t, udp, remote)
		receive(t, tcp, remote)
		receive(t, outside, fromEngine)
		leaves.expect("db", fromEngine)
		store.expect(3)
		partial.expect("db", fromEngine)
		next.kill()
	}

	failing := store.startAgent()
	failing.in.Close()
	must(t, failing.Wait())
	stays.expect("db", fromEngine)
	store.expect(0)
}
