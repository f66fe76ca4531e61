package why

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/cards"
	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// never reports whether none of the hosts will ever have room.
func never(hosts []protocol.HostReason) bool {
	return !slices.ContainsFunc(hosts, func(h protocol.HostReason) bool { return !h.Never })
}

// shownInWay is the largest number of containers that are named for one host.
const shownInWay = 3

// explainResting says where a container that holds no resources could run.
func (a *Explainer) explainResting(c *fleet.Call, x *protocol.Explanation, s *status.Status) {
	p, now, sees := s.Placement, time.Now(), a.Sight(c)
	r, way := reservationOf(asRoaming(p)), a.findWayOut(c, p)
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		may := map[string]bool{p.Node: true}
		for _, m := range l.Mates(p) {
			may[m.Node] = true
		}
		if p.Turn != nil {
			for _, h := range l.MayTake(p) {
				may[h.ID] = true
			}
		}
		awaited, isDown := findAwaitedVolume(l, p, a.Hosts.Answers)
		anywhere := r
		if way.exists {
			anywhere = reservationOf(p)
			anywhere.Request.Host = ""
		}
		if x.Blocked = l.Progress(now, a.IsMachineSilent).Blocked(p); x.Blocked != nil {
			x.Says, x.Verdict = "Job "+x.Blocked.Explain(p.Job.Name)+".", protocol.VerdictNever
			return
		}
		if over := l.Gate().CheckHardLimit(p); over != nil {
			x.Says, x.Verdict = explainHardLimit(over), judgeHardLimit(over)
			return
		}
		if bar := l.GateAt(now).Bar(p); p.Waits() && bar != ledger.BarNone {
			if x.Says = "It waits for its job: "; bar == ledger.BarAfter {
				x.Says = "It depends on another job: it "
			}
			x.Says += a.viewJobs(l, sees).explainBar(p) + `. See "ddocker jobs".`
			return
		}
		for _, mate := range l.Mates(p) {
			may[mate.Node] = may[mate.Node] || p.Waits()
		}
		if x.Hosts = a.reasons(sees, l, anywhere, p, way.open(l, may), now); never(x.Hosts) {
			x.Verdict = protocol.VerdictNever
		}
		markMoves(l, x.Hosts, func(node string) bool { return may[node] && !isDown && (!p.Waits() || l.MayGetVolumes(p, node)) })
		if p.Waits() && never(x.Hosts) {
			x.Says = "It is queued, but cannot run until the hosts or the settings change: no host could run it, even if the host were empty."
		} else {
			x.Says = a.standing(l, s, now, sees) + explainShared(l, &r.Request, may)
		}
		if x.Says += explainLastMove(l, p); p.Waits() && p.Turn.Roam != nil && awaited == nil {
			x.Says += " It can run on any host: " + roamWords + "."
		}
		explainNetworks(x, l, p, sees)
		if p.Gang() == nil && !isDown {
			if on := l.RoomAgain(p, r, now, a.answering(may)); on != "" {
				x.Verdict, x.Host = protocol.VerdictNow, l.Node(on).Name
			}
			x.Change = a.change(l, r, p, may, now)
		}
	})
	if x.Verdict != protocol.VerdictNow && len(x.Hosts) > 0 && a.ReadsEnv(c, s.Target) {
		x.Says += a.CallVolumes(c).InText(way.says)
	}
	explainUnsuited(x, &r.Request)
}

// describeWants returns what a request asks for, in words that follow "wants".
func describeWants(r *sched.Request) string {
	if wants := r.String(); wants != new(sched.Request).String() {
		return wants
	}
	return "no particular resources"
}

// explainHardLimit returns a sentence about a container that the hard limit keeps from starting.
func explainHardLimit(over *ledger.Refusal) string {
	if over.Prospect == ledger.Later {
		return "It cannot start now: " + over.Message + "."
	}
	return "It cannot start: " + over.Message + "."
}

func judgeHardLimit(over *ledger.Refusal) protocol.Verdict {
	if over.Prospect == ledger.Later {
		return protocol.VerdictLater
	}
	return protocol.VerdictNever
}

// reservationOf returns what a placement asks for, as a new container would.
func reservationOf(p *ledger.Placement) *ledger.Reserve {
	return &ledger.Reserve{Request: p.Request, Owner: p.Owner, Account: p.Account, Replaces: p.ID, Time: p.Time, Spare: p.Spare, Apart: p.Apart, Job: p.Job}
}

// standing says in a sentence where a container stands.
func (a *Explainer) standing(l *ledger.Ledger, s *status.Status, now time.Time, sees func(owner string) bool) string {
	p := s.Placement
	if s.Phase != status.Queued {
		if s.Has(protocol.ConditionStartFailed) {
			return ""
		}
		h := l.Host(p.Node)
		where := "It is not running, and its files are on host " + h.Name
		switch {
		case s.Is(ledger.Old):
			return where + "."
		case !l.CouldHold(p.Node, reservationOf(p)), h.Closed == "" && !l.CouldWake(p):
			return where + ", which could not take it even if it were empty."
		case !a.Hosts.Answers(p.Node):
			return where + ", which does not answer."
		case h.Closed != "":
			return fmt.Sprintf("%s, which is %s. It cannot be queued there: start it with \"ddocker start %s\" when the host has free resources, or add --move to start it elsewhere.", where, h.Closed, p.Name)
		}
		if p.PresentExcess().IsStop() { // a plain start would end in the same way
			return where + "."
		}
		if p.IsDoneJob() {
			return fmt.Sprintf(`It has finished, and its files are on host %s: "ddocker jobs fetch %s PATH" copies them.`, h.Name, p.Name)
		}
		if p.Job != nil && p.End != nil {
			where += fmt.Sprintf(`. "ddocker debug %s" opens a shell in a copy of it`, p.Name)
		}
		if p.Job != nil {
			what := p.Name
			if p.Gang() != nil {
				what = p.Job.Name
			}
			if l.Progress(now, nil).StateOf(p) != protocol.JobFailed {
				what = "--stopped " + what
			}
			return fmt.Sprintf(`%s. To run it again, use "ddocker jobs retry %s".`, where, what)
		}
		return fmt.Sprintf("%s. Start it with \"ddocker start --wait %s\".", where, p.Name)
	}
	line := l.Line(now)
	p = l.EntryOf(p)
	at := slices.IndexFunc(line, func(w *ledger.Placement) bool { return w.ID == p.ID })
	if at <= 0 {
		return "It is next in the queue." + explainKept(l, p)
	}
	before := line[at-1]
	return fmt.Sprintf("It is %s in the queue, after %s, which %s.", ledger.Ordinal(at+1), shownName(before, sees), l.WhyBefore(before, p, now)) + explainKept(l, p)
}

// shownName returns the name of a container, if the caller may see it.
func shownName(p *ledger.Placement, sees func(owner string) bool) string {
	if !sees(p.Owner) {
		return ledger.HiddenContainer
	}
	if p.Gang() != nil {
		return p.Job.Name
	}
	return p.Name
}

// explainCreate says where a new container could run. The body is that of a create.
func (a *Explainer) explainCreate(w http.ResponseWriter, c *fleet.Call) error {
	var r *ledger.Reserve
	c.Request = c.WithContext(fleet.AsDryRun(fleet.WithLookups(c.Context())))
	c.Header.Set("Content-Type", wire.TypeJSON)
	body, err := wire.Receive(w, c.Request, wire.CreateShape())
	if err == nil {
		err = a.containers.AdmitCreate(c, body)
	}
	var hiddenImage string
	if err == nil {
		hiddenImage = a.takeHiddenImage(c, body)
		r, err = a.containers.DraftReservation(c, body)
	}
	if err != nil {
		return err
	}
	if wire.ParseBool(c.URL.Query().Get("check")) {
		return a.checkCreate(w, c, r)
	}
	sees := a.Sight(c)
	way, queued := a.findNewWayOut(c, r)
	x, waits := protocol.Explanation{Wants: describeWants(&r.Request), Hosts: []protocol.HostReason{}}, false
	x.Size, x.Verdict = new(wish.CountRequested(&r.Request)), protocol.VerdictLater
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		now, may := time.Now(), map[string]bool{}
		for _, h := range l.Hosts() {
			may[h.ID] = true
		}
		x.Hosts = a.reasons(sees, l, queued, nil, may, now)
		home, _, _ := l.RequiredHome(r)
		markMoves(l, x.Hosts, func(node string) bool { return home == "" || home == node })
		eligible, _ := l.EligibilityOfNew(r)
		eligible = eligible.AtLeast(ledger.Temporary).Ignoring(ledger.RuleFiles) // its volumes may follow it
		maps.DeleteFunc(may, func(id string, _ bool) bool { return !eligible.Allows(id) })
		if on := l.RoomFor(r, now, a.answering(may)); on != "" {
			x.Verdict, x.Host = protocol.VerdictNow, l.Node(on).Name
			x.Says = fmt.Sprintf("It would run now, on host %s.", x.Host)
			return
		}
		switch over := l.CheckHardLimitOf(r, now, a.answering(may)); {
		case never(x.Hosts):
			x.Says, x.Verdict = "No host could run it, even if the host were empty.", protocol.VerdictNever
		case over != nil:
			x.Says, x.Verdict, x.Hosts = explainHardLimit(over), judgeHardLimit(over), []protocol.HostReason{}
		case slices.ContainsFunc(x.Hosts, func(h protocol.HostReason) bool { return h.OnlyRoom }):
			x.Says, waits = fmt.Sprintf("It would be %s in the queue.", ledger.Ordinal(l.WouldStand(r, now))), true
			x.Says += explainShared(l, &r.Request, may)
		default:
			x.Says = "No host can take it now, and it cannot be queued."
		}
		x.Change = a.change(l, r, nil, may, now)
	})
	explainUnsuited(&x, &r.Request)
	x.Says += a.CallVolumes(c).InText(way.says) + a.explainModels(&r.Request) + a.explainUnknownImage(c.Context(), &r.Request, r.Image, hiddenImage)
	if waits {
		a.explainTurns(c, &x, containers.AsWaiter(r))
	}
	a.markStopped(c, &x)
	a.nameVolumes(c, &x)
	wire.Reply(w, http.StatusOK, x)
	return nil
}

// checkCreate answers with the ledger's refusal of a reservation, or with an empty explanation.
func (a *Explainer) checkCreate(w http.ResponseWriter, c *fleet.Call, r *ledger.Reserve) error {
	for _, h := range a.Hosts.All() {
		if a.Cfg.Alive(h.ID) {
			r.Candidates = append(r.Candidates, h.ID)
		}
	}
	if refusal := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.CheckReserve(r, time.Now()) }); refusal != nil {
		return a.CallVolumes(c).InRefusal(refusal)
	}
	wire.Reply(w, http.StatusOK, protocol.Explanation{Hosts: []protocol.HostReason{}})
	return nil
}

// nameVolumes gives volumes the names by which the caller knows them.
func (a *Explainer) nameVolumes(c *fleet.Call, x *protocol.Explanation) {
	names := a.CallVolumes(c)
	for i := range x.Hosts {
		x.Hosts[i].Reason = names.InText(x.Hosts[i].Reason)
	}
}

// markStopped says which containers are in the way only because stopped containers hold what they had.
func (a *Explainer) markStopped(c *fleet.Call, x *protocol.Explanation) {
	if ledger.See(a.Cfg.Log, (*ledger.Ledger).Rests) {
		return
	}
	stopped, rule := a.cards.ListStopped(c.Context()), ""
	for _, h := range x.Hosts {
		for i := range h.InWay {
			if obstacle := &h.InWay[i]; stopped[obstacle.ID] != "" {
				obstacle.Stopped = true
				rule = ` Stopped containers keep their resources until they are removed, unless the settings say "stopped": "rest".`
			}
		}
	}
	x.Says += rule
}

// answering returns those of the nodes that answer, sorted.
func (a *Explainer) answering(may map[string]bool) (nodes []string) {
	for id := range may {
		if a.Hosts.Answers(id) {
			nodes = append(nodes, id)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// reasons says for each host what it lacks. P is nil for a new container.
func (a *Explainer) reasons(sees func(owner string) bool, l *ledger.Ledger, r *ledger.Reserve, p *ledger.Placement, may map[string]bool, now time.Time) []protocol.HostReason {
	list, asks, kept := []protocol.HostReason{}, cmp.Or(l.EntryOf(p), r.Draft()), l.KeptHosts()
	ahead := l.Ahead(asks.ID, now)
	rulesOut, refusal := findExclusions(l, r, p, may)
	for _, host := range l.Hosts() {
		h, closed := new(*host), host.Closed
		h.Closed = "" // or that is all that it lacks
		one := protocol.HostReason{Host: h.Name, Free: "-", Lacks: "-", InWay: []protocol.InWay{}}
		answers, joining := a.Hosts.Answers(h.ID), l.Node(h.ID).IsJoining()
		var whenEmpty sched.Lack
		if p == nil && len(r.Request.Ports) > 0 {
			whenEmpty, _ = l.CouldStand(h.ID, r)
		}
		unsuited, isUnsuited := h.Unsuited(&r.Request)
		x, isOut := rulesOut(l.Node(h.ID))
		mayQualify := !answers && x.Lack().Kind == sched.Excluded // a silent host may meet the constraints when it answers again
		switch {
		case refusal != nil:
			one.Reason, one.Never = refusal.Message, true
		case p != nil && isConfinement(x, p):
			one.Reason, one.Never = explainConfinement(l, p), true
		case x.Severity == ledger.Lasting && !mayQualify:
			one.Reason, one.Never = explainExclusion(x, &r.Request), true
		case isUnsuited:
			one.Free, one.Lacks, one.Never = h.FreeFor(&r.Request), unsuited.Missing(), true
			one.Reason, one.Unsuited = "it "+unsuited.Predicate(), true
		case !joining && !l.CouldHold(h.ID, r):
			one.Free, one.Lacks, one.Never = h.FreeFor(withLeastShare(&r.Request)), missing(h, &r.Request), true
			one.Reason = "it is too small, even when it is empty"
		case !answers:
			one.Reason = "it does not answer"
		case joining:
			one.Reason = "it is just joining"
		case closed != "" && (p == nil || p.Waits()): // a plain start works on a closed host
			one.Reason = closed
		case isOut:
			one.Reason, one.OnlyRoom = x.Reason(), x.Severity == ledger.Queueable
		case whenEmpty.Kind == sched.NoPort:
			one.Reason = "it " + whenEmpty.Predicate()
		default:
			one.Free, one.Lacks, one.OnlyRoom = h.FreeFor(&r.Request), missing(h, &r.Request), true
			if one.InWay, one.MoreInWay = obstacles(l, h, &r.Request, sees); one.Lacks == "-" {
				for _, before := range ahead[h.ID] {
					one.Reason = "needed by " + shownName(before, sees) + ", which is ahead in the queue"
				}
			}
			if state := lackedCardState(h, &r.Request); len(one.InWay) == 0 && state != "" {
				one.Reason = "it has a GPU that is " + state + `: see "ddocker nodes"`
			}
			if lacksGPUs(h, &r.Request) {
				one.Reason = cmp.Or(explainReserved(l, h, &r.Request, sees), one.Reason)
			}
			if at, known := l.WhenFits(&r.Request, h.ID, now); known {
				if at.Before(now) {
					at = now
				}
				one.Room = &at
			}
			if p.Waits() && one.Lacks == "-" {
				isCancelled := p.Turn.Declined && p.Turn.Roam == nil && h.ID != p.Node // then no further try comes
				if retry := l.RetryAt(p, h.ID, now); !retry.IsZero() && !isCancelled {
					one.Reason, one.Room = "it is "+describeSkip(p), &retry
				}
			}
			if first := kept.For(h.ID, asks, &r.Request, now); first.IsEarmarked() {
				one.Reason, one.Room = "reserved for "+shownName(first, sees)+", for which containers are being preempted", nil
			} else if first != nil {
				one.Reason, one.Room = "reserved for "+shownName(first, sees)+", which is queued"+describeYielding(l, first, asks), nil
			}
		}
		list = append(list, one)
	}
	return list
}

// lackedCardState returns the state of a closed card that would do for the request, such as "busy", if the host lacks
// GPUs for it. Otherwise it returns "".
func lackedCardState(h *sched.Host, r *sched.Request) string {
	if !lacksGPUs(h, r) {
		return ""
	}
	for i := range h.Cards {
		if state := h.Cards[i].Closed.State(); state != "" && cards.Matches(r, &h.Cards[i]) {
			return state
		}
	}
	return ""
}

// missing lists what the host lacks for the request, or returns "-".
func missing(h *sched.Host, r *sched.Request) string {
	var words []string
	for _, lack := range sched.Lacks(h, r) {
		if text := lack.Missing(); text != "" {
			words = append(words, text)
		}
	}
	return cmp.Or(strings.Join(words, ", "), "-")
}

// obstacles returns the containers on a host that hold most of what the request lacks there, and the number of the others.
func obstacles(l *ledger.Ledger, h *sched.Host, r *sched.Request, sees func(owner string) bool) (_ []protocol.InWay, more int) {
	kinds := map[sched.Kind]bool{}
	for _, lack := range sched.Lacks(h, r) {
		kinds[lack.Kind] = true
	}
	type holder struct {
		protocol.InWay
		weight int64
	}
	var list []holder
	placed := l.Placed(h.ID)
	for _, o := range l.Node(h.ID).Observed.Containers { // made outside the cluster
		placed = append(slices.Clip(placed), &ledger.Placement{Name: o.Name, Container: o.ID, Grant: o.Grant})
	}
	for _, p := range placed {
		if p.Rests() {
			continue
		}
		g := &p.Grant
		weight := int64(0)
		for i := range h.Cards {
			if card := &h.Cards[i]; kinds[sched.NoGPU] && slices.Contains(g.GPUs, card.UUID) && cards.Matches(r, card) {
				weight += int64(min(g.CountGPUs(), sched.OneGPU)) << 30
			}
		}
		if kinds[sched.NoCores] || kinds[sched.NoShared] {
			weight += int64(g.Cores.Count())*sched.Core + g.MilliCPU
		}
		if kinds[sched.NoMemory] {
			weight += g.Memory >> 20
		}
		if kinds[sched.NoPort] && slices.ContainsFunc(r.Ports, func(w sched.PortWish) bool {
			return slices.ContainsFunc(g.Ports, func(b sched.Binding) bool { return b.Host == w.Host && b.Proto == w.Proto })
		}) {
			weight += 1 << 50
		}
		if weight == 0 {
			continue
		}
		one := holder{protocol.InWay{Name: p.Name, User: p.CountsFor(), Spare: p.Spare, ID: p.Container}, weight}
		if !sees(p.Owner) {
			one.Name, one.User = "", hidden
		}
		if end := p.EndsAt(); !end.IsZero() {
			one.Until = &end
		}
		list = append(list, one)
	}
	slices.SortStableFunc(list, func(x, y holder) int { return cmp.Compare(y.weight, x.weight) })
	out := []protocol.InWay{}
	for _, one := range list[:min(len(list), shownInWay)] {
		out = append(out, one.InWay)
	}
	return out, len(list) - len(out)
}

// mostAdvised is the largest number of GPUs that change tries.
const mostAdvised = 16

// change returns the smallest change with which the container would run now, with the next command, or
// "". P is nil for a container that is not made yet.
func (a *Explainer) change(l *ledger.Ledger, r *ledger.Reserve, p *ledger.Placement, may map[string]bool, now time.Time) string {
	nodes := a.answering(may)
	roomFor := func(c *ledger.Reserve) string {
		if p == nil {
			return l.RoomFor(c, now, nodes)
		}
		return l.RoomAgain(p, c, now, nodes)
	}
	if roomFor(r) != "" {
		return "" // as it is
	}
	// A container that exists can be started on other terms, and updated; for other GPUs it must be moved,
	// or made anew.
	try := func(words, verb, flag string, with func(c *ledger.Reserve)) string {
		c := *r
		c.Request.GPUs = slices.Clone(r.Request.GPUs)
		if with(&c); c.Request.Check() != nil {
			return ""
		}
		on := roomFor(&c)
		if on == "" {
			return ""
		}
		next := "add " + flag
		if verb == "" && c.Request.Share() > 0 { // a second --gpus would be refused
			next = "use " + flag
		}
		if p != nil && verb != "" {
			next = fmt.Sprintf("ddocker %s %s %s", verb, flag, p.Name)
		} else if p != nil && p.Job == nil && l.KeepsMigrations() {
			next = fmt.Sprintf("ddocker move --start --gpus %s %s %s", strings.TrimPrefix(flag, "--gpus "), p.Name, l.Node(on).Name)
		} else if p != nil {
			next = "recreate it with " + flag
		}
		return fmt.Sprintf("It would run now on host %s %s: %s", l.Node(on).Name, words, next)
	}
	for _, hours := range []time.Duration{24, 8, 4, 2} {
		if r.Time == 0 || r.Time > hours*time.Hour {
			said := try(fmt.Sprintf("if %d hours are enough", hours), "start", fmt.Sprintf("--time %dh", hours), func(c *ledger.Reserve) { c.Time = hours * time.Hour })
			if said != "" {
				return said
			}
		}
	}
	for _, model := range otherModels(l, &r.Request) {
		said := try("with another GPU model", "", fmt.Sprintf("--gpus %d:'%s'%s", len(r.Request.GPUs), model, wish.SpellShare(&r.Request)), func(c *ledger.Reserve) {
			for i := range c.Request.GPUs {
				c.Request.GPUs[i] = sched.GPUWish{Model: model, Share: r.Request.Share()}
			}
		})
		if said != "" {
			return said
		}
	}
	for _, part := range []int64{3, 2} { // of four
		if cores := r.Request.MilliCPU * part / 4 / sched.Core; cores > 0 && r.Request.MilliCPU > cores*sched.Core {
			if said := try("with fewer cores", "update", fmt.Sprint("--cpus ", cores), func(c *ledger.Reserve) { c.Request.MilliCPU = cores * sched.Core }); said != "" {
				return said
			}
		}
		if memory := r.Request.Memory * part / 4 >> 30; memory > 0 {
			if said := try("with less memory", "update", fmt.Sprintf("-m %dg", memory), func(c *ledger.Reserve) { c.Request.Memory = memory << 30 }); said != "" {
				return said
			}
		}
	}
	for n := min(len(r.Request.GPUs)-1, mostAdvised); n > 0; n-- {
		if said := try("with fewer GPUs", "", fmt.Sprint("--gpus ", n), func(c *ledger.Reserve) { c.Request.GPUs = c.Request.GPUs[:n] }); said != "" {
			return said
		}
	}
	for _, size := range listSmallerShares(l, &r.Request, nodes) {
		smaller := r.Request.GPUs[0]
		smaller.Share = size
		words := "with a share of " + sched.Bytes(size)
		if said := try(words, "", spellShare(smaller), func(c *ledger.Reserve) { c.Request.GPUs[0] = smaller }); said != "" {
			return said
		}
	}
	return ""
}

// otherModels returns the models of GPUs in the cluster that the request does not ask for.
func otherModels(l *ledger.Ledger, r *sched.Request) (models []string) {
	if len(r.GPUs) == 0 || r.GPUs[0].Model == "" {
		return nil
	}
	for _, h := range l.Hosts() {
		for i := range h.Cards {
			if model := sched.PlainModel(h.Cards[i].Model); !sched.SameModel(model, r.GPUs[0].Model) && !slices.Contains(models, model) {
				models = append(models, model)
			}
		}
	}
	return models
}

// explainNetworks adds each network of the placement that spans several hosts.
func explainNetworks(x *protocol.Explanation, l *ledger.Ledger, p *ledger.Placement, sees func(owner string) bool) {
	x.Networks = map[string][]string{}
	for _, e := range p.Endpoints {
		if o := l.Object(ledger.Network, e.Network); o != nil && sees(o.Owner) && len(l.HostsOf(o)) > 1 {
			if x.Networks[o.Name] = l.HostNamesOf(o); !ledger.IsJobNetwork(o.Name) { // see explainGang
				x.Says += fmt.Sprintf(" Its network %s spans the hosts %s.", o.Name, strings.Join(x.Networks[o.Name], ", "))
			}
		}
	}
}
