package metrics

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/machine/usage"
	"ddocker/protocol"
)

// readingTime is how long a host may take to read its year from a cold disk.
const readingTime = 8 * time.Second

// usage adds up what the meters of all hosts have counted.
func (a server) usage(w http.ResponseWriter, c *fleet.Call) error {
	ask := c.URL.Query()
	q, err := usage.ParseQuery(ask, time.Now())
	if err != nil {
		return wire.Refusef(http.StatusBadRequest, "%s", err)
	}
	ask.Set("since", strconv.FormatInt(q.Since.Unix(), 10)) // the same period, whatever their clocks say
	ask.Set("until", strconv.FormatInt(q.Until.Unix(), 10))
	if a.OnlyOwn(c) {
		name := a.Who(c).Name
		if user := ask.Get("user"); user != "" && user != name {
			return wire.Forbidden("%s may not see the usage of another user: ask an administrator", name)
		}
		ask.Set("viewer", name)
	}
	ask.Del(local.QueryMeter)
	hosts := a.Hosts.All()
	parts := make([]local.Counted, len(hosts))
	var asking sync.WaitGroup
	for i, h := range hosts {
		asking.Go(func() {
			if err := a.readIfUp(c.Context(), h.ID, local.PathUsage, ask, &parts[i]); err != nil {
				parts[i] = local.Counted{Usage: missingUsage(h.Name, err)}
			}
			for j := 0; q.By("host") && j < len(parts[i].Rows); j++ {
				parts[i].Rows[j].Host = h.Name
			}
		})
	}
	asking.Wait()
	sums, missing := protocol.UsageSums{}, []protocol.MissingUsage{}
	for _, part := range append(parts, a.readCopies(c.Context(), ask, hosts, parts)...) {
		for _, r := range part.Rows {
			sums.Add(r)
		}
		missing = append(missing, part.Missing...)
	}
	wire.Reply(w, http.StatusOK, protocol.Usage{Rows: sums.Rows(), Missing: missing})
	return nil
}

// maxReading is how many copies one report reads at a time.
const maxReading = 16

// readCopies returns the rows of the meters that have not answered for themselves in parts, which has
// the answer of each host. Of the copies of a meter, the one with the most hours counts.
func (a server) readCopies(ctx context.Context, ask url.Values, hosts []fleet.Host, parts []local.Counted) []local.Counted {
	holders := map[string][]fleet.Host{}
	for i, part := range parts {
		for _, meter := range part.Copies {
			holders[meter] = append(holders[meter], hosts[i])
		}
	}
	for _, part := range parts {
		delete(holders, part.Meter)
	}
	best := make([]local.Counted, len(holders))
	var asking errgroup.Group
	asking.SetLimit(maxReading)
	for i, meter := range slices.Sorted(maps.Keys(holders)) {
		asking.Go(func() error {
			ask, most := maps.Clone(ask), math.Inf(-1)
			ask.Set(local.QueryMeter, meter)
			for _, h := range holders[meter] {
				var part local.Counted
				if err := a.read(ctx, h.ID, local.PathUsage, ask, &part); err != nil {
					part = local.Counted{Usage: missingUsage(h.Name, err)}
				}
				if sum := seconds(part.Rows); sum > most {
					best[i], most = part, sum
				}
			}
			return nil
		})
	}
	asking.Wait()
	return best
}

func seconds(rows []protocol.UsageRow) (sum float64) {
	for _, r := range rows {
		sum += r.Held + r.Waited + r.Free + r.Idle
	}
	return sum
}

// readIfUp asks one host. Unlike Hosts.Each, it also asks a host whose engine hangs, and does not
// take a host for silent in other lists because it reads for long.
func (a server) readIfUp(ctx context.Context, node, path string, ask url.Values, into any) error {
	if a.Gone(node) || !a.Reachable(node) {
		return fleet.ErrSilent
	}
	defer a.Hosts.AwaitConnecting(ctx, node)()
	if _, err := a.Hosts.Get(ctx, node, local.PathHere, nil); err != nil && !wire.IsEngineError(err) {
		if ctx.Err() == nil {
			a.Hosts.Unreached(node)
		}
		return err
	}
	return a.read(ctx, node, path, ask, into)
}

func (a server) read(ctx context.Context, node, path string, ask url.Values, into any) error {
	ctx, cancel := context.WithTimeout(ctx, readingTime)
	defer cancel()
	body, err := a.Hosts.Do(ctx, http.MethodGet, node, path, ask)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

func missingUsage(host string, err error) protocol.Usage {
	return protocol.Usage{Missing: []protocol.MissingUsage{{Host: host, Why: whyMissing(err)}}}
}

func whyMissing(err error) string {
	refusal, answered := errors.AsType[*wire.StatusError](err)
	if !answered {
		return "does not answer"
	}
	return "cannot report its usage: " + refusal.Message
}
