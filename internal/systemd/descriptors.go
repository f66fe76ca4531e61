// Package systemd takes descriptors from systemd, and leaves them in its store for the next agent.
// The sockets of a socket unit and stored descriptors arrive in one list, and differ by their names.
// Without systemd there are no descriptors, and storing does nothing.
package systemd

import (
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// first is the number of the first descriptor that systemd passes.
	first = 3
	// taken replaces the name of a descriptor that has an owner. systemd allows no tab in a name.
	taken = "\t"
	// storedPrefix begins the names in the store.
	storedPrefix = "stored-"
	// sendTimeout bounds the wait for a systemd that does not read its messages.
	sendTimeout = time.Second
)

// Protect keeps child processes from inheriting the descriptors. Call it before the first one starts.
func Protect() {
	for i := range passed() {
		syscall.CloseOnExec(first + i)
	}
}

// TakeSockets returns the sockets of the socket unit. Later calls return none. It must not run
// beside [TakeStored].
func TakeSockets() []*os.File {
	return take(func(name string) (string, bool) { return name, !strings.HasPrefix(name, storedPrefix) })
}

// TakeStored returns what an earlier agent gave to [Store], as files of that name and in any order.
// Later calls return none. The descriptors stay in the store.
func TakeStored() []*os.File {
	return take(func(name string) (string, bool) { return strings.CutPrefix(name, storedPrefix) })
}

func take(match func(passed string) (name string, ok bool)) (files []*os.File) {
	names := passed()
	for i, passed := range names {
		if name, ok := match(passed); ok && passed != taken {
			syscall.CloseOnExec(first + i)
			files = append(files, os.NewFile(uintptr(first+i), name))
			names[i] = taken
		}
	}
	if len(files) > 0 {
		os.Setenv("LISTEN_FDNAMES", strings.Join(names, ":"))
	}
	return files
}

// passed returns a name for each descriptor that this process got. It may be "".
func passed() []string {
	count, err := strconv.Atoi(os.Getenv("LISTEN_FDS"))
	if err != nil || count <= 0 || os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil
	}
	names := make([]string, count)
	copy(names, strings.Split(os.Getenv("LISTEN_FDNAMES"), ":"))
	return names
}

// Store gives systemd copies of descriptors. It keeps them until [Remove], or until the unit has
// stopped, and silently drops those beyond the unit's FileDescriptorStoreMax. The name must be short
// and have no colon: all names must fit into one environment variable, which has 128 KiB.
func Store(name string, fds ...int) error {
	return notify("FDSTORE=1\nFDPOLL=0\nFDNAME="+storedPrefix+name, syscall.UnixRights(fds...))
}

// Remove makes systemd close the descriptors of this name.
func Remove(name string) error {
	return notify("FDSTOREREMOVE=1\nFDNAME="+storedPrefix+name, nil)
}

// notify sends a message with descriptors, which go-systemd cannot do.
func notify(message string, rights []byte) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path})
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetWriteDeadline(time.Now().Add(sendTimeout))
	// WriteMsgUnix refuses connected sockets, and only those can wait for space at the receiver.
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	if late := raw.Write(func(fd uintptr) bool {
		err = syscall.Sendmsg(int(fd), []byte(message), rights, nil, 0)
		return err != syscall.EAGAIN
	}); late != nil {
		return late
	}
	return err
}
