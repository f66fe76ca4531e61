package request

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// spreadOptions are the options of a bridge that mean the same on several hosts.
var spreadOptions = []string{
	"com.docker.network.bridge.enable_icc", "com.docker.network.bridge.enable_ip_masquerade", "com.docker.network.bridge.host_binding_ipv4",
	"com.docker.network.container_iface_prefix", "com.docker.network.driver.mtu",
}

// networkRequest has the fields of a network's description that decide whether it can spread.
type networkRequest struct {
	Driver, Scope          string
	EnableIPv4             *bool
	EnableIPv6, ConfigOnly bool
	ConfigFrom             struct{ Network string }
	Labels, Options        map[string]string
	IPAM                   struct {
		Driver  string
		Options map[string]string
		Config  []struct {
			Subnet, IPRange, Gateway string
			AuxiliaryAddresses       map[string]string
		}
	}
}

// Subnets returns the subnets with which a new network can spread, or why it stays on one host. What the
// engine will refuse stays on one host, too.
func Subnets(description []byte) ([]ledger.Subnet, ledger.Confinement, error) {
	var w networkRequest
	if err := json.Unmarshal(description, &w); err != nil {
		return nil, ledger.ConfinedDriver, nil
	}
	if word, set := w.Labels[protocol.LabelSpread]; set {
		spread, err := strconv.ParseBool(strings.ToLower(word))
		if err != nil {
			return nil, "", fmt.Errorf("invalid label %s=%q: it must be true or false", protocol.LabelSpread, word)
		}
		if !spread {
			return nil, ledger.ConfinedLabel, nil
		}
	}
	if !w.isPlainBridge() {
		return nil, ledger.ConfinedDriver, nil
	}
	subnets, usable := w.givenSubnets()
	has := func(v4 bool) bool {
		return slices.ContainsFunc(subnets, func(s ledger.Subnet) bool { return s.Prefix.Addr().Is4() == v4 })
	}
	v4 := w.EnableIPv4 == nil || *w.EnableIPv4
	if has(true) && !v4 || has(false) && !w.EnableIPv6 {
		usable = false
	}
	if v4 && !has(true) {
		subnets = slices.Insert(subnets, 0, ledger.AnySubnet(ledger.SubnetBits))
	}
	if w.EnableIPv6 && !has(false) {
		private := [16]byte{0xfd} // RFC 4193
		rand.Read(private[1:8])
		subnets = append(subnets, ledger.Subnet{Prefix: netip.PrefixFrom(netip.AddrFrom16(private), 64), Chosen: true})
	}
	if !usable || !(&ledger.Span{Subnets: subnets}).IsValid() {
		return nil, ledger.ConfinedAddresses, nil
	}
	return subnets, "", nil
}

func (w *networkRequest) isPlainBridge() bool {
	for option := range w.Options {
		if !slices.Contains(spreadOptions, option) {
			return false
		}
	}
	return (w.Driver == "" || w.Driver == "bridge") && (w.Scope == "" || w.Scope == "local") && !w.ConfigOnly && w.ConfigFrom.Network == "" &&
		(w.IPAM.Driver == "" || w.IPAM.Driver == "default") && len(w.IPAM.Options) == 0
}

// givenSubnets returns the user's subnets, and whether the cluster may give out all their addresses.
func (w *networkRequest) givenSubnets() (subnets []ledger.Subnet, usable bool) {
	for _, c := range w.IPAM.Config {
		prefix, err := netip.ParsePrefix(c.Subnet)
		gateway, fault := netip.ParseAddr(c.Gateway)
		if err != nil || prefix.Addr().IsUnspecified() || fault != nil && c.Gateway != "" || c.IPRange != "" || len(c.AuxiliaryAddresses) > 0 {
			return nil, false
		}
		subnets = append(subnets, ledger.Subnet{Prefix: prefix, Gateway: gateway})
	}
	return subnets, true
}

// Limits of the names that every node keeps of a container on one network. The second is that of DNS.
const (
	maxAliases  = 256
	maxDNSBytes = 253
)

// Endpoint returns the addresses and names that a container asks for on a network. Settings are those of Docker's
// endpoint, and may be empty.
func Endpoint(network string, settings json.RawMessage, hostname string) (ledger.Endpoint, error) {
	var asked struct {
		Aliases, Links []string
		IPAMConfig     struct{ IPv4Address, IPv6Address string }
	}
	json.Unmarshal(settings, &asked) // the body was read strictly before
	if n := len(asked.Aliases) + len(asked.Links); n > maxAliases {
		return ledger.Endpoint{}, fmt.Errorf("a container can have %d aliases and links on network %s, not %d", maxAliases, network, n)
	}
	e := ledger.Endpoint{Network: network}
	for _, name := range append(asked.Aliases, hostname) {
		if name != "" && len(name) <= maxDNSBytes && !slices.Contains(e.Aliases, name) {
			e.Aliases = append(e.Aliases, name)
		}
	}
	for _, link := range asked.Links {
		name, alias, _ := strings.Cut(strings.ToLower(link), ":")
		name, alias = strings.TrimPrefix(name, "/"), alias[strings.LastIndex(alias, "/")+1:] // engines report the alias as a path
		if alias == "" || alias == name || max(len(name), len(alias)) > maxDNSBytes {
			continue
		}
		if e.Links == nil {
			e.Links = map[string]string{}
		}
		e.Links[alias] = name
	}
	for _, text := range []string{asked.IPAMConfig.IPv4Address, asked.IPAMConfig.IPv6Address} {
		a, err := netip.ParseAddr(text)
		if err != nil && text != "" {
			return e, fmt.Errorf("invalid address %q on network %s", text, network)
		}
		if err == nil {
			e.Asked = append(e.Asked, a.Unmap())
		}
	}
	return e, nil
}
