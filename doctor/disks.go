package doctor

import (
	"cmp"
	"fmt"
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

// fullDisks says who fills a disk. It proposes no command, because each would destroy somebody's files.
func fullDisks(f *Facts) (found []complaint) {
	for _, d := range f.Disks {
		if !d.Tight() {
			continue
		}
		c := complaint{
			Problem: fmt.Sprintf("%s is %d%% full, %s are free", d.title(), 100*d.Used/(d.Used+d.Free), size(d.Free)),
			Advice:  "enlarge the disk, or remove other programs' files from it; do not remove any of the agent's files",
		}
		if d.Engine {
			kept, logs := d.describeContent()
			c.Problem += kept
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
	owners := map[string]int64{}
	add := func(to *heap, what survey.Container, bytes int64) {
		if bytes > 0 {
			to.portions = append(to.portions, portion{owned(what), bytes})
			owners[cmp.Or(what.Owner, "no owner")] += bytes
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
	if len(owners) == 0 {
		return "", false
	}
	heaps := []*heap{logs, running, stopped, volumes}
	slices.SortStableFunc(heaps, func(a, b *heap) int { return cmp.Compare(b.bytes(), a.bytes()) })
	for _, h := range heaps {
		if h.bytes() > heaps[0].bytes()/100 {
			text += "; " + h.words + " " + size(h.bytes()) + ": " + h.largest()
			hasLogs = hasLogs || h == logs
		}
	}
	var all heap
	for owner, bytes := range owners {
		all.portions = append(all.portions, portion{owner, bytes})
	}
	return text + "; by owner: " + all.largest(), hasLogs
}

// shortName shortens the name of an anonymous volume.
func shortName(name string) string {
	if engine.AnonymousName.MatchString(name) {
		return name[:12] + "..."
	}
	return name
}
