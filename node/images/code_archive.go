package images

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/opencontainers/go-digest"

	"ddocker/consensus/ledger"
	"ddocker/internal/durable"
	"ddocker/machine/disk"
	"ddocker/machine/engine/archive"
	"ddocker/machine/engine/archive/layers"
	"ddocker/machine/files"
	"ddocker/machine/image"
	"ddocker/node/host"
)

// The archive has a directory for each code image, named by the digits of its ID. The other layers stay in the engine, in an
// image of their own: see [image.BaseOf].
const (
	dirCode   = "code"
	fileLayer = "layer.tar"
	fileImage = "image.json"
	// dirPartial is a directory that is being written or removed.
	dirPartial = "partial"
)

// codeArchive is what the agent remembers of archived code.
type codeArchive struct {
	// changing is held while a directory is written or removed. It guards the fields below.
	changing host.Mutex
	// unused has the IDs of the code that no archived member uses, and that waits for the ledger to agree.
	unused  map[string]bool
	isUsed  func(code string) bool // of the last sweep
	checked string                 // the ID of the code that was stored or checked last
}

// codeDir is the directory of one image in the archive. It is complete if it exists.
type codeDir string

func (n *Images) codeDirOf(ctx context.Context, id string) (codeDir, error) {
	digits, err := image.SHA256Hex(id)
	if err != nil {
		return "", err
	}
	archive, err := n.Cfg.Files.ArchiveDir(ctx)
	return codeDir(filepath.Join(archive, dirCode, digits)), err
}

func (d codeDir) name() string { return filepath.Base(string(d)) }

func (d codeDir) partial() string { return filepath.Join(filepath.Dir(string(d)), dirPartial) }

// fileOf returns the path of one of an image's [image.Image.CodeLayers].
func (d codeDir) fileOf(im *image.Image, l image.Layer) string {
	if l == im.CodeLayers()[0] {
		return filepath.Join(string(d), fileLayer)
	}
	return filepath.Join(string(d), layers.FileChanges)
}

// opener opens the layers of the directory's image, each after it has passed its check.
func (d codeDir) opener(im *image.Image) image.OpenLayer {
	return func(l image.Layer) (io.ReadCloser, error) {
		if err := checkLayer(d.fileOf(im, l), l); err != nil {
			return nil, err
		}
		return os.Open(d.fileOf(im, l))
	}
}

func (d codeDir) openMerged() (io.ReadCloser, error) {
	im, err := d.readImage()
	if err != nil {
		return nil, err
	}
	return image.OpenMerged(im.CodeLayers(), d.opener(im))
}

// check compares the layers with their digests. The error is an [archive.CodeError] for damage.
func (d codeDir) check() error {
	im, err := d.readImage()
	if err != nil {
		return err
	}
	for _, l := range im.CodeLayers() {
		if err := checkLayer(d.fileOf(im, l), l); err != nil {
			return err
		}
	}
	return nil
}

func checkLayer(file string, l image.Layer) error {
	name := filepath.Base(file)
	layer, err := os.Open(file)
	if err != nil {
		return blame(name, err)
	}
	defer layer.Close()

	sum := digest.SHA256.Digester()
	size, err := io.Copy(sum.Hash(), layer)
	switch {
	case err != nil:
		return blame(name, err)
	case sum.Digest().String() != l.DiffID:
		return archive.CodeError(name)
	case size != l.Size:
		return archive.CodeError(fileImage)
	}
	return nil
}

// blame takes a missing or unreadable file for damage, but not a passing failure such as a lack of descriptors.
func blame(file string, err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return archive.CodeError(file)
	}
	return err
}

// readImage trusts only the configuration, whose digest names the directory, and the layers' sizes.
func (d codeDir) readImage() (*image.Image, error) {
	text, err := os.ReadFile(filepath.Join(string(d), fileImage))
	if err != nil {
		return nil, blame(fileImage, err)
	}

	var stored image.Image
	unreadable := json.Unmarshal(text, &stored)
	im, err := image.ParseConfig(stored.Config)
	if unreadable != nil || err != nil || im.ID != "sha256:"+d.name() || len(im.Layers) != len(stored.Layers) {
		return nil, archive.CodeError(fileImage)
	}
	for i, layer := range stored.Layers {
		im.Layers[i].Size = layer.Size
	}
	return im, nil
}

// CheckCode is [archive.Config.CheckCode].
func (n *Images) CheckCode(ctx context.Context, code string) error {
	dir, err := n.codeDirOf(ctx, "sha256:"+code)
	if err != nil {
		return err
	}
	return dir.check()
}

// findCodeDir returns the directory of an image, or "" if the archive does not have it.
func (n *Images) findCodeDir(ctx context.Context, id string) codeDir {
	if n.Cfg.Files == nil {
		return ""
	}
	dir, err := n.codeDirOf(ctx, id)
	if err == nil {
		_, err = os.Stat(string(dir))
	}
	if err != nil {
		return ""
	}
	return dir
}

// ArchiveCode stores the code of a member that is about to be archived. It returns the name of the code's directory, or "" if
// the member keeps its whole image, and the value for [ledger.Archived.Base].
func (n *Images) ArchiveCode(ctx context.Context, p *ledger.Placement) (code, base string, err error) {
	im, err := n.storeCode(ctx, p)
	if err != nil {
		return "", "", fmt.Errorf("archive the image of container %s on host %s: %w", p.Name, n.Cfg.Name, err)
	}
	if im == nil {
		return "", p.ImageID, nil
	}

	below, err := image.BaseOf(im)
	if err == nil && !ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return l.KeepsBase(n.Cfg.ID, below.ID) }) {
		err = n.makeBase(ctx, below, im.ID)
	}
	if err != nil {
		return "", "", fmt.Errorf("keep the base image of container %s on host %s: %w", p.Name, n.Cfg.Name, err)
	}
	return strings.TrimPrefix(im.ID, "sha256:"), below.ID, nil
}

// storeCode returns the image of a member once the archive has it, or nil for a member without code.
func (n *Images) storeCode(ctx context.Context, p *ledger.Placement) (*image.Image, error) {
	if !ledger.IsCodeName(p.Image) {
		// If the image was removed by force, only the container holds its layers, so this error keeps the container.
		_, err := n.Cfg.Library.EngineID(ctx, p.ImageID)
		return nil, err
	}
	dir, err := n.codeDirOf(ctx, p.ImageID)
	if err != nil {
		return nil, err
	}

	if err := n.archive.changing.Acquire(ctx); err != nil {
		return nil, err
	}
	defer n.archive.changing.Release()
	delete(n.archive.unused, p.ImageID)

	// Damaged code is stored again, or it would take the next members with it. Large code is read once for a whole sweep.
	im, err := dir.readImage()
	if err == nil && (im.CodeLayers()[0].Size <= cachedCodeBytes || n.archive.checked != p.ImageID) {
		err = dir.check()
	}
	if _, isMissingOrDamaged := errors.AsType[archive.CodeError](err); isMissingOrDamaged {
		if im, err = n.Cfg.Library.Image(ctx, p.ImageID); err != nil || len(im.Layers) <= len(im.CodeLayers()) {
			return nil, err
		}
		err = n.writeCode(ctx, dir, im)
	}
	if err != nil {
		return nil, err
	}
	n.archive.checked = p.ImageID
	return im, durable.Sync(filepath.Dir(string(dir))) // also if an earlier agent has ended just before this
}

// writeCode creates or repairs the directory of an image that this engine has.
func (n *Images) writeCode(ctx context.Context, dir codeDir, im *image.Image) error {
	partial := codeDir(dir.partial())

	// What a crash has left there may be a link to the layer of other code.
	if err := errors.Join(os.RemoveAll(string(partial)), os.MkdirAll(string(partial), 0o700)); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(string(partial)) }() // it is gone after a success

	lacking := im.CodeLayers()
	if len(lacking) > 1 && n.linkWhole(ctx, lacking[0], partial.fileOf(im, lacking[0])) {
		lacking = lacking[1:]
	}
	for _, l := range lacking {
		if err := n.writeLayer(ctx, partial.fileOf(im, l), im, l); err != nil {
			return err
		}
	}

	text, err := json.Marshal(im)
	if err != nil {
		return err
	}
	archive := filepath.Dir(filepath.Dir(string(partial)))
	if err := errors.Join(durable.Write(filepath.Join(string(partial), fileImage), text), durable.Sync(archive)); err != nil {
		return err
	}
	if err := os.Rename(string(partial), string(dir)); !errors.Is(err, fs.ErrExist) {
		return err
	}

	// Each of the files replaces a damaged or an equal one.
	for _, l := range im.CodeLayers() {
		if err := durable.Replace(dir.fileOf(im, l), partial.fileOf(im, l)); err != nil {
			return err
		}
	}
	return durable.Write(filepath.Join(string(dir), fileImage), text)
}

// linkWhole gives a whole layer that other archived code has another name, and reports whether it could.
func (n *Images) linkWhole(ctx context.Context, whole image.Layer, file string) bool {
	dirs, _ := n.listCode(ctx) // without them, the layer is written again
	return slices.ContainsFunc(dirs, func(other codeDir) bool {
		theirs := filepath.Join(string(other), fileLayer)
		if info, err := os.Stat(theirs); err != nil || info.Size() != whole.Size {
			return false
		}
		im, err := other.readImage()
		return err == nil && im.CodeLayers()[0].DiffID == whole.DiffID && checkLayer(theirs, whole) == nil && os.Link(theirs, file) == nil
	})
}

func (n *Images) writeLayer(ctx context.Context, file string, im *image.Image, l image.Layer) error {
	need := disk.Need{Dir: filepath.Dir(file), Size: disk.Mark{Bytes: l.Size, Files: 2}}
	claim, err := n.Cfg.Room.Reserve(ctx, disk.Request{Purpose: disk.ForOptional, Needs: []disk.Need{need}})
	if err != nil {
		return err
	}
	defer claim.Release()

	layer, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(n.Cfg.Images.CopyLayer(ctx, layer, im, l), layer.Sync(), layer.Close())
}

// IsCodeDoubled reports whether a member keeps large code in the engines that is in an archive, too. It should follow the others.
func (n *Images) IsCodeDoubled(p *ledger.Placement) bool {
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool {
		i := l.Image(p.Image)
		return i != nil && codeSize(i) > cachedCodeBytes && len(l.ArchivedWithCode(p.Image)) > 0
	})
}

// SweepCode removes the code that no archived member uses. While the ledger has a member with that code on this host, the member
// may be on its way into the archive, so the removal is left to [Images.ExpireCodeLoop].
func (n *Images) SweepCode(ctx context.Context, isUsed func(code string) bool) error {
	if err := n.findUnusedCode(ctx, isUsed); err != nil {
		return err
	}
	return n.removeUnusedCode(ctx)
}

// listCode returns the directories of the archive's code, and the partial one if it exists.
func (n *Images) listCode(ctx context.Context) (dirs []codeDir, err error) {
	archive, err := n.Cfg.Files.ArchiveDir(ctx)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Join(archive, dirCode))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, entry := range entries {
		dirs = append(dirs, codeDir(filepath.Join(archive, dirCode, entry.Name())))
	}
	return dirs, err
}

// addStoredBases adds the IDs of the bases that this host's archived members need. It reads a file for each code.
func (n *Images) addStoredBases(ctx context.Context, ids map[string]bool) error {
	dirs, err := n.listCode(ctx)
	if errors.Is(err, files.ErrUnsupported) {
		return nil
	}

	for _, dir := range dirs {
		im, err := dir.readImage()
		if err != nil || !n.Cfg.Archive.UsesCode(dir.name()) {
			continue
		}
		if base, err := image.BaseOf(im); err == nil {
			ids[base.ID] = true
		}
	}
	return err
}

func (n *Images) findUnusedCode(ctx context.Context, isUsed func(code string) bool) error {
	if err := n.archive.changing.Acquire(ctx); err != nil {
		return err
	}
	defer n.archive.changing.Release()

	n.archive.isUsed = isUsed
	dirs, err := n.listCode(ctx)
	for _, dir := range dirs {
		if dir.name() == dirPartial {
			err = errors.Join(err, os.RemoveAll(string(dir)))
		} else if !isUsed(dir.name()) {
			n.archive.unused["sha256:"+dir.name()] = true
		}
	}
	return err
}

func (n *Images) removeUnusedCode(ctx context.Context) error {
	if err := n.archive.changing.Acquire(ctx); err != nil {
		return err
	}
	defer n.archive.changing.Release()

	for id := range n.archive.unused {
		if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return n.hasMemberWith(l, id) }) {
			continue
		}
		delete(n.archive.unused, id)

		dir := n.findCodeDir(ctx, id)
		if dir == "" || n.archive.isUsed(dir.name()) {
			continue
		}
		if err := durable.Replace(dir.partial(), string(dir)); err != nil {
			return err
		}
		if err := os.RemoveAll(dir.partial()); err != nil {
			return err
		}
	}
	return nil
}

// hasMemberWith reports whether a member on this host has the code. It decodes no dormant member while a live one has it.
func (n *Images) hasMemberWith(l *ledger.Ledger, id string) bool {
	hasIt := func(p *ledger.Placement) bool { return p.Node == n.Cfg.ID && p.ImageID == id }
	return slices.ContainsFunc(l.Live(n.Cfg.ID), hasIt) || slices.ContainsFunc(l.MembersWithCode(id), hasIt)
}
