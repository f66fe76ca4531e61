package moves

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/protocol"
	"ddocker/sched"
)

// PlannedMove is a move that would begin now: the answer for its user, and the command for [Moves.BeginMove].
type PlannedMove struct {
	protocol.MovePlan
	Migrate ledger.Migrate
	// NamesHost says that the container was created for one host.
	NamesHost bool
}

// AssumedSpeed is how many bytes a move is expected to copy in a second.
const AssumedSpeed = 50e6

// planner plans one move.
type planner struct {
	*Moves
	PlannedMove
	p     *ledger.Placement
	asked protocol.MoveRequest
	by    fleet.Caller
	owner *fleet.Call // for what depends on what the owner sees, and on variables

	inspection struct {
		Image  string
		State  container.State
		Config struct {
			request.Program
			Labels map[string]string
		}
		HostConfig      map[string]json.RawMessage
		Mounts          []container.MountPoint
		NetworkSettings struct{ Networks map[string]struct{} }
	}
	spec request.Spec // the same, read like a create
	size *files.Size
	// staying are the volumes that follow at its start, and bound is one that cannot leave the other host that has it.
	staying []fleet.Verdict
	bound   *fleet.Verdict

	// Ties keep the container on its host. Blockers forbid another size there, too. Each has its way out.
	ties, blockers []string
	// unshared are the mounted paths that are on no network file system, and tie nothing.
	unshared []string
	// passed says why hosts are no candidates, besides what the ledger says.
	passed []string
}

// PlanMove finds out whether and where a container can move with its files, and changes nothing. The caller has checked that
// by may move it. A refusal is a *wire.StatusError of [protocol.KindTied] if the container cannot leave, a *ledger.Refusal
// with the code Full if no host can take it, and one with the code Conflict while it is busy. It names nothing that
// the container's owner may not see. Other errors come from hosts that do not answer.
func (a *Moves) PlanMove(ctx context.Context, placement string, by fleet.Caller, r protocol.MoveRequest) (*PlannedMove, error) {
	if r.Wait && (r.Host != "" || r.Resizes()) {
		return nil, wire.Invalid(`--wait cannot be combined with a host or a new size: resize the container, or name its host, in a separate "ddocker move"`)
	}
	ctx = fleet.WithLookups(ctx)
	m := &planner{Moves: a, asked: r, by: by}
	if err := m.readPlacement(ctx, placement); err != nil {
		return nil, err
	}
	if err := m.inspect(ctx); err != nil {
		return nil, err
	}
	resized, err := m.resize(ctx)
	if err != nil {
		return nil, err
	}
	target, err := m.findTarget()
	if err != nil {
		return nil, err
	}
	if !resized && (target == m.p.Node || target == "" && r.Resizes()) || r.Wait && !m.p.Rests() {
		m.To, m.Stays = m.From, true
		return &m.PlannedMove, nil
	}
	if err := m.findObstacles(ctx, target != m.p.Node); err != nil {
		return nil, err
	}
	switch {
	case len(m.blockers) > 0:
		return nil, refuseTied(m.Name, "cannot be moved", m.nameVolumes(slices.Concat(m.blockers, m.ties)))
	case len(m.ties) > 0 && (!resized || target != ""):
		return nil, refuseTied(m.Name, "cannot move away from host "+m.From, m.nameVolumes(m.ties))
	case len(m.ties) > 0:
		target, m.passed = m.p.Node, []string{"it cannot leave " + m.From + ": " + m.nameVolumes(m.ties)[0]}
	}
	if target, err = m.bindTarget(target); err != nil {
		return nil, err
	}
	if err := m.chooseTargets(ctx, target, resized); err != nil {
		return nil, err
	}
	m.complete()
	return &m.PlannedMove, nil
}

// readPlacement takes the placement from the newest ledger.
func (m *planner) readPlacement(ctx context.Context, id string) (err error) {
	if err := m.Cfg.Log.Read(ctx); err != nil {
		return err
	}
	owner := fleet.Caller{Role: ledger.Admin}
	m.Cfg.Log.View(func(l *ledger.Ledger) {
		switch m.p = l.Placement(id); {
		case m.p == nil:
			err = &ledger.Refusal{Code: ledger.Unknown, Message: "No such container: it was removed a moment ago"}
		case m.p.IsMigrating():
			err = l.RefuseMigrating(m.p)
		case !m.p.IsMade():
			err = &ledger.Refusal{Code: ledger.Conflict, Message: "container " + m.p.Name + " is still being created: try again in a moment"}
		case m.p.Owner != "":
			owner = fleet.Caller{Name: m.p.Owner, Role: l.RoleOf(m.p.Owner)}
		}
	})
	if err != nil {
		return err
	}
	m.owner = &fleet.Call{Request: new(http.Request).WithContext(ctx), Caller: owner}
	m.Name, m.From = m.p.Name, m.Hosts.Name(m.p.Node)
	m.Migrate = ledger.Migrate{Placement: id, Container: m.p.Container, By: m.by.Name, Start: m.asked.Start && !m.asked.Wait}
	return nil
}

// inspect asks the container's engine about it.
func (m *planner) inspect(ctx context.Context) error {
	body, err := m.askSource(ctx, "/containers/"+m.p.Container+"/json")
	if err == nil {
		err = json.Unmarshal(body, &m.inspection)
	}
	if err == nil {
		err = json.Unmarshal(wire.Edit(body, "HostConfig/Mounts", engine.WithoutDataBinds), &m.spec)
	}
	if err != nil {
		return err
	}
	m.Running = m.inspection.State.Running
	mayBeFreed := ledger.See(m.Cfg.Log, func(l *ledger.Ledger) bool { // then it needs no capacity on the target, or nothing ties it
		return !m.Running && l.MayRest(m.p) || l.WhyTied(m.p) != ""
	})
	if mayBeFreed {
		m.Request(ctx, wire.Post, m.p.Node, local.PathFree, nil, nil) // otherwise it is planned with its place
		return m.readPlacement(ctx, m.p.ID)
	}
	return nil
}

// askSource asks the engine that has the container. The error of a refusal wraps a *wire.StatusError.
func (m *planner) askSource(ctx context.Context, path string) (body []byte, err error) {
	if err = fleet.ErrSilent; m.Hosts.Answers(m.p.Node) {
		body, err = m.Hosts.GetOf(ctx, m.p.Node, path, 0)
	}
	return body, m.explainSource(err)
}

func (m *planner) explainSource(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, fleet.ErrSilent) {
		return fmt.Errorf(`container %s cannot move now: host %s, which has its files, %w: see "ddocker nodes"%s`, m.Name, m.From, fleet.ErrSilent, m.AdviseCopy(m.Name))
	}
	return fmt.Errorf(`container %s cannot move now, see "ddocker nodes": host %s, which has its files: %w`, m.Name, m.From, err)
}

// findTarget returns the ID of the host that was asked for, or "".
func (m *planner) findTarget() (string, error) {
	if m.asked.Host == "" {
		return "", nil
	}
	n := ledger.See(m.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.NodeNamed(m.asked.Host) })
	if n == nil {
		return "", &ledger.Refusal{Code: ledger.Unknown, Message: "No such node: " + m.asked.Host + `: see "ddocker nodes"`}
	}
	return n.Node, nil
}

// resize sets what the container asks of its next host, without any rule for hosts. It reports whether the container
// needs other resources than it has.
func (m *planner) resize(ctx context.Context) (resized bool, err error) {
	r, was := &m.asked, &m.p.Request
	kind, now, err := m.containers.ReadSize(r.Type, protocol.Size{NanoCPUs: r.NanoCPUs, Memory: r.Memory, GPUs: r.GPUs})
	if err != nil {
		return false, err
	}
	if r.Type == "" {
		now.MilliCPU, now.Cores, now.Memory = was.MilliCPU, was.Cores, was.Memory
	}
	now, _ = ledger.NewSize{NanoCPUs: r.NanoCPUs, Memory: r.Memory}.Resize(now)
	if len(r.GPUs) == 0 && r.Type == "" {
		now.GPUs, now.AllGPUs = was.GPUs, was.AllGPUs
	} else {
		there := now
		there.Host = r.Host
		if err := m.containers.CheckCUDAChoice(m.inspection.Config.FindKeptCUDAChoice(), &there); err != nil && string(m.inspection.HostConfig["Privileged"]) != "true" {
			return false, err
		}
	}
	if now.Ports = was.Ports; now.WantsGPUs() {
		if now.Requires, err = m.containers.FindRequirements(ctx, m.p, m.inspection.Config.Env); err != nil {
			return false, err
		}
	}
	resized = !ledger.IsSameSize(&now, was)
	if m.Migrate.Request, m.Migrate.Type = now, kind; !resized && kind == "" {
		m.Migrate.Type = m.p.Type
	}
	if now.Ports = nil; resized {
		m.Size = describeSize(&now)
	}

	// Its own host may have another GPU for it.
	hasDrainedGPU := ledger.See(m.Cfg.Log, func(l *ledger.Ledger) bool { return l.Node(m.p.Node).DrainUnder(&m.p.Grant) != nil })
	return resized || hasDrainedGPU, nil
}

func describeSize(r *sched.Request) string {
	if r.MilliCPU == 0 && r.Cores.Count() == 0 && r.Memory == 0 && !r.AllGPUs && len(r.GPUs) == 0 {
		return "no GPU and no limits"
	}
	return r.String()
}

// nameVolumes gives volumes the names by which the one who asks knows them.
func (m *planner) nameVolumes(reasons []string) (named []string) {
	names := m.CallVolumes(&fleet.Call{Caller: m.by})
	for _, text := range reasons {
		named = append(named, names.InText(text))
	}
	return named
}

// complete describes the move to the first candidate.
func (m *planner) complete() {
	to, r := m.Migrate.Candidates[0], &m.Migrate.Request
	m.Bytes, m.Files, m.ImageBytes = m.size.Bytes(), m.size.Files, m.lackedImageBytes(to)
	m.DataBytes, _ = m.measureData(to)
	if !m.asked.Wait {
		m.To = m.Hosts.Name(to)
	}
	var log container.LogConfig
	if json.Unmarshal(m.inspection.HostConfig["LogConfig"], &log) == nil && engine.IsLogExternal(log) {
		m.Warnings = append(m.Warnings, fmt.Sprintf(`the log of %s is not copied, because the log driver %s keeps it: "ddocker logs %[1]s" will start empty`, m.Name, log.Type))
	}
	m.warnOfShare()
	if to == m.p.Node {
		m.Migrate.Candidates, m.Migrate.Volumes, m.Bytes = m.Migrate.Candidates[:1], nil, m.size.Layer
		r.Host, r.HostReason, r.Only = m.p.Request.Host, m.p.Request.HostReason, m.p.Request.Only
		return
	}
	if m.asked.Host != "" && m.inspection.State.Status == container.StateCreated && !m.p.Written { // the queue could dispatch it anywhere
		r.Host, r.HostReason = m.To, "it was moved there before its first start"
	}
	travelling, _ := m.listTravelling()
	for _, v := range travelling {
		m.Volumes = append(m.Volumes, v.Name)
	}
	m.describeStaying(to)
	for _, o := range m.listOmitted() {
		m.Warnings = append(m.Warnings, "not moved: "+o.String())
	}
	if m.spec.HostConfig.NetworkMode == "host" {
		m.Warnings = append(m.Warnings, m.Name+" uses the host network, so it will no longer answer at the address of "+m.From)
	}
}

// warnOfShare says how the container is kept within its share after the move, if it has one then.
func (m *planner) warnOfShare() {
	var hosts []*sched.Host
	m.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, id := range m.Migrate.Candidates {
			if h := l.Host(id); h != nil && (i == 0 || m.asked.Wait) {
				hosts = append(hosts, h)
			}
		}
		r := &m.Migrate.Request
		m.Warnings = append(m.Warnings, r.WarnOfShare(r.SharingOn(hosts), m.p.AutoRemove)...)
	})
}

// listOmitted returns the mounts whose files the container will not find on another host.
func (m *planner) listOmitted() (list []protocol.Omission) {
	var tmpfs map[string]string
	json.Unmarshal(m.inspection.HostConfig["Tmpfs"], &tmpfs) // most have none
	for _, at := range slices.Sorted(maps.Keys(tmpfs)) {
		list = append(list, protocol.Omission{Path: at, Why: protocol.OmitMemory})
	}
	for _, mounted := range m.inspection.Mounts {
		o := ledger.See(m.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(ledger.Volume, mounted.Name) })
		switch {
		case mounted.Type == mount.TypeTmpfs:
			list = append(list, protocol.Omission{Path: mounted.Destination, Why: protocol.OmitMemory})
		case mounted.Type == mount.TypeVolume && o != nil && o.Cache:
			list = append(list, protocol.Omission{Path: mounted.Destination, Why: protocol.OmitCache})
		case mounted.Type == mount.TypeBind && slices.Contains(m.unshared, mounted.Source):
			list = append(list, protocol.Omission{Path: mounted.Destination, Why: protocol.OmitBind})
		}
	}
	return list
}
