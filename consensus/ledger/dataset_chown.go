package ledger

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
)

// nameGivenDatasets sets [Belonging.NewName] where the new owner has a dataset's name already. Two datasets are never merged,
// because that would change the readers and the newest version of one of them.
func (l *Ledger) nameGivenDatasets(c *Chown, things []Belonging) *Refusal {
	taken := map[string]bool{}
	for i, b := range things {
		if b.Kind != KindDataset {
			continue
		}

		name := b.Name
		if taken[name] || len(l.VersionsOf(c.To, name)) > 0 {
			if !c.Rename {
				return refuse(Conflict, "%s would have two datasets called %s: nothing was changed; with --rename, the given one gets another name", c.To, name).Refusal
			}
			// The versions keep their numbers, so the name must never have had any.
			for try := 2; taken[name] || l.HighestNumber(name) > 0; try++ {
				name = fmt.Sprintf("%.120s--%d", b.Name, try)
			}
			things[i].NewName = name
		}
		taken[name] = true
	}
	return nil
}

// giveDataset gives the dataset with a key to an owner, under a name.
func (l *Ledger) giveDataset(key, owner, name string) {
	versions := l.Versions(key)
	former := RetiredNumber{versions[0].Name, l.HighestNumber(versions[0].Name)}
	l.changeVersions(versions, func(d *Dataset) { d.Owner = owner })
	if name == former.Name {
		return
	}

	ids, producers := map[string]bool{}, map[Producer]bool{}
	l.changeVersions(versions, func(d *Dataset) {
		ids[d.ID] = true
		if d.Output != nil {
			producers[d.producer()] = true
		}
		d.Store = d.StoreName()
		d.Owner, d.Name, d.HadNamesake = owner, name, false
	})
	l.retireNumber(former)

	affected := slices.Collect(maps.Values(l.placements))
	for m := range l.packed.on("") {
		if bytes.Contains(m.expand(), []byte(`"`+former.Name+`"`)) {
			affected = append(affected, m.decode())
		}
	}
	for _, old := range sortByID(affected) {
		if p := *old; p.renameDataset(ids, producers, name) {
			l.replace(&p)
		}
	}
	l.lost = slices.Clone(l.lost)
	for i := range l.lost {
		l.lost[i].Placement.renameDataset(ids, producers, name)
	}
}

// renameDataset makes the copy of a placement use a new name for these versions and for the outputs of these jobs.
func (p *Placement) renameDataset(ids map[string]bool, producers map[Producer]bool, name string) (isChanged bool) {
	p.Data = slices.Clone(p.Data)
	for i, m := range p.Data {
		if ids[m.ID] {
			p.Data[i].Name, isChanged = name, true
		}
	}
	if !p.Job.hasPipeline() {
		return isChanged
	}

	p.changeJob(func(job *Job) {
		if job.Output != nil && producers[job.Output.Producer] {
			job.Output = new(*job.Output)
			job.Output.Dataset, isChanged = name, true
		}
		job.Upstream = slices.Clone(job.Upstream)
		for i, by := range job.Upstream {
			if producers[by] {
				job.Upstream[i].Dataset, isChanged = name, true
			}
		}
	})
	return isChanged
}
