package ledger

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"time"

	"ddocker/settings"
)

// Chown gives things to another user: all of them, or none if it is refused. Nothing changes on an engine, so the
// things' hosts may be down. A container takes its anonymous volumes along.
type Chown struct {
	To string `json:"to"`
	// From selects everything that this user has, or everything of Kind if that is set.
	From string `json:"from,omitempty"`
	Kind Kind   `json:"kind,omitempty"`
	// Keys select things of Kind if From is empty: see [Belonging.Key].
	Keys []string `json:"keys,omitempty"`
	// Found has the instances of those networks or volumes among Keys that were made outside the cluster.
	Found map[string]Instance `json:"found,omitempty"`
	// Specs has the [Object.Spec] of those volumes among Found that have labels to keep when they move.
	Specs map[string]json.RawMessage `json:"specs,omitempty"`
	// Rename lets To call a volume NAME--OWNER, or a dataset NAME--2, if To has one of its name. Otherwise that is refused.
	Rename bool `json:"rename,omitempty"`
	// Approved has the real paths of the things, also of those that To has already.
	Approved []Approve `json:"approved,omitempty"`
}

// TakesAll reports whether the command selects all things of the kind that the owner has.
func (c *Chown) TakesAll(kind Kind, owner string) bool {
	return c.From != "" && c.From == owner && (c.Kind == "" || c.Kind == kind)
}

// maxGiven limits how many containers from outside the cluster have an owner, and for how many removed
// containers [Ledger.GivenOwner] answers.
const maxGiven = 4096

// gift is what a Chown changes, with the owners before it.
type gift struct {
	things []Belonging
	// objects are the networks and volumes among them as they will be.
	objects map[objectKey]*Object
}

// PlanChown returns the things that the command would give away now, or its refusal.
func (l *Ledger) PlanChown(c *Chown) ([]Belonging, *Refusal) {
	g, refusal := l.planChown(c)
	return g.things, refusal
}

func (l *Ledger) planChown(c *Chown) (g gift, refusal *Refusal) {
	switch {
	case !settings.ValidUser(c.To) || c.To == unnamedUser:
		return g, invalidUser(c.To).Refusal
	case !slices.Contains(OwnedKinds(), c.Kind) && (c.Kind != "" || c.From == ""):
		return g, refuse(Invalid, "invalid kind %q: use container, volume, network, image or dataset", c.Kind).Refusal
	}
	if g.things, refusal = l.selectThings(c); refusal != nil {
		return gift{}, refusal
	}
	g.things = slices.DeleteFunc(g.things, func(b Belonging) bool { return b.Owner == c.To })
	g.things = slices.Compact(sortBelongings(append(g.things, l.anonymousVolumes(g.things)...)))
	g.objects = map[objectKey]*Object{}
	found, unmanaged := 0, 0
	for _, b := range g.things {
		key := objectKey{b.Kind, b.Key}
		switch at := c.Found[b.Key]; {
		case b.Outside && b.Owner == "":
			unmanaged++
		case b.Kind != Network && b.Kind != Volume:
		case l.objects[key] != nil:
			o := *l.objects[key]
			g.objects[key] = &o
		case b.Lost:
			o := l.LostVolume(b.Key).Object
			g.objects[key] = &o
		default:
			found++
			at.Found = true
			g.objects[key] = &Object{Kind: b.Kind, Name: b.Key, ID: at.ID, Home: at.Node, On: []Instance{at}, Spec: c.Specs[b.Key], Stays: true, Created: l.at.UTC(), Index: l.index}
		}
	}
	if found > 0 && len(l.objects)+found > maxObjects {
		return gift{}, refuse(Conflict, "the cluster already has %d networks and volumes, which is the maximum: remove some", maxObjects).Refusal
	}
	if unmanaged > 0 && len(l.presentGiven())+unmanaged > maxGiven {
		return gift{}, refuse(Conflict, "at most %d containers that were made outside the cluster can have an owner", maxGiven).Refusal
	}
	if refusal := l.keepVolumeNames(c, g); refusal != nil {
		return gift{}, refusal
	}
	if refusal := l.nameGivenDatasets(c, g.things); refusal != nil {
		return gift{}, refusal
	}
	return g, nil
}

// selectThings returns the things that the command names.
func (l *Ledger) selectThings(c *Chown) (things []Belonging, refusal *Refusal) {
	if c.From != "" {
		return slices.DeleteFunc(l.Belongings(c.From), func(b Belonging) bool { return c.Kind != "" && b.Kind != c.Kind }), nil
	}
	known := map[string]Belonging{}
	for b := range l.things() {
		if b.Kind == c.Kind {
			known[b.Key] = b
		}
	}
	for _, key := range c.Keys {
		b, ok := known[key]
		if at := c.Found[key]; !ok && (c.Kind == Network || c.Kind == Volume) && key != "" && at.ID != "" && l.nodes[at.Node] != nil {
			b, ok = Belonging{Kind: c.Kind, Key: key, Name: key, Host: l.NodeName(at.Node)}, true
		}
		if !ok {
			return nil, refuse(Unknown, "No such %s: %s", c.Kind, key).Refusal
		}
		things = append(things, b)
	}
	return things, nil
}

// anonymous matches the names of volumes that were created without one.
var anonymous = regexp.MustCompile(`^[0-9a-f]{64}($|--)`)

// anonymousVolumes returns the anonymous volumes of the containers among the things that have the same owner.
// Most anonymous volumes are not in the ledger, and need no owner.
func (l *Ledger) anonymousVolumes(things []Belonging) (volumes []Belonging) {
	for _, b := range things {
		p := l.Placement(b.Key)
		if b.Kind != KindContainer || p == nil {
			continue
		}
		for _, name := range p.Volumes {
			if o := l.Object(Volume, name); o != nil && o.Owner == p.Owner && anonymous.MatchString(name) {
				volumes = append(volumes, l.objectThing(o))
			}
		}
	}
	return volumes
}

// keepVolumeNames sets the owner of the gift's objects, and the aliases by which the new owner calls its volumes as
// the old one did. It refuses if a name would then stand for two volumes. Administrators call volumes as engines
// do, so their names never clash.
func (l *Ledger) keepVolumeNames(c *Chown, g gift) *Refusal {
	byOwner := map[string]VolumeNames{c.To: l.VolumeNames(c.To), "": nil}
	taken := map[VolumeName]string{} // the engines' names by the new owner's
	for _, o := range l.volumesOf(c.To) {
		taken[byOwner[c.To].Of(o.Name)] = o.Name
	}
	for _, b := range g.things {
		o := g.objects[objectKey{b.Kind, b.Key}]
		if o == nil {
			continue
		}
		o.Owner, o.Account = c.To, ""
		if o.Kind != Volume {
			continue
		}
		if _, known := byOwner[b.Owner]; !known {
			byOwner[b.Owner] = l.VolumeNames(b.Owner)
		}
		o.Alias = ""
		plain := o.wantedName(volumeSuffix(c.To))
		name := cmp.Or(byOwner[b.Owner][o.Name], plain)
		if other := taken[name]; other != "" && l.RoleOf(c.To) != Admin {
			if !c.Rename {
				return refuse(Conflict, "%s would have two volumes called %s, which are %s and %s on the hosts: nothing was changed; with --rename, the given one gets another name",
					c.To, name, other, o.Name).Refusal
			}
			for try, base := 1, name; taken[name] != "" || string(name) != o.Name && l.VolumeNamed(string(name)) != nil; try++ {
				name = VolumeName(PrivateVolume(base, cmp.Or(b.Owner, "found"), try))
			}
		}
		// In old logs, a volume that was given away lost its public name.
		staysPublic := o.Public && !l.replaysBelow(24) // admins know only aliases
		if taken[name] = o.Name; name != plain || staysPublic {
			o.Alias = name
		}
	}
	return nil
}

func (l *Ledger) chown(c *Chown) Result {
	g, refusal := l.planChown(c)
	if refusal != nil {
		return Result{Refusal: refusal}
	}
	l.chownLost(c, g, l.at)
	for _, b := range g.things {
		if o := g.objects[objectKey{b.Kind, b.Key}]; o != nil && !b.Lost {
			if l.objects[o.key()] = o; o.Kind == Volume {
				l.settleBackup(o.Name)
			}
		}
	}
	given := maps.Clone(l.given)
	for id, owner := range given { // also those that no engine has now
		if c.TakesAll(KindContainer, owner) {
			given[id] = c.To
		}
	}
	for _, b := range g.things {
		switch {
		case b.Kind == KindImage:
			l.giveImage(b.Key, c.To)
		case b.Kind == KindDataset:
			l.giveDataset(b.Key, c.To, cmp.Or(b.NewName, b.Name))
		case b.Kind != KindContainer, b.Lost:
		case b.Outside:
			if given == nil || len(given) >= maxGiven && given[b.Key] == "" {
				l.given = given
				given = l.presentGiven()
			}
			given[b.Key] = c.To
		default:
			p := *l.Placement(b.Key)
			p.endSharing()
			p.Privileges = l.privilegesAfterChown(&p, c.To)
			p.Owner, p.Account, p.Given = c.To, "", l.at.UTC()
			l.replace(&p)
			l.backUpVolumesOf(&p)
		}
	}
	l.given = given
	l.giveUnnamedImages(c)
	l.approveGift(c, g)
	return Result{}
}

// chownLost changes the records of what is lost, so that it comes back to the new owner. With From, that includes
// the records that are not listed.
func (l *Ledger) chownLost(c *Chown, g gift, at time.Time) {
	former := map[objectKey]string{}
	for _, b := range g.things {
		former[objectKey{b.Kind, b.Key}] = b.Owner
	}
	given := func(kind Kind, key, owner string) bool {
		was, named := former[objectKey{kind, key}]
		return named && was == owner || c.TakesAll(kind, owner)
	}
	l.lost, l.lostObjects, l.lostImages = slices.Clone(l.lost), slices.Clone(l.lostObjects), slices.Clone(l.lostImages)
	for i := range l.lost {
		if p := &l.lost[i].Placement; given(KindContainer, p.ID, p.Owner) {
			p.endSharing()
			p.Privileges = l.privilegesAfterChown(p, c.To)
			p.Owner, p.Account, p.Given = c.To, "", at.UTC()
		}
		networks := slices.Clone(l.lost[i].Networks)
		for j, o := range networks {
			if given(Network, o.Name, o.Owner) {
				networks[j].Owner = c.To
			}
		}
		l.lost[i].Networks = networks
	}
	for i := range l.lostObjects {
		o := &l.lostObjects[i].Object
		now := g.objects[o.key()]
		// A volume that was given up does not go with a newer one of its name.
		if !given(o.Kind, o.Name, o.Owner) || l.lostObjects[i].Quiet && c.From == "" {
			continue
		}
		o.Owner, o.Account = c.To, ""
		if now != nil {
			o.Alias = now.Alias
		}
	}
	for i := range l.lostImages {
		lost := &l.lostImages[i]
		if given(KindImage, lost.Name, lost.Owner) && (c.From != "" || l.images[lost.Name].ID == lost.ID) {
			lost.Owner = c.To
		}
	}
	l.removals = slices.Clone(l.removals)
	for i := range l.removals {
		if r := &l.removals[i]; c.TakesAll(KindImage, r.Owner) {
			r.Owner = c.To
		}
	}
}

// presentGiven returns the owners of those containers from outside the cluster that a host has listed last. The
// others are kept until their space is needed, because their engine may have them again.
func (l *Ledger) presentGiven() map[string]string {
	present := map[string]string{}
	for t := range l.unmanagedContainers("") {
		if t.GivenTo != "" {
			present[t.Container] = t.GivenTo
		}
	}
	return present
}

// WasGiven reports whether a placement, which may be nil, has changed its owner.
func (p *Placement) WasGiven() bool { return p != nil && !p.Given.IsZero() }

// removedGift is a container that had been given to its owner, and is removed.
type removedGift struct{ container, owner string }

// noteRemoved remembers the owner of a released placement, if the label of its container names another.
func (l *Ledger) noteRemoved(p *Placement) {
	if !p.Given.IsZero() {
		l.removedGifts = append(l.removedGifts[max(0, len(l.removedGifts)+1-maxGiven):], removedGift{p.Container, p.Owner})
	}
}

// GivenOwner returns the owner of the container with this full ID if it was given to that user, so that its label
// does not tell. It also knows the containers whose removal this replica has seen lately.
func (l *Ledger) GivenOwner(container string) (owner string, given bool) {
	if container == "" {
		return "", false
	}
	if p := l.PlacementOf(container); p != nil {
		return p.Owner, !p.Given.IsZero()
	}
	if at := slices.IndexFunc(l.removedGifts, func(r removedGift) bool { return r.container == container }); at >= 0 {
		return l.removedGifts[at].owner, true
	}
	owner, given = l.given[container]
	return owner, given
}
