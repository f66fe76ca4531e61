package probe

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"ddocker/doctor"
)

func (m *Machine) network(context.Context) (func(*doctor.Facts), error) {
	firewall := ""
	if slices.Contains(strings.Fields(text("/etc/ufw/ufw.conf")), "ENABLED=yes") {
		firewall = "ufw"
	} else if exists("/run/firewalld") {
		firewall = "firewalld"
	}
	bridges := firewall == "ufw" && text("/proc/sys/net/bridge/bridge-nf-call-iptables") == "1" &&
		!forwardsBridges(text("/etc/default/ufw"), text("/etc/ufw/user.rules"))
	device, subnet, err := interfaceWith(m.Address)
	return func(f *doctor.Facts) {
		f.Firewall, f.Interface, f.MTU, f.Subnet, f.FiltersBridges = firewall, device.Name, device.MTU, subnet, bridges
	}, err
}

var (
	forwardsAll  = regexp.MustCompile(`(?m)^DEFAULT_FORWARD_POLICY="?ACCEPT`)
	forwardsSome = regexp.MustCompile(`(?m)^-A ufw-user-forward .*(-i br|-s ).* -j ACCEPT`)
)

// forwardsBridges reports whether ufw's settings or rules may let packets pass between containers.
func forwardsBridges(settings, rules string) bool {
	return forwardsAll.MatchString(settings) || forwardsSome.MatchString(rules)
}

// interfaceWith returns zero values if no interface has the address, as behind NAT.
func interfaceWith(ip netip.Addr) (net.Interface, netip.Prefix, error) {
	all, err := net.Interfaces()
	for _, device := range all {
		addresses, _ := device.Addrs() // that of a container may be gone already
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr() == ip {
				return device, p.Masked(), nil
			}
		}
	}
	return net.Interface{}, netip.Prefix{}, err
}
