package doctor

import (
	"fmt"
	"slices"
	"time"

	"ddocker/consensus/copyplan"
	"ddocker/consensus/ledger"
)

const (
	// A new version may take copyPatience for its second copy, and the time for its bytes at slowCopy bytes per second.
	copyPatience = 10 * time.Minute
	slowCopy     = 10e6
)

// Dataset is a version with the plan of its copies.
type Dataset struct {
	*ledger.Dataset
	Plan copyplan.Plan
}

// uncopiedDatasets names the versions that no live host has, and those that are overdue for their second copy.
func uncopiedDatasets(c *Cluster) (found []complaint) {
	var lost, unreachable, single, down []string
	for _, d := range c.Datasets {
		name := withOwner(d.Plan.Name, d.Owner)
		due := d.Created.Add(copyPatience + time.Duration(d.Content.Bytes/slowCopy)*time.Second)
		switch {
		case d.IsPending():
		case len(d.Nodes) == 0:
			lost = append(lost, name)
		case len(d.Plan.Sources) == 0:
			unreachable = append(unreachable, name)
			for _, h := range c.Hosts {
				if d.IsOn(h.ID) {
					down = append(down, h.Name)
				}
			}
		case len(d.Plan.Sources) < d.Plan.Wanted && c.Now.After(due):
			single = append(single, name)
		}
	}
	add := func(names []string, problem, advice string) {
		if len(names) > 0 {
			found = append(found, complaint{Problem: problem + ": " + some(names), Advice: advice})
		}
	}
	slices.Sort(down)
	add(lost, "no host has a whole copy of these datasets", `their owners must create them again from their sources: see "ddocker dataset ls"`)
	add(unreachable, "all copies of these datasets are on hosts that are down", fmt.Sprintf("bring %s back", some(slices.Compact(down))))
	add(single, "only one live host has a copy of these datasets",
		`another host must be up, active and have the disk space: "ddocker dataset ls" shows copies that are under way or have failed`)
	return found
}
