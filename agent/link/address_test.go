package link

import (
	"log/slog"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

// interfaceTree creates the kernel's directory of network interfaces for a server with Docker, a
// VLAN, and virtual machines that share its network card.
func interfaceTree(t *testing.T) string {
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		"eth0/device/vendor": {Data: []byte("0x8086\n")}, "eth1/device/vendor": {Data: []byte("0x8086\n")},
		"eth1.7/lower_eth1/ifindex": {Data: []byte("3\n")}, "br0/bridge/bridge_id": {Data: []byte("")}, "br0/lower_eth0/ifindex": {Data: []byte("2\n")},
		"docker0/bridge/bridge_id": {Data: []byte("")}, "docker0/lower_veth1/ifindex": {Data: []byte("9\n")}, "veth1/ifindex": {Data: []byte("9\n")},
		"virbr0/bridge/bridge_id": {Data: []byte("")}, "tun0/tun_flags": {Data: []byte("0x1001\n")}, "veth2/ifindex": {Data: []byte("12\n")},
	}); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestAgentAdvertisesAnAddressThatOthersReach(t *testing.T) {
	sys := interfaceTree(t)
	for _, c := range []struct {
		name   string
		list   []hostAddress
		routes map[string]string // source addresses by destination
		want   string            // an address, part of the error, or "" if there is no address yet
	}{
		{"Docker's bridge comes first", addressesOf("docker0 172.17.0.1", "virbr0 192.168.122.1", "eth0 10.5.5.7"), nil, "10.5.5.7"},
		{"the default route decides", addressesOf("eth0 10.5.5.7", "eth1 10.6.6.7"), map[string]string{"192.0.2.1:9": "10.6.6.7"}, "10.6.6.7"},
		{"a bridge of the network card", addressesOf("docker0 172.17.0.1", "br0 10.5.5.7"), nil, "10.5.5.7"},
		{"a VLAN, and a tunnel", addressesOf("tun0 10.8.0.2", "eth1.7 10.5.5.7"), nil, "10.5.5.7"},
		{"a machine that is a container", addressesOf("docker0 172.17.0.1", "veth2 10.5.5.7"), nil, "10.5.5.7"},
		{"two addresses of one card", addressesOf("eth0 10.5.5.7", "eth0 10.5.5.100"), nil, "10.5.5.7"},
		{"a peer on one of two networks", addressesOf("eth0 10.5.5.7", "eth1 10.6.6.7"), map[string]string{"gpu1:7722": "10.6.6.7"}, "10.6.6.7"},
		{"a route to a peer through Docker's bridge", addressesOf("docker0 172.17.0.1", "eth0 10.5.5.7"), map[string]string{"gpu1:7722": "172.17.0.1"}, "10.5.5.7"},
		{"two networks", addressesOf("eth0 10.5.5.7", "eth1 10.6.6.7"), nil, "set --advertise to the one that other hosts can reach: 10.5.5.7 (eth0), 10.6.6.7 (eth1)"},
		{"a bridge that leads to no device, by the default route", addressesOf("virbr0 10.5.5.7"), map[string]string{"192.0.2.1:9": "10.5.5.7"}, "10.5.5.7"},
		{"only Docker's bridge", addressesOf("docker0 172.17.0.1"), nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := addressFinder{sys: sys, list: always(c.list), route: routesOf(c.routes)}
			ip, err := f.choose([]string{"gpu1:7722"}, false)
			switch {
			case err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)):
				t.Errorf("refused: %v, want %q", err, c.want)
			case err == nil && ip != address(c.want):
				t.Errorf("took %s, want %q", ip, c.want)
			}
		})
	}
}

func TestAMemberOnTwoNetworksStartsAsBefore(t *testing.T) {
	f := addressFinder{interfaceTree(t), always(addressesOf("docker0 172.17.0.1", "eth0 10.5.5.7", "eth1 10.6.6.7")), routesOf(nil), slog.New(slog.DiscardHandler)}
	if ip, err := f.choose(nil, true); err != nil || ip != address("10.5.5.7") {
		t.Errorf("took %s, %v", ip, err)
	}
}

func TestAgentWaitsForAnAddressThatComesLate(t *testing.T) {
	sys := interfaceTree(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		late := func(after time.Duration) *addressFinder {
			return &addressFinder{sys, func() ([]hostAddress, error) {
				if time.Since(began) < after {
					return addressesOf("docker0 172.17.0.1"), nil
				}
				return addressesOf("docker0 172.17.0.1", "eth0 10.5.5.7"), nil
			}, routesOf(nil), slog.New(slog.DiscardHandler)}
		}
		if got, err := late(20*time.Second).ownAddress(t.Context(), nil, false); got != "10.5.5.7" {
			t.Errorf("took %q, %v", got, err)
		}
		if got, err := late(time.Hour).ownAddress(t.Context(), nil, false); err == nil || !strings.Contains(err.Error(), "--advertise") {
			t.Errorf("took %q, %v, though there is no address", got, err)
		}
	})
}

func TestAgentStartsAgainAtANewAddress(t *testing.T) {
	sys := interfaceTree(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var log strings.Builder
		f := addressFinder{sys, func() ([]hostAddress, error) {
			switch minutes := time.Since(began).Minutes(); {
			case minutes < 10:
				return addressesOf("eth0 10.5.5.7"), nil
			case minutes < 20: // the cable is out
				return addressesOf("docker0 172.17.0.1", "tun0 10.8.0.2"), nil
			case minutes < 30:
				return addressesOf("eth0 10.5.5.7", "eth1 10.6.6.7"), nil
			}
			return addressesOf("eth0 10.5.5.8"), nil
		}, func(string) netip.Addr {
			switch minutes := time.Since(began).Minutes(); {
			case minutes > 30:
				return address("10.5.5.8")
			case minutes > 25:
				return address("10.6.6.7")
			}
			return netip.Addr{}
		}, slog.New(slog.NewTextHandler(&log, nil))}
		err := f.Watch(t.Context(), address("10.5.5.7"), func() []string { return nil })
		if at := time.Since(began).Minutes(); err == nil || at < 30 || at > 32 {
			t.Errorf("after %.0f minutes: %v", at, err)
		}
		if n := strings.Count(log.String(), "now=10.6.6.7"); n != 1 {
			t.Errorf("%d warnings of another default route:\n%s", n, &log)
		}
	})
}

// addressesOf parses words of the form "INTERFACE ADDRESS".
func addressesOf(words ...string) (list []hostAddress) {
	for _, w := range words {
		at, ip, _ := strings.Cut(w, " ")
		list = append(list, hostAddress{address(ip), at})
	}
	return list
}

func always(list []hostAddress) func() ([]hostAddress, error) {
	return func() ([]hostAddress, error) { return append([]hostAddress(nil), list...), nil }
}

func routesOf(sources map[string]string) func(string) netip.Addr {
	return func(to string) netip.Addr { return address(sources[to]) }
}

// address parses an IP address. It returns the zero Addr for an empty text.
func address(text string) netip.Addr {
	ip, _ := netip.ParseAddr(text)
	return ip
}
