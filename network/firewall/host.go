package firewall

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"

	"ddocker/sched"
)

// Host is a host's firewall at one moment. It is never changed, and the zero value lets all clients in.
// Hosts of different versions exchange it as JSON: fields may be added, but not renamed.
type Host struct {
	V4, V6     Rules
	Forwards   []Forward   `json:",omitempty"`
	Interfaces []Interface `json:",omitempty"`
	Routes     []Route     `json:",omitempty"`
	// Main is the interface with the agent's address. Clients to which no route leads count as coming by it.
	Main string `json:",omitempty"`
	// Blind says why the rules cannot be read at all. Then there are none.
	Blind string `json:",omitempty"`
}

// Forward is Docker's translation of a published port.
type Forward struct {
	Port sched.Port
	To   netip.AddrPort
}

// Interface is a network interface that has addresses.
type Interface struct {
	Name      string
	Addresses []netip.Prefix
	Docker    bool `json:",omitempty"` // it is the bridge of a Docker network
}

// Route says by which interface a network is reached. An empty name is unknown.
type Route struct {
	To        netip.Prefix
	Interface string
}

// Visit is a client of a published port.
type Visit struct {
	From          netip.Prefix // one address, or any of a network
	FromPort      uint16       // 0 if unknown
	Port          sched.Port
	ContainerPort uint16     // 0 if unknown
	At            netip.Addr // the address of this host that the client has called; zero if unknown
	Established   bool       // it was let in before
}

// maxEncoded is a little less than a message between nodes may have, in bytes.
const maxEncoded = 1_000_000

// Encode returns h as JSON for another node. If h is too large for that, it returns a host which keeps
// every client out.
func (h *Host) Encode() (text []byte, fits bool, err error) {
	if text, err = json.Marshal(h); err != nil || len(text) < maxEncoded {
		return text, true, err
	}
	shut := ParseRules("-A " + userChain + " -j DROP")
	text, err = json.Marshal(&Host{V4: shut, V6: shut})
	return text, false, err
}

// HasRules reports whether DOCKER-USER has rules, or FORWARD has some before it that drop packets.
func (h *Host) HasRules() bool { return h.V4.limitsClients() || h.V6.limitsClients() }

// HasRulesOf reports whether two hosts have the same DOCKER-USER rules.
func (h *Host) HasRulesOf(other *Host) bool {
	if !h.HasRules() || !other.HasRules() {
		return h.HasRules() == other.HasRules()
	}
	return h.V4.format() == other.V4.format() && h.V6.format() == other.V6.format()
}

// HasChain reports whether there is a chain DOCKER-USER. An engine that does not use iptables makes none.
func (h *Host) HasChain() bool { return h.V4.chains[userChain] != nil }

// Translates reports whether Docker has a rule for the port, as it does while the container runs.
func (h *Host) Translates(port sched.Port) bool {
	return slices.ContainsFunc(h.Forwards, func(f Forward) bool { return f.Port == port })
}

// IsInside reports whether an address is that of the host or of one of its containers. Other hosts see
// both as the host.
func (h *Host) IsInside(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.ContainsFunc(h.Interfaces, func(i Interface) bool {
		return slices.ContainsFunc(i.Addresses, func(a netip.Prefix) bool { return a.Addr() == ip || i.Docker && a.Contains(ip) })
	})
}

// JudgeHeld returns what the rules would do if the client called the container of this host directly.
func (h *Host) JudgeHeld(v Visit) Verdict { return h.judgeHeld(v, Rules.judgeForwarded) }

// DropsEarly reports whether FORWARD keeps that client out before DOCKER-USER sees it.
func (h *Host) DropsEarly(v Visit) bool { return h.judgeHeld(v, Rules.judgeEarly) == Drop }

func (h *Host) judgeHeld(v Visit, judge func(Rules, *packet) Verdict) (verdict Verdict) {
	server, bridge := end{port: v.ContainerPort}, ""
	four := v.From.Addr().Is4()
	translated := slices.ContainsFunc(h.Forwards, func(f Forward) bool { return f.Port == v.Port && f.To.Addr().Is4() == four })
	rules, four := h.rulesFor(four, translated)
	for _, f := range h.Forwards {
		if ip := f.To.Addr(); f.Port == v.Port {
			server.port, bridge = f.To.Port(), h.interfaceOf(ip)
			if ip.Is4() == four {
				server.net = single(ip)
			}
		}
	}
	for _, p := range h.packets(v, four) {
		p.server, p.inner = server, bridge
		for _, p.phase = range []phase{opening, replying, goingOn} {
			// Only a certain drop counts for later packets: rules that limit where containers may
			// connect to are about the same addresses as replies.
			if got := judge(rules, &p); p.phase == opening && !v.Established || p.phase != opening && got == Drop {
				verdict = max(verdict, got)
			}
		}
	}
	return verdict
}

// JudgeRelayed returns what the rules would do if the container of another host ran on this one, on the
// default network. Rules for the address of a certain container do not apply to it.
func (h *Host) JudgeRelayed(v Visit) (verdict Verdict) {
	const bridge = "docker0"
	rules, four := h.rulesFor(v.From.Addr().Is4(), false)
	server := end{port: v.ContainerPort}
	for _, a := range h.addressesOf(bridge, four) {
		server.net = single(a.Masked().Addr())
	}
	for _, p := range h.packets(v, four) {
		if p.server, p.inner = server, bridge; v.Established {
			p.phase = goingOn
		}
		verdict = max(verdict, rules.judgeForwarded(&p))
	}
	return verdict
}

// JudgeInput returns what INPUT does with a new client of a process that listens on the port, as a relay does.
func (h *Host) JudgeInput(v Visit) (verdict Verdict) {
	rules, four := h.V6, v.From.Addr().Is4()
	if four {
		rules = h.V4
	}
	for _, p := range h.packets(v, four) {
		p.server, p.local = p.published, true
		got, _ := rules.judge("INPUT", &p)
		verdict = max(verdict, got)
	}
	return verdict
}

// Doubt returns a rule of DOCKER-USER that may keep out clients from the network and cannot be judged, or "".
func (h *Host) Doubt(from netip.Prefix) string {
	rules, four := h.rulesFor(from.Addr().Is4(), false)
	for _, proto := range []string{"tcp", "udp"} {
		for _, i := range h.Interfaces {
			if i.Docker || len(h.addressesOf(i.Name, four)) == 0 {
				continue
			}
			if _, doubt := rules.judge(userChain, &packet{proto: proto, client: end{net: from}, outer: i.Name}); doubt != "" {
				return doubt
			}
		}
	}
	return ""
}

// rulesFor returns the rules for a client, and whether they are those of IPv4. A relay brings clients of
// IPv6 to containers that have only IPv4. Unless there are rules for IPv6, those for IPv4 decide then,
// and the client is in none of their networks.
func (h *Host) rulesFor(four, translated bool) (Rules, bool) {
	if four || !translated && !h.V6.hasUserRules() {
		return h.V4, true
	}
	return h.V6, false
}

// packets returns the client's first packet, for each interface and address at which it may arrive. If the visit names no
// address, a rule against one of an interface's addresses can therefore apply to a client that uses another.
func (h *Host) packets(v Visit, four bool) (all []packet) {
	for _, name := range h.interfacesTo(v.From) {
		addresses := h.addressesOf(name, four)
		if near := slices.IndexFunc(addresses, func(a netip.Prefix) bool { return a.Contains(v.From.Addr()) }); near >= 0 {
			addresses = addresses[near : near+1]
		}
		if v.At.IsValid() && v.At.Is4() == four {
			addresses = []netip.Prefix{single(v.At)}
		} else if len(addresses) == 0 {
			addresses = []netip.Prefix{{}}
		}
		for _, a := range addresses {
			all = append(all, packet{proto: v.Port.Proto, client: end{v.From, v.FromPort}, published: end{single(a.Addr()), v.Port.Number}, outer: name})
		}
	}
	return all
}

// interfacesTo returns the interfaces of the narrowest routes to a network. There is at least one.
func (h *Host) interfacesTo(network netip.Prefix) []string {
	names, best := []string{h.Main}, -1
	for _, r := range h.Routes {
		switch bits := r.To.Bits(); {
		case bits < best || bits > network.Bits() || !r.To.Contains(network.Addr()):
		case bits > best:
			names, best = []string{r.Interface}, bits
		case !slices.Contains(names, r.Interface):
			names = append(names, r.Interface)
		}
	}
	return names
}

// interfaceOf returns the interface in whose network an address is, or "". Bridges come first.
func (h *Host) interfaceOf(ip netip.Addr) (name string) {
	for _, i := range h.Interfaces {
		if slices.ContainsFunc(i.Addresses, func(a netip.Prefix) bool { return a.Contains(ip) }) {
			if i.Docker {
				return i.Name
			}
			name = cmp.Or(name, i.Name)
		}
	}
	return name
}

func (h *Host) addressesOf(name string, four bool) (found []netip.Prefix) {
	for _, i := range h.Interfaces {
		for _, a := range i.Addresses {
			if i.Name == name && a.Addr().Is4() == four && a.Addr().IsGlobalUnicast() {
				found = append(found, a)
			}
		}
	}
	return found
}

// single returns the network of one address. It is invalid if the address is.
func single(ip netip.Addr) netip.Prefix { return netip.PrefixFrom(ip, ip.BitLen()) }
