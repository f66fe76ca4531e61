package images

import (
	"context"
	"fmt"
	"io"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/machine/image"
	"ddocker/node/host"
	"ddocker/protocol"
)

// CodeLife is how long the image of a submitted directory stays after its last container.
const CodeLife = 7 * 24 * time.Hour

// Extend makes an image of one that this engine has and another layer: see [image.Mover.Extend].
func (n *Images) Extend(ctx context.Context, e image.Extension) (id string, err error) {
	n.Cfg.Images.Used(e.Base)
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

// IdleCode has, by name, since when this agent has seen no container of the image of a submitted directory.
// It starts again with the agent, which can only delay a removal. Every node keeps its own.
type IdleCode map[string]idleImage

type idleImage struct {
	index uint64 // of the name: the same files may be submitted again after a removal
	since time.Time
}

// Plan returns what is idle now, and the removals of the images that have been so for [CodeLife].
func (was IdleCode) Plan(l *ledger.Ledger, now time.Time) (idle IdleCode, due []ledger.Unname) {
	idle = IdleCode{}
	var users map[string]int
	for _, i := range l.Images() {
		if i.ID == "" || !ledger.IsCodeName(i.Name) {
			continue
		}
		if users == nil {
			users = l.ImageUsers(func(string) bool { return true })
		}
		if users[i.ID] > 0 {
			continue
		}
		seen, ok := was[i.Name]
		if !ok || seen.index != i.Index {
			seen = idleImage{i.Index, now}
		}
		if idle[i.Name] = seen; now.Sub(seen.since) >= CodeLife {
			due = append(due, ledger.Unname{Name: i.Name, ID: i.ID})
		}
	}
	return idle, due
}

// ExpireCode removes from the cluster the images that are due, and returns what is idle now. The ledger refuses
// the removal of one that a container has begun to use.
func (n *Images) ExpireCode(ctx context.Context, was IdleCode, now time.Time) (idle IdleCode, err error) {
	var due []ledger.Unname
	n.Cfg.Log.View(func(l *ledger.Ledger) { idle, due = was.Plan(l, now) })
	ctx, cancel := context.WithTimeout(ctx, host.ProposeTimeout)
	defer cancel()
	for _, u := range due {
		_, _, err := n.Cfg.Log.Propose(ctx, ledger.Command{Unname: &u})
		if err == nil {
			n.Log.Info("image of a submitted directory removed after a week without containers", "name", u.Name)
		} else if ledger.RefusalIn(err) == nil {
			return idle, fmt.Errorf("remove image %s: %w", u.Name, err)
		}
		delete(idle, u.Name)
	}
	return idle, nil
}
