package ledger

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A container can exist on any host, but starts only where the files of its volumes are. Elsewhere its engine has a
// placeholder. A transfer takes the files of an idle volume to another host, whatever becomes of the container that needs them.

// maxTransfers is how many volumes may move at a time.
const maxTransfers = 256

// TransferStage is how far a transfer has come.
type TransferStage string

// The stages, in their order.
const (
	TransferSealing  TransferStage = "sealing"  // the source checks that the volume is idle, and puts a placeholder in its place
	TransferCopying  TransferStage = "copying"  // the target copies the files, which no container can reach
	TransferSwitched TransferStage = "switched" // the target is the home, and puts the files in the place of its placeholder
	TransferDone     TransferStage = "done"     // the source may delete its files; this stage is not stored
)

// Next returns the stage that follows.
func (s TransferStage) Next() TransferStage {
	switch s {
	case TransferSealing:
		return TransferCopying
	case TransferCopying:
		return TransferSwitched
	}
	return TransferDone
}

// Transfer is the move of a volume's files to another node. It is never modified.
type Transfer struct {
	// ID is the log index at which it began. The volumes of one container may have the same.
	ID    uint64        `json:"id"`
	Stage TransferStage `json:"stage"`
	From  string        `json:"from"`
	To    string        `json:"to"`
	Began time.Time     `json:"began"`
	// For is the placement that the volume follows. It is empty if a user or a drain has asked for the transfer.
	For   string `json:"for,omitempty"`
	By    string `json:"by,omitempty"`
	Drain bool   `json:"drain,omitempty"`
	// Restore is set if the files are those of a backup. From is empty then.
	Restore *Restore `json:"restore,omitempty"`
}

// Transferred says how a volume's latest transfer has ended.
type Transferred struct {
	ID uint64 `json:"id"`
	// From and To are the names of the hosts.
	From string    `json:"from"`
	To   string    `json:"to"`
	At   time.Time `json:"at"`
	// Why says why the transfer was aborted. It is empty if the volume has arrived.
	Why    string      `json:"why,omitempty"`
	Reason AbortReason `json:"reason,omitempty"`
	// DrainedBy is the user whose drain has begun it, if one has.
	DrainedBy string `json:"drainedBy,omitempty"`
}

// AbortReason is the kind of what has ended a transfer.
type AbortReason string

// The reasons.
const (
	AbortFailed    AbortReason = "failed"
	AbortInUse     AbortReason = "in use" // by a container on the source, or by one that has dispatched it to a third host
	AbortCancelled AbortReason = "cancelled"
)

// StartTransfer brings volumes to a node: all of them, or none. A volume that is there, or on its way, stays as it is. One
// that is leaving the node comes back, unless it is awaited elsewhere. Any node may propose it.
type StartTransfer struct {
	Volumes []string `json:"volumes"`
	To      string   `json:"to"`
	// Round, unless it is 0, is that of the evacuation that asks. It leaves volumes alone that have begun to move.
	Round uint64 `json:"round,omitempty"`
	// The others are as in Transfer.
	For   string `json:"for,omitempty"`
	By    string `json:"by,omitempty"`
	Drain bool   `json:"drain,omitempty"`
}

// AdvanceTransfer takes a transfer to its next stage. Only the node whose turn it is sends it. It changes nothing if the
// transfer has ended, or is at another stage.
type AdvanceTransfer struct {
	Volume   string        `json:"volume"`
	Transfer uint64        `json:"transfer"`
	Node     string        `json:"node"`
	To       TransferStage `json:"to"`
	// Linked comes with TransferDone, and is as in [Proceed].
	Linked bool `json:"linked,omitempty"`
}

// AbortTransfer ends a transfer before its switch. Any node may propose it. After the switch, only the target can, as
// Node: it says that it has not got the files into the volume, and never will.
type AbortTransfer struct {
	Volume   string      `json:"volume"`
	Transfer uint64      `json:"transfer"`
	Why      string      `json:"why"`
	Reason   AbortReason `json:"reason"`
	Node     string      `json:"node,omitempty"`
}

// Turn returns the node that has to do the present stage.
func (t *Transfer) Turn() string {
	if t.Stage == TransferSealing {
		return t.From
	}
	return t.To
}

// Involves reports whether the transfer, which may be nil, leads from or to the node.
func (t *Transfer) Involves(node string) bool { return t != nil && (t.From == node || t.To == node) }

// Destination returns the node that has the volume's files, or is getting them.
func (o *Object) Destination() string {
	if o.Transfer != nil {
		return o.Transfer.To
	}
	return o.Home
}

// ReadAt returns the node on which the files of a volume can be read now, or "" for nil. After the switch of a transfer, the
// target may not have installed them yet.
func (o *Object) ReadAt() string {
	switch {
	case o == nil:
		return ""
	case o.Transfer != nil:
		return cmp.Or(o.Transfer.From, o.Home)
	}
	return o.Home
}

// IsAwayFrom reports whether the object, which may be nil, is a volume of which the node can have only a placeholder now.
func (o *Object) IsAwayFrom(node string) bool {
	return o != nil && o.Filled && (o.Home != node || o.Transfer != nil)
}

// VolumesAway returns the volumes for which the placement's container has placeholders. P may be nil.
func (l *Ledger) VolumesAway(p *Placement) (away []*Object) {
	if p == nil {
		return nil
	}
	for _, name := range p.Volumes {
		if o := l.Object(Volume, name); o.IsAwayFrom(p.Node) {
			away = append(away, o)
		}
	}
	return away
}

// Transferring returns the volumes that have a Transfer, sorted by name.
func (l *Ledger) Transferring() (list []*Object) {
	for _, name := range slices.Sorted(maps.Keys(l.transfers)) {
		if o := l.Object(Volume, name); o != nil && o.Transfer != nil {
			list = append(list, o)
		}
	}
	return list
}

// putVolume replaces a volume by a changed copy.
func (l *Ledger) putVolume(o *Object) {
	l.objects[o.key()] = o
	if delete(l.transfers, o.Name); o.Transfer != nil {
		l.transfers[o.Name] = true
	}
}

// CheckTransfer returns the refusal that the command would get now, or nil.
func (l *Ledger) CheckTransfer(c *StartTransfer) *Refusal {
	p := l.Placement(c.For)
	if l.nodes[c.To] == nil {
		return refuse(Unknown, "node %s is not in the cluster", c.To).Refusal
	}
	if c.For != "" && (p == nil || p.Node != c.To) {
		return refuse(Unknown, goneWords, c.For).Refusal
	}
	for _, name := range c.Volumes {
		o := l.Object(Volume, name)
		if o == nil {
			return cmp.Or(l.VolumeMissing(name, c.By), refuse(Unknown, "No such volume: %s", name).Refusal)
		}
		if c.Round != 0 && (o.Transfer != nil || !l.isRound(o.Home, c.Round)) {
			return refuse(Conflict, "the drain of host %s has changed", l.NodeName(o.Home)).Refusal
		}
		if p.Dispatched() && o.Home != c.To && o.WasCancelledFor(p) { // its container was still on its way at the cancel
			return refuse(Conflict, `the move of volume %s was cancelled: "ddocker volume move %[1]s %s" repeats it`, o.Name, l.NodeName(c.To)).Refusal
		}
		if pin := l.FindPin(o, c.To, p); pin != nil {
			return l.RefusePinned(o, pin)
		}
	}
	return nil
}

func (l *Ledger) startTransfer(c *StartTransfer) Result {
	if refusal := l.CheckTransfer(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	for _, name := range c.Volumes {
		l.bring(l.Object(Volume, name), Transfer{To: c.To, For: c.For, By: c.By, Drain: c.Drain})
	}
	return Result{}
}

// bring makes t.To the destination of a volume that has no pin.
func (l *Ledger) bring(old *Object, t Transfer) {
	if now := old.Transfer; now != nil && now.To == t.To {
		if !l.isAwaited(now) {
			joined := *now
			joined.For, joined.By, joined.Drain = t.For, t.By, t.Drain
			l.putVolume(old.withTransfer(&joined))
		}
		return
	}
	if old.Transfer != nil {
		old = l.endTransfer(old, AbortInUse, "it is needed on host "+l.NodeName(t.To))
	}
	if old.Home != t.To {
		t.ID, t.Stage, t.From, t.Began = l.index, TransferSealing, old.Home, l.at.UTC()
		l.putVolume(old.withTransfer(&t))
	}
}

func (o *Object) withTransfer(t *Transfer) *Object {
	now := *o
	now.Transfer, now.Filled = t, true
	return &now
}

// findTransfer returns the volume if it has that transfer, or nil.
func (l *Ledger) findTransfer(name string, id uint64) *Object {
	if o := l.Object(Volume, name); o != nil && o.Transfer != nil && o.Transfer.ID == id {
		return o
	}
	return nil
}

func (l *Ledger) advanceTransfer(c *AdvanceTransfer) Result {
	old := l.findTransfer(c.Volume, c.Transfer)
	if old == nil || c.To != old.Transfer.Stage.Next() {
		return Result{}
	}
	if c.Node != old.Transfer.Turn() {
		return refuse(Invalid, "node %s cannot take the move of volume %s to the stage %s", l.NodeName(c.Node), c.Volume, c.To)
	}
	if old.Extraction() != "" {
		l.advanceExtraction(old, c.Linked)
		return Result{}
	}
	if c.To == TransferDone {
		l.noteFetched(l.endTransfer(old, "", ""), c.Node)
		if c.Linked {
			l.useUpPoints(old, c.Node)
		}
		l.swapBackupHost(l.Object(Volume, old.Name), old.Transfer.From)
		return Result{}
	}
	t := *old.Transfer
	t.Stage = c.To
	o := old.withTransfer(&t)
	if c.To == TransferCopying {
		l.takeFromDisplaced(o)
	}
	if c.To == TransferSwitched {
		o = o.with(Instance{Node: t.To, ID: o.Name})
		if _, has := o.Instance(t.From); has { // a placeholder is not found
			o = o.with(Instance{Node: t.From, ID: o.Name})
		}
		o.Home, o.Backup, o.Vacated = t.To, o.Backup.moved(), map[string]uint64{l.NodeName(t.From): t.ID}
		for host, id := range old.Vacated {
			o.Vacated[host] = cmp.Or(o.Vacated[host], id)
		}
	}
	l.putVolume(o)
	return Result{}
}

func (l *Ledger) abortTransfer(c *AbortTransfer) Result {
	o := l.findTransfer(c.Volume, c.Transfer)
	if o == nil {
		return Result{}
	}
	if o.Extraction() != "" {
		l.abortExtractions(o.Index, c.Why)
		return Result{}
	}
	if o.Transfer.Stage == TransferSwitched && c.Node != o.Transfer.To {
		return refuse(Conflict, "volume %s has arrived on host %s already", o.Name, l.NodeName(o.Home))
	}
	l.endTransfer(o, cmp.Or(c.Reason, AbortFailed), cmp.Or(c.Why, "it was cancelled"))
	return Result{}
}

// endTransfer ends a volume's transfer, and returns the volume. With a reason, the source is its home again.
func (l *Ledger) endTransfer(old *Object, reason AbortReason, why string) *Object {
	t, o := old.Transfer, old.withTransfer(nil)
	o.Transferred = &Transferred{ID: t.ID, From: l.NodeName(t.From), To: l.NodeName(t.To), At: l.at.UTC(), Why: why, Reason: reason}
	if t.Restore != nil && reason == "" { // the copy is used up
		o = o.with(Instance{Node: t.To, ID: o.Name})
		o.Backup = o.Backup.withoutCopies(l.at)
	}
	l.noteVolumeEvacuated(o, t)
	if reason != "" {
		l.undoSwitch(o, t)
		if p := l.Placement(t.For); p.HasQueueEntry() { // otherwise it would be dispatched for the same copy at once
			now, entry := *p, *p.QueueEntry
			if entry.Follows, now.QueueEntry = false, &entry; reason == AbortFailed {
				now.noteTry(t.To, l.at)
			}
			l.replace(&now)
		}
	}
	if reason == AbortCancelled { // nor would the other members of a sweep heed the user
		for _, p := range l.LiveUsersOf(o) {
			l.changeQueueEntry(p.ID, func(t *QueueEntry) { t.Follows = false })
		}
	}
	l.putVolume(o)
	return o
}

// undoSwitch makes the source of an aborted transfer the home again, in the copy of its volume.
func (l *Ledger) undoSwitch(o *Object, t *Transfer) {
	if t.Stage != TransferSwitched {
		return
	}
	if target := l.NodeName(t.To); l.nodes[t.From] != nil {
		o.Home = t.From
		o.Stranded = slices.Compact(slices.Sorted(slices.Values(append([]string{target}, o.Stranded...))))
	}
	o.Vacated = maps.Clone(o.Vacated)
	if maps.DeleteFunc(o.Vacated, func(_ string, id uint64) bool { return id == t.ID }); len(o.Vacated) == 0 {
		o.Vacated = nil
	}
}

// StrandedVolumes returns the volumes of other nodes of which the node may have a writable copy: see [Object.Stranded].
func (l *Ledger) StrandedVolumes(node string) (list []*Object) {
	for _, o := range l.objects {
		if o.Home != node && slices.Contains(o.Stranded, l.NodeName(node)) && !l.HasRemnantOf(o.Name, node) {
			list = append(list, o)
		}
	}
	return list
}

// abortTransfersAround ends the transfers from and to a node that is being removed. After the switch, the target needs no source.
func (l *Ledger) abortTransfersAround(n *Node) {
	for _, o := range l.Transferring() {
		t := o.Transfer
		losesSource := t.From == n.Node && t.Stage != TransferSwitched
		if losesSource || t.To == n.Node && l.nodes[t.From] != nil {
			l.endTransfer(o, AbortFailed, "host "+n.Name+" was removed from the cluster")
		}
	}
}

// missDuringTransfer returns the volume whose instance the node's engine has lost, or nil if the transfer settles that: the target
// makes its volume again, and gives the source its home back if its stage has gone, too.
func (l *Ledger) missDuringTransfer(o *Object, n *Node) *Object {
	switch t := o.Transfer; {
	case t == nil:
	case t.To == n.Node:
		return nil
	case t.From == n.Node && t.Stage != TransferSwitched:
		return l.endTransfer(o, AbortFailed, "the Docker Engine of host "+n.Name+" has lost it")
	case t.From == n.Node: // no abort must make it the home again
		sourceless := *t
		sourceless.From = ""
		return o.withTransfer(&sourceless)
	}
	return o
}

// refuseLeaveInTransfer refuses to let a host leave unforced while it has sealed files, or is getting the only ones.
func (l *Ledger) refuseLeaveInTransfer(n *Node) *Refusal {
	for _, o := range l.Transferring() {
		if o.Transfer.Involves(n.Node) {
			return refuse(Conflict, `volume %s is moving from or to host %s: wait for that, end it with "ddocker volume move --cancel %[1]s", or leave with --force`, o.Name, n.Name).Refusal
		}
	}
	return nil
}

// Fate is what a host must do with the files that it has sealed.
type Fate uint8

// The fates.
const (
	FateKeep   Fate = iota // they are moving, or the volume is lost and they may be all that is left of it
	FateUnseal             // nothing proves that they have arrived
	FateDelete             // they have
)

// FateOfSealed decides about the files of a volume that a node has sealed for a transfer. Host is the node's name, which it keeps
// if it is removed and joins again.
func (l *Ledger) FateOfSealed(volume string, transfer uint64, node, host string) Fate {
	o := l.VolumeNamed(volume)
	if o == nil {
		return FateUnseal
	}
	t, hasSwitched := o.Transfer, o.Vacated[host] == transfer
	switch {
	case t != nil && (t.From == node && !hasSwitched || t.ID == transfer):
		return FateKeep
	case !hasSwitched, o.Home == node && t == nil:
		return FateUnseal
	case l.Object(Volume, volume) == nil:
		return FateKeep
	}
	return FateDelete
}
