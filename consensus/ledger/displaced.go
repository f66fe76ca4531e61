package ledger

import (
	"maps"
	"slices"
	"time"
)

// maxDisplaced is how many displaced containers are remembered. Those that are shelved are forgotten first.
const maxDisplaced = 1024

// Displaced is a container whose placement has gone to its copy. Whichever node has it stops it, and gives it another name.
type Displaced struct {
	Container string `json:"container"`
	Placement string `json:"placement"`
	Name      string `json:"name"`
	Host      string `json:"host"` // name of the node
	// Volumes are its own, whose names mean those of the copy now. Copied is when that was made.
	Volumes []string  `json:"volumes,omitempty"`
	Copied  time.Time `json:"copied"`
	// Shelved is the leader's time when its node had done so.
	Shelved time.Time `json:"shelved,omitzero"`
}

// Shelve records that a displaced container is stopped and renamed. Only its node sends it.
type Shelve struct {
	Node      string `json:"node"`
	Container string `json:"container"`
}

// Displaced returns the displaced containers, oldest first.
func (l *Ledger) Displaced() []Displaced { return l.displaced }

// DisplacedAs returns the record of a container, or nil if it is not displaced.
func (l *Ledger) DisplacedAs(container string) *Displaced {
	if at := slices.IndexFunc(l.displaced, func(d Displaced) bool { return d.Container == container }); at >= 0 {
		return &l.displaced[at]
	}
	return nil
}

// displace records the old container of a revival that is done, and uses the copy up. P is a copy from withMigration.
func (l *Ledger) displace(p *Placement) {
	m, before := p.Migration, &p.Migration.Revival.Before
	d := Displaced{Container: m.Other.Container, Placement: p.ID, Name: p.Name, Host: before.Host, Copied: p.Backup.Copy.At}
	for _, v := range m.Volumes {
		d.Volumes = append(d.Volumes, v.Name)
		o := l.Object(Volume, v.Name)
		if o == nil {
			continue
		}
		if i, there := o.Instance(m.Other.Node); there && m.Other.Node != p.Node {
			i.Found = true // so it is only removed on request
			l.objects[o.key()] = o.with(i)
		}
		l.forgetVolume(&ForgetVolume{Name: o.Name, Owner: o.Owner})
	}
	l.displaced = bounded(append(slices.Clone(l.displaced), d), maxDisplaced, func(d *Displaced) bool { return !d.Shelved.IsZero() })
	l.give(d.Container, p.Owner)
	p.Backup = newBackup(p.Backup.Every)
}

// give makes a container without a placement a user's.
func (l *Ledger) give(container, owner string) {
	given := map[string]string{}
	if maps.Copy(given, l.given); len(given) >= maxGiven {
		given = l.presentGiven()
	}
	if owner != "" {
		given[container], l.given = owner, given
	}
}

func (l *Ledger) shelve(c *Shelve) Result {
	at := slices.IndexFunc(l.displaced, func(d Displaced) bool { return d.Container == c.Container && d.Shelved.IsZero() })
	if at < 0 {
		return Result{}
	}
	l.displaced = slices.Clone(l.displaced)
	d := &l.displaced[at]
	d.Shelved, d.Host = l.at.UTC(), l.nodeName(c.Node)
	l.expired = except(l.expired, func(id *string) bool { return *id == d.Container })
	isOld := func(was *Instance) bool { return was.ID == d.Container } // its ID means it again
	l.changeLost(d.Placement, func(p *Lost) { p.Placement.Was = except(p.Placement.Was, isOld) })
	if old := l.placements[d.Placement]; old != nil {
		p := *old
		p.Was = except(p.Was, isOld)
		delete(l.containers, d.Container)
		l.give(d.Container, p.Owner)
		l.replace(&p)
	}
	return Result{}
}
