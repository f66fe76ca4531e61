//go:build doctor

package doctor

import "fmt"

// notes waits until doctor, with no complaint, has this note.
func (w ward) notes(pattern string) {
	w.Helper()
	w.until(1, fmt.Sprintf(`out=$(ddocker doctor --notes --format '{{.Host}} {{.Check}} {{.Problem}}'); echo "$out"; grep -E %q <<<"$out"`, pattern))
}

func networks(w ward) {
	const (
		// stateful drops the port as ufw does.
		stateful = "iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables -A INPUT -p udp --dport 7723 -j DROP"
		ping     = "ddocker exec on-h2 busybox ping -c 1 -W 2 on-h3"
	)
	setEncryption := func(word string) {
		w.sh(1, `ddocker config show | sed '/network_encryption/d; 1s/{/{"network_encryption": "`+word+`",/' | ddocker config apply --yes -`)
	}
	w.sh(2, stateful)
	w.sh(3, stateful)
	w.notes("^h3 network-port its firewall blocks port 7723/udp for h1, h2, h4")

	w.sh(1, "ddocker network create shop; for h in h2 h3; do ddocker run -d --name on-$h --network shop --label ddocker.node=$h busybox sleep 1d; done")
	w.sh(1, ping) // WireGuard's packets are answers to each other
	w.healthy()
	w.sh(2, "iptables -F INPUT")
	w.sh(3, "iptables -F INPUT; iptables -A INPUT -p udp --dport 7723 -j DROP")
	w.cure("h3 network-port its firewall blocks port 7723/udp")
	w.sh(3, "iptables -F INPUT; iptables -A OUTPUT -p udp --dport 7723 -j DROP")
	w.complains("h2 network-port no packet crosses port 7723/udp between this host and h3", "h3 network-port no packet")
	w.sh(2, "ip link set eth0 gso_max_segs 1") // packets as on a cable
	w.sh(3, "iptables -F OUTPUT; ip link set eth0 mtu 1400")
	w.cure("h2 network-mtu small packets .* between this host and h3")
	w.notes("^h2 network-mtu the MTU of eth0 is 1400")
	for _, host := range []int{2, 3} {
		w.sh(host, "ip link set eth0 mtu 1500")
	}

	w.sh(3, "ip route add 172.16.0.0/12 dev eth0")
	w.complains("h3 network-subnets its route to 172.16.0.0/12 overlaps with network shop")
	w.sh(3, "ip route del 172.16.0.0/12")

	setEncryption("off")
	w.notes("^h1 network-host multi-host networks are not encrypted")
	w.sh(3, stateful)
	w.cure("h3 network-port its firewall blocks port 7723/udp")
	w.sh(1, ping)

	const remains = "ip -o link | grep ddocker- || ss -Huan 'sport = :7723' | grep . || grep tunnel.netns /proc/mounts"
	w.lab.Host(3).StopAgent(w)
	w.sh(3, remains+"; ddocker dismantle --socket $H/ddocker.sock; ! { "+remains+"; }")
	w.sh(3, "iptables -F INPUT; setsid python3 -c 'import socket, time; s = socket.socket(type=socket.SOCK_DGRAM); s.bind((\"\", 7723)); time.sleep(600)' &>/dev/null & "+
		"echo $! >/run/taker.pid; until ss -Huan 'sport = :7723' | grep .; do sleep 0.1; done")
	w.lab.Host(3).StartAgent(w)
	w.played("h3 network-port another program uses port 7723/udp", "", func() { w.sh(3, "kill $(cat /run/taker.pid)") })
	w.sh(1, ping)

	setEncryption("on")
	w.sh(1, "ddocker rm -f on-h2 on-h3; ddocker network rm shop")
}
