package mesh

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

func twoPeers() Plan {
	return Plan{
		Port: 7723, Address: netip.MustParseAddr("192.0.2.1"),
		Peers: []Peer{
			{"b", "h2", netip.MustParseAddr("192.0.2.2"), wgtypes.Key{2}.String()},
			{"c", "h3", netip.MustParseAddr("::ffff:192.0.2.3"), wgtypes.Key{3}.String()},
		},
		Networks: []Network{{"one", 1, "br1", []string{"b", "c"}}, {"two", 2, "br2", []string{"c"}}},
	}
}

func TestWhatIsWrongInAPlanIsLeftOut(t *testing.T) {
	for _, c := range []struct {
		change        func(*Plan)
		remotes, says string
	}{
		{func(p *Plan) {}, "2 1", "<nil>"},
		{func(p *Plan) { p.Port = 0 }, "", "no UDP port"},
		{func(p *Plan) { p.Address = netip.MustParseAddr("127.0.0.1") }, "", "cannot use the address 127.0.0.1"},
		{func(p *Plan) { p.Peers[1].Key = "" }, "1 0", "host h3: it has no valid"},
		{func(p *Plan) { p.Peers[1].Key, p.Plain = "", true }, "2 1", "<nil>"},
		{func(p *Plan) { p.Peers[1].Key = p.Peers[0].Key }, "1 0", "key of h2"},
		{func(p *Plan) { p.Peers[1].Address = p.Address }, "1 0", "address of this host"},
		{func(p *Plan) { p.Peers[0].Address = netip.MustParseAddr("2001:db8::2") }, "1 1", "all IPv6"},
		{func(p *Plan) { p.Peers = p.Peers[1:] }, "1 1", "network one: the address of node b"},
		{func(p *Plan) { p.Networks[0].VNI = 0 }, "1", "network one: VXLAN ID 0"},
		{func(p *Plan) { p.Networks[0].VNI = 1 << 24 }, "1", "is not between"},
		{func(p *Plan) { p.Networks[1].VNI = 1 }, "2", "network two: another network"},
		{func(p *Plan) { p.Networks[1].Bridge = "br1" }, "2", "network two: another network"},
	} {
		p := twoPeers()
		c.change(&p)
		l, err := layOut(p)
		var remotes []string
		if l != nil {
			for _, s := range l.segments {
				remotes = append(remotes, fmt.Sprint(len(s.remotes)))
			}
		}
		if strings.Join(remotes, " ") != c.remotes || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("want %q and %q, got %v and %v", c.remotes, c.says, remotes, err)
		}
	}
}

func TestHeadersAreTakenFromTheLinksMTU(t *testing.T) {
	for _, c := range []struct {
		plain   bool
		address string
		want    MTUs
	}{
		{false, "192.0.2.1", MTUs{1500, 1440, 1390}},
		{false, "192.0.2.1", MTUs{9000, 8940, 8890}},
		{true, "192.0.2.1", MTUs{1500, 1450, 1450}},
		{false, "2001:db8::1", MTUs{1500, 1420, 1370}},
		{true, "2001:db8::1", MTUs{1280, 1280, 1210}},
		{true, "2001:db8::1", MTUs{1500, 1430, 1430}},
	} {
		l := layout{plain: c.plain, address: netip.MustParseAddr(c.address)}
		if got := l.fitMTUs(c.want.Link); got != c.want {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestOnlyWhatDiffersIsConfigured(t *testing.T) {
	l, _ := layOut(twoPeers())
	key := wgtypes.Key{1}
	for _, c := range []struct {
		change    func(*wgtypes.Device)
		want      string
		concerned int
	}{
		{func(d *wgtypes.Device) {}, "", 0},
		{func(d *wgtypes.Device) { *d = wgtypes.Device{} }, "key port 2+address 3+address ", 2},
		{func(d *wgtypes.Device) { d.ListenPort++ }, "port ", 2},
		{func(d *wgtypes.Device) { d.Peers[0].Endpoint.IP = net.IPv4(192, 0, 2, 9) }, "2 ", 0},
		{func(d *wgtypes.Device) { d.Peers[1].AllowedIPs = nil }, "3+address ", 1},
		{func(d *wgtypes.Device) { d.Peers[1].PublicKey[0] = 4 }, "3+address 4-gone ", 1},
	} {
		have := &wgtypes.Device{PublicKey: key.PublicKey(), ListenPort: 7723}
		for _, n := range []byte{2, 3} {
			ip := net.IPv4(192, 0, 2, n)
			have.Peers = append(have.Peers, wgtypes.Peer{
				PublicKey: wgtypes.Key{n}, Endpoint: &net.UDPAddr{IP: ip, Port: 7723}, AllowedIPs: []net.IPNet{{IP: ip, Mask: net.CIDRMask(32, 32)}},
			})
		}
		c.change(have)
		config, concerned := l.compare(have, key)
		got := ""
		add := func(when bool, word string) {
			if when {
				got += word
			}
		}
		add(config.PrivateKey != nil, "key ")
		add(config.ListenPort != nil, "port ")
		for _, p := range config.Peers {
			got += fmt.Sprint(p.PublicKey[0])
			add(p.ReplaceAllowedIPs, "+address")
			add(p.Remove, "-gone")
			got += " "
		}
		if got != c.want || len(concerned) != c.concerned {
			t.Errorf("want %q for %d, got %q for %d", c.want, c.concerned, got, len(concerned))
		}
	}
}

func TestAnUnableHostNamesTheRemedy(t *testing.T) {
	missing := errors.New("missing")
	for remedy, c := range map[string]trial{
		"CAP_SYS_ADMIN":  {namespace: unix.EPERM},
		"CAP_NET_ADMIN":  {vxlan: unix.EPERM},
		"modprobe vxlan": {vxlan: missing},
		"modprobe tun":   {wireGuard: missing, tun: missing},
	} {
		if got := c.judge(); !strings.Contains(got, remedy) {
			t.Errorf("%+v: %q", c, got)
		}
	}
	if got := (trial{wireGuard: missing}).judge(); got != "" {
		t.Error(got)
	}
}
