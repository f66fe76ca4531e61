package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"ddocker/protocol/advice"
)

const (
	// maxSkew is far below the four minutes at which hosts refuse each other, and far above the error
	// of the measurement.
	maxSkew  = 30 * time.Second
	setClock = "timedatectl set-ntp true"
)

// wrongClock complains unless more hosts agree with this one, itself included, than differ.
func wrongClock(f *Facts) []complaint {
	var off []time.Duration
	agree := 1
	for _, p := range f.Paths {
		if p.Ahead.Abs() > maxSkew {
			off = append(off, p.Ahead)
		} else if p.Timed {
			agree++
		}
	}
	if agree > len(off) {
		return nil
	}
	slices.Sort(off)
	skew, how := off[len(off)/2].Round(time.Second), "ahead of"
	if skew < 0 {
		how = "behind"
	}
	return one(fmt.Sprintf("this machine's clock is %s %s that of other hosts", skew.Abs(), how), setClock,
		`if that is on already, "timedatectl timesync-status" shows whether a time server answers`)
}

func exposedContainers(f *Facts) []complaint {
	if f.Exposure == "" {
		return nil
	}
	return one("the host cannot keep users' containers apart on the default network: "+f.Exposure, "",
		"until that is fixed, it starts no container there beside another user's; networks that users create are not affected")
}

// route is a Path with both its ends.
type route struct {
	Path
	from, to *Host
}

// routes returns the paths to agents that ran when they were tried. The others say nothing about the
// network.
func (c *Cluster) routes() (all []route) {
	byID, heard := map[string]*Host{}, map[string]bool{}
	for _, h := range c.Hosts {
		byID[h.ID] = h
	}
	for _, h := range c.reporting() {
		for _, p := range h.Paths {
			if to := byID[p.To]; to != nil {
				all = append(all, route{p, h, to})
				heard[p.To] = heard[p.To] || p.UDP || p.Timed
			}
		}
	}
	return slices.DeleteFunc(all, func(r route) bool {
		if r.to.Report != nil {
			return r.to.Uptime < r.from.Age
		}
		return !r.to.Alive || !heard[r.To]
	})
}

// blame returns, for each host that is at fault, the sorted names of the other ends. A failed round trip
// does not show its cause, so that is the end with more failures, or both.
func blame(routes []route, fails func(route) bool) map[*Host][]string {
	ends := map[*Host]map[*Host]bool{}
	note := func(a, b *Host) {
		if ends[a] == nil {
			ends[a] = map[*Host]bool{}
		}
		ends[a][b] = true
	}
	for _, r := range routes {
		if fails(r) {
			note(r.from, r.to)
			note(r.to, r.from)
		}
	}
	blamed := map[*Host][]string{}
	for h, others := range ends {
		for other := range others {
			if len(others) >= len(ends[other]) {
				blamed[h] = append(blamed[h], other.Name)
			}
		}
		slices.Sort(blamed[h])
	}
	return blamed
}

func closedPorts(c *Cluster) (found []complaint) {
	routes := c.routes()
	tcp, udp := map[*Host][]string{}, blame(routes, func(r route) bool { return !r.UDP })
	for _, r := range routes {
		if !r.TCP {
			tcp[r.to] = append(tcp[r.to], r.from.Name)
		}
	}
	for _, h := range c.Hosts {
		found = append(found, closedPort(h, "tcp", tcp[h])...)
		found = append(found, closedPort(h, "udp", udp[h])...)
	}
	return found
}

func closedPort(h *Host, proto string, from []string) []complaint {
	if len(from) == 0 {
		return nil
	}
	port := fmt.Sprint(h.Address.Port(), "/", proto)
	c := complaint{
		Host: h.Name, Problem: fmt.Sprintf("its port %s cannot be reached from %s", port, some(from)),
		Advice: "if that does not help, look for a firewall between the hosts",
	}
	switch {
	case h.Report != nil && h.Firewall == "ufw":
		c.Command = "ufw allow " + port
	case h.Report != nil && h.Firewall == "firewalld":
		c.Command = "firewall-cmd --add-port=" + port + " && firewall-cmd --permanent --add-port=" + port
	default:
		c.Command = fmt.Sprintf("iptables -I INPUT -p %s --dport %d -j ACCEPT", proto, h.Address.Port())
		if h.Address.Addr().Is6() {
			c.Command = strings.Replace(c.Command, "ip", "ip6", 1)
		}
		c.Advice = "save the rule for the next boot; " + c.Advice
	}
	return []complaint{c}
}

// The usual MTU, and one that passes nearly every tunnel.
const ethernetMTU, safeMTU = 1500, 1280

const keepMTU = "also put the MTU into the host's network settings"

// device returns the word of a shell for the interface that has the host's address.
func (h *Host) device() string {
	if h.Report != nil && h.MTU > 0 {
		return advice.Shell(h.Interface)
	}
	return fmt.Sprintf(`"$(ip -o addr show to %s | cut -d' ' -f2)"`, h.Address.Addr())
}

// bySubnet groups the hosts whose MTU is known.
func (c *Cluster) bySubnet() map[netip.Prefix][]*Host {
	subnets := map[netip.Prefix][]*Host{}
	for _, h := range c.reporting() {
		if h.MTU > 0 {
			subnets[h.Subnet] = append(subnets[h.Subnet], h)
		}
	}
	return subnets
}

func packetSizes(c *Cluster) (found []complaint) {
	stalls := blame(c.routes(), func(r route) bool { return r.Stalls && r.UDP })
	for _, h := range c.Hosts {
		mtu := safeMTU
		if h.Report != nil && h.MTU > ethernetMTU {
			mtu = ethernetMTU
		}
		if len(stalls[h]) > 0 {
			found = append(found, complaint{
				Host: h.Name, Problem: "small packets pass between this host and " + some(stalls[h]) + ", but large messages do not: its MTU seems too large for the network",
				Command: fmt.Sprintf("ip link set %s mtu %d", h.device(), mtu), Advice: keepMTU + "; or raise the MTU of the switch or tunnel",
			})
		}
	}
	for _, hosts := range c.bySubnet() {
		usual, on := commonest(hosts, func(h *Host) int { return h.MTU })
		for _, h := range hosts {
			// A smaller MTU is left alone: it may be the remedy above.
			if h.MTU > max(usual, ethernetMTU) && len(stalls[h]) == 0 {
				found = append(found, complaint{
					Host: h.Name, Problem: fmt.Sprintf("the MTU of %s is %d, and %d on %s in the same network: large UDP packets are lost", h.Interface, h.MTU, usual, some(on)),
					Command: fmt.Sprintf("ip link set %s mtu %d", advice.Shell(h.Interface), usual), Advice: keepMTU,
				})
			}
		}
	}
	return found
}
