package moves

import (
	"context"
	"slices"

	"github.com/containerd/errdefs"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
)

// avoidTakenNames keeps a restored volume from getting the engines' name of a volume that the ledger does not know. An abort would
// delete that volume. It asks the restore's node, and all hosts if the point may be from an earlier cluster.
func (p *restorePlan) avoidTakenNames(from ledger.Point, node string) error {
	ctx := p.call.Context()
	for {
		name := ledger.See(p.a.Cfg.Log, func(l *ledger.Ledger) string { return l.NameExtracted(&p.extract, from) })
		facts, err := p.a.Cfg.Files.ExamineVolume(ctx, node, name, -1)
		if err != nil && !errdefs.IsNotFound(err) {
			return err
		}

		isTaken := err == nil && !facts.IsPlaceholder
		if !isTaken && from.Of.Backup.FoundOf != "" {
			if isTaken, err = p.a.objects.HasUnmanagedVolume(ctx, name); err != nil {
				return err
			}
		}
		if !isTaken {
			return nil
		}
		p.extract.Taken = append(p.extract.Taken, name)
	}
}

// warnOfUnmanaged names the owner's containers from outside the cluster, which cannot be given another volume.
func (p *restorePlan) warnOfUnmanaged(replaced *ledger.Object, keptAs string) {
	if slices.Contains(p.choose.Dead, replaced.Home) {
		return
	}
	ctx, cancel := context.WithTimeout(p.call.Context(), fleet.PingLateness)
	defer cancel()

	facts, _ := p.a.Cfg.Files.ExamineVolume(ctx, replaced.Home, replaced.Name, -1) // a lost volume has no containers
	for _, user := range facts.Users {
		if r := p.a.FindRecord(user.ID, ledger.Unmanaged); r.Is(ledger.Unmanaged) && r.Owner() == replaced.Owner {
			p.note("Container %s was made outside the cluster, so it keeps the replaced volume %s, which gets no backups: create the container again.", r.Name, keptAs)
		}
	}
}
