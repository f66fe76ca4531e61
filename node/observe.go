package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/sched"
)

// Register updates the ledger's entry of this node, if it differs: the node's name, address and
// version, and the capacity of its machine without the GPUs. It asks the engine at most once a
// minute, or when the ledger does not know the node.
func (n *Node) Register(ctx context.Context) error {
	if time.Since(n.registered) < host.ReconcileEvery && !n.unknown() {
		return nil
	}
	capacity, err := n.Cfg.Engine.Capacity(ctx)
	known := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(n.Cfg.ID) })
	if err != nil && known == nil {
		return fmt.Errorf("ask the Docker Engine for its capacity: %w", err)
	}
	now := ledger.Register{Node: n.Cfg.ID, Name: n.Cfg.Name, Address: n.Cfg.Address, Key: n.Cfg.Key, Version: n.Cfg.Version, Speaks: ledger.Version}
	start := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) uint16 { return l.Settings().StartPort })
	n.Ports.WarnOfOutgoing("start_port_num", start)
	if known != nil {
		now.Engine, now.Capacity, now.About = known.Engine, known.Capacity, known.About
	}
	if err == nil {
		n.GPUs.SetNoRuntime(!capacity.NVIDIA)
		n.Creator.NoteLacks(capacity.Lacks)
		n.Networks.NoteEngine(capacity)
		now.Engine = capacity.EngineVersion
		now.Capacity.Cores, now.Capacity.Memory = sched.CPUs(capacity.Cores...), capacity.Memory
		now.Capacity.Topology = n.Cfg.Machine.Topology()
		if n.Cfg.About != nil {
			now.About = cmp.Or(n.Cfg.About(ctx), now.About)
		}
	}
	if known == nil || !host.Equal(known.Register, now) {
		now.Keep = true // the ledger keeps its GPUs, which may be newer than those that this replica shows
		n.Cfg.Crash.At(crash.JoinKnown)
		if err := n.ProposeRegister(ctx, now); err != nil {
			return err
		}
		n.Cfg.Crash.At(crash.JoinDone)
	}
	n.registered = time.Now()
	return nil
}

// unknown reports whether the ledger lacks this node, as a restored one may, or lacks its key.
func (n *Node) unknown() (unknown bool) {
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		known := l.Node(n.Cfg.ID)
		unknown = known == nil || known.Key != n.Cfg.Key
	})
	return unknown
}

// observe reports to the cluster what differs from the ledger: the machine's state, the containers
// outside the cluster with the GPUs that they hold, and the images from which the listed
// containers were created. Then it makes the names of images agree. It returns the engine's images.
func (n *Node) observe(ctx context.Context, list, unmanaged []engine.Container, gpus []sched.GPU) (*images.Stock, error) {
	store := n.Cfg.Library.Name() // before Naming is taken, because it may take a while
	have, listed, err := n.Images.TakeNamingToObserve(ctx)
	if err != nil {
		return nil, err
	}
	defer n.Images.Naming.Release()
	if err := n.reportAll(ctx, unmanaged, gpus, have, store); err != nil {
		return nil, err
	}
	if err := n.recordSources(ctx, list, have); err != nil || !listed {
		return have, err
	}
	return have, n.Images.SettleNames(ctx, have)
}

// reportAll reports to the cluster everything that it should know of this machine.
func (n *Node) reportAll(ctx context.Context, unmanagedList []engine.Container, gpus []sched.GPU, have *images.Stock, store string) error {
	files := n.GPUs.Files()
	var theirs []ledger.UnmanagedContainer
	var cores sched.CPUSet
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		if known := l.Node(n.Cfg.ID); known != nil {
			cores = known.Capacity.Cores
		}
	})

	for i := range unmanagedList {
		unmanagedList[i].GPUs = create.ReplaceGPUFiles(unmanagedList[i].GPUs, files)
		o := unmanaged(&unmanagedList[i], cores, gpus)
		if unmanagedList[i].Fresh && unmanagedList[i].Placement != "" {
			// The engine finished this create after the host had left the cluster and joined again.
			o.Grant.GPUs = slices.DeleteFunc(o.Grant.GPUs, n.isGranted)
			o.Grant.Of = sched.ParentGPUs(gpus, o.Grant.GPUs)
		}
		o.ImageID = have.ID(unmanagedList[i].ImageID)
		theirs = append(theirs, o)
	}
	slices.SortFunc(theirs, func(a, b ledger.UnmanagedContainer) int { return strings.Compare(a.ID, b.ID) })
	now, err := n.Ports.Outside(theirs)
	if err != nil {
		return err
	}
	now.Node, now.Containers, now.Images, now.Seen, now.Store = n.Cfg.ID, theirs, have.Images, have.Index, store
	if err := n.Reporting.Acquire(ctx); err != nil {
		return err
	}
	defer n.Reporting.Release()

	n.ApplyCorrections(&now)
	now.GPUs = n.GPUs.Unavailable()
	now.Unschedulable = n.Creator.UnschedulableForStarts()
	return n.ProposeObservation(ctx, now)
}

// isGranted reports whether the cluster has granted a GPU of this host.
func (n *Node) isGranted(gpu string) bool {
	placed := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) []*ledger.Placement { return l.Live(n.Cfg.ID) })
	return slices.ContainsFunc(placed, func(p *ledger.Placement) bool { return slices.Contains(p.Grant.GPUs, gpu) })
}

// recordSources records the images from which the engine created the cluster's containers.
// Otherwise these images would seem unused.
func (n *Node) recordSources(ctx context.Context, list []engine.Container, have *images.Stock) error {
	var steps []Step
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, c := range list {
			p, id := l.Placement(c.Placement), have.Cluster[c.ImageID]
			if p != nil && p.Node == n.Cfg.ID && p.Container == c.ID && id != "" && id != p.ImageID {
				steps = append(steps, Step{
					why: "recording image of container", name: p.Name, placement: p.ID,
					Command: ledger.Command{Confirm: &ledger.Confirm{Placement: p.ID, Node: n.Cfg.ID, Container: c.ID, ImageID: id}},
				})
			}
		}
	})
	for _, s := range steps {
		if err := n.carryOut(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// unmanaged returns what a container outside the cluster holds. It does so even while it is stopped,
// because it may be started again at any time. Only GPUs are free when it ends: users leave many
// stopped containers behind that had all GPUs of a host. Package gpus makes a GPU unavailable that is in use
// again by such a container.
func unmanaged(c *engine.Container, allCores sched.CPUSet, gpus []sched.GPU) ledger.UnmanagedContainer {
	g := sched.Grant{Cores: sched.CPUs(c.Cores...), Memory: c.Memory}
	if c.Placement != "" && g.Cores.Equal(allCores) { // an earlier cluster has unpinned it, in the only way that Docker has
		g.Cores = sched.CPUSet{}
	}
	if c.Running || c.Fresh {
		g.GPUs = create.MatchGPUs(c.GPUs, gpus)
		g.Of = sched.ParentGPUs(gpus, g.GPUs)
	}
	if g.IsUnpinned() {
		g.MilliCPU = c.NanoCPUs / 1e6
	}
	for _, p := range c.Ports {
		b := sched.Binding{IP: p.IP, Host: p.Host, Container: p.Container, Proto: p.Proto}
		g.Ports = append(g.Ports, b)
	}
	return ledger.UnmanagedContainer{ID: c.ID, Name: c.Name, Image: c.Image, Created: c.Created.UTC(), Grant: g}
}

// HasLostMount reports whether the machine certainly has no network file system at a mount point now.
func (n *Node) HasLostMount(path string) bool {
	mounts, err := n.Cfg.Machine.Mounts(nil)
	return err == nil && !slices.ContainsFunc(mounts, func(m ledger.Mount) bool { return m.Path == path })
}

// reportLoad reports the machine's load to the other nodes until ctx ends.
func (n *Node) reportLoad(ctx context.Context) {
	brief, cancel := context.WithTimeout(ctx, host.SampleEvery)
	defer cancel()
	if n.Cfg.Disks.Locate(brief) == nil { // a large cluster would pass on a second load only minutes later
		n.Cfg.Disks.Read()
	}
	for {
		n.Cfg.ReportLoad(n.load())
		if !clock.Tick(ctx, host.SampleEvery) {
			return
		}
	}
}
