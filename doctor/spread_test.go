package doctor

import (
	"net/netip"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/network/firewall"
)

func TestOneHostsPartInNetworks(t *testing.T) {
	const closed = ":INPUT DROP [0:0]\n-A INPUT -p udp -m udp --dport 7722 -j ACCEPT\n"
	type change = func(*Facts, *Spread)
	prefix := netip.MustParsePrefix
	behind := func(program, rules string, more change) change {
		return func(f *Facts, s *Spread) {
			f.Firewall, s.Rules = program, firewall.Parse(rules, "")
			if more != nil {
				more(f, s)
			}
		}
	}
	silent := func(f *Facts, s *Spread) { s.Used, f.Paths = true, []Path{{To: "2", TunnelSilent: true}} }
	beside := func(taken ledger.Taken, chosen, here bool) change {
		return func(_ *Facts, s *Spread) {
			s.Survey.Taken = []ledger.Taken{{Prefix: prefix("10.0.0.0/24")}, taken}
			s.Networks = []Network{{"shop", []ledger.Subnet{{Prefix: prefix("172.31.252.0/22"), Chosen: chosen}}, here}}
		}
	}
	vpn := ledger.Taken{Prefix: prefix("172.16.0.0/12")}
	for name, c := range map[string]struct {
		change
		complaints, notes string
	}{
		"healthy":            {func(*Facts, *Spread) {}, "", ""},
		"unable":             {behind("ufw", closed, func(_ *Facts, s *Spread) { s.Survey.Unable = "no VXLAN" }), "", "network-host: the host cannot use *: no VXLAN $"},
		"unable, and needed": {func(_ *Facts, s *Spread) { s.Survey.Unable, s.Used = "no VXLAN", true }, "network-host: *: no VXLAN $", ""},
		"userspace":          {func(_ *Facts, s *Spread) { s.Survey.Userspace, s.Used = true, true }, "", "network-host: its kernel has no WireGuard*"},
		"userspace, plain":   {func(_ *Facts, s *Spread) { s.Survey.Userspace, s.Plain = true, true }, "", ""},
		"a failure":          {func(_ *Facts, s *Spread) { s.Failure = "no\nbridge" }, "network-host: * could not be set up on this host: no bridge $", ""},
		"a misfit":           {func(_ *Facts, s *Spread) { s.Mismatches = []string{"shop"} }, "network-host: its containers on network shop *", ""},
		"filtered bridges":   {behind("ufw", "", func(f *Facts, _ *Spread) { f.FiltersBridges = true }), "", "network-host: * $ ufw route allow *"},
		"Docker's chains":    {behind("ufw", "-A DOCKER-USER -j RETURN", func(f *Facts, _ *Spread) { f.FiltersBridges = true }), "", ""},

		"ufw":               {behind("ufw", closed, nil), "", "network-port: * 7723/udp for h2, h3, * $ ufw allow 7723/udp"},
		"ufw, and no pings": {behind("ufw", closed, silent), "network-port: * $ ufw allow 7723/udp", ""},
		"ufw, one host":     {behind("ufw", closed, func(_ *Facts, s *Spread) { *s = Spread{Rules: s.Rules, Others: s.Others} }), "", ""},
		"ufw, opened":       {behind("ufw", closed+"-A INPUT -s 10.0.0.0/24 -p udp -m udp --dport 7723 -j ACCEPT", silent), "", ""},
		"ufw, plain": {behind("ufw", closed+"-A INPUT -s 10.0.0.2/32 -j ACCEPT", func(_ *Facts, s *Spread) { s.Plain = true }), "",
			"network-port: * for h3, * $ ufw allow from 10.0.0.3/32 to any port 7723 proto udp"},
		"iptables": {behind("", closed, nil), "", "network-port: * $ iptables -I INPUT -p udp --dport 7723 -j ACCEPT"},
		"firewalld": {behind("firewalld", "", func(f *Facts, _ *Spread) { f.ZonePorts = []PortRange{{7723, 7723, "tcp"}} }), "",
			"network-port: * $ firewall-cmd --permanent --add-port=7723/udp && firewall-cmd --reload"},
		"taken":             {func(_ *Facts, s *Spread) { s.PortTaken = true }, "", "network-port: another program uses port 7723/udp*"},
		"taken, and needed": {func(_ *Facts, s *Spread) { s.PortTaken, s.Used = true, true }, "network-port: another program *", ""},

		"a later route":           {beside(vpn, true, false), "", "network-subnets: its route to 172.16.0.0/12 * shop (172.31.252.0/22)*"},
		"a later route, spread":   {beside(vpn, true, true), "network-subnets: its route *", ""},
		"a user's subnet":         {beside(vpn, false, false), "", ""},
		"a user's subnet, spread": {beside(vpn, false, true), "", "network-subnets: its route *"},
		"an engine's network":     {beside(ledger.Taken{Prefix: prefix("172.31.0.0/16"), Network: "old"}, true, false), "", "network-subnets: * network old (172.31.0.0/16) *"},
		"the network itself":      {beside(ledger.Taken{Prefix: prefix("172.31.252.0/22"), Network: "shop"}, false, true), "", ""},
	} {
		f := &Facts{Spread: Spread{Port: 7723, Others: []*Host{
			{ID: "2", Name: "h2", Address: netip.MustParseAddrPort("10.0.0.2:7722")}, {ID: "3", Name: "h3", Address: netip.MustParseAddrPort("10.0.0.3:7722")},
		}}}
		c.change(f, &f.Spread)
		complaints, notes := SplitNotes(JudgeHost(f))
		expect(t, name, complaints, c.complaints)
		expect(t, name+", notes", notes, c.notes)
	}
}

func TestTheNetworksOfHostsCompared(t *testing.T) {
	silence := func(h []*Host) { h[0].Paths[3].TunnelSilent, h[1].Paths[3].TunnelSilent = true, true }
	pool := func(p Pool) func(*Cluster, []*Host) {
		p.Ranges = []netip.Prefix{netip.MustParsePrefix("172.24.0.0/13")}
		return func(c *Cluster, _ []*Host) { c.Pool = p }
	}
	routes := map[netip.Prefix][]string{netip.MustParsePrefix("172.24.0.0/14"): {"h1", "h2"}}
	for name, c := range map[string]struct {
		change            func(*Cluster, []*Host)
		complaints, notes string
	}{
		"healthy": {func(*Cluster, []*Host) {}, "", ""},
		"plain":   {func(c *Cluster, _ []*Host) { c.Plain = true }, "", "h0 network-host: multi-host networks are not encrypted* 7723/udp *"},
		"a host's note": {func(_ *Cluster, h []*Host) {
			h[1].Notes = []complaint{{Host: "h1", Check: checkSpreadHost, Problem: "slow", Advice: "wait", Note: true}}
		}, "", "h1 network-host: slow $"},
		"silent": {func(_ *Cluster, h []*Host) { silence(h) }, "h3 network-port: no packet crosses port 7723/udp between this host and h0, h1, *", ""},
		"silent, with a cause": {func(_ *Cluster, h []*Host) {
			silence(h)
			h[3].Complaints = []complaint{{Host: "h3", Check: checkSpreadPort, Problem: "blocked", Command: "open"}}
		}, "h3 network-port: blocked $ open", ""},
		"silent, restarted since": {func(_ *Cluster, h []*Host) { silence(h); h[3].Uptime = 0 }, "", ""},

		"a black hole":  {func(_ *Cluster, h []*Host) { h[0].Paths[1].TunnelLoses = 1500 }, "h0 network-mtu: * this host and h1, * $ ip link set eth0 mtu 1280", ""},
		"a smaller MTU": {func(_ *Cluster, h []*Host) { h[0].Paths[1].TunnelLoses, h[1].MTU = 1500, 1400 }, "h0 network-mtu: * $ ip link set eth0 mtu 1400", ""},
		"not yet used":  {func(_ *Cluster, h []*Host) { h[1].MTU = 1400 }, "", "h1 network-mtu: the MTU of eth0 is 1400, and 1500 on h0 *"},
		"none spreads":  {func(c *Cluster, h []*Host) { h[1].MTU, c.SpreadPort = 1400, 0 }, "", ""},

		"the default pool is used up": {pool(Pool{UsedUp: true, Routes: routes}), "", "h0 network-subnets: * routes to 172.24.0.0/14 (h1, h2) $"},
		"a chosen pool is used up":    {pool(Pool{UsedUp: true, Set: true}), "h0 network-subnets: * all subnets of 172.24.0.0/13 $", ""},
		"the site uses a part":        {pool(Pool{Set: true, Routes: routes}), "", "h0 network-subnets: * uses part of that range: *"},
	} {
		cluster := healthy()
		cluster.SpreadPort = 7723
		c.change(cluster, cluster.Hosts)
		found := JudgeCluster(cluster)
		expect(t, name, found.Complaints, c.complaints)
		expect(t, name+", notes", found.Notes, c.notes)
	}
}
