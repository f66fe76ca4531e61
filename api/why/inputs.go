package why

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/go-units"

	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// shownHosts is the largest number of hosts that a note about an input names.
const shownHosts = 3

// inputNotes says what becomes of the datasets and large images that queued containers wait for, by placement.
type inputNotes map[string]string

// lackedInput is an input that hosts lack on which a container could run.
type lackedInput struct {
	id, name string
	isImage  bool
	hosts    map[string]bool // by name
	obstacle string          // why no host can fetch it
}

// explainInputs returns the notes of the selected containers. It asks the hosts only if a copy may be under way.
func (a *Explainer) explainInputs(ctx context.Context, selects func(*ledger.Placement) bool) inputNotes {
	type kind struct { // the members of a sweep are alike, unless their files keep them on their hosts
		need      ledger.Need
		job, node string
	}
	kinds, lacked := map[string]kind{}, map[kind][]lackedInput{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		if !l.QueueHasInputs() {
			return
		}
		gate := l.GateAt(time.Now())
		for _, p := range l.Queue(time.Now()) {
			if !slices.ContainsFunc(l.Entrants(p), selects) || gate.Blocker(p) != ledger.QueueBlockerNone {
				continue
			}
			k := kind{need: l.InputsOf(p).Need(&p.Request), job: p.ID}
			if p.Job != nil {
				k.job = p.Job.Name
			}
			if p.WaitsWithFiles() {
				k.node = p.Node
			}
			if _, isKnown := lacked[k]; !isKnown {
				lacked[k] = a.listLacked(l, p)
			}
			for _, m := range l.Entrants(p) {
				kinds[m.ID] = k
			}
		}
	})
	fetches := sync.OnceValue(func() []protocol.Fetch { return a.ListFetches(ctx) })
	texts, notes := map[kind]string{}, inputNotes{}
	for k, inputs := range lacked {
		for _, in := range inputs {
			text := in.obstacle
			if text == "" {
				text = in.describe(fetches())
			}
			texts[k] = joinNotes(texts[k], text)
		}
	}
	for id, k := range kinds {
		notes[id] = texts[k]
	}
	return notes
}

func (a *Explainer) listLacked(l *ledger.Ledger, p *ledger.Placement) (list []lackedInput) {
	for _, in := range l.InputsOf(p) {
		one := lackedInput{id: in.ID, isImage: in.IsImage, name: status.NameInput(p, &in), hosts: map[string]bool{}}
		for _, m := range l.Entrants(p) {
			for _, h := range l.MayTakeAfterCopy(m) {
				if !in.IsOn(h.ID) && l.CouldHold(h.ID, &ledger.Reserve{Request: m.Request}) {
					one.hosts[h.Name] = true
				}
			}
		}
		if len(one.hosts) == 0 {
			continue
		}
		holders := slices.Sorted(in.Holders())
		live := slices.DeleteFunc(slices.Clone(holders), func(node string) bool { return !a.Cfg.Alive(node) })
		if text, advice := status.DescribeAbsence(p, &in); text != "" {
			one.obstacle = text + ": " + advice
		} else if len(live) == 0 {
			for i, node := range holders {
				holders[i] = l.NodeName(node)
			}
			one.obstacle = fmt.Sprintf(`all hosts that have %s are down (%s): see "ddocker nodes"`, one.name, joinFirst(holders))
		} else if in.IsImage && !slices.ContainsFunc(live, a.CopyHosts(l).Serves) {
			one.obstacle = fmt.Sprintf(`%s is on host %s, which is %s: see "ddocker nodes"`, one.name, l.NodeName(live[0]), ledger.EngineSilent)
		}
		list = append(list, one)
	}
	return list
}

// describe tells of the copies that are under way, and of those that have failed. It returns "" if there are none.
func (in *lackedInput) describe(fetches []protocol.Fetch) (text string) {
	var running, failed []string
	var first protocol.Fetch // of those that have failed
	for _, f := range fetches {
		switch {
		case f.ID != in.id || !in.hosts[f.Host]:
		case f.Failure == "":
			running = append(running, fmt.Sprintf("%s (%d%% of %s)", f.Host, 100*f.Done/max(f.Total, 1), units.HumanSizeWithPrecision(float64(f.Total), 3)))
		default:
			if failed = append(failed, f.Host); first.Host == "" || f.Host < first.Host {
				first = f
			}
		}
	}
	if len(running) > 0 {
		text = "copying " + in.name + " to " + joinFirst(running)
	}
	if len(failed) > 0 {
		text = joinNotes(text, fmt.Sprintf("%s could not fetch %s: %s", first.Host, in.name, first.Failure))
	}
	if first.NoSpace && !in.isImage { // an image's error has this advice
		text += `: see "ddocker system df -v" for what can be removed`
	}
	if slices.Sort(failed); len(failed) > 1 {
		text += "; the copy has also failed on " + joinFirst(failed[1:])
	}
	return text
}

// joinFirst sorts a list about hosts, and returns its first items between commas.
func joinFirst(list []string) string {
	if slices.Sort(list); len(list) > shownHosts {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:shownHosts], ", "), len(list)-shownHosts)
	}
	return strings.Join(list, ", ")
}

func joinNotes(first, second string) string {
	if first == "" || second == "" {
		return first + second
	}
	return first + "; " + second
}

// refine returns the conditions of a container with its note, which says more than the ledger alone.
func (n inputNotes) refine(p *ledger.Placement, conditions []protocol.Condition) []protocol.Condition {
	if n[p.ID] == "" || !p.Waits() {
		return conditions
	}
	others := slices.DeleteFunc(conditions, func(c protocol.Condition) bool { return c.Code == protocol.ConditionAwaitsData })
	return append(others, protocol.Condition{Code: protocol.ConditionAwaitsData, Text: n[p.ID]})
}
