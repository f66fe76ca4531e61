package ledger

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"iter"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unique"
)

// packedStore has the packed members. A member is its placement's JSON, as a delta against the first packed member of its job.
// That one is a delta against a template: a member of an earlier job of the same owner. The zero value is empty.
type packedStore struct {
	members []packedMember // a free slot has the zero value
	free    []slot
	open    map[string]openTemplate // by owner

	// The rest is derived.
	ids, containers, terms slotIndex
	ends                   slotIndex     // by Unix time
	jobs                   tally[string] // by owner
	nodes, given           tally[string] // all members, and those that have changed their owner, by node
	accounts               tally[string]
	images                 tally[imageUse]
	addresses              tally[addressUse]
}

// template, packedJob and packedMember are never modified, so snapshots share them.
type template struct {
	owner string
	text  []byte
}

// packedJob is shared by all packed members with one [JobKey].
type packedJob struct {
	*template
	name, delta string
}

type packedMember struct {
	job   *packedJob
	delta string
	node  unique.Handle[string]
	ended int64 // in Unix nanoseconds
	// container is a fingerprint of the present container's ID. A host asks for its whole archive at each reconciliation.
	container uint64
}

func fingerprint(id string) uint64 {
	sum := sha256.Sum256([]byte(id))
	return binary.BigEndian.Uint64(sum[:])
}

// openTemplate is the template for an owner's next job, and the number of jobs that have it.
type openTemplate struct {
	*template
	jobs int
}

// jobsPerTemplate is small enough for a template to resemble what its owner runs now.
const jobsPerTemplate = 32

type imageUse struct {
	image, node, owner string
	isBase             bool
}

type addressUse struct {
	network, node string
	address       netip.Addr
}

// tally counts by keys, and has no key whose count is 0.
type tally[K comparable] map[K]int

func (t *tally[K]) add(key K, n int) {
	if *t == nil {
		*t = tally[K]{}
	}

	(*t)[key] += n
	if (*t)[key] == 0 {
		delete(*t, key)
	}
}

func (j *packedJob) key() JobKey      { return JobKey{j.name, j.owner} }
func (j *packedJob) expand() []byte   { return expandDelta(j.text, j.delta) }
func (m packedMember) expand() []byte { return expandDelta(m.job.expand(), m.delta) }

func (m packedMember) decode() *Placement {
	p := new(Placement)
	_ = json.Unmarshal(m.expand(), p) // it was encoded here, or decoded once when its snapshot was read
	return p
}

// identity is the part of a packed member that can be read without parsing its JSON.
type identity struct{ id, name, container string }

func (m packedMember) identify() identity {
	rest := m.expand()
	next := func(key string) string { // these fields come first in a placement, in this order
		_, rest, _ = bytes.Cut(rest, []byte(`"`+key+`":"`))
		value, _, _ := bytes.Cut(rest, []byte(`"`))
		return string(value)
	}
	is := identity{next("id"), next("name"), next("container")}

	if hasEscapes := strings.Contains(is.id+is.name+is.container, `\`); hasEscapes {
		p := m.decode()
		return identity{p.ID, p.Name, p.Container}
	}
	return is
}

// add packs a placement whose JSON is text.
func (s *packedStore) add(p *Placement, text []byte) {
	job := s.findJob(p.jobKey())
	if job == nil {
		if open := s.open[p.Owner]; open.template == nil || open.jobs >= jobsPerTemplate {
			s.setOpen(&template{p.Owner, text})
		}
		t := s.open[p.Owner].template
		job = &packedJob{t, p.Job.Name, string(makeDelta(t.text, text))}
		s.countJob(job, 1)
	}
	s.insert(p, job, string(makeDelta(job.expand(), text)))
}

func (s *packedStore) setOpen(t *template) {
	if s.open == nil {
		s.open = map[string]openTemplate{}
	}
	s.open[t.owner] = openTemplate{template: t}
}

func (s *packedStore) countJob(job *packedJob, n int) {
	s.jobs.add(job.owner, n)

	switch open := s.open[job.owner]; {
	case open.template != job.template:
	case open.jobs+n == 0:
		delete(s.open, job.owner)
	default:
		s.open[job.owner] = openTemplate{open.template, open.jobs + n}
	}
}

func (s *packedStore) insert(p *Placement, job *packedJob, delta string) {
	at := slot(len(s.members))
	if last := len(s.free) - 1; last >= 0 {
		at, s.free = s.free[last], s.free[:last]
	} else {
		s.members = append(growSlowly(s.members), packedMember{})
	}

	s.members[at] = packedMember{job, delta, unique.Make(p.Node), p.endedAt().UnixNano(), fingerprint(p.Container)}
	s.index(p, at, 1)
}

// take removes a member, and returns it.
func (s *packedStore) take(at slot) *Placement {
	p, job := s.members[at].decode(), s.members[at].job
	s.index(p, at, -1)
	s.members[at], s.free = packedMember{}, append(s.free, at)

	if s.findJob(job.key()) == nil {
		s.countJob(job, -1)
	}
	return p
}

// index adds a member to the derived fields if n is 1, and removes it if n is -1.
func (s *packedStore) index(p *Placement, at slot, n int) {
	s.ids.set(idKey(p.ID), at, n > 0)
	s.ends.set(timeKey(p.endedAt()), at, n > 0)
	for _, id := range p.containerIDs() {
		s.containers.set(idKey(id), at, n > 0)
	}
	for _, t := range p.terms() {
		s.terms.set(t.key(), at, n > 0)
	}

	s.nodes.add(p.Node, n)
	s.accounts.add(p.Account, n)
	if !p.Given.IsZero() {
		s.given.add(p.Node, n)
	}
	countImages(&s.images, p, n)
	for _, e := range p.Endpoints {
		for _, a := range e.Chosen() {
			s.addresses.add(addressUse{e.Network, p.Node, a}, n)
		}
	}
}

func countImages(images *tally[imageUse], p *Placement, n int) {
	for _, id := range p.archivedImages() {
		images.add(imageUse{id, p.Node, p.Owner, id == p.Archive.Base}, n)
	}
}

// findImageUser returns the name and the owner of the newest member on the node that needs an image, or "".
func (s *packedStore) findImageUser(node, image string, ignored map[string]bool) (name, owner string) {
	owners := map[string]bool{}
	for use := range s.images {
		if use.node == node && use.image == image {
			owners[use.owner] = true
		}
	}
	if len(owners) == 0 {
		return "", ""
	}

	var newest uint32
	for second, at := range s.ends.between(0, math.MaxUint32) {
		if second < newest {
			break
		}
		m := s.members[at]
		if !owners[m.job.owner] || m.node.Value() != node || !bytes.Contains(m.expand(), []byte(image)) {
			continue
		}

		// Within a second the name decides, so that all replicas find the same.
		if is := m.identify(); is.name > name && !ignored[is.container] && m.decode().UsesImage(image) {
			name, owner, newest = is.name, m.job.owner, second
		}
	}
	return name, owner
}

func timeKey(t time.Time) uint32 { return uint32(min(max(t.Unix(), 0), math.MaxUint32)) }

func (s *packedStore) findID(id string) (slot, bool) {
	if len(s.nodes) == 0 || id == "" {
		return 0, false
	}

	for _, at := range s.ids.under(idKey(id)) {
		if s.members[at].identify().id == id {
			return at, true
		}
	}
	return 0, false
}

func (s *packedStore) findJob(key JobKey) *packedJob {
	for m := range s.membersOf(key.Name) {
		if m.job.owner == key.Owner {
			return m.job
		}
	}
	return nil
}

// membersOf iterates over the members of a job, in no order.
func (s *packedStore) membersOf(job string) iter.Seq[packedMember] {
	return func(yield func(packedMember) bool) {
		for _, at := range s.terms.under(term{termJob, job}.key()) {
			if m := s.members[at]; m.job.name == job && !yield(m) {
				return
			}
		}
	}
}

// on iterates over the members on a node, or with "" over all, in no order.
func (s *packedStore) on(node string) iter.Seq[packedMember] {
	return func(yield func(packedMember) bool) {
		for _, m := range s.members {
			isMeant := m.job != nil && (node == "" || m.node.Value() == node)
			if isMeant && !yield(m) {
				return
			}
		}
	}
}

// list decodes the members that have a term, sorted by ID.
func (s *packedStore) list(t term) []*Placement {
	return s.decodeSome(s.terms.under(t.key()), math.MaxInt, func(p *Placement) bool { return slices.Contains(p.terms(), t) })
}

// decodeSome returns at most so many of the wanted members among the entries of an index, sorted by ID.
func (s *packedStore) decodeSome(entries iter.Seq2[uint32, slot], most int, wanted func(*Placement) bool) (list []*Placement) {
	for _, at := range entries {
		if p := s.members[at].decode(); wanted(p) {
			list = append(list, p)
		}
		if len(list) == most {
			break
		}
	}
	return sortByID(list)
}

// sortByID also drops repetitions. A packed member has another address each time that it is decoded.
func sortByID(list []*Placement) []*Placement {
	slices.SortFunc(list, func(a, b *Placement) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(list, func(a, b *Placement) bool { return a.ID == b.ID })
}

func (s *packedStore) clone() packedStore {
	return packedStore{
		slices.Clone(s.members), slices.Clone(s.free), maps.Clone(s.open),
		s.ids.clone(), s.containers.clone(), s.terms.clone(), s.ends.clone(),
		maps.Clone(s.jobs), maps.Clone(s.nodes), maps.Clone(s.given), maps.Clone(s.accounts), maps.Clone(s.images), maps.Clone(s.addresses),
	}
}
