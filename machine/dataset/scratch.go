package dataset

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"ddocker/machine/engine"
	"ddocker/machine/files"
	filetree "ddocker/machine/files/tree"
)

// The link of a scratch mount leads into an overlay of its version, and never to the version itself. The overlay's lower directory
// is the whole slot, so the link's target, merged/files, is missing unless the overlay is mounted.
//
// A layer has its link's name only from when it is ready until it is dropped. Under any other name no container or copy can reach it,
// and it is garbage unless Store.writing has that name.

const dirScratch = "scratch"

// layer is the directory of a scratch mount's overlay.
type layer string

func (at layer) upper() slot  { return slot(at + "/upper") }
func (at layer) work() string { return string(at) + "/work" }
func (at layer) merged() slot { return slot(at + "/merged") }
func (at layer) key() string  { return filepath.Base(string(at)) }

// aside returns a new name, to which no link leads.
func (at layer) aside() layer { return layer(filepath.Join(filepath.Dir(string(at)), rand.Text())) }

// layerOf returns the layer of a link into this version.
func (at slot) layerOf(link engine.DataLink) layer { return layer(at.beside(dirScratch, link.Name())) }

// pathThrough returns the target of a scratch link. It passes through "whole", so that known damage makes it dangle like any link.
func (at slot) pathThrough(link engine.DataLink) string {
	return at.whole() + "/../../" + layer(dirScratch+"/"+link.Name()).merged().files()
}

// LayerUser describes the container that gets a layer.
type LayerUser struct {
	// IsRoot says that it runs as the host's root, who owns the files.
	IsRoot bool
	// UID is the host's number for another user, or 0 if that is not known.
	UID uint32
	// MountLabel is as for [Store.Relabel].
	MountLabel string
}

// RenewLayer gives a scratch link a layer without changes, and connects it. The version must be whole. The caller must see to it that
// no container runs on the link, and that nothing drops the layer meanwhile.
func (l *Links) RenewLayer(ctx context.Context, link engine.DataLink, user LayerUser) error {
	at, err := l.locate(ctx, link)
	if err != nil {
		return err
	}
	if err := l.DropLayer(ctx, link); err != nil {
		return err
	}

	ready := at.version.layerOf(link)
	draft := ready.aside()
	unlock, _ := l.store.writing.Try(draft.key()) // the name is new
	defer unlock()
	defer l.noLayers.Store(false)

	err = l.mountLayer(ctx, draft, at.version, user)
	if err == nil {
		err = os.Rename(string(draft), string(ready))
	}
	if err != nil {
		return l.store.explainFull(err)
	}
	return l.Connect(ctx, link)
}

// mountLayer mounts a layer in which the user may write. Giving her the files costs nothing, and opening them takes a step for each.
func (l *Links) mountLayer(ctx context.Context, at layer, version slot, user LayerUser) error {
	for _, dir := range []string{filepath.Dir(string(at)), string(at), string(at.upper()), at.work(), string(at.merged())} {
		if err := makeDir(dir, dirMode); err != nil {
			return err
		}
	}

	o := files.Overlay{
		Lower: string(version), Upper: string(at.upper()), Work: at.work(), At: string(at.merged()), Label: user.MountLabel, Owner: user.UID,
	}
	err := l.store.cfg.Disks.MountOverlay(o)
	if o.Owner != 0 && errors.Is(err, errors.ErrUnsupported) {
		o.Owner = 0
		err = l.store.cfg.Disks.MountOverlay(o)
	}
	if err != nil || user.IsRoot || o.Owner != 0 {
		return err
	}
	return at.openToAll(ctx)
}

// openToAll lets every user write to the directories of a mounted layer, and to its files if that copies no content.
func (at layer) openToAll(ctx context.Context) error {
	// A kernel may turn metacopy off without an error, so a small file is the trial.
	if err := os.Chmod(at.merged().record(), 0o600); err != nil {
		return err
	}
	_, err := unix.Getxattr(at.upper().record(), "trusted.overlay.metacopy", nil)
	hasMetacopy := err == nil

	root, err := os.OpenRoot(string(at.merged()))
	if err != nil {
		return err
	}
	defer root.Close()
	return openDirectory(ctx, root, filepath.Base(at.merged().files()), hasMetacopy)
}

// openDirectory makes a directory writable for all, with the directories below it.
func openDirectory(ctx context.Context, parent *os.Root, name string, withFiles bool) error {
	if err := parent.Chmod(name, 0o777); err != nil {
		return err
	}
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	entries, err := fs.ReadDir(dir.FS(), ".")
	if err != nil {
		return err
	}

	for _, entry := range entries {
		switch {
		case entry.IsDir():
			err = openDirectory(ctx, dir, entry.Name(), withFiles)
		case entry.Type().IsRegular() && withFiles:
			err = openFile(dir, entry)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func openFile(dir *os.Root, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}
	return dir.Chmod(entry.Name(), info.Mode().Perm()|0o666)
}

// LacksLayer reports whether a source is a scratch link without a layer.
func LacksLayer(source string) bool {
	link, _ := engine.ParseDataLink(source)
	root := filepath.Dir(filepath.Dir(source))
	return link.IsScratch() && !exists(filepath.Join(root, dirScratch, link.Name()))
}

// Hold keeps a link from dangling if its layer is dropped before end is called: the link is lent an empty directory then. Otherwise
// a copy would fail that begins just as its container ends.
func (l *Links) Hold(ctx context.Context, link engine.DataLink) (end func(), err error) {
	at, err := l.locate(ctx, link)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loans[link.Name()]++
	return func() { l.endLoan(link, at) }, nil
}

// DropLayer takes a link's layer away, if it has one. That is quick, and [Links.DeleteDropped] frees the space.
func (l *Links) DropLayer(ctx context.Context, link engine.DataLink) error {
	at, err := l.locate(ctx, link)
	if err != nil {
		return err
	}
	dropped := at.version.layerOf(link)

	l.mu.Lock()
	if l.loans[link.Name()] > 0 {
		_ = l.pointAtEmpty(at) // if that fails, so does only the copy
	}
	err = os.Rename(string(dropped), string(dropped.aside()))
	l.mu.Unlock()

	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return l.deleteLayer(ctx, dropped) // the layer itself may have made the disk too full for a rename
}

func (l *Links) deleteLayer(ctx context.Context, at layer) error {
	if err := l.store.cfg.Disks.Unmount(string(at.merged())); err != nil {
		return err
	}
	return filetree.Remove(ctx, string(at))
}

// DeleteDropped unmounts and deletes the dropped layers, and those that have never become ready.
func (l *Links) DeleteDropped(ctx context.Context) error {
	layers, failed := l.listLayers(ctx)
	for _, at := range layers {
		if _, isReady := engine.ParseDataLinkName(at.key()); isReady {
			continue
		}
		if unlock, busy := l.store.writing.Try(at.key()); busy == nil {
			failed = errors.Join(failed, l.deleteLayer(ctx, at))
			unlock()
		}
	}
	return failed
}

// MayHaveLayers is false if there is nothing to drop or delete. It does no I/O.
func (l *Links) MayHaveLayers() bool { return !l.noLayers.Load() }

// ListIdle returns the links that have a layer, mounted or not, on which the engine lists no running container. It adds those
// of the placement ended, which may be "": Docker 20.10 reports the end of a container before its list shows that.
func (l *Links) ListIdle(ctx context.Context, e *engine.Engine, ended string) ([]engine.DataLink, error) {
	layers, err := l.listLayers(ctx)
	if len(layers) == 0 {
		return nil, err
	}
	sources, err := e.BindSources(ctx, false)
	if err != nil {
		return nil, err
	}

	isUsed := map[string]bool{}
	for source := range sources {
		isUsed[filepath.Base(source)] = true
	}
	var idle []engine.DataLink
	for _, at := range layers {
		link, isReady := engine.ParseDataLinkName(at.key())
		seemsIdle := !isUsed[at.key()] || link.Placement == ended
		if isReady && seemsIdle {
			idle = append(idle, link)
		}
	}
	return idle, nil
}

// listLayers returns the layers in all states.
func (l *Links) listLayers(ctx context.Context) (layers []layer, err error) {
	l.noLayers.Store(true) // first, so that a layer that is being made has the last word
	defer func() {
		if err != nil || len(layers) > 0 {
			l.noLayers.Store(false)
		}
	}()

	root, err := l.store.Root(ctx)
	if errors.Is(err, errRemoteEngine) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Join(root, dirScratch))
	if isAny(err, fs.ErrNotExist, fs.ErrPermission) {
		return nil, nil
	}
	for _, entry := range entries {
		layers = append(layers, layer(filepath.Join(root, dirScratch, entry.Name())))
	}
	return layers, err
}
