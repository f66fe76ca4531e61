package dataset

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"ddocker/machine/disk"
	"ddocker/protocol/filestream"
)

const (
	// One request asks for at most so many files, and about so many bytes of paths.
	maxBatchFiles = 2048
	maxBatchPaths = 1 << 20
	// minChainedBytes is the size from which a chain saves more time than joining takes.
	minChainedBytes = 1 << 20
)

// Fetch is a request to copy a version to this host.
type Fetch struct {
	Version
	// From are the live nodes that have a copy, sorted. Copies with different damage complete each other.
	From    []string
	Purpose disk.Purpose
	// Report is called with the bytes of the version that this host has so far. It may be nil.
	Report func(done int64)
}

// Fetch returns when this host has a whole, checked and durable copy. It resumes an interrupted copy, and repairs a damaged one
// in its place. It fails with [ErrNoSpace] before it copies anything if the disk is too small. The versions of a dataset are
// fetched one after another, so that they can share files.
func (s *Store) Fetch(ctx context.Context, f Fetch) error {
	if s.Check(ctx, f.Version) != nil {
		unlock, err := s.fetching.Lock(ctx, f.Name)
		if err != nil {
			return err
		}
		defer unlock()
	}
	at, err := s.locate(ctx, dirVersions, f.ID)
	if err != nil {
		return err
	}
	unlock, err := s.writing.Lock(ctx, f.ID)
	if err != nil {
		return err
	}
	defer unlock()
	switch err := s.Check(ctx, f.Version); {
	case err == nil:
		return s.cfg.Disks.Sync(ctx, at.root()) // an earlier try may have ended just after its rename
	case errors.Is(err, ErrMissing):
		at = at.beside(dirPartial, f.ID)
	case errors.Is(err, ErrDamaged):
		os.Remove(at.whole()) // still there if only the record is wrong
	default:
		return err
	}
	b, err := s.openBuilder(ctx, at, f.Name, f.Purpose)
	if err != nil {
		return err
	}
	defer b.close()
	run := &fetcher{builder: b, copy: Copy{Version: f.Version, at: at}, report: f.Report, arrival: &arrival{at: at, ticket: time.Now().UnixNano()}}
	for _, node := range f.From {
		if node != s.cfg.Self {
			run.sources = append(run.sources, source{Node: node})
		}
	}
	defer s.announce(f.ID, run.arrival)()
	err = s.explainFull(run.fetch(ctx))
	// A resumed copy that is refused at once stays, because a later try may find more space.
	if errors.Is(err, ErrNoSpace) && !b.isRepair && (run.done > 0 || !b.hasLeftovers) {
		at.remove()
	}
	return err
}

// fetcher goes through the manifest once, and asks for the missing files in batches.
type fetcher struct {
	*builder
	copy    Copy
	sources []source // the current one first
	arrival *arrival
	report  func(done int64)
	done    int64

	batch      []*wanted
	batchPaths int
}

// wanted is a missing file. The hasher has its bytes up to the offset.
type wanted struct {
	filestream.Entry
	hasher filestream.Hasher
}

func (f *fetcher) fetch(ctx context.Context) error {
	if f.copy.checkManifest(ctx) != nil {
		if err := f.trySources(ctx, f.receiveManifest); err != nil {
			return err
		}
	}
	need, err := f.estimate(ctx)
	if err == nil && need.Files > 0 {
		err = f.claim.Grow(ctx, disk.Need{Dir: string(f.at), Size: need})
	}
	if err != nil {
		return err
	}
	chained, leave := context.WithCancel(ctx)
	defer leave()
	// A copy that is mostly here would wait for the others to catch up.
	isFarAhead := f.hasLeftovers && need.Bytes < f.copy.Content.Bytes/2
	if need.Bytes >= minChainedBytes && len(f.sources) > 0 && !isFarAhead && !f.isRepair {
		f.joinChain(chained)
	}
	if err := f.copy.visit(ctx, func(e filestream.Entry) error { return f.add(ctx, e) }); err != nil {
		return err
	}
	if err := f.flush(ctx); err != nil {
		return err
	}
	f.arrival.update(func() { f.arrival.isWhole = true })
	if err := f.tidy(ctx, f.copy); err != nil {
		return err
	}
	return f.store.publish(ctx, f.copy)
}

// estimate returns the space that is still needed, without reading content.
func (f *fetcher) estimate(ctx context.Context) (need disk.Mark, err error) {
	err = f.copy.visit(ctx, func(e filestream.Entry) error {
		size := e.Size + padding(e.Size)
		if !e.IsFile() {
			size = blockSize
		}
		if f.hasLeftovers {
			if info, err := f.files.stat(e.Path); err == nil && (!e.IsFile() || info.Size == e.Size) {
				return nil
			}
			size -= f.countResumable(e)
		}
		if !e.IsFile() || !f.mayLink(e) {
			need.Bytes += size
			need.Files++
		}
		return nil
	})
	return need, err
}

func (f *fetcher) advance(bytes int64) {
	if f.done += bytes; f.report != nil {
		f.report(f.done)
	}
}

// add makes an entry from what this host has, or puts it into the batch.
func (f *fetcher) add(ctx context.Context, e filestream.Entry) error {
	if len(f.batch) == 0 {
		f.arrival.reach(e.Path, 0)
	}
	if !e.IsFile() && f.hasLeftovers {
		return f.files.put(e) // mostly there already, so a full disk must not stop a repair
	} else if !e.IsFile() {
		return f.put(ctx, e)
	}
	if has, err := f.reuse(ctx, e); err != nil {
		return err
	} else if has {
		f.advance(e.Size)
		return nil
	}
	w := &wanted{Entry: e}
	if f.hasLeftovers && !f.isRepair {
		if has := f.countResumable(e); has > 0 && has < e.Size && f.files.read(ctx, &w.hasher, e.Path, 0, has) == nil {
			w.Offset = has
			f.advance(has)
		}
	}
	f.batch = append(f.batch, w)
	if f.batchPaths += len(e.Path); len(f.batch) < maxBatchFiles && f.batchPaths < maxBatchPaths {
		return nil
	}
	return f.flush(ctx)
}

func (f *fetcher) flush(ctx context.Context) error {
	if f.batchPaths = 0; len(f.batch) == 0 {
		return nil
	}
	return f.trySources(ctx, f.receiveBatch)
}

func (f *fetcher) rotateSources(n int) { f.sources = slices.Concat(f.sources[n:], f.sources[:n]) }

// trySources goes on until a source succeeds, or all in turn have failed without completing a file.
func (f *fetcher) trySources(ctx context.Context, receive func(context.Context, source) error) error {
	err := errors.New("no other host that answers has it")
	for failures := 0; failures < len(f.sources); failures++ {
		waiting := len(f.batch)
		err = receive(ctx, f.sources[0])
		if _, isOfPeer := errors.AsType[*peerError](err); !isOfPeer && err != io.ErrUnexpectedEOF || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		f.store.cfg.Logger.Info("cannot fetch a dataset from a node", "dataset", f.copy.Name, "node", f.sources[0].Node, "err", err)
		if len(f.batch) < waiting {
			failures = 0
		}
		f.rotateSources(1)
	}
	return fmt.Errorf("host %s cannot fetch dataset %s: %v", f.store.cfg.Name, f.copy.Name, err) // the kind would be about another host
}

func (f *fetcher) receiveManifest(ctx context.Context, from source) error {
	answer, err := f.store.ask(ctx, from.Node, pathManifest, request{Version: f.copy.Version})
	if err != nil {
		return err
	}
	defer answer.Close()
	file, err := os.Create(f.at.manifest())
	if err != nil {
		return err
	}
	digest := sha256.New()
	spend := writerFunc(func(p []byte) error { return f.spend(ctx, int64(len(p)), 0) })
	_, err = io.Copy(io.MultiWriter(file, digest, spend), answer)
	if err = cmp.Or(err, file.Close()); err == nil && formatDigest(digest) != f.copy.Content.Digest {
		return f.blame(ctx, from, nil, errBadManifest)
	}
	return err
}

func (f *fetcher) newRequest(from source, files []*wanted) request {
	var list bytes.Buffer
	out := filestream.NewWriter(&list)
	for _, w := range files {
		out.Add(w.Entry)
	}
	out.Close()
	return request{Version: f.copy.Version, Source: from, Files: list.Bytes()}
}

// blame makes a source check what it has sent.
func (f *fetcher) blame(ctx context.Context, from source, files []*wanted, why error) error {
	if answer, err := f.store.ask(ctx, from.Node, pathSuspect, f.newRequest(from, files)); err == nil {
		answer.Close()
	}
	return &peerError{message: fmt.Sprintf("the other host's copy is damaged: %v", why)}
}

// receiveBatch takes the files that have arrived out of the batch.
func (f *fetcher) receiveBatch(ctx context.Context, from source) error {
	answer, err := f.store.ask(ctx, from.Node, pathContent, f.newRequest(from, f.batch))
	if err != nil {
		return err
	}
	defer answer.Close()
	for ; len(f.batch) > 0; f.batch = f.batch[1:] {
		w := f.batch[0]
		isResumed := w.Offset > 0
		err := f.receiveFile(ctx, w, answer)
		if errors.Is(err, errDiffers) {
			answer.Close()
			if isResumed { // the beginning may be at fault, so the same source sends all of the file
				return f.receiveBatch(ctx, from)
			}
			return f.blame(ctx, from, f.batch[:1], err)
		} else if err != nil {
			return err
		}
	}
	answer.Read(make([]byte, 1)) // having seen the end, the transport keeps the connection
	return nil
}

func (f *fetcher) receiveFile(ctx context.Context, w *wanted, content io.Reader) error {
	to, e := f.files, w.Entry
	if f.isRepair { // running containers must not see half a file
		to, e.Path = f.scratch, incoming
	}
	if w.Offset == 0 {
		w.hasher.Reset()
	}
	f.arrival.reach(w.Path, w.Offset)
	err := f.write(ctx, to, e, content, writerFunc(func(p []byte) error {
		w.hasher.Write(p)
		f.advance(int64(len(p)))
		if w.Offset += int64(len(p)); w.Offset < w.Size { // the next host gets the last piece after the check
			f.arrival.reach(w.Path, w.Offset)
		}
		return nil
	}))
	if err != nil {
		return err
	}
	if w.hasher.Hash() != w.Hash {
		f.advance(-w.Offset)
		w.Offset = 0
		f.arrival.reach(w.Path, 0)
		return differs(w.Path)
	}
	if err := to.setTime(e.Path, timeOf(e)); err != nil || !f.isRepair {
		f.arrival.reach(w.Path, w.Size)
		return err
	}
	return f.files.moveIn(w.Path, to, incoming)
}
