package ledger

import (
	"iter"
	"slices"
	"time"
)

// Subject is what a backup copies: the container of a *[Placement], or the volume of an *[Object]. Either may be lost.
type Subject interface {
	// Copying returns the record of the copies that backup hosts make, or nil.
	Copying() *Backup
	// Keys returns the fields Placement and Volume of the commands about the subject.
	Keys() (placement, volume string)
	// Holder returns the node that has the files.
	Holder() string
	// Thing returns its kind, its owner and what the owner calls it.
	Thing() Belonging
	// BackupBegan returns since when it should have a copy.
	BackupBegan() time.Time
	// IsRestoring reports whether one of its copies is being restored.
	IsRestoring() bool
	// BackupRecord is Copying without a bare copy. The receiver may be nil.
	BackupRecord() *Backup
}

// Keys implements [Subject].
func (p *Placement) Keys() (placement, volume string) { return p.ID, "" }

// Holder implements [Subject].
func (p *Placement) Holder() string { return p.Node }

// Thing implements [Subject].
func (p *Placement) Thing() Belonging {
	return Belonging{Kind: KindContainer, Key: p.ID, Name: p.Name, Owner: p.Owner}
}

// BackupRecord implements [Subject].
func (p *Placement) BackupRecord() *Backup {
	if p == nil {
		return nil
	}
	return p.Backup
}

// Copying implements [Subject].
func (o *Object) Copying() *Backup { return o.Backup }

// Keys implements [Subject].
func (o *Object) Keys() (placement, volume string) { return "", o.Name }

// Holder implements [Subject].
func (o *Object) Holder() string { return o.Home }

// Thing implements [Subject].
func (o *Object) Thing() Belonging {
	return Belonging{Kind: o.Kind, Key: o.Name, Name: string(o.Called()), Owner: o.Owner}
}

// IsRestoring implements [Subject]. The object may be nil.
func (o *Object) IsRestoring() bool {
	return o != nil && o.Transfer != nil && o.Transfer.Restore != nil
}

// BackupRecord implements [Subject].
func (o *Object) BackupRecord() *Backup {
	if o == nil {
		return nil
	}
	return o.Backup
}

// Title returns the name of a container, or "volume NAME".
func (b Belonging) Title() string {
	if b.Kind == Volume {
		return "volume " + b.Name
	}
	return b.Name
}

// BackupCommand returns the command that shows and changes the backups of things of a kind.
func BackupCommand(kind Kind) string {
	if kind == Volume {
		return "ddocker volume backup"
	}
	return "ddocker backup"
}

// Subject returns the volume if one is named, and otherwise the placement. It returns nil if that is lost or removed.
func (l *Ledger) Subject(placement, volume string) Subject {
	if o := l.Object(Volume, volume); o != nil {
		return o
	} else if p := l.Placement(placement); p != nil && volume == "" {
		return p
	}
	return nil
}

// Subjects returns those of [Ledger.Copied], and then the volumes with a backup, sorted by name.
func (l *Ledger) Subjects() (list []Subject) {
	for _, p := range l.Copied() {
		list = append(list, p)
	}
	for _, o := range l.BackedUpVolumes() {
		list = append(list, o)
	}
	return list
}

// SubjectsOrLost iterates over [Ledger.Subjects] in random order, and over the lost ones whose copies must stay.
func (l *Ledger) SubjectsOrLost() iter.Seq[Subject] {
	return func(yield func(Subject) bool) {
		for p := range l.CopiedOrLost() {
			if !yield(p) {
				return
			}
		}
		for _, o := range l.objects {
			if o.Backup != nil && !yield(o) {
				return
			}
		}
		for _, lost := range l.LastVolumeCopies() {
			if !yield(lost.Object) {
				return
			}
		}
	}
}

// CanCopy reports whether the holder has the subject's files, and no move is taking them elsewhere.
func (l *Ledger) CanCopy(s Subject) bool {
	if p, ok := s.(*Placement); ok {
		return p.IsMade() && !p.IsMigrating() && !p.NeedsRemount()
	}
	o := s.(*Object)
	_, isMade := o.Instance(o.Home)
	return isMade && o.Transfer == nil && !l.isVolumeMigrating(o.Name)
}

// CopiesAway reports whether a volume in the placement's copy has left its host. A new copy would lack those files.
func (l *Ledger) CopiesAway(p *Placement, c *Copy) bool {
	return c != nil && slices.ContainsFunc(l.VolumesAway(p), func(o *Object) bool { return hasVolume(c.Volumes, o.Name) && !l.isBackedUpApart(o.Name) })
}

// SuspendedBy returns a volume in a container's copy that has left it and is not coming back, or nil. The container, which may be
// nil or lost, gets no new copy meanwhile: see [Ledger.CopiesAway].
func (l *Ledger) SuspendedBy(p *Placement) *Object {
	for _, o := range l.VolumesAway(p) {
		if c := l.CopyOf(p); l.CopiesAway(p, c) && hasVolume(c.Volumes, o.Name) && o.Destination() != p.Node && l.HasPlacement(p.ID) {
			return o
		}
	}
	return nil
}

// changeBackup changes a copy of the record that [Subject.Copying] returns, for a subject that is not lost.
func (l *Ledger) changeBackup(s Subject, change func(*Backup)) Result {
	if old, ok := s.(*Placement); ok {
		p, b := old.withCopying()
		change(b)
		return l.replace(p)
	}
	o := *s.(*Object)
	o.Backup = new(*o.Backup)
	change(o.Backup)
	l.putVolume(&o)
	return Result{}
}

// changeAnyBackup is changeBackup for any subject of [Ledger.AllBackedUp].
func (l *Ledger) changeAnyBackup(s Subject, change func(*Backup)) {
	changed := func(old *Backup) *Backup {
		b := *old
		change(&b)
		return &b
	}

	switch placement, volume := s.Keys(); {
	case l.Subject(placement, volume) == s:
		l.changeBackup(s, change)
	case volume != "":
		l.changeLastCopy(s.BackupRecord().Copy.Stage, changed)
	default:
		l.changeLost(placement, func(lost *LostEntry) { lost.Placement.Backup = changed(lost.Placement.Backup) })
	}
}
