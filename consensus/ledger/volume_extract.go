package ledger

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A restore point is extracted into a new volume by a transfer that begins at the switch, and that only [ChooseVolumes] ends.
// No container can write to the volume until then, so an abort may delete it, and the point stays whole.

// Extraction is the state of such a transfer.
type Extraction string

// The states. An [AdvanceTransfer] ends the first and the last.
const (
	ExtractionCopying Extraction = "copying"
	ExtractionReady   Extraction = "ready"
	ExtractionAborted Extraction = "aborted" // the host removes the volume
)

// ExtractPoints begins extractions: all of them, or none. Any node may propose it.
type ExtractPoints struct {
	// Targets has the nodes of the new volumes, by the stages of the points.
	Targets map[string]string `json:"targets"`
	By      string            `json:"by,omitempty"`
	Discard bool              `json:"discard,omitempty"` // see [Restore.Linked]
	// Taken are names of volumes that engines have outside the ledger, as from an earlier cluster.
	Taken []string `json:"taken,omitempty"`
}

// Extraction returns the state of a volume's extraction, or "". The volume may be nil.
func (o *Object) Extraction() Extraction {
	if !o.IsRestoring() {
		return ""
	}
	return o.Transfer.Restore.State
}

// Extractions returns the volumes that the ExtractPoints at a log index has added, and that have not got their names yet.
func (l *Ledger) Extractions(index uint64) []*Object {
	return slices.DeleteFunc(l.Transferring(), func(o *Object) bool { return o.Index != index })
}

// findPoint returns the restore point of a volume in a stage, or the zero value.
func (l *Ledger) findPoint(stage string) Point {
	for s := range l.SubjectsOrLost() {
		if o, isVolume := s.(*Object); isVolume && o.Backup.inStage(stage) != nil {
			return Point{o, o.Backup.inStage(stage)}
		}
	}
	return Point{}
}

// WithFormerPoints returns a kept volume with those of its restore points that have gone with its name.
func (l *Ledger) WithFormerPoints(kept *Object) *Object {
	o, heir := *kept, l.OwnVolume(kept.Owner, kept.Formerly)
	o.Backup = cmp.Or(o.Backup, heir.BackupRecord().without(func(c *Copy) bool { return !strings.HasPrefix(c.Stage, volumeBackupStage(o.Name)) }))
	return &o
}

// NameExtracted returns the engines' name that the command would give the new volume for a point.
func (l *Ledger) NameExtracted(c *ExtractPoints, from Point) string {
	return l.findPrivateName(l.LastName(from.Of), from.Of.Owner, c.Taken...)
}

func (l *Ledger) extractPoints(c *ExtractPoints) Result {
	for stage, node := range c.Targets {
		if l.findPoint(stage).Of == nil || l.nodes[node] == nil {
			return refuse(Conflict, `the restore point or its host was removed meanwhile: see "ddocker volume backup"`)
		}
	}
	for _, stage := range slices.Sorted(maps.Keys(c.Targets)) {
		from, node := l.findPoint(stage), c.Targets[stage]
		called, owner := l.LastName(from.Of), from.Of.Owner
		name := l.NameExtracted(c, from)
		restore := &Restore{Stage: stage, Node: from.Copy.Node, Bytes: from.Copy.Bytes, State: ExtractionCopying, Linked: c.Discard}
		l.putVolume(&Object{
			Kind: Volume, Name: name, ID: name, Owner: owner, Home: node, Spec: renameSpec(from.Of.Spec, name), Created: l.at.UTC(), Index: l.index,
			Formerly: called, Alias: l.findAlias(called+"-restoring", l.volumeNamesFor(owner)), Restored: true, Filled: true, Users: 1,
			Transfer: &Transfer{ID: l.index, Stage: TransferSwitched, To: node, Began: l.at.UTC(), By: c.By, Restore: restore},
		})
	}
	return Result{}
}

// changeExtraction changes a volume's extraction. The transfer gets another ID, so that its host ends the work on the former state.
func (l *Ledger) changeExtraction(o *Object, change func(*Restore)) {
	t := *o.Transfer
	t.ID, t.Restore = l.index, new(*t.Restore)
	change(t.Restore)
	l.putVolume(o.withTransfer(&t))
}

func (l *Ledger) advanceExtraction(o *Object, isLinked bool) {
	switch o.Extraction() {
	case ExtractionCopying:
		l.changeExtraction(o, func(r *Restore) { r.State, r.Linked = ExtractionReady, isLinked })
	case ExtractionAborted:
		delete(l.objects, o.key())
		delete(l.transfers, o.Name)
	}
}

// abortExtractions aborts all that one entry has begun.
func (l *Ledger) abortExtractions(index uint64, why string) {
	for _, o := range l.Extractions(index) {
		l.changeExtraction(o, func(r *Restore) { r.State, r.Why = ExtractionAborted, cmp.Or(r.Why, why) })
	}
}

// endExtraction opens a volume to containers, and returns its restore point. That is zero if it has expired meanwhile.
func (l *Ledger) endExtraction(o *Object) Point {
	from := l.findPoint(o.Transfer.Restore.Stage)
	l.endTransfer(o, "", "")
	if o.Transfer.Restore.Linked {
		l.useUpPoints(cmp.Or(from.Of, l.OwnVolume(o.Owner, o.Formerly)), o.Home)
	}
	return from
}
