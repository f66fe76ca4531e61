package names

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// holdTimeout is how long a process is held at most.
	holdTimeout = 3 * time.Second
	// maxHeld is how many processes of one container are held at once. More go on at once.
	maxHeld = 256
)

// gate holds processes that open the resolv.conf of a client until their namespace is served. Its
// descriptor is never stored: when it closes, the kernel lets all processes go on.
type gate struct {
	timeout time.Duration

	mu      sync.Mutex
	events  *os.File // of fanotify; nil while nothing is marked
	clients map[fileID]*client
	marks   map[*client]mark
}

type fileID struct{ device, inode uint64 }

func idOf(stat *unix.Stat_t) fileID { return fileID{uint64(stat.Dev), stat.Ino} }

type mark struct {
	path string
	file fileID
}

func openFanotify() (*os.File, error) {
	// Without O_NONBLOCK, one container's lease on its file would hold the gate for all.
	fd, err := unix.FanotifyInit(unix.FAN_CLASS_CONTENT|unix.FAN_CLOEXEC|unix.FAN_NONBLOCK|unix.FAN_UNLIMITED_MARKS,
		unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK|unix.O_LARGEFILE)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "fanotify"), nil
}

func changeMark(events *os.File, action uint, path string) error {
	return control(events, func(fd int) error {
		return unix.FanotifyMark(fd, action|unix.FAN_MARK_DONT_FOLLOW, unix.FAN_OPEN_PERM, unix.AT_FDCWD, path)
	})
}

// ensureFile creates an empty resolv.conf with the engine's mode, but never its directory. At each
// start the engine fills the same file, notes its hash and sets its owner.
func ensureFile(path string) error {
	const mode = 0o644
	err := unix.Mknod(path, unix.S_IFREG|mode, 0)
	if err == nil {
		err = unix.Chmod(path, mode) // whatever the umask
	}
	if err != nil && err != unix.EEXIST {
		return fmt.Errorf("create %s: %w", path, err)
	}
	return nil
}

func identifyFile(path string) (fileID, error) {
	var stat unix.Stat_t
	if err := unix.Lstat(path, &stat); err != nil {
		return fileID{}, err
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFREG {
		return fileID{}, errors.New("it is no regular file")
	}
	return idOf(&stat), nil
}

// add marks the resolv.conf of a client.
func (g *gate) add(c *client, path string) error {
	g.mu.Lock()
	_, wasMarked := g.marks[c]
	g.mu.Unlock()

	// A marked file goes only when the engine removes the container. A new file in its directory would make that removal fail.
	if !wasMarked {
		if err := ensureFile(path); err != nil {
			return err
		}
	}
	file, err := identifyFile(path)
	if err != nil {
		return fmt.Errorf("find %s: %w", path, err)
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.events == nil {
		if g.events, err = openFanotify(); err != nil {
			return fmt.Errorf("start fanotify: %w", err)
		}
		g.clients, g.marks = map[fileID]*client{}, map[*client]mark{}
		go g.watch(g.events)
	}
	if err := changeMark(g.events, unix.FAN_MARK_ADD, path); err != nil {
		return fmt.Errorf("watch %s: %w", path, err)
	}
	if old := g.marks[c].file; g.clients[old] == c {
		delete(g.clients, old)
	}
	g.clients[file], g.marks[c] = c, mark{path, file}
	return nil
}

// remove takes the mark of a client away.
func (g *gate) remove(c *client) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.marks[c]; g.clients[m.file] == c { // a removed file's inode may be another client's by now
		changeMark(g.events, unix.FAN_MARK_REMOVE, m.path) // a removed file has no mark
		delete(g.clients, m.file)
	}
	delete(g.marks, c)
	if len(g.marks) == 0 && g.events != nil {
		g.events.Close()
		g.events = nil
	}
}

// watch handles events until their descriptor is closed.
func (g *gate) watch(events *os.File) {
	raw, err := events.SyscallConn()
	if err != nil {
		return
	}
	host := inodeOf(os.Getpid())
	buffer := make([]byte, 32*unix.FAN_EVENT_METADATA_LEN)
	for {
		var n int
		if raw.Read(func(fd uintptr) bool {
			// An error may be that of one event, even EAGAIN. The kernel has answered that one.
			n, _ = unix.Read(int(fd), buffer)
			return n > 0 || hasEvents(fd)
		}) != nil {
			return
		}
		for rest := buffer[:max(n, 0)]; len(rest) > 0; {
			var event unix.FanotifyEventMetadata
			binary.Decode(rest, binary.NativeEndian, &event) // the kernel writes whole events
			rest = rest[event.Event_len:]
			if event.Fd != unix.FAN_NOFD {
				g.handle(events, event, host)
			}
		}
	}
}

func hasEvents(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return n > 0 || err == unix.EINTR
}

// handle lets a process go on, at once unless it may be the first in a new namespace. It does not wait.
func (g *gate) handle(events *os.File, event unix.FanotifyEventMetadata, host uint64) {
	allow := sync.OnceFunc(func() {
		response, _ := binary.Append(nil, binary.NativeEndian, unix.FanotifyResponse{Fd: event.Fd, Response: unix.FAN_ALLOW})
		control(events, func(fd int) error { // it fails if the process or the gate has ended
			_, err := unix.Write(fd, response)
			return err
		})
		unix.Close(int(event.Fd))
	})
	var stat unix.Stat_t
	unix.Fstat(int(event.Fd), &stat) // after an error no client matches
	g.mu.Lock()
	c := g.clients[idOf(&stat)]
	g.mu.Unlock()
	if ns := inodeOf(int(event.Pid)); c == nil || ns == 0 || ns == host || ns == c.served.Load() {
		allow()
		return
	}
	select {
	case c.held <- struct{}{}:
	default:
		allow()
		return
	}
	go func() {
		late := time.AfterFunc(g.timeout, allow)
		c.admit(int(event.Pid))
		late.Stop()
		allow()
		<-c.held
	}()
}
