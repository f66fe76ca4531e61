package engine

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// maxTerminals is how many terminals of a container are looked at.
const maxTerminals = 256

// LastKey returns when a program of a run last read a key from any of its terminals, whichever way the key came. The
// kernel notes that in steps of eight seconds. It is zero if there are no terminals, or the agent cannot see them.
func (*Engine) LastKey(r *Run) (at time.Time) {
	if r.root == "" {
		return at
	}
	root, err := os.OpenRoot(r.root) // links in the container lead nowhere else
	if err != nil {
		return at
	}
	defer root.Close()
	dir, err := root.OpenFile("dev/pts", os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return at
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(maxTerminals) // those that were read will do
	for _, name := range names {
		var s unix.Stat_t
		if name != "ptmx" && unix.Fstatat(int(dir.Fd()), name, &s, unix.AT_SYMLINK_NOFOLLOW) == nil && time.Unix(s.Atim.Unix()).After(at) {
			at = time.Unix(s.Atim.Unix())
		}
	}
	return at
}
