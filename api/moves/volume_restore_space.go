package moves

import (
	"errors"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
)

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
