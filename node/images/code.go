package images

import (
	"context"
	"io"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// Extend makes an image of one that this engine has and another layer: see [image.Mover.Extend].
func (n *Images) Extend(ctx context.Context, e image.Extension) (id string, err error) {
	n.Cfg.Images.Used(e.Base)
	if e.Whole != nil {
		n.Cfg.Images.Used(e.Whole.Image)
	}
	e.Prepare = n.settleRemoval
	return n.Cfg.Images.Extend(ctx, e)
}

// Flatten makes an image without a layer of changes: see [image.Mover.Flatten].
func (n *Images) Flatten(ctx context.Context, f image.Flat) error {
	n.Cfg.Images.Used(f.ID)
	f.Prepare = n.settleRemoval
	return n.Cfg.Images.Flatten(ctx, f)
}

// SaveFlat is [image.Mover.SaveFlat].
func (n *Images) SaveFlat(ctx context.Context, w io.Writer, images []image.Flat) error {
	return n.Cfg.Images.SaveFlat(ctx, w, images)
}

// settleRemoval is called before an image is loaded, which a pending removal of the same image would take.
func (n *Images) settleRemoval(ctx context.Context, id string) (err error) {
	isOfIt := func(r ledger.Removal) bool { return r.ID == id }
	if ledger.See(n.Cfg.Log, func(l *ledger.Ledger) bool { return slices.ContainsFunc(l.Removals(n.Cfg.ID), isOfIt) }) {
		_, err = n.SettleImages(ctx, 0)
	}
	return err
}

// OpenCode returns what reads the submitted directory in an image of this host's archive or engine, by the cluster's ID.
func (n *Images) OpenCode(ctx context.Context, id string) files.OpenCode {
	return func() (io.ReadCloser, error) {
		if dir := n.findCodeDir(ctx, id); dir != "" {
			return dir.openMerged()
		}

		im, err := n.Cfg.Library.Image(ctx, id)
		if err != nil {
			return nil, err
		}
		return image.OpenMerged(im.CodeLayers(), func(l image.Layer) (io.ReadCloser, error) { return n.Cfg.Library.Open(ctx, id, l.Chain, 0) })
	}
}

// CompareCode compares the files of a member on this host with the directory that its container was made with.
func (n *Images) CompareCode(ctx context.Context, p *ledger.Placement) (map[string]protocol.SentFile, error) {
	return n.Cfg.Files.CompareCode(ctx, p.Container, n.OpenCode(ctx, p.ImageID))
}
