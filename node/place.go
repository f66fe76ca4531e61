package node

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/node/images"
	"ddocker/sched"
)

// candidates is how many hosts a reservation names. With fewer, simultaneous creates would run out
// of hosts. With more, the commands in the log would grow for nothing.
const candidates = 5

// maxApart is how many hosts the reservation of a replica names. Simultaneous replicas should each find another one.
const maxApart = 64

// countCandidates returns how many hosts the reservation names. The members of a gang should each get another one.
func countCandidates(c *ledger.Reserve) int {
	if c.Job != nil && c.Job.Gang != nil {
		return candidates + c.Job.Gang.Size
	}
	return candidates
}

// Place picks the best hosts for the container, and reserves a place on the first of them that
// still fits when the ledger decides. It sets c.Candidates, and c.ImageID if the caller left that
// empty; all other fields are the caller's. It returns the placement and its log index.
//
// The error is a *ledger.Refusal, with the code Unknown if no live host has the image, or that of a
// log without a leader.
func (n *Node) Place(ctx context.Context, c ledger.Reserve) (*ledger.Placement, uint64, error) {
	if err := n.nameFree(ctx, c.Name); err != nil {
		return nil, 0, err
	}
	given := c.ImageID
	var refusal *ledger.Refusal
	for try := range 3 {
		c.ImageID = given
		if err := n.pick(ctx, &c); err != nil {
			return nil, 0, err
		}
		result, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{ID: fmt.Sprintf("%s/%d", c.Placement, try), Reserve: &c})
		if err == nil {
			n.Images.NoteFetch(result.Placement)
			return result.Placement, index, nil
		}
		if refusal = ledger.RefusalIn(err); refusal == nil {
			return nil, 0, fmt.Errorf("reserve resources for %s: %w", c.Name, err)
		}
		if refusal.OverLimit || refusal.Code != ledger.Full && (refusal.Code != ledger.Unknown || given == c.ImageID) {
			break
		}
		// Other creates took all candidates, or the image's name means another image by now: look
		// again at the newest state.
		if err := n.Cfg.Log.Wait(ctx, index); err != nil {
			return nil, 0, err
		}
	}
	return nil, 0, refusal
}

// ChooseForData returns the nodes on which a new container could start now if they had its datasets, best first. It returns nil
// if the container can start where its datasets are, or fits nowhere.
func (n *Node) ChooseForData(ctx context.Context, c ledger.Reserve) []string {
	if len(c.Data) == 0 || len(n.listStartable(c)) > 0 {
		return nil
	}
	// A copy takes long, so only the newest state may ask for one. Without a leader, Place fails too.
	if n.Cfg.Log.Read(ctx) != nil || len(n.listStartable(c)) > 0 {
		return nil
	}
	c.Data = nil
	return n.listStartable(c)
}

// listStartable returns those of the best hosts on which the ledger would grant a reservation now.
func (n *Node) listStartable(c ledger.Reserve) []string {
	found, refusal := n.Images.Find(&c)
	if refusal != nil {
		return nil
	}
	nodes, _ := n.rank(&c, found)
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []string {
		return slices.DeleteFunc(nodes, func(node string) bool { return l.FindHostFor(&c, time.Now(), []string{node}) == "" })
	})
}

// nameFree refuses a container name that is taken. Place calls it first, so that the user hears
// about the name and not about a full cluster. The ledger still decides in the end.
func (n *Node) nameFree(ctx context.Context, name string) error {
	var taken *ledger.Refusal
	look := func(l *ledger.Ledger) { taken = l.NameTaken(name) }
	if n.Cfg.Log.View(look); taken == nil {
		return nil
	}
	if err := n.Cfg.Log.Read(ctx); err != nil { // the name may just have been freed, even by this node's Abandon
		return fmt.Errorf("reserve resources for %s: %w", name, err)
	}
	if n.Cfg.Log.View(look); taken == nil {
		return nil
	}
	return taken
}

// pick sets the reservation's candidates, the best hosts first, and its image. It refuses only
// after a look at the newest state.
func (n *Node) pick(ctx context.Context, c *ledger.Reserve) error {
	if found, refusal := n.Images.Find(c); refusal == nil {
		if c.Candidates, _ = n.rank(c, found); len(c.Candidates) > 0 {
			c.ImageID = found.ID
			return nil
		}
	}
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return fmt.Errorf("reserve resources for %s: %w", c.Name, err)
	}
	n.awaitJoining(ctx)
	found, refusal := n.Images.Find(c)
	if refusal != nil && refusal.Code == ledger.Unknown && c.ImageID == "" {
		if on := n.Images.FindOnHosts(ctx, c.Image); len(on) > 0 {
			found, refusal = n.awaitReported(ctx, c, images.Located{On: on}), nil
		}
	}
	if refusal != nil {
		return refusal
	}
	hosts, noFit := n.rank(c, found)
	if len(hosts) == 0 {
		var unfit *sched.NoFit
		if hosts, unfit = n.couldHold(c, found); len(hosts) == 0 {
			return ledger.NoCapacity(unfit, ledger.Unfit)
		}
		if !c.Wait {
			return ledger.NoCapacity(noFit, ledger.Later)
		}
	}
	c.Candidates, c.ImageID = hosts, found.ID
	return nil
}

// reportPatience is how long a create waits for hosts to report an image that plain docker has just made.
const reportPatience = 3 * time.Second

// awaitReported returns where an image is that the ledger does not know yet. Only a known image can be copied, so it waits for the
// report if no host with the image can take the container.
func (n *Node) awaitReported(ctx context.Context, c *ledger.Reserve, unreported images.Located) images.Located {
	if hosts, _ := n.rank(c, unreported); len(hosts) > 0 {
		return unreported
	}

	ctx, cancel := context.WithTimeout(ctx, reportPatience)
	defer cancel()
	for clock.Sleep(ctx, reportPatience/30) {
		if found, refusal := n.Images.Find(c); refusal == nil {
			return found
		}
	}
	return unreported
}

// joinPatience is how long a create without a place waits for hosts that are just joining.
const joinPatience = 5 * time.Second

// awaitJoining returns when this host is registered and every live host has reported what it has, or
// after joinPatience.
func (n *Node) awaitJoining(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	joining := func(l *ledger.Ledger) bool {
		return l.Node(n.Cfg.ID) == nil ||
			slices.ContainsFunc(l.Nodes(), func(m *ledger.Node) bool { return m.IsJoining() && n.Cfg.Peers.Alive(m.Node) })
	}
	for ledger.See(n.Cfg.Log, joining) && clock.Sleep(ctx, joinPatience/100) {
	}
}

// couldHold returns the hosts on which a container can wait for capacity, because they could take it if
// they held nothing. If there are none, unfit says what the hosts would lack even then.
func (n *Node) couldHold(c *ledger.Reserve, i images.Located) (ids []string, unfit *sched.NoFit) {
	unfit = &sched.NoFit{}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		crowd, asks := l.CrowdOf(c.Draft()), *c
		if unfit.Request = &asks.Request; !c.Wait { // otherwise it can wait for the others to end
			asks.Request = crowd.Restrict(c.Request)
		}
		usable, shortages := n.usable(l, &asks, i, ledger.Temporary)
		usable, away := rotated(usable), spreadPenalties(l, c)
		lacks := findLacks(l, c, usable)
		slices.SortStableFunc(usable, func(a, b *sched.Host) int {
			return cmp.Or(l.CompareDisks(a.ID, b.ID), crowd.Compare(a.ID, b.ID), cmp.Compare(away(a.ID), away(b.ID)), cmp.Compare(lacks[a.ID], lacks[b.ID]))
		})
		for _, h := range usable {
			if c.Job != nil && len(ids) > 0 && lacks[h.ID] == lacksImage && lacks[ids[0]] != lacksImage {
				continue // the ledger would spread a gang to this host, and the submit would wait for the copy
			}
			if shortage, fits := l.CouldStand(h.ID, &asks); !fits {
				unfit.Shortages = append(unfit.Shortages, shortage)
			} else if ids = append(ids, h.ID); len(ids) == countCandidates(c) {
				break
			}
		}
		unfit.Shortages = append(unfit.Shortages, shortages...)
		if len(c.Avoids) > 0 && !slices.ContainsFunc(unfit.Shortages, func(shortage sched.Shortage) bool { return shortage.Kind != sched.Excluded }) {
			unfit.Request = &sched.Request{} // the refusal must not blame its ports or its size
		}
	})
	return ids, unfit
}

// lack says which inputs of a container are not on a host. A container can be created without its datasets, but not without its images.
type lack uint8

const (
	lacksDataset lack = iota + 1
	lacksImage
)

// findLacks returns the worst lack of each host for a container that is about to be queued.
func findLacks(l *ledger.Ledger, c *ledger.Reserve, hosts []*sched.Host) map[string]lack {
	lacks := map[string]lack{}
	for _, in := range l.InputsOf(&ledger.Placement{Request: c.Request, Data: c.Data, ImageID: c.ImageID, Mounted: c.Mounted}) {
		for _, h := range hosts {
			switch {
			case in.IsOn(h.ID):
			case in.IsImage:
				lacks[h.ID] = lacksImage
			default:
				lacks[h.ID] = lacksDataset
			}
		}
	}
	return lacks
}

// rank returns the live hosts that have the image or can fetch it, best first. It uses hosts that
// recently failed to fetch it only if there is no other.
func (n *Node) rank(c *ledger.Reserve, i images.Located) (ids []string, noFit *sched.NoFit) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		load := preferHomes(l, c, n.Images.LoadWithTransfer(l, i, c.Mounted))
		failed := n.Images.FailedFetches(l, i.ID)
		crowd, asks := l.CrowdOf(c.Draft()), *c
		asks.Request = crowd.Restrict(c.Request)
		pick := func(hosts []*sched.Host) ([]*sched.Host, *sched.NoFit) {
			if crowd.Matters() {
				return pickApart(hosts, load, &asks.Request, crowd)
			}
			return sched.Pick(hosts, load, &c.Request, countCandidates(c))
		}
		usable, shortages := n.usable(l, &asks, i, ledger.Queueable)
		isElsewhere := func(h *sched.Host) bool { return c.Request.Share() == 0 || l.Steer(h, c.Draft(), &c.Request) == h }
		if own := slices.DeleteFunc(slices.Clone(usable), isElsewhere); len(own) > 0 { // the hard limit would refuse the other hosts
			usable = own
		}
		fetching := rotated(slices.DeleteFunc(slices.Clone(usable), func(h *sched.Host) bool { return failed[h.ID] }))
		var best []*sched.Host
		var refused *sched.NoFit
		joinsShares := func(h *sched.Host) bool { return h.Slack(&c.Request) != sched.NoSlack }
		if sparing := l.Sparing(fetching); sparing != nil && !slices.ContainsFunc(fetching, joinsShares) {
			best, _ = pick(sparing)
		}
		if len(best) == 0 {
			best, refused = pick(fetching)
		}
		if len(best) == 0 {
			best, refused = pick(rotated(usable))
		}
		// Pick does not choose ports. If the cluster has too few left, that holds for all hosts.
		if len(best) > 0 && len(c.Request.Ports) > 0 {
			if shortage, ok := l.CouldStand(best[0].ID, c); !ok {
				best, refused = nil, &sched.NoFit{Request: &c.Request, Shortages: []sched.Shortage{shortage}}
			}
		}
		for _, h := range best {
			// Among hosts with the same crowd, the ledger packs shares without regard to preferences.
			isWorse := crowd.Compare(h.ID, best[0].ID) == 0 && c.Request.CountUnmet(h, true) > c.Request.CountUnmet(best[0], true)
			if !isWorse || c.Request.Share() == 0 {
				ids = append(ids, h.ID)
			}
		}
		if noFit = refused; noFit != nil {
			noFit.Shortages = append(noFit.Shortages, shortages...)
		}
	})
	return ids, noFit
}

// pickApart is [sched.Pick] for a container that minds its crowd. The ledger takes the candidate with the fewest of the crowd,
// so hosts that miss a stronger preference are left out.
func pickApart(hosts []*sched.Host, load func(string) sched.Load, r *sched.Request, crowd *ledger.Crowd) ([]*sched.Host, *sched.NoFit) {
	best, noFit := sched.Pick(hosts, load, r, len(hosts))
	if len(best) == 0 {
		return nil, noFit
	}
	unmet := func(h *sched.Host) int { return r.CountUnmet(h, false) }
	least := unmet(slices.MinFunc(best, func(a, b *sched.Host) int { return unmet(a) - unmet(b) }))
	best = slices.DeleteFunc(best, func(h *sched.Host) bool { return unmet(h) > least })
	slices.SortStableFunc(best, func(a, b *sched.Host) int { return crowd.Compare(a.ID, b.ID) })
	return best[:min(len(best), maxApart)], nil
}

// awayPenalty is what a host without the container's networks and volumes is behind the host that
// has them, in seconds of waiting: they would have to be created there.
const awayPenalty = 60

// preferHomes returns the loads with penalties. It prefers the host that has the container's
// networks and volumes, even if they do not tie the container to it. It avoids hosts whose address
// answers on one of the container's ports for another container of the same owner.
func preferHomes(l *ledger.Ledger, c *ledger.Reserve, load func(string) sched.Load) func(string) sched.Load {
	homes := map[string]bool{}
	for kind, names := range map[ledger.Kind][]string{ledger.Network: c.Networks, ledger.Volume: c.Volumes} {
		for _, name := range names {
			if o := l.Object(kind, name); o != nil {
				homes[o.Destination()] = true
			}
		}
	}
	_, own := l.PortForwarders(c)
	away := spreadPenalties(l, c)
	return func(node string) sched.Load {
		known := load(node)
		known.Wait += away(node)
		if len(homes) > 0 && !homes[node] {
			known.Wait += awayPenalty
		}
		if own[node] {
			known.Wait += awayPenalty
		}
		return known
	}
}

// spreadPenalty is like awayPenalty for a host to which a network would have to spread. No load outweighs it.
const spreadPenalty = 1 << 20

// spreadPenalties returns the penalty of each node for the reservation's networks that would spread to it. It is
// twice as high where the kernel has no WireGuard.
func spreadPenalties(l *ledger.Ledger, c *ledger.Reserve) func(node string) int {
	var used []*ledger.Object
	for _, name := range c.Networks {
		if o := l.Object(ledger.Network, name); o != nil && o.Span != nil && len(l.HostsOf(o)) > 0 {
			used = append(used, o)
		}
	}
	return func(node string) int {
		if c.Job != nil && l.IsSlowFor(c.Job.Gang, node) {
			return 2 * spreadPenalty
		}
		if !slices.ContainsFunc(used, func(o *ledger.Object) bool { return !l.UsedOn(o, node) }) {
			return 0
		}
		if l.Node(node).WhyUnable() != "" || l.TunnelsInAgent(node) {
			return 2 * spreadPenalty
		}
		return spreadPenalty
	}
}

// usable returns the hosts that can be candidates, and what the others lack. Rules below the severity do not count.
func (n *Node) usable(l *ledger.Ledger, c *ledger.Reserve, i images.Located, least ledger.Severity) (usable []*sched.Host, shortages []sched.Shortage) {
	eligible, _ := l.EligibilityOfNew(c) // if there is a refusal, the ledger repeats it
	eligible = eligible.AtLeast(least)
	for _, h := range l.Hosts() {
		node := l.Node(h.ID)
		x, isOut := eligible.RulesOut(node)
		switch {
		case x.Rule.Is(ledger.RuleFiles | ledger.RuleRequest): // the state of such a host does not matter
			shortages = append(shortages, x.Shortage())
		case !n.Cfg.Peers.Alive(h.ID):
			shortages = append(shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: "unreachable"})
		case node.IsJoining():
			shortages = append(shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: "just joining: it has not reported its containers yet"})
		case isOut:
			shortages = append(shortages, x.Shortage())
		case !i.On[h.ID] && !i.Moves:
			shortages = append(shortages, sched.Shortage{Host: h.Name, Kind: sched.Unschedulable, What: "without image " + c.Image})
		default:
			usable = append(usable, l.Vacated(h.ID, c))
		}
	}
	return usable, shortages
}

// rotated returns the list with a random start. Equal hosts are taken in its order, and
// simultaneous creates should not all take the same one.
func rotated(hosts []*sched.Host) []*sched.Host {
	if len(hosts) < 2 {
		return hosts
	}
	at := rand.IntN(len(hosts))
	return slices.Concat(hosts[at:], hosts[:at])
}
