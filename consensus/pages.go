package consensus

import (
	"encoding/binary"
	"fmt"
	"os"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// checkPages makes sure that the pages of a bolt file form a tree. Bolt follows a damaged page that
// leads back to itself until the memory is full. A position beyond the file panics: see openBolt.
func checkPages(tx *bbolt.Tx) error {
	f, err := os.Open(tx.DB().Path())
	if err != nil {
		return err
	}
	defer f.Close()
	file, err := unix.Mmap(int(f.Fd()), 0, int(tx.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer unix.Munmap(file)
	const header, element, branch, leaf, isBucket = 16, 16, 1, 2, 1 // sizes and flags of bolt's format
	order, seen := binary.NativeEndian, map[uint64]bool{}
	for next := []uint64{uint64(tx.Cursor().Bucket().Root())}; len(next) > 0; next = next[1:] {
		id := next[0]
		page := file[id*uint64(tx.DB().Info().PageSize):]
		kind, count := order.Uint16(page[8:]), int(order.Uint16(page[10:]))
		if seen[id] || kind != leaf && (kind != branch || count == 0) {
			return fmt.Errorf("%w: page %d is out of place", errDamage, id)
		}
		seen[id] = true
		for i := range count {
			switch e := page[header+i*element:]; {
			case kind == branch:
				next = append(next, order.Uint64(e[8:]))
			case order.Uint32(e)&isBucket != 0:
				bucket := e[order.Uint32(e[4:]):][order.Uint32(e[8:]):] // behind its key
				if root := order.Uint64(bucket); root != 0 {
					next = append(next, root)
				} else if order.Uint16(bucket[header+8:]) != leaf { // a small bucket contains its only page
					return fmt.Errorf("%w: a bucket on page %d has no contents", errDamage, id)
				}
			}
		}
	}
	return nil
}
