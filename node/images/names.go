package images

import (
	"slices"
	"strings"

	"ddocker/consensus/ledger"
)

// NameStep is one action that makes the names of this engine's images and those of the cluster
// agree.
type NameStep struct {
	Verb     NameVerb
	Name, ID string
	claim    *ledger.Image // for fulfil and giveUp
	Force    bool          // for Untag: remove even the last name of an image that containers use
}

// NameVerb is the kind of a NameStep.
type NameVerb string

// Kinds of steps. Each may be repeated. After a crash, the next look plans again what is missing.
const (
	publish  NameVerb = "publish" // add this engine's own name to the cluster
	fulfil   NameVerb = "fulfil"  // give the image its name in the cluster, which a claim has reserved
	giveUp   NameVerb = "give up" // end a claim whose image never appeared
	Tag      NameVerb = "tag"     // add a name of the cluster here
	keepName NameVerb = "keep"    // name the image in the cluster again, because a container here uses it
	Untag    NameVerb = "untag"   // remove a name here that the cluster has removed; the image goes with its last name
	Drop     NameVerb = "drop"    // remove an image that lost its last name in another way
)

// LocalNames is what PlanNames needs to know apart from the ledger.
type LocalNames struct {
	Node   string
	Images []ledger.Holding // of this engine, by ID
	Used   map[string]bool  // IDs of images that containers here are made from
	Making map[string]bool  // claims to leave alone: a commit or a pull is making their images
	// Archived are the IDs of the images that archived members need, and that no container keeps in the engine.
	Archived map[string]bool
	// Overdue are the claims whose grace is over. The ledger may have newer claims than this knows.
	Overdue map[string]bool
	// Withheld are repositories whose names are not published.
	Withheld []string
}

// PlanNames compares this engine's names with the cluster's, and returns what to do, in order. A
// name that means another image here than in the cluster stays as it is. Tags come before untags,
// so that an image never loses its last name while the cluster has another one for it.
func PlanNames(l *ledger.Ledger, n LocalNames) []NameStep {
	here := Tagged(n.Images)
	p := namePlan{LocalNames: n, ledger: l, here: here, removed: map[[2]string]bool{}}
	for _, r := range l.Removals(n.Node) {
		p.removed[[2]string{r.Name, r.ID}] = true
	}
	p.publish()
	p.claims()
	p.tags()
	p.untags()
	return p.steps
}

// namePlan is a plan under construction.
type namePlan struct {
	LocalNames
	ledger  *ledger.Ledger
	here    map[string]string  // IDs by this engine's names
	removed map[[2]string]bool // pairs of a name and an ID that must be separated here
	steps   []NameStep
}

func (p *namePlan) add(s NameStep) { p.steps = append(p.steps, s) }

// publish adds the names that the cluster does not know.
func (p *namePlan) publish() {
	for _, h := range p.Images {
		for _, name := range h.Names {
			if isName(name) && !p.removed[[2]string{name, h.ID}] && p.ledger.Image(name) == nil && !slices.Contains(p.Withheld, Repository(name)) {
				p.add(NameStep{Verb: publish, Name: name, ID: h.ID})
			}
		}
	}
}

// claims settles the claims that no running commit will settle.
func (p *namePlan) claims() {
	for _, c := range p.ledger.Claims(p.Node) {
		id := p.here[c.Name]
		switch {
		case p.Making[c.Claim]:
		case id != "" && !p.removed[[2]string{c.Name, id}]:
			p.add(NameStep{Verb: fulfil, Name: c.Name, ID: id, claim: c})
		case p.Overdue[c.Claim]:
			p.add(NameStep{Verb: giveUp, Name: c.Name, claim: c})
		}
	}
}

// tags adds the cluster's names that images here lack.
func (p *namePlan) tags() {
	for _, h := range p.Images {
		for _, name := range p.ledger.ImageNames(h.ID) {
			if own := p.here[name]; own == "" || own != h.ID && p.removed[[2]string{name, own}] {
				p.add(NameStep{Verb: Tag, Name: name, ID: h.ID})
			}
		}
	}
}

// untags removes names that the cluster has removed, and images that have none left.
func (p *namePlan) untags() {
	removals := p.ledger.Removals(p.Node)
	done := map[string]bool{}
	for _, r := range removals {
		h := ledger.FindHolding(p.Images, r.ID)
		if h == nil || done[r.ID] {
			continue
		}
		done[r.ID] = true
		forced := slices.ContainsFunc(removals, func(other ledger.Removal) bool { return other.ID == r.ID && other.Force })
		p.untag(h, forced)
	}
}

// untag removes names from one image. Forced says that a name was removed although containers use
// the image.
func (p *namePlan) untag(h *ledger.Holding, forced bool) {
	names, last := p.going(h)
	if last && p.moved(h.ID) {
		return // the engine would remove the image with its last name; the name goes when its new image arrives
	}
	if last && p.ledger.CopyOnImage(p.Node, h.ID) != nil {
		return // likewise; the name goes with the backup
	}
	if last && p.Archived[h.ID] {
		return // likewise; the name goes when tendArchive has given the image another
	}
	inUse, nameless := last && p.Used[h.ID], len(p.ledger.ImageNames(h.ID)) == 0
	for _, name := range names {
		switch {
		case !inUse || nameless && forced:
			p.add(NameStep{Verb: Untag, Name: name, ID: h.ID, Force: inUse})
		case nameless && p.ledger.Image(name) == nil:
			// The ledger did not know of the container.
			p.add(NameStep{Verb: keepName, Name: name, ID: h.ID})
		}
		// Otherwise the name stays until the container is gone, because the cluster has other
		// names for the image, or another image for the name.
	}
	if last && nameless && !p.Used[h.ID] {
		p.add(NameStep{Verb: Drop, ID: h.ID})
	}
}

// moved reports whether the image lost its names only because other images got them. Then it stays
// without a name, as with Docker.
func (p *namePlan) moved(id string) bool {
	return !slices.ContainsFunc(p.ledger.Removals(p.Node), func(r ledger.Removal) bool { return r.ID == id && !r.Moved })
}

// going returns the names that must be removed from the image here, and whether it has none left
// then.
func (p *namePlan) going(h *ledger.Holding) (names []string, last bool) {
	repos := map[string]bool{}
	for _, name := range h.Names {
		if p.removed[[2]string{name, h.ID}] {
			repos[Repository(name)] = true
			if !p.taken(name, h.ID) {
				names = append(names, name)
			}
		}
	}
	// The engine removes the digests of a repository with its last tag.
	last = !slices.ContainsFunc(h.Names, func(name string) bool {
		return !p.removed[[2]string{name, h.ID}] && (isName(name) || !repos[Repository(name)])
	})
	last = last && !slices.ContainsFunc(p.steps, func(s NameStep) bool { return s.Verb == Tag && s.ID == h.ID })
	return names, last
}

// taken reports whether a planned tag gives the name to another image, so that it need not be
// removed from this one.
func (p *namePlan) taken(name, from string) bool {
	return slices.ContainsFunc(p.steps, func(s NameStep) bool { return s.Verb == Tag && s.Name == name && s.ID != from })
}

// Repository returns a name without its tag or digest.
func Repository(name string) string {
	name, _, digested := strings.Cut(name, "@")
	if at := strings.LastIndexByte(name, ':'); !digested && at > strings.LastIndexByte(name, '/') {
		return name[:at]
	}
	return name
}
