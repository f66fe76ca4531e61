package create

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
	"ddocker/protocol"
)

// Ports of members that have a network to themselves.
const (
	masterPort = 29500 // PyTorch's default
	sshPort    = 2222
)

// Layout is what a member of a gang knows about the others. If it has changed, the container is recreated.
type Layout struct {
	Variables map[string]string
	// Hosts has the members' addresses by their host names, on the network of the hosts.
	Hosts map[string]string
	GPUs  int // of this member
	// Network is the gang's own network, if a rerun has changed its name.
	Network string `json:",omitempty"`
}

// layoutOf returns the layout of a member of this host.
func (n *Creator) layoutOf(p *ledger.Placement) Layout {
	device := ""
	if p.OnHostNetwork() {
		device = n.findDevice()
	}
	return ledger.See(n.Cfg.Log, func(l *ledger.Ledger) Layout { return MakeLayout(l, p, device) })
}

// findDevice returns the network interface that has this host's address, or "".
func (n *Creator) findDevice() (device string) {
	at, err := netip.ParseAddrPort(n.Cfg.Address)
	if err != nil || n.Cfg.Routes == nil {
		return ""
	}
	routes, _ := n.Cfg.Routes() // without them, the frameworks choose
	bits := -1
	for _, r := range routes {
		if r.Device != "" && r.Prefix.Contains(at.Addr().Unmap()) && r.Prefix.Bits() > bits {
			device, bits = r.Device, r.Prefix.Bits()
		}
	}
	return device
}

// MakeLayout returns the layout of a member whose host has its address on that device.
func MakeLayout(l *ledger.Ledger, p *ledger.Placement, device string) Layout {
	g, rank := p.Gang(), strconv.Itoa(p.Rank())
	ports := slices.Repeat([]int{sshPort}, g.Size)
	ports[0] = masterPort
	y := Layout{Variables: map[string]string{}, GPUs: len(p.Place().GPUs)}
	if p.IsRenamed() && g.Network == ledger.GangOwnNetwork {
		y.Network = ledger.JobNetwork(p.Job.Name)
	}
	if p.OnHostNetwork() {
		y.Hosts = map[string]string{}
		for _, m := range l.Peers(p) {
			at, _ := netip.ParseAddrPort(l.Node(m.Node).Address) // agents advertise no names
			if granted := m.Place().Ports; at.IsValid() && len(granted) > 0 {
				y.Hosts[ledger.MemberHostName(m.Job.FirstName(), m.Rank())], ports[m.Rank()] = at.Addr().Unmap().String(), int(granted[len(granted)-1].Host)
			}
		}
	}
	maps.Copy(y.Variables, map[string]string{
		"MASTER_ADDR": ledger.MemberHostName(p.Job.FirstName(), 0), "MASTER_PORT": strconv.Itoa(ports[0]),
		"NNODES": strconv.Itoa(g.Size), "NODE_RANK": rank, "WORLD_SIZE": strconv.Itoa(g.Size), "RANK": rank,
		"NPROC_PER_NODE": strconv.Itoa(max(1, y.GPUs)),
	})
	if device != "" {
		y.Variables["NCCL_SOCKET_IFNAME"], y.Variables["GLOO_SOCKET_IFNAME"] = "="+device, device // NCCL would take it for a prefix
	}
	if g.MPI && device != "" {
		y.Variables["OMPI_MCA_btl_tcp_if_include"], y.Variables["OMPI_MCA_oob_tcp_if_include"] = device, device
		y.Variables["PRTE_MCA_prte_if_include"] = device // Open MPI 5's name for the second
	}
	if g.MPI {
		var members []string
		for rank, port := range ports {
			members = append(members, fmt.Sprint(ledger.MemberHostName(p.Job.FirstName(), rank), ":", port))
		}
		y.Variables[protocol.VariableMembers] = strings.Join(members, " ")
	}
	return y
}

// hash returns the first word of [engine.LabelLayout].
func (y Layout) hash() string {
	text, _ := json.Marshal(y) // maps of strings always encode
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// HasLayout reports whether a container knows its peers as they are now. That is true for one without a gang, and
// once the round is launched: a peer may be gone by then.
func (n *Creator) HasLayout(p *ledger.Placement, has *engine.Details) bool {
	return p.Gang() == nil || p.Gang().IsLaunched() || strings.HasPrefix(has.Layout, n.layoutOf(p).hash())
}

// Write writes the layout into the body of a create, in place of an earlier one. The user's own variables win, and
// those of the frameworks follow them.
func (y Layout) Write(body []byte) ([]byte, error) {
	var top, config host.Object
	var env, hosts []string
	var labels map[string]string
	var devices []json.RawMessage
	var privileged bool
	if err := json.Unmarshal(body, &top); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	if err := errors.Join(top.Get("Env", &env), top.Get("Labels", &labels), top.Get("HostConfig", &config), config.Get("ExtraHosts", &hosts),
		config.Get("Devices", &devices), config.Get("Privileged", &privileged)); err != nil {
		return nil, err
	}
	earlier, values := strings.Fields(labels[engine.LabelLayout]), map[string]string{}
	env = slices.DeleteFunc(env, func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		if slices.Contains(earlier, name) {
			return true
		}
		values[name] = value
		return false
	})
	written := []string{y.hash()}
	set := func(name, value string) {
		if _, own := values[name]; !own {
			values[name], env, written = value, append(env, name+"="+value), append(written, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(y.Variables)) {
		set(name, y.Variables[name])
	}
	for _, name := range []string{"MASTER_ADDR", "MASTER_PORT", "NNODES", "NODE_RANK", "NPROC_PER_NODE"} {
		set("PET_"+name, cmp.Or(values[name], y.Variables[name]))
	}
	set("JAX_COORDINATOR_ADDRESS", values["MASTER_ADDR"]+":"+values["MASTER_PORT"])
	set("RAY_ADDRESS", values["MASTER_ADDR"]+":"+values["MASTER_PORT"])
	// A Trainer's own num_nodes wins over its variable, and LightningCLI always passes one. For Fabric, the variable wins.
	set("PL_TRAINER_NUM_NODES", values["NNODES"]) // Lightning's Trainer and Fabric assume one host
	set("LT_NUM_NODES", values["NNODES"])
	switch {
	case y.GPUs == 1 && values["NPROC_PER_NODE"] == "1":
		// Without LOCAL_RANK, accelerate trains alone or on the CPU. With it, Lightning starts no processes for further GPUs.
		set("LOCAL_RANK", "0")
	case y.GPUs == 0 && len(devices) == 0 && !privileged: // a device may be another maker's GPU
		set("ACCELERATE_USE_CPU", "true") // otherwise accelerate 1.13 ignores WORLD_SIZE
	}
	if len(y.Hosts) > 0 {
		hosts = slices.DeleteFunc(hosts, func(entry string) bool {
			name, _, _ := strings.Cut(entry, ":")
			return y.Hosts[name] != ""
		})
		for _, name := range slices.Sorted(maps.Keys(y.Hosts)) {
			hosts = append(hosts, name+":"+y.Hosts[name])
		}
		config.Set("ExtraHosts", hosts)
		top.Set("HostConfig", config)
	}
	if y.Network != "" {
		config.Set("NetworkMode", y.Network)
		top.Set("HostConfig", config)
		delete(top, "NetworkingConfig")
	}
	labels[engine.LabelLayout] = strings.Join(written, " ")
	top.Set("Labels", labels)
	top.Set("Env", env)
	return json.Marshal(top)
}
