package runner

import (
	"cmp"
	"errors"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
)

// An engine fixes the cards of a container when it creates it. If the cards of a resting container
// are taken and have no alias, it is made anew beside the old one, with its name, its volumes, and its files in an
// image of their own. The old ID still leads to it.

// remake recreates the container of a placement with the GPUs that it is granted now. If that
// fails, the old container is as before.
func (n *Runners) remake(r *runner, p *ledger.Placement) (id string, err error) {
	n.remember(r, func(m *Memory) { m.Recreating = true })
	defer n.remember(r, func(m *Memory) { m.Recreating = false })
	return n.makeAnew(p, besideContainer{n, p}, crash.RemakeMade)
}

// removeLeftover removes the old container of a recreation, or the unfinished new one. Its files are in the other one.
func (n *Runners) removeLeftover(r *runner, container string) error {
	if err := n.Cfg.Engine.Remove(n.Life, container, false, false); err != nil && !engine.IsNotFound(err) {
		return err
	}
	n.remember(r, func(m *Memory) { m.Leftover = "" })
	return nil
}

// besideContainer is a predecessor on this engine. Its files go into the new container's image.
type besideContainer struct {
	n *Runners
	p *ledger.Placement
}

func (b besideContainer) prepare() ([]byte, error) {
	n, p := b.n, b.p
	old, err := n.container(p.Container)
	if err != nil {
		return nil, err
	}
	if old.Name == host.AsideName(p, old.ID) { // the agent died while it did this before
		if err := n.dropUnfinished(p); err != nil {
			return nil, err
		}
	}
	n.Log.Info("recreating a container with the resources that it was given", "container", p.Name)
	body, err := n.bodyAnew(p, old)
	if err != nil {
		return nil, fmt.Errorf("recreate container %s with other GPUs: %w", p.Name, err)
	}
	if old.Name != host.AsideName(p, old.ID) {
		if err := n.Cfg.Engine.Rename(n.Life, old.ID, host.AsideName(p, old.ID)); err != nil {
			return nil, err
		}
	}
	n.Cfg.Crash.At(crash.RemakeAside)
	return body, nil
}

// giveFiles passes the log on. That is no reason to refuse a start.
func (b besideContainer) giveFiles(id string) error {
	if n := b.n; n.Cfg.Files != nil {
		if err := n.Cfg.Files.PassLog(n.Life, b.p.Container, id); err != nil {
			n.Log.Info("the log of a recreated container starts empty", "container", b.p.Name, "err", err)
		}
	}
	return nil
}

func (b besideContainer) confirm(id string) error {
	n := b.n
	confirm := &ledger.Confirm{Placement: b.p.ID, Node: n.Cfg.ID, Container: id}
	_, index, err := n.Cfg.Log.Propose(n.Life, ledger.Command{Confirm: confirm})
	if err == nil {
		err = n.Cfg.Log.Wait(n.Life, index)
	}
	return err
}

func (b besideContainer) stay(id string, failure error) error {
	n := b.n
	if id != "" && ledger.RefusalIn(failure) == nil {
		n.Current.Store(false)
		n.Kick() // the ledger may still take the new container: see Settle
		return failure
	}
	if id != "" {
		failure = errors.Join(failure, n.Cfg.Engine.Remove(n.Life, id, false, false))
	}
	return errors.Join(failure, n.Cfg.Engine.Rename(n.Life, b.p.Container, b.p.Name))
}

func (b besideContainer) leave(string) error {
	n := b.n
	n.Cfg.Crash.At(crash.RemakeConfirmed)
	if err := n.Cfg.Engine.Remove(n.Life, b.p.Container, false, false); err != nil && !engine.IsNotFound(err) {
		n.Log.Warn("old container not removed yet", "container", b.p.Name, "err", err)
		n.Kick()
	}
	return nil
}

// dropUnfinished removes the new container of an earlier attempt.
func (n *Runners) dropUnfinished(p *ledger.Placement) error {
	list, err := n.Cfg.Engine.Containers(n.Life)
	if err != nil {
		return err
	}
	for _, c := range list {
		if c.Placement == p.ID && c.Name == p.Name && c.Fresh {
			return n.Cfg.Engine.Remove(n.Life, c.ID, false, false)
		}
	}
	return nil
}

// bodyAnew returns the body that makes the container anew, with the present grant. The files of a
// container that has run, or into which files were copied, go into an image.
func (n *Runners) bodyAnew(p *ledger.Placement, old *engine.Container) ([]byte, error) {
	inspection, err := n.Cfg.Engine.Inspect(n.Life, old.ID)
	if err != nil {
		return nil, err
	}
	body, err := engine.Rebuild(inspection, "", true)
	if err != nil {
		return nil, err
	}
	image := ""
	if !old.Fresh || p.Written {
		if n.Cfg.Files != nil && !old.Running {
			if err := n.Cfg.Files.ForgetDriver(n.Life, old.ID); err != nil { // it only matters after a move
				n.Log.Info("a container keeps its settings for this host's GPU driver", "container", p.Name, "err", err)
			}
		}
		if image, err = n.Images.SaveFiles(old); err != nil {
			return nil, err
		}
	} else if old.Image == old.ImageID { // engines list the ID when the name has gone to another image
		image = old.ImageID
	}
	granted, shared, cards := n.Creator.Granted(p.ID)
	if granted == nil {
		return nil, errors.New("the container was removed meanwhile")
	}
	if body, err = create.WithoutFilesLabel(body); err != nil {
		return nil, err
	}
	return n.Creator.CompleteBody(body, granted, shared, n.Creator.GpuMeans(granted, cmp.Or(image, old.ImageID), body, cards), image)
}
