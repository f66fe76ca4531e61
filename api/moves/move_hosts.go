package moves

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/containerd/platforms"

	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/sched"
)

const (
	// maxTargets is how many hosts a move names, and maxAwaited for how many others a container can wait.
	maxTargets = 3
	maxAwaited = 64
	// diskPatience is how long a host may take to say whether its disk has space.
	diskPatience = 10 * time.Second
	// imageRate is the speed at which an image is expected to travel, in bytes a second.
	imageRate = 100 << 20
)

// chooseTargets sets the candidates: hosts that meet the container's needs, and have capacity for it and its files. Only is
// the ID of the one host that will do, or "".
func (m *planner) chooseTargets(ctx context.Context, only string, resized bool) error {
	if only != m.p.Node {
		if err := m.restrictHosts(ctx); err != nil {
			return err
		}
	}
	r := &m.Migrate.Request
	m.Require(ctx, r, request.LimitNeeds(r))
	left, most, freed := m.rankHosts(only, resized), maxTargets, false
	if m.asked.Wait || len(m.staying) > 0 && m.p.Project != "" { // another service may be choosing its host at the same time
		most = maxAwaited
	}
	var refusal *ledger.Refusal
	for len(left) > 0 && len(m.Migrate.Candidates) < most && !slices.Contains(m.Migrate.Candidates, m.p.Node) {
		var side *ledger.Side
		if side, refusal = m.tryHosts(left, m.Migrate.Start); refusal != nil {
			if freed || len(m.Migrate.Candidates) > 0 || !containers.LacksCapacity(refusal) {
				break
			}
			m.containers.FreePlaces(ctx, &ledger.Reserve{Request: *r})
			m.ReadSoon(ctx)
			freed = true
			continue
		}
		left = slices.DeleteFunc(left, func(id string) bool { return id == side.Node })
		if err := m.measure(ctx); err != nil {
			return err
		}
		if err := m.checkDisk(ctx, side.Node); err != nil {
			m.passed = append(m.passed, err.Error())
			continue
		}
		m.Migrate.Candidates = append(m.Migrate.Candidates, side.Node)
	}
	if len(m.Migrate.Candidates) > 0 {
		return nil
	}
	return m.refuseHosts(refusal, left, only)
}

// refuseHosts says why there is no candidate. Refusal is the ledger's for the hosts that are left, or nil.
func (m *planner) refuseHosts(refusal *ledger.Refusal, left []string, only string) error {
	cannot := "container " + m.Name + " cannot move: "
	switch {
	case refusal == nil && len(m.passed) == 0:
		m.passed = []string{"the cluster has no other host"}
		fallthrough
	case refusal == nil:
		return &ledger.Refusal{Code: ledger.Full, Prospect: ledger.Unfit, Message: cannot + joinReasons(m.passed)}
	case refusal.Code != ledger.Full, refusal.OverLimit:
		return refusal
	case m.asked.Host != "":
		m.Migrate.Request.Host, m.Migrate.Request.HostReason = m.Hosts.Name(only), "the request names that host"
		_, named := m.tryHosts([]string{only}, m.Migrate.Start)
		refusal = cmp.Or(named, refusal)
	}
	if more := append(m.namePortHolders(left), m.passed...); len(more) > 0 {
		refusal = refusal.Between("", "; "+joinReasons(more))
	}
	return refusal.Between(cannot, m.adviseAnyModel(left))
}

// adviseAnyModel returns the end of a refusal if one of the hosts would do with another model of GPU, or else "".
func (m *planner) adviseAnyModel(hosts []string) string {
	try := m.Migrate
	try.Candidates, try.Request.GPUs = hosts, slices.Clone(try.Request.GPUs)
	for i := range try.Request.GPUs {
		try.Request.GPUs[i].Model = ""
	}

	var refusal *ledger.Refusal
	m.Cfg.Log.View(func(l *ledger.Ledger) { _, refusal = l.PlanMigration(&try, time.Now()) })
	if refusal != nil || len(try.Request.GPUs) == 0 {
		return ""
	}
	return fmt.Sprintf("; to take another model of GPU, add --gpus %d%s", len(try.Request.GPUs), request.SpellShare(&try.Request))
}

// namePortHolders says which other containers have one of the container's ports on these hosts. The ledger names only the port.
func (m *planner) namePortHolders(nodes []string) (reasons []string) {
	for _, node := range nodes {
		var others []ledger.UnmanagedContainer
		m.Cfg.Log.View(func(l *ledger.Ledger) {
			if n := l.Node(node); n != nil {
				others = slices.Clone(n.Observed.Containers)
			}
			for _, p := range l.Live(node) {
				others = append(others, ledger.UnmanagedContainer{ID: p.Container, Name: p.Name, Grant: p.Grant})
			}
		})
		var own sched.Held
		for _, b := range m.p.Place().Ports {
			own.AddSocket(b.Socket())
		}
		for _, o := range others {
			if at := slices.IndexFunc(o.Grant.Ports, func(b sched.Binding) bool { return own.HasSocket(b.Socket()) }); at >= 0 && o.ID != m.p.Container {
				b := o.Grant.Ports[at]
				reasons = append(reasons, fmt.Sprintf("%s has port %d/%s of %s", m.nameNeighbour(o.ID, o.Name), b.Host, b.Proto, m.Hosts.Name(node)))
			}
		}
	}
	return reasons
}

// tryHosts returns what the ledger would answer to the move with these candidates.
func (m *planner) tryHosts(ids []string, start bool) (side *ledger.Side, refusal *ledger.Refusal) {
	try := m.Migrate
	try.Candidates, try.Start = ids, start
	m.Cfg.Log.View(func(l *ledger.Ledger) { side, refusal = l.PlanMigration(&try, time.Now()) })
	return side, refusal
}

// restrictHosts adds the rules for hosts that a create of the container would get. The name of one host is no such rule.
func (m *planner) restrictHosts(ctx context.Context) error {
	r := &m.Migrate.Request
	rules, err := request.TakeRules(map[string]json.RawMessage{"Labels": wire.Raw(m.inspection.Config.Labels)})
	if err != nil {
		return wire.Invalid("%s", err)
	}
	m.NamesHost = slices.ContainsFunc(rules, func(one request.Rule) bool { return one.NamesHost() })
	rules = slices.DeleteFunc(rules, func(one request.Rule) bool { return one.NamesHost() || m.containers.HasLostPartner(m.owner, &one) })
	if err := m.containers.ApplyRules(m.owner, rules, m.p, r); err != nil {
		return err
	}
	if h := &m.spec.HostConfig; h.Runtime == "runc" || engine.ByNVIDIA(h.Runtime) {
		h.Runtime = "" // each host chooses its own
	}
	m.Require(ctx, r, m.spec.Needs(r.WantsGPUs()))
	m.RequirePaths(ctx, r, m.spec.Devices())
	for kind, names := range map[ledger.Kind][]string{ledger.Network: m.p.Networks, ledger.Volume: m.p.Volumes} {
		for _, name := range names {
			if o := ledger.See(m.Cfg.Log, func(l *ledger.Ledger) *ledger.Object { return l.Object(kind, name) }); o != nil {
				m.RequireFor(ctx, r, kind, o.Spec)
			}
		}
	}
	return m.requireProcessor(ctx)
}

// inspectImage asks the source about the container's image. For archived code the base answers, so a plan restores the
// code only if plain docker has pruned the base.
func (m *planner) inspectImage(ctx context.Context) ([]byte, error) {
	path := "/images/" + m.inspection.Image + "/json"
	if m.p.HasArchivedCode() {
		path = "/images/" + m.p.Archive.Base + "/json"
	}

	image, err := m.askSource(ctx, path)
	if isPruned := isMissing(err) && m.p.HasArchivedCode(); !isPruned {
		return image, err
	}
	if err := m.images.CopyImageFor(ctx, m.p.Node, m.p.ImageID, m.p.Image, disk.ForCode); err != nil {
		return nil, err
	}
	return m.askSource(ctx, path)
}

// requireProcessor rules out the hosts whose processors are neither the source's nor the image's.
func (m *planner) requireProcessor(ctx context.Context) error {
	image, err := m.inspectImage(ctx)
	if err != nil {
		return err
	}
	is, machines, all := images.PlatformOf(image), m.Hosts.Machines(ctx), m.Hosts.All()
	rule := sched.Rule{Words: "the need for a processor that runs " + is.Architecture}
	for _, h := range all {
		own, err := platforms.Parse("linux/" + machines[h.ID])
		if err != nil || machines[h.ID] == machines[m.p.Node] || images.PlatformSuits(is, own) {
			rule.Hosts = append(rule.Hosts, h.ID)
		}
	}
	if slices.Sort(rule.Hosts); len(rule.Hosts) < len(all) {
		containers.AddRules(&m.Migrate.Request, []sched.Rule{rule})
	}
	return nil
}

// rankHosts returns the hosts that answer and meet the rules, best first. For another size the container's own host is among
// them: first if it has capacity now and is not drained.
func (m *planner) rankHosts(only string, resized bool) (ids []string) {
	r := m.Migrate.Request
	r.Ports = nil // it has some of them already: the ledger checks them
	var fitting int
	var drained bool
	m.Cfg.Log.View(func(l *ledger.Ledger) {
		var usable []*sched.Host
		for _, h := range l.Hosts() {
			switch shortage, admitted := r.Admits(h); {
			case h.ID == m.p.Node:
				drained = h.Unschedulable != ""
			case only != "" && h.ID != only:
			case !m.Hosts.Answers(h.ID) || l.Node(h.ID).IsJoining():
				m.passed = append(m.passed, h.Name+" does not answer")
			case !admitted:
				m.passed = append(m.passed, shortage.String())
			default:
				usable = append(usable, h)
			}
		}
		missing := l.Missing(m.inspection.Image)
		best, _ := sched.Pick(usable, func(id string) sched.Load { return sched.Load{Wait: int(missing(id) / imageRate)} }, &r, len(usable))
		if m.willRun() { // the start would wait for the volumes that the host lacks
			slices.SortStableFunc(best, func(a, b *sched.Host) int { return cmp.Compare(m.followingBytes(a.ID), m.followingBytes(b.ID)) })
		}
		fitting = len(best)
		for _, h := range append(best, slices.DeleteFunc(usable, func(h *sched.Host) bool { return slices.Contains(best, h) })...) {
			ids = append(ids, h.ID)
		}
	})
	if !resized || only != "" && only != m.p.Node {
		return ids
	}
	if _, refusal := m.tryHosts([]string{m.p.Node}, true); refusal == nil && !drained {
		fitting = 0
	}
	return slices.Insert(ids, fitting, m.p.Node)
}

// measure asks the source once how much will travel.
func (m *planner) measure(ctx context.Context) error {
	if m.size != nil {
		return nil
	}
	var parts files.Parts
	travelling, _ := m.listTravelling()
	for _, v := range travelling {
		parts.Volumes = append(parts.Volumes, v.At)
	}
	size, err := m.Cfg.Files.Measure(ctx, files.Source{Node: m.p.Node, Container: m.p.Container}, parts)
	if errors.Is(err, files.ErrUnsupported) {
		return refuseTied(m.Name, "cannot be moved", []string{err.Error()})
	}
	m.size = &size
	return m.explainSource(err)
}

// checkDisk returns an error that begins with the host's name, unless the host has capacity for the files, image and datasets.
func (m *planner) checkDisk(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, diskPatience)
	defer cancel()
	size := *m.size
	if size.Layer += m.lackedImageBytes(node); node == m.p.Node {
		size.Volumes, size.IsLocal = 0, true
	}
	following, _ := fleet.SumTravel(m.staying, node)
	size.Volumes, size.Files, size.Remap = size.Volumes+following.Volumes, size.Files+following.Files, following.Remap
	_, size.Datasets = m.measureData(node)
	size.Volumes += size.Datasets
	err := m.Cfg.Files.CheckSpaceOn(ctx, node, size)
	if err == nil || errors.Is(err, files.ErrNoSpace) || errors.Is(err, files.ErrUnsupported) {
		return err
	}
	return fmt.Errorf("%s did not report its free disk space: %w", m.Hosts.Name(node), err)
}

func (m *planner) lackedImageBytes(node string) (bytes int64) {
	if node == m.p.Node {
		return 0
	}
	for _, id := range append([]string{m.inspection.Image}, m.p.Mounted...) {
		bytes += ledger.See(m.Cfg.Log, func(l *ledger.Ledger) int64 { return l.Missing(id)(node) })
	}
	return bytes
}
