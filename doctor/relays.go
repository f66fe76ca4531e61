package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"ddocker/network/firewall"
	"ddocker/protocol/advice"
	"ddocker/sched"
)

// Relays are the facts about published ports on other hosts than their containers'.
type Relays struct {
	Rules     *firewall.Host // nil if the cluster has no relays, or the rules were not read
	Networks  []netip.Prefix // whose clients may use relays
	Limited   bool           // the settings name them
	StartPort uint16
	Relayed   []sched.Port    // this host answers on them for others; sorted
	Held      []sched.Binding // others answer on them for this host
	Others    []*Host
}

// PortRange is a range of ports of one protocol.
type PortRange struct {
	First, Last uint16
	Proto       string
}

func (r PortRange) format(dash string) string {
	if r.First == r.Last {
		return fmt.Sprint(r.First)
	}
	return fmt.Sprint(r.First, dash, r.Last)
}

// Has reports whether the port is in the range.
func (r PortRange) Has(p sched.Port) bool {
	return p.Proto == r.Proto && r.First <= p.Number && p.Number <= r.Last
}

const (
	// chosenPorts is how many ports from start_port_num on a remedy opens. The cluster chooses the lowest
	// free ones, and higher ones may be those of the host's own services.
	chosenPorts = 1000
	// maxOpened bounds the ranges in one remedy, maxHeld the ports of which one look judges the clients.
	maxOpened, maxHeld = 8, 64
	// someClientPort stands for the port from which a client calls.
	someClientPort = 49152
	switchOff      = `or turn relays off with "relays": "off" in info.json, so that a port answers only on its container's host`
)

// blockedRelays complains if the host's firewall lets no client reach ports on which it answers for others,
// or will. A port that is open to some networks is as the administrator wants it.
func blockedRelays(f *Facts) []complaint {
	r := f.Relays
	if r.Rules == nil {
		return nil
	}
	var commands, ports []string
	for _, network := range r.Networks {
		if !r.Limited && network.Addr().Is4() == f.Subnet.Addr().Is6() {
			continue // the host may have no address of this family
		}
		for _, blocked := range blockedRanges(f, network) {
			ports = append(ports, blocked.format("-")+"/"+blocked.Proto)
			commands = append(commands, openCommand(f.Firewall, network, blocked))
		}
	}
	if len(commands) == 0 {
		return nil
	}
	slices.Sort(ports)
	advice := f.Firewall + " does not protect published ports on a container's own host, where Docker's rules come first: use DOCKER-USER rules for that; " + switchOff
	switch f.Firewall {
	case "firewalld":
		commands = append(commands, "firewall-cmd --reload")
	case "":
		advice = "save the rules for the next boot; " + switchOff
	}
	return one("its firewall blocks "+some(slices.Compact(ports))+", so published ports of containers on other hosts do not answer here",
		strings.Join(commands, " && "), advice)
}

// blockedRanges returns the ports that no client of a network reaches.
func blockedRanges(f *Facts, network netip.Prefix) (ranges []PortRange) {
	r := f.Relays
	isBlocked := func(p sched.Port) bool {
		return blocks(f, r.Rules, firewall.Visit{From: network, FromPort: someClientPort, Port: p})
	}
	from := func(p sched.Port) PortRange {
		return PortRange{p.Number, uint16(min(int(p.Number)+chosenPorts-1, 65535)), p.Proto}
	}
	if first := (sched.Port{Number: r.StartPort, Proto: "tcp"}); isBlocked(first) {
		ranges = append(ranges, from(first))
		if first.Proto = "udp"; isBlocked(first) {
			ranges = append(ranges, from(first))
		}
	}
	for _, p := range r.Relayed {
		if len(ranges) == maxOpened || slices.ContainsFunc(ranges, func(x PortRange) bool { return x.Has(p) }) || !isBlocked(p) {
			continue
		}
		if chosen := from(sched.Port{Number: r.StartPort, Proto: p.Proto}); chosen.Has(p) {
			ranges = append(ranges, chosen)
		} else {
			ranges = append(ranges, PortRange{p.Number, p.Number, p.Proto})
		}
	}
	return ranges
}

// blocks reports whether firewalld or the rules certainly keep a client from a program of the host. Rules may be nil.
func blocks(f *Facts, rules *firewall.Host, v firewall.Visit) bool {
	if f.Firewall == "firewalld" && f.ZonePorts != nil && !slices.ContainsFunc(f.ZonePorts, func(open PortRange) bool { return open.Has(v.Port) }) {
		return true
	}
	return rules != nil && rules.JudgeInput(v) == firewall.Drop
}

func openCommand(program string, from netip.Prefix, r PortRange) string {
	all := from.Bits() == 0
	switch {
	case program == "ufw" && all:
		return fmt.Sprintf("ufw allow %s/%s", r.format(":"), r.Proto)
	case program == "ufw":
		return fmt.Sprintf("ufw allow from %s to any port %s proto %s", from, r.format(":"), r.Proto)
	case program == "firewalld" && all:
		return fmt.Sprintf("firewall-cmd --permanent --add-port=%s/%s", r.format("-"), r.Proto)
	case program == "firewalld":
		family := map[bool]string{true: "ipv4", false: "ipv6"}[from.Addr().Is4()]
		return advice.Shell("firewall-cmd", "--permanent", "--add-rich-rule",
			fmt.Sprintf("rule family=%s source address=%s port port=%s protocol=%s accept", family, from, r.format("-"), r.Proto))
	case all:
		return fmt.Sprintf("%s -I INPUT -p %s --dport %s -j ACCEPT", iptablesFor(from.Addr()), r.Proto, r.format(":"))
	}
	return fmt.Sprintf("%s -I INPUT -s %s -p %s --dport %s -j ACCEPT", iptablesFor(from.Addr()), from, r.Proto, r.format(":"))
}

func iptablesFor(ip netip.Addr) string {
	if ip.Is6() {
		return "ip6tables"
	}
	return "iptables"
}

// relayRules complains where relays cannot do what the host's DOCKER-USER rules say.
func relayRules(f *Facts) []complaint {
	r := f.Relays
	if r.Rules == nil {
		return nil
	}
	return slices.Concat(unseenRules(f), unjudgedRules(r), barredRelays(r))
}

// unseenRules is silent once the settings say who may use relays.
func unseenRules(f *Facts) []complaint {
	r, why := f.Relays, f.Relays.Rules.Blind
	if why == "" && !r.Rules.HasChain() && len(f.ForwardTables) > 0 {
		why = "its Docker Engine does not use iptables, and nftables filters in " + some(f.ForwardTables)
	}
	if why == "" || r.Limited || len(r.Held)+len(r.Relayed) == 0 {
		return nil
	}
	return one("relays cannot apply this host's firewall rules, so a client that is blocked from published ports here may get in through another host: "+why, "",
		`list the networks that may use relays under "relays" in info.json; `+switchOff)
}

func unjudgedRules(r Relays) []complaint {
	if _, fits, _ := r.Rules.Encode(); r.Rules.HasRules() && !fits {
		return one("the host has too many DOCKER-USER rules to send to other hosts, so their relays let no client through to its containers", "", "remove some rules; "+switchOff)
	}
	for _, network := range r.Networks {
		if rule := r.Rules.Doubt(network); rule != "" {
			return one("relays cannot evaluate one of its firewall rules, so clients that the rule may block reach published ports only on each container's own host: "+rule, "",
				`list trusted networks under "relays" in info.json, and let each pass before that rule: "`+iptablesFor(network.Addr())+` -I DOCKER-USER -s NETWORK -j RETURN"; `+switchOff)
		}
	}
	return nil
}

// barredRelays complains if a port is open to some clients and not to the hosts that would relay for them.
func barredRelays(r Relays) []complaint {
	if !r.Rules.HasRules() {
		return nil
	}
	var names, ports, commands []string
	for _, h := range r.Others {
		ip, barred, early := h.Address.Addr(), false, false
		for _, b := range r.Held[:min(len(r.Held), maxHeld)] {
			visit := func(bits int) firewall.Visit {
				from, _ := ip.Prefix(bits) // the number of bits is valid
				return firewall.Visit{From: from, FromPort: someClientPort, Port: b.Port(), ContainerPort: b.Container}
			}
			isOut := func(bits int) bool { return r.Rules.JudgeHeld(visit(bits)) == firewall.Drop }
			if ip.IsValid() && isOut(ip.BitLen()) && !isOut(0) {
				barred, ports = true, append(ports, fmt.Sprint(b.Host, "/", b.Proto))
				early = early || r.Rules.DropsEarly(visit(ip.BitLen()))
			}
		}
		if barred {
			command := fmt.Sprintf("%s -I DOCKER-USER -s %s -j RETURN", iptablesFor(ip), ip)
			if early { // DNAT limits the rule to published ports
				command = fmt.Sprintf("%s -I FORWARD -s %s -m conntrack --ctstate DNAT -j ACCEPT", iptablesFor(ip), ip)
			}
			names, commands = append(names, h.Name), append(commands, command)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(ports)
	return one(fmt.Sprintf("its firewall rules for published ports block %s, so its containers' ports %s do not answer there", some(names), some(slices.Compact(ports))),
		strings.Join(commands, " && "), "this lets in the users and containers of these hosts; the rules still apply to other clients. Save it for the next boot; "+switchOff)
}
