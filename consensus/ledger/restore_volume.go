package ledger

import (
	"cmp"
	"fmt"
	"slices"
)

// The copy of a volume becomes a new volume on its keeper, by a transfer that begins at the switch. The new volume gets the
// owner's name, and a private one on the engines. The old one is left as NAME-on-HOST. The containers that mount the old one are
// given up, so that compose and other clients create them again, with the restored files: but see outlastsRestore.

// RestoreVolume restores the copy in a stage. The proposer has checked that the volume's home does not show it. Any node may
// propose it.
type RestoreVolume struct {
	Stage string `json:"stage"`
	By    string `json:"by,omitempty"`
	// Discard gives up the copy that is not restored.
	Discard bool `json:"discard,omitempty"`
}

// Restore is what a [Transfer] needs that restores a copy.
type Restore struct {
	Stage string `json:"stage"`
	// Other is the stage of the copy that is not restored, if the same node has it. The two may share files.
	Other string `json:"other,omitempty"`
}

// RestorePlan is what a RestoreVolume would do.
type RestorePlan struct {
	// Of has the copy. Lost is its record if it is lost or removed.
	Of   *Object
	Lost *LostObject
	// Copy is restored, and Other, which may be nil, is kept.
	Copy, Other *Copy
	// Called is the owner's name for the restored volume. Namesake has that name now; it may be Of, or nil.
	Called   string
	Namesake *Object
	// Containers are the owner's that mount the old volume and are given up, also lost ones. Kept go on with the old volume.
	Containers, Kept []*Placement
}

// PlanRestore returns what the restore of the copy in a stage would do now, or its refusal.
func (l *Ledger) PlanRestore(stage string) (*RestorePlan, *Refusal) {
	var plan RestorePlan
	present := l.BackedUpVolumes()
	if at := slices.IndexFunc(present, func(o *Object) bool { return o.Backup.inStage(stage) != nil }); at >= 0 {
		plan.Of = present[at]
	} else if at := l.findLastCopy(stage); at >= 0 {
		plan.Lost, plan.Of = &l.lostObjects[at], &l.lostObjects[at].Object
	}
	o := plan.Of
	for _, c := range l.CopiesOf(o) {
		if c.Stage == stage {
			plan.Copy = c
		} else {
			plan.Other = c
		}
	}
	if plan.Copy == nil {
		return nil, refuse(Conflict, `the backup was replaced, restored or deleted meanwhile: see "ddocker volume backup"`).Refusal
	}
	plan.Called = cmp.Or(o.Formerly, o.Called())
	plan.Namesake = l.findVolumeCalled(plan.Called, o.Owner, l.VolumeNames(o.Owner))
	if l.VolumeNamed(o.Name) == o {
		plan.Containers = l.UsersOf(o)
		for i := range l.lost {
			if p := &l.lost[i].Placement; !l.lost[i].Quiet && slices.Contains(p.Volumes, o.Name) {
				plan.Containers = append(plan.Containers, p)
			}
		}
	}
	if o.IsReviving() || plan.Namesake.IsReviving() || slices.ContainsFunc(plan.Containers, (*Placement).IsReviving) {
		return nil, refuse(Conflict, `volume %s is being restored already: see "ddocker volume ls"`, plan.Called).Refusal
	}
	plan.Containers = slices.DeleteFunc(plan.Containers, func(p *Placement) bool { return p.Owner != o.Owner || p.Displaced })
	isKept := func(p *Placement) bool { return l.placements[p.ID] != nil && p.outlastsRestore(o) }
	plan.Kept = slices.DeleteFunc(slices.Clone(plan.Containers), func(p *Placement) bool { return !isKept(p) })
	plan.Containers = slices.DeleteFunc(plan.Containers, isKept)
	return &plan, nil
}

// outlastsRestore reports whether a placement stays as it is when its volume is restored. No client would create a job or a
// queued container again, so they are given up only if their files are on the volume's host.
func (p *Placement) outlastsRestore(o *Object) bool {
	hasNoFiles := p.Waits() && !p.WaitsWithFiles()
	return p.Project == "" && (hasNoFiles || p.Job != nil && p.Node != o.Home)
}

func (l *Ledger) restoreVolume(c *RestoreVolume) Result {
	plan, refusal := l.PlanRestore(c.Stage)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	was, keeper := *plan.Of, plan.Copy.Node
	if plan.Lost != nil {
		l.dropLastCopy(c.Stage)
	} else if old := l.chooseBackup(plan.Of, 0, nil); old.Transfer != nil && old.Transfer.Stage != TransferSwitched {
		l.endTransfer(old, AbortCancelled, "its backup was restored")
	}
	for _, p := range plan.Containers {
		for giveUp := true; giveUp; giveUp = p != nil { // once more if that has only called off a move
			p = l.giveUp(&Displace{Placement: p.ID, Node: p.Node, Run: p.Run}).Placement
		}
	}
	isPublic := was.isPublic(plan.Called)
	if plan.Namesake != nil {
		isPublic = plan.Namesake.isPublic(plan.Called)
		l.leaveVolume(plan.Namesake.Name, plan.Called)
	} else if holder := l.VolumeNamed(plan.Called); holder != nil && !holder.IsLeft() {
		isPublic = false // to admins, the name means another user's volume
	}
	restore := Restore{Stage: c.Stage}
	if plan.Other != nil && !c.Discard {
		l.addLostObjects([]LostObject{l.asLastCopy(&was, plan.Other, nil)})
		if plan.Other.Node == keeper {
			restore.Other = plan.Other.Stage
		}
	}
	name := l.findPrivateName(plan.Called, was.Owner)
	o := &Object{
		Kind: Volume, Name: name, ID: name, Owner: was.Owner, Home: keeper, Spec: renameSpec(was.Spec, name),
		Alias: plan.Called, Public: isPublic, Restored: true, Filled: true, Users: 1, Created: l.at.UTC(), Index: l.index,
		Transfer: &Transfer{ID: l.index, Stage: TransferSwitched, To: keeper, Began: l.at.UTC(), By: c.By, Restore: &restore},
		Backup:   was.Backup.withoutCopies(l.at),
	}
	o.Backup.Copy = plan.Copy // until its files are the volume's
	l.putVolume(o)
	l.settleBackup(name)
	return Result{Object: o}
}

// AdviseOwnBackup returns the words that name the way to the copy of a volume, or "" if it has none.
func (l *Ledger) AdviseOwnBackup(o *Object) string {
	c := l.CopyOf(o)
	if c == nil || o.IsReviving() {
		return ""
	}
	return fmt.Sprintf(`"ddocker volume restore %s" restores its backup of %s UTC on host %s`, o.Name, c.At.Format("2006-01-02 15:04"), l.nodeName(c.Node))
}
