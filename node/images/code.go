package images

import (
	"context"
	"io"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/machine/image"
	"ddocker/protocol"
)

// Extend makes an image of one that this engine has and another layer: see [image.Mover.Extend].
func (n *Images) Extend(ctx context.Context, e image.Extension) (id string, err error) {
	n.Cfg.Images.Used(e.Base)
	if err := n.settleCodeRemovals(ctx); err != nil {
		return "", err
	}
	return n.Cfg.Images.Extend(ctx, e)
}

// settleCodeRemovals is called before code is loaded. If these are the same files, a pending removal would take the new image.
func (n *Images) settleCodeRemovals(ctx context.Context) (err error) {
	if ledger.See(n.Cfg.Log, n.lastCodeRemoval) != 0 {
		_, err = n.SettleImages(ctx, 0)
	}
	return err
}

// OpenCode returns what reads the submitted directory in an image of this host's archive or engine, by the cluster's ID.
func (n *Images) OpenCode(ctx context.Context, id string) files.OpenCode {
	return func() (io.ReadCloser, error) {
		if dir := n.findCodeDir(ctx, id); dir != "" {
			return dir.openLayer()
		}

		im, err := n.Cfg.Library.Image(ctx, id)
		if err != nil {
			return nil, err
		}
		if len(im.Layers) == 0 {
			return nil, image.ErrNotFound
		}
		return n.Cfg.Library.Open(ctx, id, im.Top().Chain, 0)
	}
}

// CompareCode compares the files of a member on this host with the directory that its container was made with.
func (n *Images) CompareCode(ctx context.Context, p *ledger.Placement) (map[string]protocol.SentFile, error) {
	return n.Cfg.Files.CompareCode(ctx, p.Container, n.OpenCode(ctx, p.ImageID))
}
