package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"ddocker/network/firewall"
	"ddocker/sched"
)

func TestRelaysAndFirewalls(t *testing.T) {
	const closed = ":INPUT DROP [0:0]\n-A INPUT -p tcp -m tcp --dport 7722 -j ACCEPT\n"
	const opened = closed + "-A INPUT -p tcp -m multiport --dports 25000:25099 -j ACCEPT\n"
	const unjudged = "-A DOCKER-USER -s 10.0.0.0/8 -j RETURN\n-A DOCKER-USER -m set --match-set bad src -j DROP"
	limited := func(f *Facts) {
		f.Relays.Limited, f.Relays.Networks = true, []netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}
	}
	zones := func(open ...PortRange) func(*Facts) {
		return func(f *Facts) { f.ZonePorts = append([]PortRange{}, open...) }
	}
	for name, c := range map[string]struct {
		program, rules string
		change         func(*Facts)
		want           string
	}{
		"no rules": {},
		"ufw":      {"ufw", closed, nil, "relay-ports: * $ ufw allow 25000:25999/tcp && ufw allow 25000:25999/udp"},
		"opened":   {"ufw", opened, nil, ""},
		"other ports": {"ufw", opened, func(f *Facts) {
			f.Relays.Relayed = []sched.Port{{Number: 8080, Proto: "tcp"}, {Number: 25000, Proto: "tcp"}, {Number: 25001, Proto: "udp"}}
		}, "relay-ports: * $ ufw allow 8080/tcp && ufw allow 25000:25999/udp"},
		"open to a network":   {"ufw", closed + "-A INPUT -s 10.0.0.0/24 -j ACCEPT", nil, ""},
		"ufw and the setting": {"ufw", closed, limited, "relay-ports: * $ ufw allow from 10.0.0.0/16 to any port 25000:25999 proto tcp && *"},
		"iptables":            {"", closed, nil, "relay-ports: * $ iptables -I INPUT -p tcp --dport 25000:25999 -j ACCEPT && *"},
		"firewalld":           {"firewalld", "", zones(), "relay-ports: * $ firewall-cmd --permanent --add-port=25000-25999/tcp && * && firewall-cmd --reload"},
		"firewalld opened":    {"firewalld", "", zones(PortRange{25000, 25999, "tcp"}), ""},

		"an ipset":              {"", unjudged, nil, "relay-rules: relays cannot evaluate * -m set --match-set bad src -j DROP $"},
		"an ipset, the way out": {"", unjudged, limited, ""},
		"a host is kept out":    {"", "-A DOCKER-USER ! -s 192.0.2.0/24 -i eth0 -j DROP", nil, "relay-rules: * block h2, * 8080/tcp * $ iptables -I DOCKER-USER -s 10.0.0.2 -j RETURN"},
		"kept out in FORWARD": {"", "-A FORWARD ! -s 192.0.2.0/24 -i eth0 -j DROP\n-A FORWARD -j DOCKER-USER", nil,
			"relay-rules: * block h2, * $ iptables -I FORWARD -s 10.0.0.2 -m conntrack --ctstate DNAT -j ACCEPT"},
		"closed to all":      {"", "-A DOCKER-USER -i eth0 -j DROP", nil, ""},
		"blind":              {"", "", func(f *Facts) { f.Relays.Rules.Blind = "no program" }, "relay-rules: * no program $"},
		"blind, but limited": {"", "", func(f *Facts) { f.Relays.Rules.Blind = "no program"; limited(f) }, ""},
		"nftables":           {"", "", func(f *Facts) { f.ForwardTables = []string{"table inet own"} }, "relay-rules: * table inet own $"},
	} {
		rules := firewall.Parse(c.rules, "")
		rules.Main, rules.Interfaces = "eth0", []firewall.Interface{{Name: "eth0", Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}}}
		rules.Interfaces = append(rules.Interfaces, firewall.Interface{Name: "docker0", Addresses: []netip.Prefix{netip.MustParsePrefix("172.17.0.1/16")}, Docker: true})
		rules.Forwards = []firewall.Forward{{Port: sched.Port{Number: 8080, Proto: "tcp"}, To: netip.MustParseAddrPort("172.17.0.2:80")}}
		f := &Facts{Traits: Traits{Firewall: c.program}, Relays: Relays{
			Rules: rules, Networks: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}, StartPort: 25000,
			Held: []sched.Binding{{Host: 8080, Container: 80, Proto: "tcp"}}, Others: []*Host{{Name: "h2", Address: netip.MustParseAddrPort("10.0.0.2:7722")}},
		}}
		if c.change != nil {
			c.change(f)
		}
		found := JudgeHost(f)
		expect(t, name, found, c.want)
		if name == "ufw" && !strings.Contains(found[0].Advice, "ufw does not protect") {
			t.Errorf("the advice is %q", found[0].Advice)
		}
	}
}
