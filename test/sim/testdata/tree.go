package tree

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// realEra is a Unix time after every virtual time and before every real one.
const realEra = 1_600_000_000

// serials numbers the files in the order in which they are first seen.
var serials = struct {
	sync.Mutex
	of map[Identity]uint64
}{of: map[Identity]uint64{}}

// replayStatx is unix.Statx without what differs from run to run. A file with a real time has changed since the last
// look, and gets the present virtual time. So times still show every change of content.
func replayStatx(dir int, name string, flags, mask int, s *unix.Statx_t) error {
	if err := unix.Statx(dir, name, flags, mask, s); err != nil {
		return err
	}
	if s.Mtime.Sec > realEra {
		now := unix.NsecToTimespec(time.Now().UnixNano())
		path, follow := name, unix.AT_SYMLINK_NOFOLLOW
		if name == "" {
			path, follow = pathOf(dir), 0
		}
		if err := unix.UtimesNanoAt(dir, path, []unix.Timespec{{Nsec: unix.UTIME_OMIT}, now}, follow); err != nil {
			return err
		}
		s.Mtime = unix.StatxTimestamp{Sec: now.Sec, Nsec: uint32(now.Nsec)}
	}
	id := Identity{unix.Mkdev(s.Dev_major, s.Dev_minor), s.Ino, s.Btime.Sec*1e9 + int64(s.Btime.Nsec)}
	serials.Lock()
	defer serials.Unlock()
	if serials.of[id] == 0 {
		serials.of[id] = uint64(len(serials.of) + 1)
	}
	s.Dev_major, s.Dev_minor, s.Ino, s.Btime, s.Ctime = 0, 1, serials.of[id], unix.StatxTimestamp{}, s.Mtime
	return nil
}

// replayClock is unix.ClockGettime in virtual time.
func replayClock(_ int32, now *unix.Timespec) error {
	*now = unix.NsecToTimespec(time.Now().UnixNano())
	return nil
}
