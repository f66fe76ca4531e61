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
	if ledger.See(n.Cfg.Log, n.lastCodeRemoval) != 0 { // if these are the same files, that removal would take the new image
		if _, err := n.SettleImages(ctx, 0); err != nil {
			return "", err
		}
	}
	return n.Cfg.Images.Extend(ctx, e)
}

// OpenCode returns what reads the submitted directory in an image of this engine, by the cluster's ID.
func (n *Images) OpenCode(ctx context.Context, id string) files.OpenCode {
	return func() (io.ReadCloser, error) {
		im, err := n.Cfg.Library.Image(ctx, id)
		if err != nil {
			return nil, err
		}
		if len(im.Layers) == 0 {
			return nil, image.ErrNotFound
		}
		return n.Cfg.Library.Open(ctx, id, im.Layers[len(im.Layers)-1].Chain, 0)
	}
}

// CompareCode compares the files of a member on this host with the directory that its container was made with.
func (n *Images) CompareCode(ctx context.Context, p *ledger.Placement) (map[string]protocol.SentFile, error) {
	return n.Cfg.Files.CompareCode(ctx, p.Container, n.OpenCode(ctx, p.ImageID))
}
