package batch

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"ddocker/cli/code"
	"ddocker/protocol/cursor"
)

// Receipt is what a whole fetch has left on this machine. A repeated fetch has nothing to do while the receipt holds, and the
// member's files have the same stamp. Its methods for taking notes may be called on nil.
type Receipt struct {
	Stamp string // see [protocol.HeaderFilesStamp]
	Got   Unpacked
	// Entries are by their paths in the member's directory.
	Entries map[string]entryState
	// Changed is their latest time of change, which no program can set. They have none each, because a new hard link renews it.
	Changed int64
	// Boot identifies the machine's start. A fetch does not wait for the disk, so a power cut can empty files and keep their times.
	Boot string
}

// entryState has only the type of a directory, in which users may keep their own files.
type entryState struct {
	Mode       fs.FileMode
	Size, Time int64  `json:",omitzero"`
	Inode      uint64 `json:",omitzero"` // the renaming of a directory changes no time of its files
}

func stateOf(info fs.FileInfo) entryState {
	if info.IsDir() {
		return entryState{Mode: fs.ModeDir}
	}
	return entryState{info.Mode(), info.Size(), info.ModTime().UnixNano(), code.Inode(info)}
}

// NewReceipt returns an empty receipt, or nil if the directory's disk does not show every change of a file.
func NewReceipt(dir *os.Root) *Receipt {
	if !code.ShowsChanges(dir.Name()) {
		return nil
	}
	return &Receipt{Entries: map[string]entryState{}, Boot: code.BootID()}
}

// note takes an entry as it was when it had been written, or before it was read.
func (r *Receipt) note(name string, info fs.FileInfo) {
	if r == nil {
		return
	}
	r.Entries[name] = stateOf(info)
	if !info.IsDir() {
		r.Changed = max(r.Changed, code.ChangeTime(info))
	}
}

// Holds reports whether all entries are as the fetch has left them in the directory of a member. R may be nil. An edit during
// the fetch has a time of change below Changed, so it is missed if it also keeps the file's size and time.
func (r *Receipt) Holds(root *os.Root, member string) bool {
	if r == nil || r.Boot == "" || r.Boot != code.BootID() || !code.ShowsChanges(root.Name()) {
		return false
	}
	at := cursor.New(root)
	defer at.Leave()

	for _, name := range slices.Sorted(maps.Keys(r.Entries)) {
		whole := path.Join(member, name)
		if _, err := at.Enter(filepath.FromSlash(path.Dir(whole)), nil); err != nil {
			return false
		}
		info, err := at.Lstat(whole)
		if err != nil || stateOf(info) != r.Entries[name] || !info.IsDir() && code.ChangeTime(info) > r.Changed {
			return false
		}
	}
	return true
}
