package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// These parts of a plan need the containers' hosts.

// listAffected returns the containers that are given away or may use a given thing, with their owners after the change.
func listAffected(l *ledger.Ledger, given []holding, to string) []protocol.Effect {
	affected, hosts := map[string]protocol.Effect{}, map[string]bool{}
	for _, h := range given {
		if h.thing.Kind == ledger.Volume || h.thing.Kind == ledger.Network {
			hosts[h.thing.Host] = true
		}
		var users []*ledger.Placement
		if o := l.Object(h.thing.Kind, h.thing.Key); o != nil {
			users = l.UsersOf(o)
		} else if h.thing.Kind == ledger.KindDataset {
			for _, d := range l.Versions(h.thing.Key) {
				users = append(users, l.Mounting(d.ID)...)
			}
		}
		for _, p := range users {
			container := plans.Container(l, p)
			affected[container.ID] = container
		}
	}

	// Only their hosts know what adopted containers use.
	adopted := l.SelectBelongings(func(b ledger.Belonging) bool { return b.Outside && hosts[b.Host] && l.IsRestricted(b.Owner) })
	for _, h := range describeHoldings(l, adopted) {
		affected[h.subject.ID] = h.subject
	}

	for _, h := range given {
		if h.thing.Kind == ledger.KindContainer && !h.thing.Lost {
			h.subject.Owner = to
			affected[h.subject.ID] = h.subject
		}
	}
	return slices.SortedFunc(maps.Values(affected), func(x, y protocol.Effect) int { return strings.Compare(x.Name, y.Name) })
}

// addBlocked adds those of the containers that could not start after a change. It returns their hosts' answers by their IDs.
func (a *Cluster) addBlocked(ctx context.Context, plan *protocol.Plan, change fleet.Supposed, containers []protocol.Effect) map[string]fleet.Forecast {
	var ids []string
	for _, container := range containers {
		ids = append(ids, container.ID)
	}
	answers, unanswered := a.ForecastStarts(ctx, change, ids)
	if len(unanswered) > 0 {
		plan.Warn(fmt.Sprintf(`the mounts, privileges and secrets of containers on hosts that do not answer (%s) were not checked: see "ddocker nodes"`, nameFirst(unanswered)))
	}

	forecasts := map[string]fleet.Forecast{}
	for _, forecast := range answers {
		forecasts[forecast.Container] = forecast
	}
	isGiven := map[string]bool{}
	for _, b := range change.Given {
		isGiven[b.Container] = true
	}

	closed := map[string]bool{} // by the names of jobs and other containers
	for _, container := range containers {
		forecast := forecasts[container.ID]
		isNew := !forecast.WasRefused || isGiven[container.ID] // a new owner has not heard of it
		if forecast.Refusal == "" || !isNew {
			continue
		}

		plan.Add(container.As(protocol.ChangeBlocked, forecast.Refusal))
		plan.Warn(plans.KeepsRunning)
		if forecast.IsCopyRefused {
			closed[cmp.Or(container.Job, container.Name)] = true
		}
	}

	if len(closed) > 0 {
		plan.Warn(fmt.Sprintf(`"cp", "jobs fetch" and --output will fail for %s, which also blocks jobs that need the output: `+
			`collect the results first, or use "ddocker export" afterwards`, nameFirst(slices.Sorted(maps.Keys(closed)))))
	}
	return forecasts
}

// addSecrets adds the secrets that stay behind when the plan's containers are given away, as far as their hosts answer.
func (a *Cluster) addSecrets(ctx context.Context, plan *protocol.Plan, to string) {
	given := plan.Select(func(e protocol.Effect) bool {
		return e.Change == protocol.ChangeGiven && e.Kind == protocol.ItemContainer
	}).Effects
	if len(given) == 0 {
		return
	}

	secrets := map[string][]string{} // their names, by the containers' IDs
	query := url.Values{"all": {"1"}, "filters": {wire.Filters{"label": {protocol.LabelSecrets}}.String()}}
	for _, one := range a.Hosts.Each(ctx, wire.PathContainers, query) {
		var list []struct {
			ID     string
			Labels map[string]string
		}
		if json.Unmarshal(one.Body, &list) != nil {
			continue // addBlocked names the host
		}
		for _, container := range list {
			if container.Labels[protocol.LabelOwner] != to { // otherwise they return to their owner
				secrets[container.ID] = engine.Secrets{Labels: container.Labels}.Names()
			}
		}
	}

	seen := map[[2]string]bool{} // all members of a sweep have the same secrets
	for _, container := range given {
		for _, name := range secrets[container.ID] {
			if key := [2]string{container.Owner, name}; !seen[key] {
				seen[key] = true
				secret := protocol.Effect{Kind: protocol.ItemSecret, Name: fmt.Sprintf("%.100s", name), Owner: container.Owner}
				plan.Add(secret.As(protocol.ChangeKept, "not handed over"))
			}
		}
	}
	if len(seen) > 0 {
		plan.Warn("a container's secrets are empty from its next start on: until then only admins can enter it, and only they can read what it has logged so far")
	}
}

// listNewPaths returns the approved paths that the new owner could not have mounted.
func (a *Cluster) listNewPaths(command *chownPlan, given []ledger.Belonging) (effects []protocol.Effect) {
	approved := map[[2]string]ledger.Approval{}
	for _, approval := range command.Approved {
		approved[[2]string{string(approval.Kind), approval.Key}] = approval.Paths
	}

	a.Cfg.Log.View(func(l *ledger.Ledger) {
		set := l.Settings()
		// Naming a thing that the user has already approves its paths anew.
		for _, b := range slices.Concat(given, l.Belongings(command.To)) {
			paths := approved[[2]string{string(b.Kind), b.Key}]
			for _, source := range slices.Sorted(maps.Keys(paths)) {
				target, detail := paths[source], fmt.Sprintf("through %s %s", b.Kind, b.Name)
				isNew := l.IsRestricted(command.To) && !request.BelowAny(target, set.Roots(command.To))
				if target != source { // an administrator, too, should know where a user's link leads
					isNew, detail = true, detail+", because a link leads there from "+source
				}
				if isNew && target != "" {
					path := protocol.Effect{Kind: protocol.ItemHostPath, Name: target, Hosts: plans.On(b.Host), Detail: detail}
					effects = append(effects, path.For(command.To, protocol.ChangeReadable))
				}
			}
		}
	})
	return effects
}
