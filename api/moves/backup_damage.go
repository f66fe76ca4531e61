package moves

import (
	"context"
	"errors"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/protocol/advice"
)

// checkRestoredPoints compares the points of a restore with their checksums. The restore does so too, but only after it has
// stopped the container that it replaces.
func (a *Moves) checkRestoredPoints(ctx context.Context, p *ledger.Placement, order *ledger.RestoreContainer) error {
	var plan *ledger.ContainerRestorePlan
	var refusal *ledger.Refusal
	a.Cfg.Log.View(func(l *ledger.Ledger) { plan, refusal = l.PlanContainerRestore(order) })
	if refusal != nil {
		return refusal
	}

	for _, point := range plan.Points() {
		err := a.Cfg.Files.Check(ctx, point.Node, files.Excerpt{Stage: point.Stage})
		if damage, ok := errors.AsType[*files.DamageError](err); ok {
			ways := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.AdviseAfterDamage(plan.Copy.Stage, p.Name, damage.Stages) })
			return conflict("the backup of container %s was not restored: %s; %s", p.Name, damage, ways)
		} else if err != nil {
			return a.explainUnread(p.Thing(), point, err)
		}
	}
	return nil
}

// explainDamage tells the reader of a backup what is damaged, and where else to look.
func (a *Moves) explainDamage(s ledger.Subject, name string, damage *files.DamageError) string {
	sound := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Copy { return l.FindSoundPoint(s, damage.Stages) })
	if sound == nil {
		return fmt.Sprintf("%s; there is no sound point, but other paths can be read", damage)
	}

	read := advice.ReadBackup(name)
	if s.Thing().Kind == ledger.Volume {
		read = advice.ReadVolumeBackup(name)
	}
	return fmt.Sprintf("%s; %s reads %s, which has no known damage", damage, read.At(sound.Index), sound.Title())
}
