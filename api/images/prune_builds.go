package images

import (
	"fmt"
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

// pruneBuilds prunes the entries of the caller's own builds from the caches of all hosts that answer, or all entries for all users.
func (a *Images) pruneBuilds(c *fleet.Call, s *fleet.PruneScope) (fleet.CarryOut, error) {
	s.TakeNodeLabel()
	for _, h := range a.Hosts.All() {
		if !a.Hosts.Answers(h.ID) {
			s.NoteAway(h.Name)
		}
	}

	built := a.askBuilt(c.Context())
	prunes := slices.DeleteFunc(a.listCachePrunes(c, s, built), func(p cachePrune) bool {
		return !s.Choose(protocol.Effect{
			Change: protocol.ChangeRemoved, Kind: protocol.ItemBuildCache, ID: p.host.ID, Name: "unused entries", Owner: p.owner,
			Hosts: []string{p.host.Name}, State: fmt.Sprint(p.host.ID, " ", findLastBuild(built[p.host.ID], p.owner).UnixNano()),
		})
	})
	return func(http.ResponseWriter) (any, error) { return a.pruneCaches(c, s, prunes) }, nil
}

// findLastBuild returns when a user has last begun to build on a host. Without a name, that is any user.
func findLastBuild(built local.Built, user string) time.Time {
	for _, b := range slices.Backward(built.Builders) {
		if slices.ContainsFunc(b.Users, func(builder string) bool { return user == "" || builder == user }) {
			return b.Since
		}
	}
	return time.Time{}
}

func (a *Images) pruneCaches(c *fleet.Call, s *fleet.PruneScope, prunes []cachePrune) (all prunedCache, err error) {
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

	for _, one := range answers {
		if wire.IsEngineError(one.Err) {
			return all, one.Err // all engines judge the filters alike
		}
		var done prunedCache
		if !s.Read(one, &done) {
			a.Log.Warn("cannot prune host", "host", one.Name, "err", one.Err)
		}
		all = prunedCache{append(all.CachesDeleted, done.CachesDeleted...), all.SpaceReclaimed + done.SpaceReclaimed}
	}
	slices.Sort(all.CachesDeleted)
	return all, nil
}

// listCachePrunes returns a prune for each host where the caller may remove something.
func (a *Images) listCachePrunes(c *fleet.Call, s *fleet.PruneScope, built map[string]local.Built) (prunes []cachePrune) {
	if !s.AllUsers {
		return a.listOwnCachePrunes(c, s, built)
	}

	for _, h := range a.Hosts.All() {
		if a.Hosts.Answers(h.ID) {
			prunes = append(prunes, cachePrune{host: h, filters: s.Filters})
		}
	}
	return prunes
}

// listOwnCachePrunes selects the entries that were made while the caller was building. BuildKit itself knows no owners.
func (a *Images) listOwnCachePrunes(c *fleet.Call, s *fleet.PruneScope, built map[string]local.Built) (prunes []cachePrune) {
	user := a.Who(c).Name

	for _, h := range a.Hosts.All() {
		hasOthers := slices.ContainsFunc(built[h.ID].Builders, func(b local.Builders) bool { return len(b.Users) > 0 && !slices.Contains(b.Users, user) })
		if hasOthers && !s.Excludes(h.Name) {
			s.Spare()
		}
	}

	// An old engine measures all its volumes for this answer, so only those are asked on which the user has built.
	hosts := slices.DeleteFunc(a.Hosts.All(), func(h fleet.Host) bool {
		return findLastBuild(built[h.ID], user).IsZero() || s.Excludes(h.Name)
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
