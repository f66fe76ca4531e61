package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/network/firewall"
	"ddocker/sched"
)

// These checks are about networks that spread over hosts. What only keeps a network from spreading some day
// is a note, so that a cluster which needs none stays healthy.

// Spread are the facts about a host's part in networks that spread. They are zero while no network can spread.
type Spread struct {
	Port  uint16
	Plain bool
	// Survey is what the host would tell the cluster now.
	Survey ledger.Survey
	// Used says that it has containers on a network that other hosts use, too.
	Used bool
	// Networks are all that can spread, Mismatches the names of those that its containers use and that its engine does
	// not have as the other hosts need it.
	Networks   []Network
	Mismatches []string `json:"Misfits"`

	Failure   string         // why its devices or names are not as they should be, apart from PortTaken
	PortTaken bool           // another program listens on the port
	Rules     *firewall.Host // nil if they were not read
	Others    []*Host
}

// Network is a network that can spread.
type Network struct {
	Name    string
	Subnets []ledger.Subnet
	Here    bool // it has spread over this host and others
}

// Pool is the range of addresses from which new networks get their subnets.
type Pool struct {
	Ranges []netip.Prefix
	Set    bool // by the settings
	UsedUp bool
	// Routes has the hosts' routes into it, with the names of the hosts.
	Routes map[netip.Prefix][]string
}

const (
	checkSpreadHost, checkSpreadPort = "network-host", "network-port"

	anotherPool = `choose a range that your site does not use, as with "ddocker config set network_pool 10.200.0.0/14"`
)

// noteUnless makes notes of the complaints, unless they are urgent.
func noteUnless(urgent bool, found []complaint) []complaint {
	for i := range found {
		found[i].Note = !urgent
	}
	return found
}

func spreadFaults(f *Facts) (found []complaint) {
	s := f.Spread
	if s.Survey.Unable != "" {
		return noteUnless(s.Used, one("the host cannot use multi-host networks: "+s.Survey.Unable, "",
			"until that is fixed, its containers reach only containers on the same host"))
	}
	if s.Failure != "" {
		found = one("multi-host networks could not be set up on this host: "+s.Failure, "", `its agent keeps trying; "journalctl -u ddocker" says since when`)
	}
	for _, name := range s.Mismatches {
		found = append(found, one("its containers on network "+name+" reach no other host: its Docker Engine has different addresses for that network than the cluster assigned", "",
			fmt.Sprintf(`recreate the containers on a new network; "ddocker ps -a --filter network=%s" lists them`, name))...)
	}
	if s.Survey.Userspace && !s.Plain {
		found = append(found, noteUnless(false, one("its kernel has no WireGuard, so the agent itself encrypts the traffic of multi-host networks: "+
			"that takes a core or two, may not fill a gigabit link, and stops the traffic while the agent is down", "",
			`boot a kernel with the module wireguard; if the hosts have a private switch, you can run "ddocker config set network_encryption off" instead`))...)
	}
	if s.Port != 0 && f.Firewall == "ufw" && f.FiltersBridges && s.Rules != nil && s.Rules.Blind == "" && !s.Rules.HasChain() {
		found = append(found, noteUnless(false, one("its Docker Engine does not use iptables, and br_netfilter is on: ufw then drops TCP between containers, also on one host",
			"ufw route allow in on br-+ out on br-+", "Docker's own rules still isolate networks from each other"))...)
	}
	return found
}

func plainPackets(c *Cluster) []complaint {
	if !c.Plain {
		return nil
	}
	return noteUnless(false, []complaint{{
		Host: c.Self.Name, Problem: fmt.Sprintf("multi-host networks are not encrypted on any host: "+
			"any machine or container that reaches port %d/udp of a host can send packets into every user's network, and any machine on the path can read them", c.SpreadPort),
		Advice: `let only the cluster's hosts reach that port, or run "ddocker config set network_encryption on"`,
	}})
}

// spreadPort judges the firewall by its rules, because nothing listens on the port until a network spreads.
func spreadPort(f *Facts) (found []complaint) {
	s := f.Spread
	if s.Port == 0 || s.Survey.Unable != "" {
		return nil
	}
	if s.PortTaken {
		found = noteUnless(s.Used, one(fmt.Sprintf("another program uses port %d/udp, which multi-host networks need", s.Port), "",
			fmt.Sprintf(`"ss -ulpn sport = :%d" shows the program; move it to another port, or set "network_port" in info.json`, s.Port)))
	}
	port := sched.Port{Number: s.Port, Proto: "udp"}
	var barred, commands []string
	cut := false
	for _, h := range s.Others {
		ip := h.Address.Addr()
		from := netip.PrefixFrom(ip, ip.BitLen())
		if !ip.IsValid() || !blocks(f, s.Rules, firewall.Visit{From: from, FromPort: someClientPort, Port: port}) {
			continue
		}
		barred = append(barred, h.Name)
		cut = cut || slices.ContainsFunc(f.Paths, func(p Path) bool { return p.To == h.ID && p.TunnelSilent })
		commands = append(commands, openSpreadPort(f.Firewall, ip, s.Port, s.Plain))
	}
	if len(barred) == 0 {
		return found
	}
	slices.Sort(barred)
	return append(found, noteUnless(cut, one(fmt.Sprintf("its firewall blocks port %d/udp for %s, and multi-host networks need that port", s.Port, some(barred)),
		joinRules(f.Firewall, commands), adviseOnSpreadPort(f.Firewall, s.Plain)))...)
}

// openSpreadPort opens the port to all, because WireGuard answers only known keys. Plain VXLAN takes any packet,
// so that is opened to one host.
func openSpreadPort(program string, to netip.Addr, port uint16, plain bool) string {
	bits := 0
	if plain {
		bits = to.BitLen()
	}
	return openCommand(program, netip.PrefixFrom(to, bits).Masked(), PortRange{port, port, "udp"})
}

func joinRules(program string, commands []string) string {
	slices.Sort(commands)
	if commands = slices.Compact(commands); program == "firewalld" {
		commands = append(commands, "firewall-cmd --reload")
	}
	return strings.Join(commands, " && ")
}

func adviseOnSpreadPort(program string, plain bool) string {
	advice := "the port answers only the cluster's hosts, which it knows by their keys, and only while a multi-host network is in use"
	if plain {
		advice = "encryption is off, so let only the cluster's hosts in"
	}
	if program == "" {
		advice += "; save the rule for the next boot"
	}
	return advice
}

// tunnels returns the routes whose tunnels have no known cause to fail: the agents reach each other, and neither
// host complains of its own part.
func (c *Cluster) tunnels() []route {
	explains := func(h *Host) bool {
		return h.Report == nil || slices.ContainsFunc(h.Complaints, func(x complaint) bool { return x.Check == checkSpreadHost || x.Check == checkSpreadPort })
	}
	return slices.DeleteFunc(c.routes(), func(r route) bool { return !r.TCP || !r.UDP || explains(r.from) || explains(r.to) })
}

func silentTunnels(c *Cluster) (found []complaint) {
	for h, others := range blame(c.tunnels(), func(r route) bool { return r.TunnelSilent }) {
		found = append(found, complaint{
			Host: h.Name, Problem: fmt.Sprintf("no packet crosses port %d/udp between this host and %s, so their containers do not reach each other", c.SpreadPort, some(others)),
			Advice: "open that port in both directions; check firewalls between the hosts, rules for outgoing packets, and nftables tables",
		})
	}
	return found
}

// spreadPacketSizes complains of the sender of packets that are lost, because a smaller MTU there always helps.
func spreadPacketSizes(c *Cluster) (found []complaint) {
	lost, fits := map[*Host][]string{}, map[*Host]int{}
	for _, r := range c.tunnels() {
		if r.TunnelLoses == 0 {
			continue
		}
		mtu := safeMTU
		if r.to.MTU > 0 && r.to.MTU < r.TunnelLoses {
			mtu = r.to.MTU
		} else if r.TunnelLoses > ethernetMTU {
			mtu = ethernetMTU
		}
		if lost[r.from] = append(lost[r.from], r.to.Name); fits[r.from] == 0 || mtu < fits[r.from] {
			fits[r.from] = mtu
		}
	}
	for h, others := range lost {
		slices.Sort(others)
		found = append(found, complaint{
			Host: h.Name, Problem: "small packets of multi-host networks pass between this host and " + some(others) + ", but full-sized packets do not: connections between containers stall",
			Command: fmt.Sprintf("ip link set %s mtu %d", h.device(), fits[h]), Advice: keepMTU + "; or raise the MTU of the other host, the switch or the tunnel",
		})
	}
	if len(found) > 0 || c.SpreadPort == 0 {
		return found
	}
	return noteUnless(false, smallMTUs(c))
}

// smallMTUs finds the hosts that [packetSizes] leaves alone: TCP adapts to their MTU, and a tunnel does not.
func smallMTUs(c *Cluster) (found []complaint) {
	for _, hosts := range c.bySubnet() {
		usual, _ := commonest(hosts, func(h *Host) int { return h.MTU })
		largest := slices.MaxFunc(hosts, func(a, b *Host) int { return a.MTU - b.MTU })
		for _, h := range hosts {
			if h.MTU < max(usual, min(largest.MTU, ethernetMTU)) {
				found = append(found, complaint{
					Host: h.Name, Problem: fmt.Sprintf("the MTU of %s is %d, and %d on %s in the same network: full-sized packets of multi-host networks may not reach this host", h.Interface, h.MTU, largest.MTU, largest.Name),
					Advice: "give all hosts of that network the same MTU",
				})
			}
		}
	}
	return found
}

// overlaps finds the routes and the engine's networks that have addresses of a network. A subnet that a user has
// chosen counts only where it has spread, and may be meant to overlap.
func overlaps(f *Facts) (found []complaint) {
	for _, t := range f.Spread.Survey.Taken {
		var names []string
		urgent := false
		for _, n := range f.Spread.Networks {
			i := slices.IndexFunc(n.Subnets, func(s ledger.Subnet) bool { return (s.Chosen || n.Here) && s.Prefix.Overlaps(t.Prefix) })
			if i >= 0 && t.Network != n.Name {
				names, urgent = append(names, fmt.Sprintf("%s (%s)", n.Name, n.Subnets[i].Prefix)), urgent || n.Here && n.Subnets[i].Chosen
			}
		}
		if len(names) == 0 {
			continue
		}
		problem := fmt.Sprintf("its route to %s overlaps with network %s: "+
			"either containers on that network cannot reach part of that route, or this host cannot reach the containers", t.Prefix, some(names))
		if t.Network != "" {
			problem = fmt.Sprintf("its Docker Engine's network %s (%s) overlaps with network %s, which therefore cannot be used on this host", t.Network, t.Prefix, some(names))
		}
		found = append(found, noteUnless(urgent, one(problem, "", "recreate the network without --subnet to get a free subnet; if this recurs, "+anotherPool))...)
	}
	return found
}

func poolFaults(c *Cluster) []complaint {
	p := c.Pool
	var ranges, routes []string
	for _, r := range p.Ranges {
		ranges = append(ranges, r.String())
	}
	for prefix, hosts := range p.Routes {
		routes = append(routes, fmt.Sprintf("%s (%s)", prefix, some(hosts)))
	}
	slices.Sort(routes)
	x := complaint{Host: c.Self.Name, Advice: anotherPool}
	switch {
	case p.UsedUp && len(routes) > 0:
		x.Problem = fmt.Sprintf("new networks are limited to one host: no subnet of %s is free, and hosts have routes to %s", some(ranges), some(routes))
	case p.UsedUp:
		x.Problem = fmt.Sprintf("new networks are limited to one host: other networks use all subnets of %s", some(ranges))
		x.Advice = `remove unused networks (see "ddocker network ls"); or ` + anotherPool
	case len(routes) > 0:
		x.Problem = fmt.Sprintf("new networks get subnets of %s, and your site uses part of that range: "+
			"they avoid the routes to %s, but may clash with addresses behind a default route", some(ranges), some(routes))
	default:
		return nil
	}
	return noteUnless(p.UsedUp && p.Set, []complaint{x})
}
