package moves

import (
	"context"
	"errors"
	"slices"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

// hasRoom reports whether a node has the disk space for files that are restored from a point on the node source.
func (a *Moves) hasRoom(ctx context.Context, node, source string, bytes int64) bool {
	ctx, cancel := context.WithTimeout(ctx, diskPatience)
	defer cancel()
	return a.Cfg.Files.CheckSpaceOn(ctx, node, files.Size{Volumes: bytes, IsLocal: node == source}) == nil
}

// chooseHost returns the node for a restored volume. That of the present volume, which may be nil, is best, because its containers
// find the files there. The point's own host comes next, and then any with room.
func (p *restorePlan) chooseHost(point *ledger.Copy, present *ledger.Object) string {
	hasRoom := func(node string) bool {
		bytes := point.Bytes
		for _, planned := range p.Volumes {
			if planned.Host == p.a.Hosts.Name(node) {
				bytes += planned.Copy.Bytes
			}
		}
		return p.a.hasRoom(p.call.Context(), node, point.Node, bytes)
	}

	if p.isWell(present) && hasRoom(present.Home) {
		return present.Home
	}
	if p.extract.Discard || hasRoom(point.Node) {
		return point.Node
	}

	others := ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Node {
		hosts := copyplan.Hosts{Ledger: l, Alive: p.a.Hosts.Answers}
		return slices.DeleteFunc(l.Nodes(), func(n *ledger.Node) bool { return !hosts.Accepts(n.Node) })
	})
	for _, n := range others {
		if hasRoom(n.Node) {
			return n.Node
		}
	}
	return point.Node // it refuses with the figures, unless its file system can share the blocks
}

// checkRestart refuses to stop a container whose host lacks the disk space for the restored volumes that it would have to fetch.
func (p *restorePlan) checkRestart(q *ledger.Placement) error {
	a, ctx := p.a, p.call.Context()
	host := a.Hosts.Name(q.Node)
	var size files.Size
	for i, choice := range p.choose.Choices {
		var old, chosen *ledger.Object
		a.Cfg.Log.View(func(l *ledger.Ledger) {
			old, chosen = l.OwnVolume(choice.Owner, choice.Name), l.Object(ledger.Volume, choice.Volume)
		})
		switch v := p.Volumes[i]; {
		case old == nil, !slices.Contains(q.Volumes, old.Name), v.Host == host:
		case v.From == "":
			size.Volumes += v.Copy.Bytes
		case chosen != nil:
			facts, _ := a.Cfg.Files.ExamineVolume(ctx, chosen.Home, chosen.Name, 0) // without a size, the fetch decides
			size.Volumes += facts.Size.Volumes
		}
	}
	if size.Volumes > 0 && errors.Is(a.Cfg.Files.CheckSpaceOn(ctx, q.Node, size), files.ErrNoSpace) {
		return conflict(`nothing was restored, because host %s of container %s lacks the disk space for the restored files: free some (see "ddocker system df"), `+
			`or run "ddocker stop %[2]s", restore, and run "ddocker start --move %[2]s"`, host, q.Name)
	}
	return nil
}
