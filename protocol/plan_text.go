package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// maxPlanNames limits the names in a line of a plan.
	maxPlanNames = 5
	// maxPlanLines limits the lines under a heading. Removals have no limit, so that every owner is named.
	maxPlanLines = 12
)

// Lines returns the effects for people. The lines have users' names as they are, so a terminal must escape them.
func (p *Plan) Lines() (lines []string) {
	for heading, items := range p.sections {
		lines = append(lines, heading+":")
		for _, line := range items {
			lines = append(lines, "  - "+line)
		}
	}
	return lines
}

// Cautions returns the warnings for a client that has not asked for the plan: what the request does to things that it
// does not name.
func (p *Plan) Cautions() []string {
	unnamed := p.Select(func(e Effect) bool {
		return e.Change == ChangeBlocked || e.Kind == ItemSecret || e.Kind == ItemHostPath
	})
	return append(unnamed.Sentences(), p.Warnings...)
}

// Sentences returns one line for each heading.
func (p *Plan) Sentences() (sentences []string) {
	for heading, items := range p.sections {
		sentences = append(sentences, heading+": "+strings.Join(items, "; "))
	}
	return sentences
}

// sections yields each heading, with a line for each kind of thing and each owner.
func (p *Plan) sections(yield func(heading string, lines []string) bool) {
	order := []Change{
		ChangeStopped, ChangeMoved, ChangeRemoved, ChangeGiven, ChangeRole, ChangeDequeued, ChangeNoBackups, ChangeFewerPoints,
		ChangeBlocked, ChangeWeakened, ChangeReadable, ChangeUnreadable, ChangeKept,
	}
	sorted := slices.SortedStableFunc(slices.Values(p.Effects), func(a, b Effect) int {
		return slices.Index(order, a.Change) - slices.Index(order, b.Change)
	})

	for _, effects := range groupEffects(sorted, Effect.heading) {
		var lines []string
		for _, alike := range groupEffects(effects, func(e Effect) [3]string { return [3]string{e.noun(), e.Owner, e.Detail} }) {
			lines = append(lines, describeAlike(alike))
		}
		if more := len(lines) - maxPlanLines; more > 1 && effects[0].Change != ChangeRemoved {
			lines = append(lines[:maxPlanLines], fmt.Sprintf("%d more lines, which --dry-run lists", more))
		}
		if !yield(effects[0].heading(), lines) {
			return
		}
	}
}

// groupEffects keeps the order in which the keys first appear.
func groupEffects[K comparable](effects []Effect, keyOf func(Effect) K) (groups [][]Effect) {
	places := map[K]int{}
	for _, e := range effects {
		key := keyOf(e)
		if _, isKnown := places[key]; !isKnown {
			places[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[places[key]] = append(groups[places[key]], e)
	}
	return groups
}

func (e Effect) heading() string {
	switch e.Change {
	case ChangeRemoved:
		return "This will remove"
	case ChangeStopped:
		return "This will stop"
	case ChangeMoved:
		return "This will move"
	case ChangeGiven:
		return "This will give to " + e.User
	case ChangeRole:
		return "This will set the role of"
	case ChangeDequeued:
		return "These leave the queue"
	case ChangeNoBackups:
		return "These get no more backups"
	case ChangeFewerPoints:
		return "These keep fewer restore points"
	case ChangeWeakened:
		return "This will weaken"
	case ChangeBlocked:
		return "These cannot start again"
	case ChangeReadable:
		return cmp.Or(e.User, "All users") + " can then read"
	case ChangeUnreadable:
		return cmp.Or(e.User, "Other users") + " can no longer read"
	case ChangeKept:
		return "These are kept"
	}
	return string(e.Change) // from a newer agent
}

func (e Effect) noun() string {
	if e.Kind == ItemContainer && e.Job != "" {
		return "job member"
	}
	if e.Kind == ItemDataset && e.Version != 0 {
		return "dataset version"
	}
	return string(e.Kind)
}

// describeAlike returns "2 volumes of kim on h1, h2: data, home".
func describeAlike(effects []Effect) string {
	first := effects[0]
	names, hosts := map[string]bool{}, map[string]bool{}
	members := map[string]int{}
	for _, e := range effects {
		members[e.Job]++
	}
	for _, e := range effects {
		if e.Job != "" && members[e.Job] > 1 {
			names[e.Job] = true
		} else {
			names[e.Name] = true
		}
		for _, host := range e.Hosts {
			hosts[host] = true
		}
	}

	line := fmt.Sprintf("%d %s", len(effects), first.noun())
	if len(effects) > 1 {
		line += "s"
	}
	switch {
	case first.Kind == ItemUser, first.Kind == ItemHostPath, first.Kind == ItemSetting:
	case first.Owner == "":
		line += " without an owner"
	default:
		line += " of " + first.Owner
	}
	if len(hosts) > 0 {
		line += " on " + joinFirst(hosts)
	}

	delete(names, "") // the caller may not know the name
	if len(names) > 0 {
		line += ": " + joinFirst(names)
	}
	if first.Detail != "" {
		line += " (" + first.Detail + ")"
	}
	return line
}

func joinFirst(set map[string]bool) string {
	names := slices.Sorted(maps.Keys(set))
	if more := len(names) - maxPlanNames; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxPlanNames], ", "), more)
	}
	return strings.Join(names, ", ")
}
