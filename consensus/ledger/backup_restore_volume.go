package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// Below level 29, the copy of a volume becomes a new volume on its backup host, by a transfer that begins at the switch. The new volume gets the
// owner's name, and a private one on the engines. The old one is left as NAME-on-HOST, and so is a newer one that has the name.
// No container goes on with those unasked. Most are given up, so that compose and other clients create them again, with the
// restored files. The others are stopped: see outlastsRestore.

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

	// The rest is set from level 29 on. Node has the stage, and Why is the reason for an abort.
	State Extraction `json:"state,omitempty"`
	Node  string     `json:"node,omitempty"`
	Bytes int64      `json:"bytes,omitempty"`
	Why   string     `json:"why,omitempty"`
	// Linked says that the volume is to get, or has got, the very files of its host's restore points.
	Linked bool `json:"linked,omitempty"`
}

// volumeRestorePlan is what a RestoreVolume would do.
type volumeRestorePlan struct {
	// Of has the copy. Lost is its record if it is lost or removed.
	Of   *Object
	Lost *LostObject
	// Copy is restored, and Other, which may be nil, is kept.
	Copy, Other *Copy
	// Called is the owner's name for the restored volume. Namesake has that name now; it may be Of, or nil.
	Called   VolumeName
	Namesake *Object
	// Containers are the owner's that mount Of or Namesake and are given up, also lost ones. Kept are only stopped.
	Containers, Kept []*Placement
}

// planRestore returns what the restore of the copy in a stage would do now, or its refusal.
func (l *Ledger) planRestore(stage string) (*volumeRestorePlan, *Refusal) {
	var plan volumeRestorePlan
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
	plan.Namesake = l.OwnVolume(o.Owner, plan.Called)
	old := slices.DeleteFunc([]*Object{o, plan.Namesake}, func(v *Object) bool { return v == nil || l.VolumeNamed(v.Name) != v })
	users := l.listUsersOrLost(old)
	if slices.ContainsFunc(old, (*Object).IsRestoring) || slices.ContainsFunc(users, (*Placement).IsRestoring) {
		return nil, refuse(Conflict, `volume %s is being restored already: see "ddocker volume ls"`, plan.Called).Refusal
	}
	for _, p := range users {
		switch {
		case p.Owner != o.Owner, p.Displaced:
		case l.HasPlacement(p.ID) && p.outlastsRestore(old):
			plan.Kept = append(plan.Kept, p)
		default:
			plan.Containers = append(plan.Containers, p)
		}
	}
	return &plan, nil
}

// listUsersOrLost returns the placements that mount one of the volumes, also those that are listed as lost.
func (l *Ledger) listUsersOrLost(volumes []*Object) (list []*Placement) {
	for _, o := range volumes {
		list = append(list, l.UsersOf(o)...)
	}
	for i := range l.lost {
		if p := &l.lost[i].Placement; !l.lost[i].Quiet && slices.ContainsFunc(volumes, p.uses) {
			list = append(list, p)
		}
	}
	return sortByID(list)
}

// outlastsRestore reports whether a placement is kept when its volumes are replaced. No client would create a job or a
// queued container again, so they are given up only if their files are on such a volume's host.
func (p *Placement) outlastsRestore(old []*Object) bool {
	if p.Project != "" || p.Presence() == PresenceReserved {
		return false
	}
	hasNoFiles := p.Waits() && !p.WaitsWithFiles()
	isBeside := slices.ContainsFunc(old, func(o *Object) bool { return p.uses(o) && p.Node == o.Home })
	return hasNoFiles || p.Job != nil && !isBeside
}

func (l *Ledger) restoreVolume(c *RestoreVolume) Result {
	// In old logs, this verb restored volumes until backups had restore points.
	if !l.replaysBelow(29) { // it would write to the files of other restore points
		return refuse(Conflict, "the last host was upgraded meanwhile: repeat the restore")
	}
	plan, refusal := l.planRestore(c.Stage)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	was, backupHost := *plan.Of, plan.Copy.Node
	if plan.Lost != nil {
		l.dropLastCopy(c.Stage, DiscardRemoved)
	} else if old := l.chooseBackup(plan.Of, 0, nil); old.Transfer != nil && old.Transfer.Stage != TransferSwitched {
		l.endTransfer(old, AbortCancelled, "its backup was restored")
	}
	for _, p := range plan.Kept {
		if p.State() != StateResting { // from the queue it would run on the old files, and a job would seem to succeed
			l.stopRun(&Stop{Placement: p.ID, Run: p.Run})
		}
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
	} else if holder := l.VolumeNamed(string(plan.Called)); holder != nil && !holder.IsLeft() || l.isAdminsNameTaken(plan.Called) {
		isPublic = false // to admins, the name means another user's volume
	}
	restore := Restore{Stage: c.Stage}
	if plan.Other != nil && !c.Discard {
		l.addLostObjects([]LostObject{l.asLastCopy(&was, plan.Other, nil)})
		if plan.Other.Node == backupHost {
			restore.Other = plan.Other.Stage
		}
	}
	name := l.findPrivateName(plan.Called, was.Owner)
	o := &Object{
		Kind: Volume, Name: name, ID: name, Owner: was.Owner, Account: was.Account, Home: backupHost, Spec: renameSpec(was.Spec, name),
		Alias: plan.Called, Public: isPublic, Restored: true, Filled: true, Users: 1, Created: l.at.UTC(), Index: l.index,
		Transfer: &Transfer{ID: l.index, Stage: TransferSwitched, To: backupHost, Began: l.at.UTC(), By: c.By, Restore: &restore},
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
	if c == nil || o.IsRestoring() {
		return ""
	}
	usual, _ := l.SelectPoint(o, o.Name, protocol.At{}) // the restore explains a refusal
	c = cmp.Or(usual, c)
	restore := advice.RestoreVolume(o.Name)
	// In old logs, an empty point counted like any other.
	if last := l.LastWithFiles(o, c); last != nil && !l.replaysBelow(31) {
		c, restore = last, restore.At(last.Index)
	}
	return fmt.Sprintf("%s restores its backup of %s UTC on host %s", restore, c.At.Format("2006-01-02 15:04"), l.NodeName(c.Node)) + l.AdviseHostRestore(o)
}

// AdviseHostRestore returns the words that name the restore of all volumes on a volume's host, or "" if its owner has no others.
func (l *Ledger) AdviseHostRestore(o *Object) string {
	isNeighbour := func(other *Object) bool {
		return other.Name != o.Name && other.Home == o.Home && l.CopyOf(other) != nil
	}
	// In old logs, the volumes of a host were not restored together.
	if l.replaysBelow(29) || !slices.ContainsFunc(l.volumesOf(o.Owner), isNeighbour) {
		return ""
	}
	return fmt.Sprintf(" (%s restores all your volumes of that host)", advice.RestoreVolume("--node "+l.VolumeRecord(o.Name).Host))
}
