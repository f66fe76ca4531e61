package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/network/mesh"
	"ddocker/network/mesh/names"
	"ddocker/node/host"
	"ddocker/protocol"
)

// kernel has the devices and the names of a machine, which outlive its agent.
type kernel struct {
	mu      sync.Mutex // guards the fields below
	plan    mesh.Plan
	table   names.Table
	blocked bool // a firewall drops the packets of networks
	unable  string
	rdma    bool // it has an active port
	pings   bool // its tunnel works when its agent reaches no other
}

func (k *kernel) state() (mesh.Plan, names.Table) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.plan, k.table
}

func (k *kernel) change(do func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	do()
}

// hasPeer reports whether packets of the host with this name are taken.
func (k *kernel) hasPeer(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.blocked && slices.ContainsFunc(k.plan.Peers, func(p mesh.Peer) bool { return p.Name == name })
}

// kernelOf is a kernel as one life of an agent reaches it. After a kill it has no effect.
type kernelOf struct {
	*member
	lives int
}

func (h *member) spreading() host.Spreading {
	k := kernelOf{h, h.lives}
	return host.Spreading{Mesh: k, Names: k, HasRDMA: k.hasRDMA, Ping: k.ping, CheckNames: func() error { return nil }, Routes: func() ([]mesh.Route, error) { return nil, nil }}
}

func (k kernelOf) change(do func()) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.lives != k.member.lives {
		return errors.New("the agent was killed")
	}
	k.kernel.change(do)
	return nil
}

func (k kernelOf) Ability() (a mesh.Ability) {
	k.kernel.change(func() { a = mesh.Ability{Key: "key of " + k.name, Unable: k.kernel.unable} })
	return a
}

func (k kernelOf) hasRDMA() (has bool) {
	k.kernel.change(func() { has = k.kernel.rdma })
	return has
}

func (k kernelOf) Apply(_ context.Context, p mesh.Plan) error {
	return k.change(func() { k.kernel.plan = p })
}

func (k kernelOf) Set(_ context.Context, t names.Table) error {
	return k.change(func() { k.kernel.table = t })
}

func (kernelOf) Notice(context.Context, string) {}

func (k kernelOf) Probe(ctx context.Context, node string) error {
	for ctx.Err() == nil {
		plan, _ := k.kernel.state()
		if at := slices.IndexFunc(plan.Peers, func(p mesh.Peer) bool { return p.Node == node }); at >= 0 {
			other, _ := k.of.kernels.Load(plan.Peers[at].Name)
			if k.kernel.hasPeer(plan.Peers[at].Name) && other.(*kernel).hasPeer(k.name) {
				return nil
			}
		}
		clock.Sleep(ctx, 100*time.Millisecond)
	}
	return ctx.Err()
}

// resolve returns the addresses that the host's name server has for a name on a network.
func (h *member) resolve(on, name string) string {
	var found []string
	_, table := h.kernel.state()
	for _, n := range table.Networks {
		for _, m := range n.Members {
			if n.Name == on && slices.Contains(m.Names, name) {
				found = append(found, fmt.Sprint(m.Addresses[0]))
			}
		}
	}
	slices.Sort(found)
	return strings.Join(found, " ")
}

// spread returns the hosts that have devices, with their peers.
func (w *world) spread() string {
	var all []string
	for _, h := range w.hosts {
		plan, table := h.kernel.state()
		var peers []string
		for _, p := range plan.Peers {
			peers = append(peers, p.Name)
		}
		if slices.Sort(peers); len(peers)+len(plan.Networks)+len(table.Clients)+len(table.Networks) > 0 {
			all = append(all, h.name+":"+strings.Join(peers, ","))
		}
	}
	return strings.Join(all, " ")
}

func (h *member) mustCreateNetwork(name string, o network.CreateOptions) {
	h.of.t.Helper()
	h.of.must(h.docker().NetworkCreate(h.of.soon(), name, o))
}

// endpoint returns the settings of a container on a network, as its engine has them.
func (w *world) endpoint(name, on string) *network.EndpointSettings {
	w.t.Helper()
	in, err := w.holderOf(name).engine().ContainerInspect(w.soon(), name)
	if err != nil || in.NetworkSettings.Networks[on] == nil {
		w.t.Fatalf("%s is not on network %s: %v", name, on, err)
	}
	return in.NetworkSettings.Networks[on]
}

func (w *world) want(what, got, want string) {
	w.t.Helper()
	if got != want {
		w.t.Fatalf("%s: %q, want %q", what, got, want)
	}
}

// wrongAddresses returns the addresses that two hosts have in a ledger, except during a recreate.
func wrongAddresses(placed []*ledger.Placement) (wrong []string) {
	holders := map[string]*ledger.Placement{}
	for _, p := range placed {
		for _, e := range p.Endpoints {
			for _, a := range e.Addresses {
				key := fmt.Sprintf("address %s of %s", a, e.Network)
				if other := holders[key]; other != nil && other.Node != p.Node && other.Recreates != p.ID && p.Recreates != other.ID {
					wrong = append(wrong, fmt.Sprintf("%s is held by %s and %s", key, other.Name, p.Name))
				}
				holders[key] = p
			}
		}
	}
	return wrong
}

// wrongNetworks returns what differs from the ledger when all is quiet: an engine's address for a container, a
// gateway that two joined hosts have, and devices that are missing or left.
func (w *world) wrongNetworks() (wrong []string) {
	hosts, want := map[string]*member{}, map[string][]string{}
	var placed []*ledger.Placement
	w.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
		for _, h := range w.hosts {
			if n := l.NodeNamed(h.name); n != nil {
				hosts[n.Node], placed = h, append(placed, l.Placed(n.Node)...)
			}
		}
		for _, o := range l.Objects(ledger.Network) {
			on := map[string]bool{}
			for _, p := range l.OnNetwork(o) {
				on[p.Node] = true
			}
			for node := range on {
				if len(on) > 1 && o.Fits(node) {
					want[node] = append(want[node], o.Name)
				}
			}
		}
	})
	gateways := map[string]string{}
	for _, node := range slices.Sorted(maps.Keys(hosts)) {
		h := hosts[node]
		var has []string
		plan, _ := h.kernel.state()
		for _, n := range plan.Networks {
			has = append(has, n.Name)
			in, err := h.engine().NetworkInspect(w.soon(), n.Name, network.InspectOptions{})
			if err != nil || "br-"+in.ID[:12] != n.Bridge {
				wrong = append(wrong, fmt.Sprintf("%s has joined a bridge of %s that its engine lacks: %v", h.name, n.Name, err))
				continue
			}
			key := "gateway " + in.IPAM.Config[0].Gateway + " of " + n.Name
			if gateways[key] != "" {
				wrong = append(wrong, fmt.Sprintf("%s is held by %s and %s", key, gateways[key], h.name))
			}
			gateways[key] = h.name
		}
		if !slices.Equal(has, want[node]) {
			wrong = append(wrong, fmt.Sprintf("%s has devices for the networks %v, not %v", h.name, has, want[node]))
		}
	}
	for _, p := range placed {
		for _, e := range p.Endpoints {
			in, err := hosts[p.Node].engine().ContainerInspect(w.soon(), p.Container)
			if err != nil || in.NetworkSettings.Networks[e.Network] == nil {
				continue // the other judges look at that
			}
			if has := in.NetworkSettings.Networks[e.Network].IPAMConfig; has == nil || has.IPv4Address != e.Addresses[0].String() {
				wrong = append(wrong, fmt.Sprintf("%s has the address %v on its engine, and %s in the ledger", p.Name, has, e.Addresses[0]))
			}
		}
	}
	return append(wrong, wrongAddresses(placed)...)
}

func (w *world) judgeNetworks() {
	w.t.Helper()
	time.Sleep(2 * time.Second)
	for _, wrong := range w.wrongNetworks() {
		w.t.Error(wrong)
	}
}

func TestANetworkSpreadsOnlyWhenItMustAndLeavesNothing(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		a := w.hosts[0]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		a.mustRun(wanted{name: "db", gpus: 1, network: "shop"})
		a.mustRun(wanted{name: "web", network: "shop"})
		home := w.holderOf("db")
		w.want("the host of web", w.holderOf("web").name, home.name)
		w.want("devices", w.spread(), "")

		a.mustRun(wanted{name: "model", gpus: 1, network: "shop"})
		away := w.holderOf("model")
		both := slices.Sorted(slices.Values([]string{home.name, away.name}))
		w.want("devices", w.spread(), fmt.Sprintf("%[1]s:%[2]s %[2]s:%[1]s", both[0], both[1]))
		w.want("db", away.resolve("shop", "db"), "172.31.252.2")
		w.want("model", home.resolve("shop", "model"), "172.31.252.4")
		w.want("their alias", home.resolve("shop", "all"), "172.31.252.2 172.31.252.3 172.31.252.4")
		w.judgeNetworks()

		in, raw, err := a.docker().NetworkInspectWithRaw(w.soon(), "shop", network.InspectOptions{})
		var shown struct{ Ddocker protocol.ObjectFacts }
		w.must(nil, errors.Join(err, json.Unmarshal(raw, &shown)))
		w.want("inspect", fmt.Sprint(in.IPAM.Config, len(in.Containers), shown.Ddocker.Hosts), fmt.Sprint("[{172.31.252.0/22  172.31.252.1 map[]}] 3 ", both))
		if model, err := a.docker().ContainerInspect(w.soon(), "model"); err != nil || model.NetworkSettings.Networks["shop"].IPAMConfig != nil {
			t.Errorf("inspect shows the address as one that was asked for: %v", err)
		}
		w.wantSaid(a.get("/ddocker/why/model"), "Its network shop spans the hosts "+strings.Join(both, ", "))

		// A container without limits never rests, and loses its names all the same.
		w.must(nil, a.docker().ContainerStop(w.soon(), "web", container.StopOptions{}))
		w.want("web, just stopped", away.resolve("shop", "web"), "172.31.252.3")
		time.Sleep(15 * time.Second)
		w.want("web, stopped", away.resolve("shop", "web"), "")
		w.must(nil, a.docker().ContainerStart(w.soon(), "web", container.StartOptions{}))
		w.want("web, started", away.resolve("shop", "web"), "172.31.252.3")

		for _, name := range []string{"db", "web"} {
			w.must(nil, a.docker().ContainerRemove(w.soon(), name, container.RemoveOptions{Force: true}))
		}
		if pruned, err := a.docker().NetworksPrune(w.soon(), filters.Args{}); err != nil || len(pruned.NetworksDeleted) > 0 {
			t.Fatalf("a prune has taken %v from model: %v", pruned.NetworksDeleted, err)
		}
		time.Sleep(time.Second)
		w.want("devices", w.spread(), "")
		w.must(nil, a.docker().ContainerRemove(w.soon(), "model", container.RemoveOptions{Force: true}))
		w.must(nil, a.docker().NetworkRemove(w.soon(), "shop"))
		for _, h := range w.hosts {
			if _, err := h.engine().NetworkInspect(w.soon(), "shop", network.InspectOptions{}); err == nil {
				t.Errorf("%s still has the network", h.name)
			}
		}
	})
}

func TestANetworkThatComesBackToItsFirstHostGetsAnotherGatewayThere(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[0]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		first := ledger.See(a.inside().Log, func(l *ledger.Ledger) string { return l.Node(l.Object(ledger.Network, "shop").Home).Name })
		other := map[string]string{"n1": "n2", "n2": "n1"}[first]
		a.mustRun(wanted{name: "db", on: other, network: "shop"})
		a.mustRun(wanted{name: "web", on: first, network: "shop"})
		in, err := w.holderOf("db").engine().NetworkInspect(w.soon(), "shop", network.InspectOptions{})
		w.must(nil, err)
		w.want("the gateway of the first container", in.IPAM.Config[0].Gateway, "172.31.252.1")
		w.want("devices", w.spread(), "n1:n2 n2:n1")
		w.judgeNetworks()
	})
}

func TestAHostThatCannotBeReachedSaysWhatHelps(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		a := w.hosts[0]
		w.hosts[1].kernel.blocked, w.hosts[2].kernel.unable = true, "its kernel has no VXLAN"
		w.found()
		a.mustCreateNetwork("shop", network.CreateOptions{})
		a.mustRun(wanted{name: "db", gpus: 1, on: "n1", network: "shop"})
		_, err := a.create(w.soon(), wanted{name: "model", gpus: 1, network: "shop"})
		w.wantSaid(err, "network shop cannot be extended to host n2: no packet reaches host n1 on UDP port 7723", "ufw allow 7723/udp")
		time.Sleep(time.Second)
		w.want("devices", w.spread(), "")

		// A container that asks for its host runs there, with a warning.
		for on, words := range map[string]string{"n2": "ufw allow 7723/udp", "n3": "does not reach host n3: its kernel has no VXLAN"} {
			made, err := a.docker().ContainerCreate(w.soon(), &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: on}}, &container.HostConfig{NetworkMode: "shop"}, nil, nil, "on-"+on)
			w.must(nil, err)
			w.wantSaid(made.Warnings, words)
			// Others still run beside db, and are not put where they would not reach it.
			a.mustRun(wanted{name: "beside-" + on, network: "shop"})
			w.want("the host of another container", w.holderOf("beside-"+on).name, "n1")
			_, err = a.create(w.soon(), wanted{name: "model", gpus: 1, network: "shop"})
			w.wantSaid(err, "network shop")
			w.must(nil, a.docker().ContainerRemove(w.soon(), made.ID, container.RemoveOptions{}))
		}

		_, err = a.docker().NetworkCreate(w.soon(), "lan", network.CreateOptions{IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: "10.0.0.0/24"}}}})
		w.wantSaid(err, "subnet 10.0.0.0/24 contains the address of host n1")
		a.mustCreateNetwork("tiny", network.CreateOptions{IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: "10.9.0.0/28"}}}})
		w.must(nil, a.docker().NetworkConnect(w.soon(), "tiny", "db", nil))
		made, err := a.docker().ContainerCreate(w.soon(), &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: "n2"}}, &container.HostConfig{NetworkMode: "tiny"}, nil, nil, "far")
		w.must(nil, err)
		w.wantSaid(made.Warnings, "far does not reach the containers of network tiny on other hosts", "64 or more addresses")

		a.mustCreateNetwork("alone", network.CreateOptions{Labels: map[string]string{protocol.LabelSpread: "false"}})
		w.must(nil, a.docker().NetworkConnect(w.soon(), "alone", "db", nil))
		_, err = a.create(w.soon(), wanted{name: "model", gpus: 1, network: "alone"})
		w.wantSaid(err, "network alone is on host n1 (its label ddocker.spread=false limits it to one host)")
	})
}

func TestAHostThatLeavesTheNetworkDuringAProbeIsNoFault(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[0]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		a.mustRun(wanted{name: "db", gpus: 1, on: "n1", network: "shop"})
		a.kernel.change(func() { a.kernel.blocked = true })
		made := make(chan error)
		go func() {
			_, err := a.create(w.soon(), wanted{name: "model", gpus: 1, network: "shop"})
			made <- err
		}()
		time.Sleep(time.Second)
		w.must(nil, a.docker().ContainerRemove(w.soon(), "db", container.RemoveOptions{Force: true}))
		w.must(nil, <-made)
		w.want("the host of model", w.holderOf("model").name, "n2")
	})
}

func TestAServiceGoesBesideItsCompanionInAProjectThatHasSpread(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		const project = "com.docker.compose.project=shop"
		a := w.hosts[0]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		a.mustRun(wanted{name: "db", gpus: 1, network: "shop", labels: project})
		a.mustRun(wanted{name: "web", gpus: 1, network: "shop", labels: project})
		config := &container.Config{Image: busybox, Labels: map[string]string{"com.docker.compose.project": "shop"}}
		w.must(a.docker().ContainerCreate(w.soon(), config, &container.HostConfig{NetworkMode: "container:web"}, nil, nil, "side"))
		w.want("the host of side", w.holderOf("side").name, w.holderOf("web").name)
	})
}

func TestAConnectSpreadsANetworkAndARefusedOneChangesNothing(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[0]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		a.mustRun(wanted{name: "db", gpus: 1, network: "shop"})
		a.mustRun(wanted{name: "model", gpus: 1})
		w.must(nil, a.docker().NetworkConnect(w.soon(), "shop", "model", &network.EndpointSettings{Aliases: []string{"llm"}}))
		w.want("the engine's address", w.endpoint("model", "shop").IPAMConfig.IPv4Address, "172.31.252.3")
		w.want("llm", w.holderOf("db").resolve("shop", "llm"), "172.31.252.3")

		taken := &network.EndpointSettings{IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: "172.31.252.2"}}
		w.wantSaid(a.docker().NetworkConnect(w.soon(), "shop", "model", taken), "Address already in use")
		w.wantSaid(a.docker().NetworkConnect(w.soon(), "shop", "model", &network.EndpointSettings{Aliases: []string{"other"}}), "already exists")
		w.judgeNetworks()
		w.want("llm", w.holderOf("db").resolve("shop", "llm"), "172.31.252.3")

		w.wantSaid(a.docker().NetworkRemove(w.soon(), "shop"), "is used by container model")
		w.must(nil, a.docker().NetworkDisconnect(w.soon(), "shop", "model", false))
		time.Sleep(time.Second)
		w.want("devices", w.spread(), "")
	})
}

func TestNetworksStayWhileAgentsRestartWithoutAQuorumAndGoWithTheirHost(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		a, c := w.hosts[0], w.hosts[2]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		for _, h := range w.hosts {
			a.mustRun(wanted{name: "on-" + h.name, on: h.name, network: "shop"})
		}
		const all = "n1:n2,n3 n2:n1,n3 n3:n1,n2"
		for _, h := range w.hosts {
			h.kill()
		}
		c.kernel.change(func() { c.kernel.plan, c.kernel.table = mesh.Plan{}, names.Table{} }) // it has booted
		c.start()
		time.Sleep(5 * time.Second)
		w.want("devices", w.spread(), all)
		w.want("on-n1", c.resolve("shop", "on-n1"), "172.31.252.2")

		a.start()
		w.hosts[1].start()
		w.whole()
		w.want("devices", w.spread(), all)
		c.mustPost("/ddocker/leave?force=1")
		w.must(nil, w.awaitEnd(c))
		time.Sleep(5 * time.Second)
		w.want("devices", w.spread(), "n1:n2 n2:n1")
	})
}

func TestAContainerInTheQueueIsDispatchedToAnotherHostWithItsAddress(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[0]
		a.mustCreateNetwork("shop", network.CreateOptions{})
		a.mustRun(wanted{name: "db", gpus: 1, on: "n1", network: "shop"})
		a.mustRun(wanted{name: "other", gpus: 1})
		w.must(a.create(w.soon(), wanted{name: "model", gpus: 1, wait: true, network: "shop"}))
		w.want("its host while it waits", w.holderOf("model").name, "n1")
		w.want("devices", w.spread(), "")
		w.must(nil, a.docker().ContainerRemove(w.soon(), "other", container.RemoveOptions{Force: true}))
		w.eventually("model runs", func() bool { return slices.Contains(w.hosts[1].running(), "model") })
		w.want("the engine's address", w.endpoint("model", "shop").IPAMConfig.IPv4Address, "172.31.252.3")
		w.want("model", a.resolve("shop", "model"), "172.31.252.3")
		w.judgeNetworks()
	})
}

func TestAContainerSearchesItsNetworksInTheEnginesOrder(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[0]
		w.found()
		a.mustCreateNetwork("shared", network.CreateOptions{})
		a.mustRun(wanted{name: "app", on: "n1", network: "shared"})
		a.mustRun(wanted{name: "theirs", on: "n2", network: "shared"})
		a.mustCreateNetwork("a-internal", network.CreateOptions{Internal: true})
		a.mustCreateNetwork("confined", network.CreateOptions{Labels: map[string]string{protocol.LabelSpread: "false"}})
		a.mustCreateNetwork("y-ipv6", network.CreateOptions{EnableIPv6: new(true)})
		a.mustCreateNetwork("z-priority", network.CreateOptions{})
		w.must(a.engine().NetworkCreate(w.soon(), "plain", network.CreateOptions{IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: "172.20.0.0/16"}}}}))
		a.mustRun(wanted{name: "mine", on: "n1", network: "confined"})
		for name, priority := range map[string]int{"a-internal": 0, "confined": 0, "plain": 0, "y-ipv6": 0, "z-priority": 1} {
			w.must(nil, a.docker().NetworkConnect(w.soon(), name, "app", &network.EndpointSettings{GwPriority: priority}))
		}
		time.Sleep(2 * time.Second)
		_, table := a.kernel.state()
		w.want("the order", fmt.Sprint(table.Clients[0].Networks), "[z-priority y-ipv6 confined plain shared a-internal]")
		if !slices.ContainsFunc(table.Networks, func(n names.Network) bool { return n.Name == "confined" && slices.Contains(n.Local, "all") }) {
			t.Errorf("the alias of mine is not left to the engine: %+v", table.Networks)
		}
	})
}

func TestTheEnginesOrderHoldsWhenANetworkSpreadsAgain(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[0]
		w.found()
		a.mustCreateNetwork("shared", network.CreateOptions{})
		a.mustRun(wanted{name: "app", on: "n1", network: "shared"})
		a.mustCreateNetwork("confined", network.CreateOptions{Labels: map[string]string{protocol.LabelSpread: "false"}})
		w.must(nil, a.docker().NetworkConnect(w.soon(), "confined", "app", nil))
		for _, name := range []string{"first", "second"} {
			w.hosts[1].mustRun(wanted{name: name, on: "n2", network: "shared"})
			time.Sleep(2 * time.Second)
			_, table := a.kernel.state()
			w.want("the order beside "+name, fmt.Sprint(table.Clients[0].Networks), "[confined shared]")
			w.must(nil, a.docker().ContainerRemove(w.soon(), name, container.RemoveOptions{Force: true}))
			time.Sleep(2 * time.Second)
		}
	})
}
