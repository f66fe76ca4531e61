package metrics

import (
	"maps"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"ddocker/api/fleet"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/gpu"
	"ddocker/machine/usage"
	"ddocker/protocol"
)

// scrape has the metrics of one request. They are recreated each time: they depend on who asks, and
// an agent that is not scraped pays nothing for them.
type scrape struct {
	registry *prometheus.Registry
	gauges   map[string]*prometheus.GaugeVec
	host     string
	sees     func(owner string) bool
}

// metrics answers from memory. It asks neither the engine nor another host.
func (a server) metrics(w http.ResponseWriter, c *fleet.Call) error {
	s := &scrape{prometheus.NewRegistry(), map[string]*prometheus.GaugeVec{}, a.Cfg.Name, a.Visibility(c)}
	s.registry.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	s.add("build_info", "Always 1; the label has the agent's version.", 1, "version", a.Cfg.Version)

	standbys := a.View()
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		s.space(l, a.Cfg.Self)
		s.failovers(l, a.Cfg.Self, standbys)
	})
	s.disks(a.Cfg.Contents.Disks.Last())
	moment := a.Cfg.Usage.Moment()
	for i := range moment.GPUs {
		s.gpu(&moment.GPUs[i], a.Cfg.Usage)
	}
	for _, one := range moment.Waiters {
		if !s.sees(one.User) {
			one.User = usage.Others
		}
		s.add("waiting", "Containers of this host that are queued.", 1, "user", one.User, "model", one.Model)
	}
	a.membership(s)
	if a.Cfg.OwnChecks != nil {
		s.checks(a.Cfg.OwnChecks())
	}
	promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{}).ServeHTTP(w, c.Request)
	return nil
}

// add adds to a gauge. Pairs are names and values of labels; host is this one unless they name it.
func (s *scrape) add(name, help string, value float64, pairs ...string) {
	labels := prometheus.Labels{"host": s.host}
	for pair := range slices.Chunk(pairs, 2) {
		labels[pair[0]] = pair[1]
	}
	if s.gauges[name] == nil {
		s.gauges[name] = prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "ddocker", Name: name, Help: help}, slices.Collect(maps.Keys(labels)))
		s.registry.MustRegister(s.gauges[name])
	}
	s.gauges[name].With(labels).Add(value)
}

// membership adds who is up. Only the few voters tell of other hosts: if all did, the series would
// grow with the square of the cluster.
func (a server) membership(s *scrape) {
	status := a.Cfg.Raft.Status()
	s.add("raft_has_leader", "Whether this host knows a leader. Without one, no container can be created.", truth(status.Leader != ""))
	votes := slices.Contains(status.Voters, a.Cfg.Self)
	for _, h := range a.Hosts.All() {
		if votes || h.ID == a.Cfg.Self {
			s.add("node_up", "Whether the host is alive, as the scraped one sees it.", truth(!a.Gone(h.ID)), "host", h.Name)
		}
	}
}

func (s *scrape) space(l *ledger.Ledger, node string) {
	n, h := l.Node(node), l.Host(node)
	if n == nil {
		return
	}
	s.add("node_drained", "Whether an administrator has drained the host, so that it takes no new containers.", truth(n.Drained != ""))
	s.add("node_disk_full", "Whether the host takes no new work for lack of disk space or inodes.", truth(n.FullDisk != nil))
	s.add("node_cores", "Cores that the host offers.", float64(h.Cores.Count()))
	s.add("node_free_cores", "Cores that no container holds.", float64(h.FreeMilliCPU())/1000)
	s.add("node_memory_bytes", "Memory that the host offers.", float64(h.Memory))
	s.add("node_free_memory_bytes", "Memory that no container holds.", float64(h.FreeMemory()))
}

// disks adds each file system of the engine.
func (s *scrape) disks(all []disk.Disk) {
	for _, d := range all {
		s.add("node_disk_bytes", "Size of a disk that Docker uses.", float64(d.Total), "path", d.Path)
		s.add("node_free_disk_bytes", "Free space on the disk.", float64(d.Free), "path", d.Path)
		s.add("node_disk_inodes", "Inodes of the disk; 0 if it has no fixed number.", float64(d.TotalFiles), "path", d.Path)
		s.add("node_free_disk_inodes", "Free inodes of the disk.", float64(d.FreeFiles), "path", d.Path)
	}
}

// failovers adds the host's containers that have failover, if there are any.
func (s *scrape) failovers(l *ledger.Ledger, node string, view status.View) {
	for _, p := range l.Live(node) {
		if is := view.Failover(l, p); is != nil {
			s.add("failover_containers", "Containers of this host that have failover, by whether they are protected.", 1, "state", string(is.State))
			s.add("failed_over_containers", "Containers of this host that have failed over within the last day.", truth(is.Last != nil && view.Now.Sub(is.Last.At) < ledger.FailoverWindow))
		}
	}
}

// adderFor returns add for the metrics of a GPU or a share, with the names that the caller may see.
func (s *scrape) adderFor(g *usage.GPU) func(name, help string, value float64) {
	user, container := g.User, g.Container
	if !s.sees(g.Owner) {
		container = ""
	}
	if isNamed := user != "" && user != usage.Shared; isNamed && !s.sees(user) {
		user, container = usage.Others, ""
	}
	return func(name, help string, value float64) {
		s.add("gpu_"+name, help, value, "gpu", g.Index, "uuid", g.UUID, "model", g.Model, "container", container, "user", user)
	}
}

// share adds one share. Those whose names are hidden add up to one series, so they have only the sizes.
func (s *scrape) share(g *usage.GPU, meter *usage.Meter) {
	add := s.adderFor(g)
	add("share_bytes", "Size of a container's share of the GPU.", float64(g.Share.Bytes))
	if used, known := g.Used(); known {
		add("share_used_bytes", "Memory of the GPU that a container with a share uses.", float64(used))
	}
	if _, known := g.Utilization(); known && s.sees(g.Owner) {
		add("share_asleep_seconds", "For how long a container with a share has been idle.", meter.Idle(g).Seconds())
	}
}

const utilizationHelp = "Part of the latest sample in which a kernel ran, from 0 to 1."

// gpu adds one GPU. What the driver does not report is left out, not given as 0.
func (s *scrape) gpu(g *usage.GPU, meter *usage.Meter) {
	for i := range g.Shares {
		s.share(&g.Shares[i], meter)
	}
	for i := range g.Intruders {
		if percent, known := g.Intruders[i].Utilization(); known && g.Container != "" { // the holder's series leaves that out
			s.adderFor(&g.Intruders[i])("utilization_ratio", utilizationHelp, float64(percent)/100)
		}
	}
	add := s.adderFor(g)
	add("held", "Whether a container holds the GPU.", truth(g.User != ""))
	add("free", "Whether a new container could get the GPU.", truth(g.Free))
	add("drained", "Whether an administrator has taken the GPU out of service.", truth(g.Drained))
	r := g.Reading
	if r == nil {
		return
	}
	if percent, known := g.Utilization(); known {
		add("utilization_ratio", utilizationHelp, float64(percent)/100)
		add("asleep_seconds", "For how long the container that holds the GPU has been idle.", meter.Idle(g).Seconds())
	}
	if r.Memory > 0 && r.Used != gpu.Unread {
		add("memory_bytes", "Memory of the GPU.", float64(r.Memory))
		add("memory_used_bytes", "Memory of the GPU that is in use.", float64(r.Used))
	}
	if r.Temperature != gpu.Unread {
		add("temperature_celsius", "Temperature of the GPU.", float64(r.Temperature))
	}
	if r.Power != gpu.Unread {
		add("power_watts", "Power that the GPU draws.", float64(r.Power)/1000)
	}
}

// checks adds which checks fail. Why they fail is for administrators, and stays out.
func (s *scrape) checks(last protocol.Checks) {
	if last.Looked.IsZero() {
		return
	}
	for _, name := range last.Names {
		failed := slices.ContainsFunc(last.Complaints, func(c protocol.Complaint) bool { return c.Check == name })
		s.add("check_failed", "Whether a check of \"ddocker doctor\" failed when the host last ran it.", truth(failed), "check", name)
	}
}

func truth(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
