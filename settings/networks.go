package settings

import (
	"cmp"
	"net/netip"
	"strings"
)

// DefaultNetworkPort is the UDP port of networks that spread if the file does not set network_port.
const DefaultNetworkPort = 7723

// smallestPool is the prefix length of the smallest network_pool: it holds one network of the usual size.
const smallestPool = 22

// MeshPort returns the UDP port on which hosts carry the packets of networks that spread.
func (s Settings) MeshPort() uint16 { return cmp.Or(s.NetworkPort, DefaultNetworkPort) }

func (r *reader) pool(c cursor) netip.Prefix {
	mistakes := r.mistakes
	pool, err := netip.ParsePrefix(r.network(c))
	if err != nil || r.mistakes > mistakes {
		return netip.Prefix{}
	}
	first := pool.Addr()
	if !first.Is4() || pool.Bits() < 8 || pool.Bits() > smallestPool || !first.IsGlobalUnicast() {
		c.fail(`must be a network of IPv4 from /8 to /%d, such as "10.200.0.0/14"`, smallestPool)
	}
	return pool
}

func (r *reader) networkPort(c cursor) uint16 {
	if port := c.whole(1, 65535); port != DefaultNetworkPort {
		return uint16(port)
	}
	return 0 // equal settings have equal JSON
}

func (r *reader) plain(c cursor) bool {
	mistakes, word := r.mistakes, strings.ToLower(c.string())
	if word != "on" && word != "off" && r.mistakes == mistakes {
		c.fail(`must be "on" or "off"`)
	}
	return word == "off"
}
