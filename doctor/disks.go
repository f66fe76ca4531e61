package doctor

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"ddocker/machine/engine"
	"ddocker/machine/engine/survey"
)

// portion is a part of a disk.
type portion struct {
	name  string
	bytes int64
}

// heap is all that one kind of thing keeps on a disk.
type heap struct {
	words    string // go before the sum
	portions []portion
}

func (h heap) bytes() (sum int64) {
	for _, s := range h.portions {
		sum += s.bytes
	}
	return sum
}

// largest names the largest portions.
func (h heap) largest() string {
	var names []string
	for _, s := range slices.SortedFunc(slices.Values(h.portions), func(a, b portion) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.name, b.name))
	}) {
		names = append(names, s.name+" "+size(s.bytes))
	}
	return some(names)
}

// limitLogs is the remedy for large logs, given the file of the engine's settings.
const limitLogs = `; limit logs with "--log-opt max-size=100m", or for all new containers with "log-opts": ` +
	`{"max-size": "100m", "max-file": "3"} in %s, which takes effect when Docker restarts`

func diskFaults(f *Facts) []complaint { return append(fullDisks(f), smallRootDisk(f)...) }

// smallRootDisk notes that datasets do not get to a much larger disk that is mounted at the engine's directory of volumes.
func smallRootDisk(f *Facts) []complaint {
	for _, volumes := range f.Disks {
		root := f.Disks[0] // the engine's directory comes first
		if volumes.Path != path.Join(root.Path, "volumes") || volumes.Total < 2*root.Total {
			continue
		}
		return []complaint{{
			Problem: fmt.Sprintf("datasets are stored in %s, on a disk of %s, and cannot use the disk of %s at %s", root.Path, size(root.Total), size(volumes.Total), volumes.Path),
			Advice:  fmt.Sprintf(`if they need more space, stop Docker, copy the rest of %s to the larger disk with "rsync -aHAXS", and mount that disk there, as the manual says under "Disks"`, root.Path),
			Note:    true,
		}}
	}
	return nil
}

// fullDisks says who fills a disk. It proposes no command, because each would destroy somebody's files.
func fullDisks(f *Facts) (found []complaint) {
	for _, d := range f.Disks {
		if !d.Tight() {
			continue
		}
		c := complaint{
			Problem: fmt.Sprintf("%s is %d%% full, %s are free", d.title(), 100*(d.Total-d.Free)/d.Total, size(d.Free)),
			Advice:  "enlarge the disk, or remove other programs' files from it; do not remove any of the agent's files",
		}
		if d.ToFree.Bytes > 0 {
			c.Problem += "; the host takes no new work until " + size(d.ToFree.Bytes) + " are freed"
		}
		kept, logs := d.describeContent()
		c.Problem += kept
		if d.ToFree.Bytes > d.Total-d.Free {
			c.Advice = `lower the buffer with "ddocker config set buffer/disk SIZE": it is too large for this disk`
		} else if other := d.otherBytes(); other > (d.Total-d.Free)/2 {
			c.Problem += "; other files use " + size(other)
			c.Advice += `; "du -xh -d 2" finds large directories, and "ddocker system df -v" shows what each user stores`
		} else if d.Engine {
			c.Advice = `ask the owners to remove what they no longer need, or enlarge the disk; "ddocker system df -v" shows what each user stores`
			if logs {
				c.Advice += fmt.Sprintf(limitLogs, f.engineSetup().settings)
			}
		}
		found = append(found, c)
	}
	return found
}

// describeContent says what the engine keeps on the disk, the largest kinds first, and whether logs are
// among them. It leaves out a kind that has less than a hundredth of the largest one's bytes.
func (d Disk) describeContent() (text string, hasLogs bool) {
	logs, running, stopped, volumes := &heap{words: "logs use"}, &heap{words: "running containers use"}, &heap{words: "stopped containers use"}, &heap{words: "volumes use"}
	add := func(to *heap, what survey.Container, bytes int64) {
		if bytes > 0 {
			to.portions = append(to.portions, portion{owned(what), bytes})
		}
	}
	for _, c := range d.Containers {
		add(logs, c, c.Logs)
		if c.Running {
			add(running, c, c.Size)
		} else {
			add(stopped, c, c.Size)
		}
	}
	for _, v := range d.Volumes {
		add(volumes, survey.Container{Name: shortName(v.Name), Owner: v.Owner}, v.Size)
	}
	images, backups, builds, owners := &heap{words: "images use"}, &heap{words: "backups use"}, &heap{words: "the build cache uses"}, &heap{}
	datasets := &heap{words: "datasets use"}
	for _, row := range d.Owners {
		owner := survey.Container{Name: cmp.Or(row.Owner, "no owner")}
		add(images, owner, row.Images)
		add(backups, owner, row.Backups)
		add(datasets, owner, row.Datasets)
		add(builds, owner, row.BuildCache)
		add(owners, owner, row.Total())
	}
	if len(owners.portions) > 0 { // first, because a long problem loses its end
		text = "; by owner: " + owners.largest()
	}
	heaps := []*heap{logs, running, stopped, volumes, images, datasets, backups, builds}
	slices.SortStableFunc(heaps, func(a, b *heap) int { return cmp.Compare(b.bytes(), a.bytes()) })
	for _, h := range heaps {
		if h.bytes() > heaps[0].bytes()/100 {
			text += "; " + h.words + " " + size(h.bytes()) + ": " + h.largest()
			hasLogs = hasLogs || h == logs
		}
	}
	return text, hasLogs
}

// otherBytes returns what is neither Docker's nor a backup or dataset, or 0 if that is unknown.
func (d Disk) otherBytes() int64 {
	if !d.IsComplete || d.Owners == nil {
		return 0
	}
	other := d.Total - d.Free
	for _, row := range d.Owners {
		other -= row.Total()
	}
	return other
}

func fewInodes(f *Facts) (found []complaint) {
	for _, d := range f.Disks {
		if d.FreeFiles >= d.TotalFiles/10 {
			continue
		}
		problem := fmt.Sprintf("%s has inodes for only %d more files, of %d", d.title(), d.FreeFiles, d.TotalFiles)
		if d.ToFree.Files > 0 {
			problem += fmt.Sprintf("; the host takes no new work until %d files are removed", d.ToFree.Files)
		}
		found = append(found, one(problem, "", `ask the owners to remove files that they no longer need; "du --inodes -x -d 3" counts them by directory`)...)
	}
	return found
}

// shortName shortens the name of an anonymous volume.
func shortName(name string) string {
	if engine.AnonymousName.MatchString(name) {
		return name[:12] + "..."
	}
	return name
}
