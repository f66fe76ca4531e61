package images

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/protocol"
)

// prunedCache is an engine's answer to a prune of its build cache.
type prunedCache struct {
	CachesDeleted  []string
	SpaceReclaimed uint64
}

// cachePrune is the prune of one host's build cache.
type cachePrune struct {
	host    fleet.Host
	owner   string // empty for the whole cache
	filters wire.Filters
}

// pruneBuilds prunes the build caches of all hosts that answer. An administrator prunes all entries, and a user
// only those of their own builds.
func (a *Images) pruneBuilds(w http.ResponseWriter, c *fleet.Call) error {
	s, err := a.ReadPrune(w, c)
	if err != nil {
		return err
	}
	s.TakeNodeLabel()
	for _, h := range a.Hosts.All() {
		if !a.Hosts.Answers(h.ID) {
			s.NoteAway(h.Name)
		}
	}

	prunes := slices.DeleteFunc(a.listCachePrunes(c, s), func(p cachePrune) bool {
		return !s.Choose(protocol.Prunable{Key: p.host.ID, Name: "unused entries", Owner: p.owner, Hosts: []string{p.host.Name}})
	})
	if s.DryRun {
		s.ReplyPlan(w)
		return nil
	}

	toEngines := *c
	toEngines.Row = &fleet.Route{Path: "/build/prune"}
	answers := make([]fleet.Answer, len(prunes))
	var pruning sync.WaitGroup
	for i, p := range prunes {
		query := c.URL.Query()
		query.Set("filters", p.filters.String())
		pruning.Go(func() { answers[i] = a.Hosts.Take(&toEngines, query, []fleet.Host{p.host})[0] })
	}
	pruning.Wait()

	var all prunedCache
	for _, one := range answers {
		if wire.IsEngineError(one.Err) {
			return one.Err // all engines judge the filters alike
		}
		var done prunedCache
		if !s.Read(one, &done) {
			a.Log.Warn("cannot prune host", "host", one.Name, "err", one.Err)
		}
		all = prunedCache{append(all.CachesDeleted, done.CachesDeleted...), all.SpaceReclaimed + done.SpaceReclaimed}
	}
	slices.Sort(all.CachesDeleted)
	s.WarnOfUnpruned(w)
	wire.Reply(w, http.StatusOK, all)
	return nil
}

// listCachePrunes returns a prune for each host where the caller may remove something.
func (a *Images) listCachePrunes(c *fleet.Call, s *fleet.PruneScope) (prunes []cachePrune) {
	if !s.TakesOwnerless() {
		return a.listOwnCachePrunes(c, s)
	}

	for _, h := range a.Hosts.All() {
		if a.Hosts.Answers(h.ID) {
			prunes = append(prunes, cachePrune{host: h, filters: s.Filters})
		}
	}
	return prunes
}

// listOwnCachePrunes selects the entries that were made while the caller was building. BuildKit itself knows no owners.
func (a *Images) listOwnCachePrunes(c *fleet.Call, s *fleet.PruneScope) (prunes []cachePrune) {
	user := a.Who(c).Name

	// An old engine measures all its volumes for this answer, so only those are asked on which the user has built.
	built := a.askBuilt(c.Context())
	hosts := slices.DeleteFunc(a.Hosts.All(), func(h fleet.Host) bool {
		hasBuilt := slices.ContainsFunc(built[h.ID].Builders, func(b local.Builders) bool { return slices.Contains(b.Users, user) })
		return !hasBuilt || s.Excludes(h.Name)
	})
	ask := c.WithBody(nil)
	ask.Method, ask.Version, ask.Row = http.MethodGet, wire.OwnVersion, &fleet.Route{Path: local.PathDiskUsage}

	for _, one := range a.Hosts.Take(ask, url.Values{"type": {"build-cache"}}, hosts) {
		var usage struct {
			BuildCache []struct {
				ID        string
				CreatedAt time.Time
			}
		}
		if !s.Read(one, &usage) {
			continue
		}

		var own, others []string
		for _, entry := range usage.BuildCache {
			isWanted := !slices.ContainsFunc(s.Filters["id"], func(part string) bool { return !strings.Contains(entry.ID, part) })
			if isWanted && slices.Contains(built[one.ID].FindBuilders(entry.CreatedAt), user) {
				own = append(own, entry.ID)
			} else {
				others = append(others, entry.ID)
			}
		}
		if len(own) > 0 {
			filters := maps.Clone(s.Filters)
			filters["id"] = []string{matchOnly(own, others)}
			prunes = append(prunes, cachePrune{host: one.Host, owner: user, filters: filters})
		}
	}
	return prunes
}

// matchOnly returns a regular expression for the wanted IDs and none of the others: the engine takes one value for its filter "id".
// BuildKit compiles it again for every entry, which takes minutes with a thousand whole IDs, so it has short prefixes.
func matchOnly(wanted, others []string) string {
	const shortest = 4 // IDs are random, so an entry that a colleague's build adds after the list hardly ever matches

	isTaken := map[string]bool{}
	for _, id := range others {
		for n := range len(id) {
			isTaken[id[:n+1]] = true
		}
	}

	prefixes := map[string]bool{}
	for _, id := range wanted {
		n := min(shortest, len(id))
		for n < len(id) && isTaken[id[:n]] {
			n++
		}
		prefixes[id[:n]] = true
	}
	return "^(" + strings.Join(slices.Sorted(maps.Keys(prefixes)), "|") + ")"
}
