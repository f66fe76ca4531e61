package tree

import (
	"bufio"
	"context"
	"errors"
	"hash/maphash"
	"io"
	"net"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Target is a tree that is written. Nothing else may write to it meanwhile.
type Target struct {
	// Dir is its root. It is made if it is missing.
	Dir string
	// Index is the file that tells the next pass which files it need not compare. The caller removes it unless the last
	// pass was complete and has reached the disk. While a pass runs, it has more files whose names begin like this one.
	Index string
	// Origin names the source. What the index says of another one does not count.
	Origin string
	// Basis, unless it is empty, is an earlier copy on the same file system, which stays as it is. Unchanged files become
	// hard links to its files. BasisIndex is its index.
	Basis, BasisIndex string
	// Share keeps such a link also if only a comparison shows that the file is unchanged. Index must be on Dir's file system.
	Share bool
	// CheckSpace is called before the first write and after every few megabytes, with the space taken since the last call. Its
	// error ends the pass. Report is called with the number of bytes of files that have just arrived. Both may be nil.
	CheckSpace func(ctx context.Context, bytes, files int64) error
	Report     func(bytes int64)
	// Outcome, unless it is nil, gets what a successful pass has seen.
	Outcome *Outcome

	spillNames bool // for tests: as if the memory for names were full
}

// Receive makes a target equal to the source of the [Send] at the other end of a connection. It syncs nothing. If it
// fails, it closes the connection, and a later pass uses what has arrived.
func Receive(ctx context.Context, conn io.ReadWriteCloser, target Target) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &receiver{
		Target: target, ctx: ctx, in: decoder{in: bufio.NewReaderSize(conn, 32<<10)}, buf: make([]byte, chunkSize),
		requests: make(chan request, window+1), filling: map[uint64]*want{},
		claimed: &table{path: target.Index + ".claimed"}, detached: map[uint64]bool{},
		links: newLinks(target.Index + ".links"), seed: maphash.MakeSeed(), manyNames: &table{path: target.Index + ".names"},
	}
	defer r.close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	var asking sync.WaitGroup
	asking.Go(func() { sendRequests(ctx, conn, r.requests) })
	if err = r.receive(); err == nil {
		if stop(); target.Outcome != nil {
			*target.Outcome = r.outcome
		}
	} else if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel()
	asking.Wait()
	return err
}

// Copy makes a target equal to a source on this machine.
func Copy(ctx context.Context, source Source, target Target) error {
	here, there := net.Pipe()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer here.Close()
	sending.Go(func() { Send(there, source) }) // the receiver gets its error
	return Receive(ctx, here, target)
}

type receiver struct {
	Target
	ctx   context.Context
	in    decoder
	buf   []byte
	stack []*directory
	links *links

	outcome Outcome

	oldIndex, index *table // the stamp of each file, by its inode number here; one table unless there is a basis

	listed   uint64 // records so far
	requests chan request
	wants    []*want          // that have no answer yet, in the order of their requests
	unasked  int              // how many of the last ones are in no request yet
	filling  map[uint64]*want // by their inode numbers

	hasChecked                     bool  // the space, at least once
	uncheckedBytes, uncheckedFiles int64 // written since then

	claimed  *table          // inode numbers: see claim
	detached map[uint64]bool // the former inode numbers of detached copies

	seed          maphash.Seed
	namesInMemory int
	manyNames     *table // the names that have found no space in memory
}

// directory is a directory of the target whose files are being listed.
type directory struct {
	name      string
	fd, basis int
	mtime     unix.StatxTimestamp
	number    uint64          // of its record
	listed    map[uint64]bool // the hashes of its files' names; nil if it is new, and so has no others
	place     int64           // see links; 0 until it is needed
}

const (
	maxNamesInMemory = 32 << 10
	spaceStep        = 2 << 20 // bytes
	// FileSpace is the number of bytes that a file is assumed to take beyond its content.
	FileSpace = 4 << 10
	// maxBorrowed is the most names of a file that is shared with the basis. It has twice as many then, and ext4 allows 65,000.
	maxBorrowed = 30_000
)

func (r *receiver) close() {
	for _, d := range r.stack {
		closeAll(d.fd, d.basis)
	}
	for _, w := range r.wants {
		w.close()
	}
	r.links.close()
	r.manyNames.discard()
	r.claimed.discard()
	r.index.close()
	r.oldIndex.close()
}

func (r *receiver) receive() (err error) {
	if r.index, err = openTable(r.Index); err != nil {
		return err
	}
	if r.oldIndex = r.index; r.Basis != "" {
		if r.oldIndex, err = openTable(r.BasisIndex); err != nil {
			return err
		}
	}
	for range window {
		r.ask(askList)
	}
	for r.ctx.Err() == nil {
		kind := r.in.record()
		switch listing := len(r.stack) > 0; {
		case kind == sayEntry && (listing || r.listed == 0):
			err = r.takeEntry()
		case kind == sayUp && listing:
			err = r.explain("", r.leave())
		case kind == sayHead && len(r.wants) > r.unasked:
			err = r.fill(r.wants[0])
		case kind == sayBye && !listing && r.listed > 0 && len(r.wants) == 0:
			return nil
		default:
			r.in.require(false, "an unexpected record")
			err = r.in.err
		}
		if err != nil {
			return err
		}
		if kind == sayHead {
			continue
		}
		if r.listed++; len(r.stack) == 0 {
			r.ask(askQuit)
		} else if r.listed%batch == 0 {
			r.ask(askList)
		}
	}
	return r.ctx.Err()
}

// ask requests the files that are wanted of the last batch, and then something else.
func (r *receiver) ask(then byte) {
	wants := append([]*want(nil), r.wants[len(r.wants)-r.unasked:]...)
	r.unasked = 0
	select {
	case r.requests <- request{wants, then}:
	case <-r.ctx.Done():
	}
}

func (r *receiver) explain(name string, err error) error {
	if err == nil {
		return nil
	}
	var names []string
	for _, d := range r.stack {
		names = append(names, d.name)
	}
	return explain("write", append(names, name), err)
}

// takeSpace is called before bytes are written.
func (r *receiver) takeSpace(bytes int64) error {
	r.uncheckedBytes += bytes
	isDue := !r.hasChecked || r.uncheckedBytes >= spaceStep
	if !isDue || r.CheckSpace == nil {
		return nil
	}

	err := r.CheckSpace(r.ctx, r.uncheckedBytes, r.uncheckedFiles)
	r.hasChecked, r.uncheckedBytes, r.uncheckedFiles = true, 0, 0
	return err
}

// takeInode is called before a file or directory is made.
func (r *receiver) takeInode() error {
	r.uncheckedFiles++
	return r.takeSpace(FileSpace)
}

func (r *receiver) takeEntry() error {
	e, isRoot := r.in.entry(), len(r.stack) == 0
	r.in.require(isRoot == (e.name == "") && (!isRoot || e.is(unix.S_IFDIR)), "a misplaced root")
	r.in.require(len(r.stack) <= maxDepth+1 && len(r.wants) <= window*batch, "more than was asked for")
	if r.in.err != nil {
		return r.in.err
	}
	if r.outcome.noteEntry(e, r.buf); isRoot {
		return r.enterRoot(e)
	}
	return r.explain(e.name, r.put(r.stack[len(r.stack)-1], e))
}

func (r *receiver) enterRoot(e *entry) (err error) {
	d := &directory{fd: none, basis: none, mtime: e.mtime, place: inRoot}
	r.stack = append(r.stack, d)
	if err := os.Mkdir(r.Dir, 0o700); errors.Is(err, os.ErrExist) {
		d.listed = map[uint64]bool{}
	} else if err != nil {
		return err
	}
	if d.fd, err = unix.Open(r.Dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err != nil {
		return &os.PathError{Op: "open", Path: r.Dir, Err: err}
	}
	if r.Basis != "" {
		d.basis, _ = openDir(unix.AT_FDCWD, r.Basis) // without it, the files are sent
	}
	return r.explain("", setAttributes(d.fd, e, r.buf))
}

// put makes a name in a directory what the source has there, but for the content of a regular file, which it asks for.
func (r *receiver) put(d *directory, e *entry) error {
	if err := r.noteName(d, e.name); err != nil {
		return err
	}
	has, err := lookUp(d.fd, e.name)
	if err != nil {
		return err
	}
	if has != nil && !has.is(e.mode&unix.S_IFMT) {
		if has, err = nil, removeAt(r.ctx, d.fd, e.name, r.buf); err != nil {
			return err
		}
	}
	if e.is(unix.S_IFDIR) {
		return r.enter(d, e, has == nil)
	}
	if e.links > 1 {
		if first, err := r.links.find(e.id); err != nil {
			return err
		} else if first != nil {
			return r.putLink(d, e.name, has, first)
		}
	}
	if has == nil && d.basis != none && e.links <= maxBorrowed {
		if has, err = borrow(d, e); err != nil {
			return err
		}
	}
	inode, err := r.putFile(d, e, has)
	if err == nil && e.links > 1 {
		err = r.links.remember(r.stack, e, inode)
	}
	return err
}

// lookUp returns a file of a directory, or nil.
func lookUp(dir int, name string) (*entry, error) {
	e, err := statAt(dir, name)
	if err == unix.ENOENT {
		return nil, nil
	}
	return &e, err
}

// borrow links the basis' file of the same name and type into a directory, and returns it, or nil.
func borrow(d *directory, e *entry) (*entry, error) {
	has, err := lookUp(d.basis, e.name)
	if err != nil || has == nil || !has.is(e.mode&unix.S_IFMT) || has.links > maxBorrowed {
		return nil, err
	}
	has.links++
	return has, unix.Linkat(d.basis, e.name, d.fd, e.name, 0)
}

func (r *receiver) putLink(d *directory, name string, has *entry, first *place) error {
	if w := r.filling[first.inode]; w != nil && w.isShared() {
		if err := w.addName(d, name); err != nil {
			return err
		}
	}
	if has != nil {
		if has.id.Inode == first.inode && !r.detached[first.inode] {
			return nil
		}
		if err := unix.Unlinkat(d.fd, name, 0); err != nil {
			return err
		}
	}
	return r.links.link(r.stack[0].fd, first, d.fd, name)
}

// putFile returns the inode number of the copy.
func (r *receiver) putFile(d *directory, e, has *entry) (inode uint64, err error) {
	if has != nil && r.filling[has.id.Inode] == nil {
		stamp := r.stamp(e, has)
		if old, err := r.oldIndex.get(has.id.Inode); err != nil || old == stamp && (e.links == 1 || r.claim(has)) {
			if err == nil && r.index != r.oldIndex {
				err = r.index.put(has.id.Inode, stamp)
			}
			return has.id.Inode, err
		}
	}
	if err := r.takeInode(); err != nil {
		return 0, err
	}
	if e.is(unix.S_IFREG) {
		return r.wantFile(d, e, has)
	}
	if has != nil {
		if err := unix.Unlinkat(d.fd, e.name, 0); err != nil {
			return 0, err
		}
	}
	if e.is(unix.S_IFLNK) {
		err = unix.Symlinkat(e.target, d.fd, e.name)
	} else {
		err = unix.Mknodat(d.fd, e.name, e.mode&unix.S_IFMT|0o600, int(e.device))
	}
	if err != nil {
		return 0, err
	}
	fd, err := openPath(d.fd, e.name)
	if err != nil {
		return 0, err
	}
	defer closeAll(fd)
	return r.finish(fd, e, true)
}

func (r *receiver) enter(parent *directory, e *entry, isNew bool) (err error) {
	d := &directory{name: e.name, basis: none, mtime: e.mtime, number: r.listed}
	if !isNew {
		d.listed = map[uint64]bool{}
	} else if err = r.takeInode(); err == nil {
		err = unix.Mkdirat(parent.fd, e.name, 0o700)
	}
	if err != nil {
		return err
	}
	if d.fd, err = openDir(parent.fd, e.name); err != nil {
		return err
	}
	if err := setAttributes(d.fd, e, r.buf); err != nil {
		closeAll(d.fd)
		return err
	}
	if parent.basis != none {
		d.basis, _ = openDir(parent.basis, e.name) // without it, the files are sent
	}
	r.stack = append(r.stack, d)
	return nil
}

// leave removes the files of the present directory that the source has not listed, and sets its time.
func (r *receiver) leave() error {
	d := r.stack[len(r.stack)-1]
	if d.listed != nil {
		err := sweep(r.ctx, d.fd, r.buf, func(name string) (bool, error) {
			hash := r.hashName(d, name)
			if d.listed[hash] {
				return true, nil
			}
			listed, err := r.manyNames.get(hash)
			return listed != 0, err
		})
		if err != nil {
			return err
		}
	}
	has, err := statAt(d.fd, "")
	if err == nil && has.mtime != d.mtime {
		err = setMtime(d.fd, d.mtime)
	}
	if err != nil {
		return err
	}
	closeAll(d.fd, d.basis)
	r.namesInMemory -= len(d.listed)
	r.stack[len(r.stack)-1] = nil
	r.stack = r.stack[:len(r.stack)-1]
	return nil
}

func (r *receiver) hashName(d *directory, name string) uint64 {
	return maphash.String(r.seed, name) ^ mix(d.number)
}

func (r *receiver) noteName(d *directory, name string) error {
	switch hash := r.hashName(d, name); {
	case d.listed == nil || d.listed[hash]:
	case r.namesInMemory < maxNamesInMemory && !r.spillNames:
		d.listed[hash] = true
		r.namesInMemory++
	default:
		return r.manyNames.put(hash, 1)
	}
	return nil
}
