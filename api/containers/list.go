package containers

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/fleet"
	"ddocker/api/gpus"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/sched"
)

// containerRow is one container of the list, as JSON.
type containerRow struct {
	Data      []byte
	id        string
	placement string // if it is moving, or has moved
	Owner     string
	account   string
	state     container.ContainerState // as in Data
	created   int64                    // in seconds since 1970
	stamp     int64                    // when it was placed, in nanoseconds: orders containers of the same second
	// fromEngine is false for a row that the ledger alone has filled.
	fromEngine bool
	// idle says that the ledger knows that the container of such a row does not run. It may also know the end.
	idle bool
	end  *ledger.End
}

// newestFirst orders rows as an engine does. Rows of the same second without placements keep the
// order of their host.
func newestFirst(x, y containerRow) int {
	return cmp.Or(cmp.Compare(y.created, x.created), cmp.Compare(y.stamp, x.stamp))
}

// ListContainers merges the lists of all hosts. For a host that does not answer, it shows what the
// ledger knows.
func (a *Containers) ListContainers(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	f, err := wire.ParseFilters(query.Get("filters"))
	if err != nil {
		return wire.Refusef(http.StatusBadRequest, "invalid filter: %s", err)
	}
	nodes := a.TakeHostFilter(f)
	owners, accounts, jobs := f.TakeOwner(), f.TakeAccount(), a.takeJobFilter(f)
	a.objects.ResolveNetworkFilter(f)
	a.images.ResolveAncestorFilter(f)
	a.TranslateVolumeFilter(c, f)
	ages, err := a.takeAges(c.Context(), f)
	if err != nil {
		return err
	}
	limit, _ := strconv.Atoi(query.Get("limit")) // like engines, take anything else for no limit
	if len(ages) > 0 || len(owners)+len(accounts)+len(jobs) > 0 || a.OnlyOwn(c) || len(f["label"]) > 0 && limit > 0 {
		query.Del("limit")
		query.Set("all", strconv.FormatBool(limit > 0 || wire.ParseBool(query.Get("all"))))
	}
	a.widenForMoves(f)
	moving := ledger.See(a.Cfg.Log, (*ledger.Ledger).Migrating)
	query.Set("filters", f.String())
	var rows []containerRow
	sees := a.Visibility(c)
	awaitFigures := a.askFigures(c)
	answers := a.Hosts.Each(c.Context(), c.EnginePath(""), query)
	figures := awaitFigures()
	q := &listQuery{f, limit > 0 || wire.ParseBool(query.Get("all")), nodes, sees, a.ReadPositions(), figures}
	for _, one := range answers {
		if !q.nodes.Admits(one.Name) {
			continue
		}
		list, err := a.HostRows(one, f, q.all, q.positions, figures)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(append(list, a.listMovedEnds(c, one, q)...), func(r containerRow) bool {
			isSeen := sees(r.Owner) || a.readsRow(c, r)
			return !isSeen || r.idle && !q.admitsIdle(r.end)
		})
		rows = append(rows, a.ofAges(c.Context(), one.ID, list, ages)...)
	}
	if len(ages) > 0 {
		moving = nil
	}
	rows = a.completeMoves(rows, moving, q)
	if len(ages) == 0 && q.all {
		rows = append(rows, a.lostRows(q)...)
	}
	isProjects := f.NamesCompose()
	rows = slices.DeleteFunc(rows, func(r containerRow) bool {
		isOfUser := owners.Matches(r.Owner) || query.Has(protocol.QueryAccounts) && owners.Matches(r.account)
		isOfJob := len(jobs) == 0 || jobs.Matches(wire.Label(wire.Field(r.Data, "Labels"), protocol.LabelJob))
		isOfOtherProject := isProjects && c.IsForeignToCompose(r.Owner)
		return !isOfUser || !isOfJob || !accounts.Matches(r.account) || isOfOtherProject
	})
	rows = hideEmptyLeftovers(a.hideFromCompose(rows, f), f)
	if isProjects {
		a.listings.note(rows)
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) { showComposeImages(l, rows) })
	rows = a.HideInRows(c, rows, f)
	slices.SortStableFunc(rows, newestFirst)
	if limit > 0 {
		rows = rows[:min(limit, len(rows))]
	}
	a.showAwayVolumes(c, rows)
	var merged wire.Joined
	size := len("[]\n")
	names := a.CallVolumes(c)
	for i := range rows {
		rows[i].Data = names.InContainer(rows[i].Data)
		size += len(rows[i].Data) + len(",")
	}
	merged.Grow(size)
	merged.WriteByte('[')
	for i := range rows {
		merged.Add(rows[i].Data)
	}
	merged.WriteString("]\n")
	w.Header().Set("Content-Type", "application/json")
	a.gpus.SetCountHeader(w.Header())
	w.Write(merged.Bytes())
	return nil
}

// Holdings is what the ledger and a host's agent know about the host's containers, in addition to
// what its engine reports.
type Holdings struct {
	Log       ledger.Viewer
	Placed    map[string]*ledger.Placement // by container, or the placement's own ID; see find
	node      string
	unmanaged []ledger.UnmanagedContainer
	given     map[string]string // owners of unmanaged containers, by container
	index     map[string]string // indexes of the host's GPUs, by UUID
	positions Positions
	busy      map[string]int     // utilization of the GPUs in percent, by UUID
	figures   *preemptionFigures // nil for clients that do not read them
}

// Positions has the positions of queued containers, from 1, by placement.
type Positions map[string]int

// ReadPositions orders the queue. That reads every placement of the cluster, so a list does it once for all hosts.
func (a *Containers) ReadPositions() Positions {
	positions := Positions{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, p := range l.Queue(time.Now()) {
			positions[p.ID] = i + 1
			for _, peer := range l.Peers(p) {
				positions[peer.ID] = i + 1
			}
		}
	})
	return positions
}

// holdings returns what the ledger knows about a node's containers.
func (a *Containers) holdings(node string, positions Positions, figures *preemptionFigures) *Holdings {
	held := &Holdings{Log: a.Cfg.Log, node: node, Placed: map[string]*ledger.Placement{}, positions: positions, figures: figures}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		held.given = l.UnmanagedOwners()
		for _, p := range l.Live(node) {
			held.Placed[cmp.Or(p.Container, p.ID)] = p
		}
		if n := l.Node(node); n != nil {
			held.unmanaged, held.index = n.Observed.Containers, gpus.Indexes(l.Host(node).GPUs)
		}
		for _, p := range l.Migrating() {
			if p.Source() == node && !p.IsMade() && !p.IsRestoring() {
				held.Placed[p.Migration.Other.Container] = p
			}
		}
		for _, o := range held.unmanaged { // it may be on its way to another host, or have arrived there
			if p := l.PlacementOf(o.ID); p.Dispatched() && p.Presence() == ledger.PresenceMoving {
				held.Placed[o.ID] = p
			}
		}
	})
	return held
}

// find returns the placement of one of the host's containers, or nil. Placed lacks the dormant members, which few lists have.
func (h *Holdings) find(container string) *ledger.Placement {
	if p := h.Placed[container]; p != nil {
		return p
	}

	p := ledger.See(h.Log, func(l *ledger.Ledger) *ledger.Placement { return l.PlacementOf(container) })
	if p == nil || p.Node != h.node || p.Container != container {
		return nil
	}
	return p
}

// describe returns the status of a present container that the cluster has placed, and what the cluster adds to its row.
func (h *Holdings) describe(p *ledger.Placement, f status.Facts) (s status.Status, x protocol.ContainerExtra) {
	h.Log.View(func(l *ledger.Ledger) {
		f.Record = l.Record(ledger.TargetOf(p))
		s = status.Of(l, f)
		x = h.format(l, &s)
	})
	return s, x
}

// format returns what the cluster adds to the row of a container that it has placed.
func (h *Holdings) format(l *ledger.Ledger, s *status.Status) protocol.ContainerExtra {
	p := s.Placement
	x := protocol.ContainerExtra{
		Type: request.TypeWords(p.Place(), p.Request.GPUs), Size: new(request.CountGranted(p.Place())), Owner: p.Owner, Account: p.Account,
		Ports: request.PortWords(&p.Grant), GPUs: gpus.GrantedGPUs(p.Grant.GPUs, h.index, h.busy), Waits: h.positions[p.ID], Spare: p.Spare,
		Old: s.Has(protocol.ConditionOld), MovesTo: s.MovesTo, Why: s.StartFailure(), Failure: s.Failure(), Backup: status.DescribeBackup(l, p),
	}
	if x.Why != "" && l.Settings().Visibility == "own" {
		x.Why = fleet.Nameless(x.Why)
	}
	if end := p.EndsAt(); !end.IsZero() && !p.Rests() {
		x.Until = &end
	}
	if h.figures == nil {
		return x
	}
	x.Conditions, x.Standing, x.Prospect = s.Conditions, h.figures.standings[p.ID], h.figures.prospects[p.ID]
	if i := h.figures.impasses[p.ID]; i != nil {
		x.Conditions = append(slices.Clip(x.Conditions), protocol.Condition{Code: protocol.ConditionBlocked, Text: "blocked: " + i.Reason})
	}
	if x.Failover = h.figures.view.Failover(l, p); x.Failover != nil {
		x.Failover.Why = "" // other users read the list, too
	}
	return x
}

// describeUnmanaged returns what the cluster adds to the row of a container that was made outside it.
func (h *Holdings) describeUnmanaged(id string, g *sched.Grant) protocol.ContainerExtra {
	return protocol.ContainerExtra{
		Type: request.TypeWords(g, nil), Size: new(request.CountGranted(g)), Owner: h.given[id], Ports: request.PortWords(g),
		GPUs: gpus.GrantedGPUs(g.GPUs, h.index, h.busy),
	}
}

// HostRows returns the rows of one host, with what the cluster adds to them. If the host did not
// answer, they come from the ledger. The only error is a refusal by the engine, such as one of a
// filter.
func (a *Containers) HostRows(one fleet.Answer, f wire.Filters, all bool, positions Positions, figures *preemptionFigures) ([]containerRow, error) {
	known := a.holdings(one.ID, positions, figures)
	var list []json.RawMessage
	if one.Err == nil {
		var ok bool
		if list, ok = wire.Elements(one.Body); !ok {
			one.Err = errors.New("its list is not valid JSON")
		}
	}
	var refused *wire.StatusError
	if errors.As(one.Err, &refused) && refused.Status != http.StatusBadGateway {
		return nil, &ledger.Refusal{Code: ledger.Invalid, Message: refused.Message}
	}
	if one.Err != nil {
		if wantsEnded := all || len(f["status"]) > 0; wantsEnded && !f.NamesCompose() {
			for _, p := range slices.DeleteFunc(ledger.SeePlaced(a.Cfg.Log, one.ID), func(p *ledger.Placement) bool { return !p.IsDormant() }) {
				known.Placed[p.Container] = p
			}
		}
		return a.absentRows(one, known, f), nil
	}
	known.busy = local.ReadLoads(one.Header)
	held := map[string]*sched.Grant{}
	for i := range known.unmanaged {
		held[known.unmanaged[i].ID] = &known.unmanaged[i].Grant
	}
	rows := make([]containerRow, 0, len(list))
	ids, ip := a.objects.ClientNetworkIDs(one.ID), a.onlyAddress(one.ID)
	for _, r := range list {
		if wire.IsTrialContainer(r) {
			continue
		}
		row := CompleteRow(ids.InContainer(r), one.Host, known, held)
		row.Data = showAddressInRow(row.Data, ip)
		if row.state == container.StateRunning {
			a.lastRows.note(row.id, known.Placed[row.id], row.Data)
		} else {
			a.lastRows.forget(row.id)
			a.lastInspections.forget(row.id)
		}
		rows = append(rows, row)
	}
	return a.showMoves(one.ID, rows), nil
}

// addedBytes is capacity for what the cluster usually adds to a row.
const addedBytes = 256

// CompleteRow adds what the cluster knows to one row of a host that answered. held has the grants of
// containers made outside the cluster, by their IDs.
func CompleteRow(r []byte, on fleet.Host, known *Holdings, held map[string]*sched.Grant) containerRow {
	done := containerRow{fromEngine: true}
	var out wire.Joined
	out.Grow(len(r) + addedBytes)
	out.WriteByte('{')
	var labels, ports, image []byte
	for key, value := range wire.Members(r) {
		switch string(key) {
		case `"Labels"`:
			labels = value
			continue
		case `"Image"`:
			image = value
			continue
		case `"Id"`:
			done.id = string(bytes.Trim(value, `"`)) // IDs and states have no escapes
		case `"Created"`:
			done.created, _ = strconv.ParseInt(string(value), 10, 64)
		case `"State"`:
			done.state = string(bytes.Trim(value, `"`))
		case `"Ports"`:
			ports = value
		}
		out.Add(key, []byte{':'}, value)
	}
	var x protocol.ContainerExtra
	p := known.find(done.id)
	if p == nil {
		// This replica may learn some milliseconds late that the container was made.
		p = known.Placed[wire.Label(labels, engine.LabelPlacement)]
	}
	if p != nil {
		done.stamp = p.Created.UnixNano()
		_, x = known.describe(p, status.Facts{EngineState: done.state})
		if len(p.Was) > 0 && hasSavedFiles(labels) {
			image = wire.Raw(p.Image)
		}
	} else if g := held[done.id]; g != nil {
		x = known.describeUnmanaged(done.id, g)
	} else {
		x.Ports = request.ListedPorts(ports)
	}
	x.Node, done.Owner, done.account = on.Name, x.Owner, x.Account
	if p != nil && !p.Given.IsZero() || p == nil && x.Owner != "" {
		labels = withOwnerLabel(labels, x.Owner)
	}
	if p.IsRenamed() {
		labels = withJobLabel(labels, p)
	}
	if image != nil {
		out.Add([]byte(`"Image":`), image)
	}
	out.Add([]byte(`"Labels":`), withHostLabel(withAccountLabel(withDataLabel(labels, p), x.Account), on.Name))
	out.Add([]byte(`"Ddocker":`), wire.Raw(x))
	out.WriteByte('}')
	if done.Data = out.Bytes(); p != nil && len(p.Endpoints) > 0 {
		done.Data = hideChosenAddresses(done.Data, p)
	}
	return done
}

// withHostLabel returns the labels, a JSON object, with the label that names the host.
func withHostLabel(labels []byte, on string) []byte {
	const name = `"` + protocol.LabelNode + `"`
	var out wire.Joined
	out.WriteByte('{')
	for key, value := range wire.Members(labels) {
		if string(key) != name {
			out.Add(key, []byte{':'}, value)
		}
	}
	out.Add([]byte(name+":"), wire.Raw(on))
	out.WriteByte('}')
	return out.Bytes()
}

// withOwnerLabel returns the labels, a JSON object or nil, with the present owner in place of the first one.
func withOwnerLabel(labels []byte, owner string) []byte {
	var all map[string]string
	json.Unmarshal(labels, &all) // none, if it fails
	return wire.Raw(wire.WithOwner(all, owner))
}

// factsOf returns what the ledger knows about a container that it placed, for filters.
func factsOf(p *ledger.Placement, id string) *wire.Facts {
	return &wire.Facts{ID: id, Name: p.Name, ImageID: p.ImageID, Labels: p.Labels, Networks: p.Networks, Volumes: p.Volumes, Ports: p.Grant.Ports}
}

// bareRow returns the row of a container that no engine reports.
func bareRow(is *wire.Facts, image string, created int64, x protocol.ContainerExtra) wire.Row {
	labels := wire.WithAccount(wire.WithOwner(is.Labels, x.Owner), x.Account)
	labels[protocol.LabelNode] = x.Node
	mounts := []map[string]string{} // compose recreates a container that seems to lack a named volume
	for _, name := range is.Volumes {
		mounts = append(mounts, map[string]string{"Type": "volume", "Name": name})
	}
	return wire.Row{
		"Id": wire.Raw(is.ID), "Names": wire.Raw([]string{"/" + is.Name}), "Image": wire.Raw(image), "ImageID": wire.Raw(is.ImageID), "Command": wire.Raw(""),
		"Created": wire.Raw(created), "Ports": wire.Raw([]string{}), "Labels": wire.Raw(labels),
		"State": wire.Raw(status.StateUnreachable), "Status": wire.Raw("Host down"), "HostConfig": wire.Raw(map[string]string{}),
		"NetworkSettings": wire.Raw(map[string]any{"Networks": map[string]any{}}), "Mounts": wire.Raw(mounts), "Ddocker": wire.Raw(x),
	}
}

// ownerOf returns the owner of a container, or "" if the ledger does not know it.
func (h *Holdings) ownerOf(container string) string {
	if p := h.find(container); p != nil {
		return p.Owner
	}
	return h.given[container]
}
