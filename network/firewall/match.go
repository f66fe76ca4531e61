package firewall

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// truth says whether a condition holds. Min is "and", max is "or".
type truth int8

const (
	no truth = iota
	maybe
	yes
)

func (t truth) not() truth { return yes - t }

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

// end is one end of a connection. Zero fields are unknown.
type end struct {
	net  netip.Prefix // its address is one of these
	port uint16
}

// The packets of a connection that are judged.
type phase int

const (
	opening  phase = iota // the client's first
	replying              // the first of the other end
	goingOn               // the client's later ones
)

// packet is what a rule sees. Empty names of interfaces are unknown.
type packet struct {
	proto             string
	phase             phase
	client, published end
	server            end    // published, after Docker's translation
	outer, inner      string // the interfaces towards the client and the server
	local             bool   // the server is a process of the host, and nothing is translated
}

// directed returns the two values in the direction of the packet.
func directed[T any](p *packet, client, server T) (from, to T) {
	if p.phase == replying {
		return server, client
	}
	return client, server
}

func (p *packet) source() end      { from, _ := directed(p, p.client, p.server); return from }
func (p *packet) destination() end { _, to := directed(p, p.client, p.server); return to }

func (p *packet) states() []string {
	states := []string{"NEW"}
	if p.phase != opening {
		states[0] = "ESTABLISHED"
	}
	if !p.local {
		states = append(states, "DNAT")
	}
	return states
}

type condition func(*packet) truth

func isKnownMatch(name string) bool {
	return slices.Contains([]string{"tcp", "udp", "multiport", "iprange", "conntrack", "state", "addrtype", "comment", "physdev"}, name)
}

// parseCondition returns the condition of an option, and how many of the words after it are its values.
// The condition is nil if the option is not understood.
func parseCondition(option string, words []string) (_ condition, used int) {
	switch {
	case option == "-f", option == "--physdev-is-bridged":
		return func(*packet) truth { return no }, 0
	case option == "--tcp-flags" && len(words) >= 2:
		return matchFlags(strings.Split(words[0], ","), strings.Split(words[1], ",")), 2
	case len(words) > 0:
		if c := matchValue(option, words[0]); c != nil {
			return c, 1
		}
	}
	return nil, 0
}

func matchValue(option, value string) condition {
	client := func(p *packet) end { return p.client }
	published := func(p *packet) end { return p.published }
	server := func(p *packet) end { return p.server }
	switch option {
	case "--comment":
		return func(*packet) truth { return yes }
	case "-s", "--src-range":
		return matchAddress(value, (*packet).source)
	case "-d", "--dst-range":
		return matchAddress(value, (*packet).destination)
	case "--ctorigsrc", "--ctrepldst":
		return matchAddress(value, client)
	case "--ctorigdst":
		return matchAddress(value, published)
	case "--ctreplsrc":
		return matchAddress(value, server)
	case "--sport", "--sports":
		return matchPorts(value, (*packet).source)
	case "--dport", "--dports":
		return matchPorts(value, (*packet).destination)
	case "--ports":
		return matchPorts(value, client, server)
	case "--ctorigsrcport", "--ctrepldstport":
		return matchPorts(value, client)
	case "--ctorigdstport":
		return matchPorts(value, published)
	case "--ctreplsrcport":
		return matchPorts(value, server)
	case "-i":
		return func(p *packet) truth { in, _ := directed(p, p.outer, p.inner); return matchInterface(value, in) }
	case "-o":
		return func(p *packet) truth { _, out := directed(p, p.outer, p.inner); return matchInterface(value, out) }
	case "-p", "--ctproto":
		name := cmp.Or(map[string]string{"6": "tcp", "17": "udp", "0": "all"}[value], value)
		return func(p *packet) truth { return truthOf(name == p.proto || name == "all") }
	case "--ctstate", "--state":
		states := strings.Split(value, ",")
		return func(p *packet) truth {
			return truthOf(slices.ContainsFunc(p.states(), func(s string) bool { return slices.Contains(states, s) }))
		}
	case "--ctdir":
		return func(p *packet) truth { return truthOf((value == "REPLY") == (p.phase == replying)) }
	case "--src-type", "--dst-type":
		types := strings.Split(value, ",")
		return func(p *packet) truth {
			if p.local && option == "--dst-type" {
				return truthOf(slices.Contains(types, "LOCAL"))
			}
			return truthOf(slices.Contains(types, "UNICAST"))
		}
	}
	return nil
}

func matchInterface(pattern, name string) truth {
	if name == "" {
		return maybe
	}
	prefix, wild := strings.CutSuffix(pattern, "+")
	return truthOf(name == pattern || wild && strings.HasPrefix(name, prefix))
}

func matchFlags(mask, set []string) condition {
	return func(p *packet) truth {
		has := map[string]bool{"SYN": p.phase != goingOn, "ACK": p.phase != opening}
		return truthOf(!slices.ContainsFunc(mask, func(flag string) bool { return has[flag] != slices.Contains(set, flag) }))
	}
}

// matchAddress reads an address, a network, or a range such as 10.0.0.1-10.0.0.9.
func matchAddress(value string, of func(*packet) end) condition {
	var low, high netip.Addr
	if network, err := netip.ParsePrefix(value); err == nil {
		low, high = bounds(network)
	} else {
		first, last, _ := strings.Cut(value, "-")
		low, _ = netip.ParseAddr(first)
		high, _ = netip.ParseAddr(cmp.Or(last, first))
	}
	if !low.IsValid() || !high.IsValid() {
		return nil
	}
	return func(p *packet) truth {
		network := of(p).net
		if !network.IsValid() {
			return maybe
		}
		switch first, last := bounds(network); {
		case last.Less(low) || high.Less(first):
			return no
		case first.Less(low) || high.Less(last):
			return maybe
		}
		return yes
	}
}

// bounds returns the first and the last address of a network.
func bounds(network netip.Prefix) (first, last netip.Addr) {
	if first = network.Masked().Addr(); network.IsSingleIP() {
		return first, first
	}
	bytes := first.AsSlice()
	for bit := network.Bits(); bit < first.BitLen(); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ = netip.AddrFromSlice(bytes)
	return first, last
}

// matchPorts reads a list such as 80,8000:8999. The condition holds if any of the ends has such a port.
func matchPorts(value string, ends ...func(*packet) end) condition {
	var ranges [][2]uint16
	for item := range strings.SplitSeq(value, ",") {
		first, last, _ := strings.Cut(item, ":")
		low, err := strconv.ParseUint(first, 10, 16)
		high, fault := strconv.ParseUint(cmp.Or(last, first), 10, 16)
		if err != nil || fault != nil {
			return nil
		}
		ranges = append(ranges, [2]uint16{uint16(low), uint16(high)})
	}
	return func(p *packet) (t truth) {
		for _, of := range ends {
			if port := of(p).port; port == 0 {
				t = maybe
			} else if slices.ContainsFunc(ranges, func(r [2]uint16) bool { return r[0] <= port && port <= r[1] }) {
				return yes
			}
		}
		return t
	}
}
