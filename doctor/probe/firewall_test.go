package probe

import (
	"fmt"
	"testing"
)

const someZones = `docker (active)
  target: ACCEPT
  interfaces: docker0

home
  target: default
  ports: 1/tcp

public (default, active)
  target: default
  services: http
  ports: 7722/tcp 25000-25999/udp
  source-ports: 2/tcp
  rich rules: 
	rule family="ipv4" source address="10.0.0.0/8" port port="8080" protocol="tcp" accept
	rule port port="3" protocol="tcp" drop
`

const someTables = `{"nftables": [{"metainfo": {}},
{"chain": {"family": "ip", "table": "docker-bridges", "name": "f", "hook": "forward", "policy": "drop"}},
{"chain": {"family": "inet", "table": "filter", "name": "forward", "hook": "forward", "policy": "accept"}},
{"chain": {"family": "inet", "table": "own", "name": "f", "hook": "forward", "policy": "accept"}},
{"rule": {"family": "inet", "table": "own", "chain": "f", "expr": [{"drop": null}]}}]}`

func TestWhatOtherFirewallsSay(t *testing.T) {
	open := parseZones(someZones, "", func(string) string { return `<service><port protocol="tcp" port="80"/></service>` })
	if got := fmt.Sprint(open); got != "[{80 80 tcp} {7722 7722 tcp} {25000 25999 udp} {8080 8080 tcp}]" {
		t.Errorf("firewalld opens %s", got)
	}
	if got := fmt.Sprint(parseForwardTables(someTables)); got != "[table inet own]" {
		t.Errorf("nftables filters in %s", got)
	}
}

func FuzzOtherFirewalls(f *testing.F) {
	f.Add(someZones)
	f.Add(someTables)
	f.Fuzz(func(t *testing.T, text string) {
		parseForwardTables(text)
		for _, r := range parseZones(text, "", func(string) string { return text }) {
			if r.First > r.Last {
				t.Errorf("the range %v", r)
			}
		}
	})
}

func TestTheDefaultZoneCountsAlthoughTheListDoesNotMarkIt(t *testing.T) {
	const zones = "home\n  ports: 1/tcp\n\npublic\n  ports: 2/tcp\n"
	for settings, want := range map[string]uint16{"# DefaultZone=public\nDefaultZone=home\n": 1, "": 2} {
		if open := parseZones(zones, findDefaultZone(settings), nil); len(open) != 1 || open[0].First != want {
			t.Errorf("with %q, open are %v", settings, open)
		}
	}
}
