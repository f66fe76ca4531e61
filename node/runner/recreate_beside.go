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

// An engine fixes the GPUs of a container when it creates it. If the GPUs of a resting container
// are taken and have no alias, it is recreated beside the old one, with its name, its volumes, and its files in an
// image of their own. The old ID still leads to it. An engine also fixes the variables and the image, so the member of a job
// is recreated for each attempt and for new code. Its files are passed on by hard links, which cost neither space nor a layer.
// So are those of a container that gets restored volumes: see remount.go.

// recreateBeside recreates the container of a placement with the GPUs that it is granted now. If that
// fails, the old container is as before.
func (n *Runners) recreateBeside(r *runner, p *ledger.Placement) (id string, err error) {
	n.remember(r, func(m *Memory) { m.Recreating = true })
	defer n.remember(r, func(m *Memory) { m.Recreating = false })
	return n.recreate(p, &besideContainer{n: n, p: p}, crash.RecreateMade)
}

// removeLeftover removes the old container of a recreation, or the unfinished new one. Its files are in the other one.
func (n *Runners) removeLeftover(r *runner, container string) error {
	if err := n.Cfg.Engine.Remove(n.Life, container, false, false); err != nil && !engine.IsNotFound(err) {
		return err
	}
	n.remember(r, func(m *Memory) { m.Leftover = "" })
	return nil
}

// besideContainer is a predecessor on this engine.
type besideContainer struct {
	n *Runners
	p *ledger.Placement

	passesLayer bool   // otherwise its files, if it has any, go into the new container's image
	imageID     string // of the new code, if the new container gets that
	proposed    bool   // the ledger may have the new container
}

func (b *besideContainer) prepare() ([]byte, error) {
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
	body, err := b.makeBody(old)
	if err != nil && p.Job == nil && !p.NeedsRemount() {
		err = fmt.Errorf("recreate container %s: %w", p.Name, err)
	}
	if err != nil {
		return nil, err
	}
	if old.Name != host.AsideName(p, old.ID) {
		if err := n.Cfg.Engine.Rename(n.Life, old.ID, host.AsideName(p, old.ID)); err != nil {
			return nil, err
		}
	}
	n.Cfg.Crash.At(crash.RecreateAside)
	return body, nil
}

// giveFiles passes the layer and the log on. The log is no reason to refuse a start.
func (b *besideContainer) giveFiles(id string) error {
	n := b.n
	if n.Cfg.Files != nil {
		if err := n.Cfg.Files.PassLog(n.Life, b.p.Container, id); err != nil {
			n.Log.Info("the log of a recreated container starts empty", "container", b.p.Name, "err", err)
		}
	}
	if !b.passesLayer {
		return nil
	}
	if err := n.Cfg.Files.PassLayer(n.Life, b.p.Container, id); err != nil || b.imageID == "" {
		return err
	}
	return n.Cfg.Files.RenewCode(n.Life, id, n.Images.OpenCode(n.Life, b.p.ImageID), n.Images.OpenCode(n.Life, b.imageID))
}

func (b *besideContainer) confirm(id string) error {
	b.proposed = true
	_, err := b.n.Record(ledger.Command{Confirm: &ledger.Confirm{Placement: b.p.ID, Node: b.n.Cfg.ID, Container: id, ImageID: b.imageID}})
	return err
}

func (b *besideContainer) stay(id string, failure error) error {
	n := b.n
	if b.proposed && ledger.RefusalIn(failure) == nil {
		n.Kick() // the ledger may still take the new container: see Settle
		return failure
	}
	if id != "" {
		failure = errors.Join(failure, n.Cfg.Engine.Remove(n.Life, id, false, false))
	}
	return errors.Join(failure, n.Cfg.Engine.Rename(n.Life, b.p.Container, b.p.Name))
}

func (b *besideContainer) leave(string) error {
	n := b.n
	n.Cfg.Crash.At(crash.RecreateConfirmed)
	if err := n.Cfg.Engine.Remove(n.Life, b.p.Container, false, false); err != nil && !engine.IsNotFound(err) {
		n.Log.Warn("old container not removed yet", "container", b.p.Name, "err", err)
		n.Kick()
	}
	return nil
}

// dropUnfinished removes the new container of an interrupted recreation.
func (n *Runners) dropUnfinished(p *ledger.Placement) error {
	list, err := n.Cfg.Engine.ContainersOf(n.Life, p.ID)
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

// makeBody returns the body that recreates the container, with the present grant.
func (b *besideContainer) makeBody(old *engine.Container) ([]byte, error) {
	n, p := b.n, b.p
	inspection, err := n.Cfg.Engine.Inspect(n.Life, old.ID)
	if err != nil {
		return nil, err
	}
	body, err := create.RebuildBody(inspection, p, true)
	if err == nil && p.NeedsRemount() {
		body, err = engine.RenameVolumes(body, p.Remount.Volumes)
	}
	if err == nil {
		body, err = n.Creator.KeepMounted(p, body)
	}
	if err != nil {
		return nil, err
	}
	if err := n.prepareForArchived(old); err != nil {
		return nil, err
	}
	isMember := p.Job != nil || n.Cfg.Archive.Has(old.ID) // perhaps of an earlier cluster
	hasFiles := !old.Fresh || p.Written
	if hasFiles && (isMember || p.NeedsRemount()) {
		if b.passesLayer, err = n.prepareLayer(p); err != nil {
			return nil, err
		}
	}
	image, needsCommit := "", hasFiles && !b.passesLayer
	switch {
	case lacksCode(p, old.Labels[engine.LabelCode]):
		if image, err = n.provideCode(p, old, needsCommit); err == nil {
			b.imageID = p.Code().ImageID
			body, err = n.Creator.WriteCode(body, p.Code(), image, old.ImageID)
		}
	case needsCommit:
		if n.Cfg.Files != nil && !old.Running {
			if err := n.Cfg.Files.ForgetDriver(n.Life, old.ID); err != nil { // it only matters after a move
				n.Log.Info("a container keeps its settings for this host's GPU driver", "container", p.Name, "err", err)
			}
		}
		image, err = n.Images.SaveFiles(old)
	case old.Image == old.ImageID: // engines list the ID when the name has gone to another image
		image = old.ImageID
	}
	if err != nil {
		return nil, err
	}
	granted, shared, gpus := n.Creator.Granted(p.ID)
	if granted == nil {
		return nil, errors.New("the container was removed meanwhile")
	}
	as := *granted // a container that rests is made with what it may get
	as.Grant = *granted.Place()
	return n.Creator.CompleteBody(body, &as, shared, n.Creator.GpuMeans(&as, cmp.Or(image, old.ImageID), body, gpus), image)
}
