package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/gpus"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// hostFacts is everything from which a host's part of the picture is made.
type hostFacts struct {
	node   *ledger.Node
	placed []*ledger.Placement
	given  map[string]string // see ledger.Ledger.UnmanagedOwners
	buffer sched.Buffer
	role   string
	gone   bool
	row    nodeRow
	said   hostAnswer
	// running is from said, and standings are those of placed, by their IDs.
	running   status.Runs
	standings map[string]*protocol.Standing
	// statuses are those of placed, without the members of jobs that hold nothing. Formers are the unmanaged containers that
	// have moved away.
	statuses []status.Status
	formers  map[string]bool
}

// hostAnswer is the outcome of a question to a host.
type hostAnswer struct {
	local.Readings
	note   string // why something is missing
	silent bool
	at     time.Time
	placed []*ledger.Placement // of the host, when it was asked
}

// askHost gets a host's readings.
func (a *Cluster) askHost(ctx context.Context, n *ledger.Node) (said hostAnswer) {
	defer a.Hosts.AwaitConnecting(ctx, n.Node)()
	ctx, cancel := context.WithTimeout(ctx, fleet.BusyLateness)
	defer cancel()
	body, err := a.Hosts.Do(ctx, http.MethodGet, n.Node, local.PathReadings, nil)
	said.at = time.Now()
	switch {
	case err != nil || json.Unmarshal(body, &said.Readings) != nil:
		return silentHost()
	case said.Containers == nil:
		said.note = "its Docker Engine does not answer"
	}
	return said
}

func silentHost() hostAnswer { return hostAnswer{silent: true, note: "it does not answer"} }

// show returns the host as an administrator sees it.
func (f hostFacts) show() protocol.NowHost {
	if f.gone {
		f.said = silentHost()
	}
	r := &f.row
	h := protocol.NowHost{
		Name: r.Name, Address: r.Address, Version: r.Version, State: r.State, Reason: r.Reason, NamelessReason: r.nameless, Note: f.said.note,
		Drained: f.node.Drained != "", DrainReason: r.DrainReason, Order: r.Order, Role: r.Role, Cores: r.Cores, FreeMilliCPU: r.FreeMilliCPU, Memory: r.Memory, FreeMemory: r.FreeMemory,
		Disk: r.Disk,
	}
	var holders map[string][]gpuHolder
	h.Containers, holders = f.containers()
	var unavailable []sched.Unavailability
	h.GPUs, unavailable = f.gpus()
	for i := range h.GPUs {
		g := &h.GPUs[i]
		held := len(holders[g.UUID]) > 0
		for _, holder := range holders[g.UUID] {
			if by := &h.Containers[holder.at]; holder.share == 0 {
				g.Container, g.Owner, g.Until = by.Name, by.Owner, by.Until
			} else {
				g.Shares = append(g.Shares, f.describeShare(by, holder.share, g))
			}
		}
		gpus.SortShares(g.Shares)
		if f.said.silent {
			unavailable[i] = sched.Unavailability{Fault: sched.GPUUnknown, Why: "host " + h.Name + " does not answer"}
		}
		g.State, g.Reason = gpus.StateOf(unavailable[i], held)
		_, g.NamelessReason = gpus.StateOf(unavailable[i].Nameless(), held)
	}
	slices.SortFunc(h.Containers, func(a, b protocol.NowContainer) int { return strings.Compare(a.Name, b.Name) })
	return h
}

// gpuHolder is a container of a GPU.
type gpuHolder struct {
	at    int   // in the list of containers
	share int64 // bytes; 0 for the whole GPU
}

func (f *hostFacts) describeShare(of *protocol.NowContainer, bytes int64, gpu *protocol.NowGPU) protocol.GPUShare {
	used, hasProcess := f.said.GPUMemory[of.ID]
	if !hasProcess && gpu.Used != nil {
		used = new(int64)
	}
	return protocol.GPUShare{CardHolder: protocol.CardHolder{ID: of.ID, Name: of.Name, Owner: of.Owner, Account: of.Account}, Bytes: bytes, Used: used}
}

// containers returns the host's containers, and which of them hold a GPU, by its UUID.
func (f *hostFacts) containers() (list []protocol.NowContainer, holders map[string][]gpuHolder) {
	states := make(map[string]*local.ContainerState, len(f.said.Containers))
	for i := range f.said.Containers {
		states[f.said.Containers[i].ID] = &f.said.Containers[i]
	}
	list, holders = make([]protocol.NowContainer, 0, len(f.placed)), map[string][]gpuHolder{}
	add := func(c protocol.NowContainer, g *sched.Grant) {
		if is := states[c.ID]; is != nil && c.State == "" {
			c.State, c.Status = is.State, is.Status
		}
		c.State, c.Ports = cmp.Or(c.State, "unknown"), request.PortWords(g)
		for _, uuid := range g.GPUs {
			holders[uuid] = append(holders[uuid], gpuHolder{len(list), g.Share.Bytes})
		}
		list = append(list, c)
	}
	for _, o := range f.node.Observed.Containers {
		if f.formers[o.ID] {
			continue
		}
		add(protocol.NowContainer{ID: o.ID, Name: o.Name, Image: o.Image, Owner: f.given[o.ID], Type: request.TypeWords(&o.Grant, nil)}, &o.Grant)
	}
	for i := range f.statuses {
		s := &f.statuses[i]
		c := formatForPage(s)
		c.Standing = f.standings[s.Key()]
		add(c, &s.Placement.Grant)
	}
	return list, holders
}

// readStatuses sets statuses and formers, and reports whether a condition has changed. Conditions also depend on the settings,
// and on things on other hosts.
func (f *hostFacts) readStatuses(l *ledger.Ledger) (changed bool) {
	f.formers = map[string]bool{}
	for _, o := range f.node.Observed.Containers {
		f.formers[o.ID] = l.IsFormer(o.ID)
	}
	said, reach := f.said, status.Up
	if f.gone || said.silent {
		said, reach = silentHost(), status.HostDown
	}
	states, whenAsked := make(map[string]string, len(said.Containers)), make(map[string]*ledger.Placement, len(said.placed))
	for _, c := range said.Containers {
		states[c.ID] = c.State
	}
	for _, p := range said.placed {
		whenAsked[p.ID] = p
	}
	before := f.statuses
	f.statuses = make([]status.Status, 0, len(before))
	for _, p := range f.placed {
		if p.Job != nil && p.Rests() { // there may be thousands, and the row of their job stands for them
			continue
		}
		facts := status.Facts{Record: l.Record(ledger.TargetOf(p)), Reach: reach, EngineState: states[p.Container], WhenAsked: whenAsked[p.ID]}
		f.statuses = append(f.statuses, status.Of(l, facts))
	}
	return !slices.EqualFunc(before, f.statuses, func(a, b status.Status) bool { return slices.Equal(a.Conditions, b.Conditions) })
}

// formatForPage returns a container that the cluster has placed. Its State is empty if the engine's applies.
func formatForPage(s *status.Status) protocol.NowContainer {
	p := s.Placement
	c := protocol.NowContainer{
		ID: p.Container, Name: p.Name, Image: p.Image, Owner: p.Owner, Account: p.Account,
		Type: request.TypeWords(p.Place(), p.Request.GPUs), Conditions: s.Conditions, AutoRemove: p.AutoRemove,
	}
	if p.Job != nil {
		c.Job = p.Job.Name
	}
	switch s.Phase {
	case status.Lost:
		c.ID, c.Host, c.State, c.Status = s.ID(), s.Host, s.State, status.NameLoss(s.Record)
	case status.Moving:
		c.State, c.Status, c.Moving = "exited", "Moving", true
		if s.Resumes {
			c.State = "starting"
		}
	case status.Starting: // as a stopped container, it would invite a second start
		c.State, c.Status = "starting", "Its turn has come"
		if s.Resumes && !s.Placement.WasStoppedForRemount() {
			c.Status, c.Moving = "Moving", true
		}
	case status.Queued:
		c.State, c.Status, c.Type = "waiting", "In line", p.Request.String()
		c.IsTied = p.WaitsWithFiles() && p.QueueEntry.Relocation == nil
	case status.Creating:
		c.Status = "Being created"
	default:
		c.Why = s.StartFailure()
		if s.Reach == status.Up && s.State != s.EngineState { // it has ended before its move
			c.State, c.Status = s.State, status.DescribeExit(s.End, time.Now())
		} else if !p.Rests() {
			c.Until = p.EndsAt()
		}
	}
	return c
}

// gpus returns the GPUs that the host offers, then those that it only shows, and for each why the ledger
// does not grant it.
func (f *hostFacts) gpus() (list []protocol.NowGPU, unavailable []sched.Unavailability) {
	list = make([]protocol.NowGPU, 0, len(f.row.GPUs))
	for i, g := range f.row.GPUs {
		var c protocol.NowGPU
		if at := slices.IndexFunc(f.said.GPUs, func(r protocol.GPUReading) bool { return r.UUID == g.UUID }); at >= 0 {
			c.GPUReading = f.said.GPUs[at]
		}
		c.UUID, c.Index, c.Model, c.Profile, c.Memory = g.UUID, g.Index, g.Model, g.Profile, g.Memory
		c.FreeForShares, c.Reserved = g.FreeForShares, g.Reserved
		list, unavailable = append(list, c), append(unavailable, f.row.unavailable[i])
	}
	for _, r := range f.said.GPUs {
		if slices.ContainsFunc(f.row.GPUs, func(g protocol.NodeGPU) bool { return g.UUID == r.UUID }) {
			continue
		}
		why := sched.Unavailability{Fault: sched.GPUBlocked, Why: "not offered to the cluster yet"}
		if at := slices.IndexFunc(f.node.Observed.GPUs, func(c ledger.UnavailableGPU) bool { return c.UUID == r.UUID }); at >= 0 {
			why = f.node.Observed.GPUs[at].Unavailability()
		}
		list, unavailable = append(list, protocol.NowGPU{GPUReading: r}), append(unavailable, why)
	}
	return list, unavailable
}
