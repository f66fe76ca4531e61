package ledger

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// packRecord is a template with its jobs, as a line of a snapshot.
type packRecord struct {
	Owner    string `json:"owner,omitempty"`
	Template []byte `json:"template"`
	Open     bool   `json:"open,omitempty"` // see openTemplate
	// Jobs has for each job its delta, followed by those of its members.
	Jobs [][][]byte `json:"jobs"`
}

// groupByTemplate returns the members of each template, sorted by their jobs. The order is the same on all replicas.
func (s *packedStore) groupByTemplate() [][]packedMember {
	groups := map[*template][]packedMember{}
	for m := range s.on("") {
		groups[m.job.template] = append(groups[m.job.template], m)
	}

	compare := func(a, b packedMember) int {
		return cmp.Or(cmp.Compare(a.job.owner, b.job.owner), cmp.Compare(a.job.name, b.job.name), cmp.Compare(a.delta, b.delta))
	}
	for _, members := range groups {
		slices.SortFunc(members, compare)
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b []packedMember) int { return compare(a[0], b[0]) })
}

func (s *packedStore) recordOf(group []packedMember) packRecord {
	t := group[0].job.template
	r := packRecord{Owner: t.owner, Template: t.text, Open: s.open[t.owner].template == t}
	for i, m := range group {
		if i == 0 || m.job != group[i-1].job {
			r.Jobs = append(r.Jobs, [][]byte{[]byte(m.job.delta)})
		}
		last := len(r.Jobs) - 1
		r.Jobs[last] = append(r.Jobs[last], []byte(m.delta))
	}
	return r
}

func (l *Ledger) readPack(in *json.Decoder) error {
	var r packRecord
	if err := in.Decode(&r); err != nil {
		return err
	}

	t := &template{r.Owner, r.Template}
	if r.Open {
		l.packed.setOpen(t)
	}
	for _, deltas := range r.Jobs {
		if len(deltas) < 2 {
			return errors.New("a packed job has no members")
		}
		if err := l.readPackedJob(&packedJob{template: t, delta: string(deltas[0])}, deltas[1:]); err != nil {
			return err
		}
	}
	return nil
}

// readPackedJob decodes each member once, to check and to index it. The first member tells the job's name.
func (l *Ledger) readPackedJob(job *packedJob, members [][]byte) error {
	model := job.expand()
	for _, stored := range members {
		p, delta := new(Placement), string(stored)
		if json.Unmarshal(expandDelta(model, delta), p) != nil || p.Job == nil || p.Archive == nil {
			return errors.New("a packed member is damaged")
		}
		if err := l.checkRead(p); err != nil {
			return err
		}

		job.name = cmp.Or(job.name, p.Job.Name)
		isOfJob := p.jobKey() == job.key() && cmp.Or(l.packed.findJob(job.key()), job) == job
		if !isOfJob || (packedMember{job: job, delta: delta}).identify() != (identity{p.ID, p.Name, p.Container}) {
			return fmt.Errorf("the packed placement %s is damaged", p.ID)
		}

		l.packed.insert(p, job, delta)
		l.uses.add(p, 1)
	}

	l.packed.countJob(job, 1)
	return nil
}

// Fork is the ledger's state at one moment, from which one separate ledger can be made. Unlike a [Snapshot], it has a copy of the
// indexes of the packed members, so that none must be decoded.
type Fork struct {
	rest   Snapshot
	packed packedStore
	uses   uses
}

// Fork returns the present state.
func (l *Ledger) Fork() Fork {
	f := Fork{l.Snapshot(), l.packed.clone(), uses{}}
	f.rest.packed = packedStore{}
	for key, nodes := range l.uses {
		f.uses[key] = maps.Clone(nodes)
	}
	return f
}

// Open returns a separate ledger with the fork's state. It must be called only once.
func (f Fork) Open() (*Ledger, error) {
	var text bytes.Buffer
	if _, err := f.rest.WriteTo(&text); err != nil {
		return nil, err
	}

	l := New()
	err := l.Restore(&text)
	l.packed, l.uses = f.packed, f.uses
	return l, err
}

// ViewHistory is a view for work that decodes all packed members. If that takes long, look gets a separate ledger, so that no
// entry of the log waits for it.
func ViewHistory(v Viewer, look func(*Ledger)) {
	const many = 2000
	if See(v, func(l *Ledger) bool { return len(l.packed.members) > many }) {
		if l, err := See(v, (*Ledger).Fork).Open(); err == nil {
			look(l)
			return
		}
	}
	v.View(look)
}
