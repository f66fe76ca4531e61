//go:build vm

package vm

import "fmt"

const (
	// notes is doctor with its notes.
	notes = "ddocker doctor --notes --format '{{.Host}} {{.Check}} {{.Problem}} $ {{.Command}}' || true"
	// listRemains prints the devices, mounts and sockets of networks that spread, and how many descriptors systemd stores.
	listRemains = `ip -o link | grep ddocker- || true; grep tunnel.netns /proc/mounts || true; ls /run/ddocker/*.netns 2>/dev/null || true
		ss -Huan 'sport = :7723'; systemctl show -p NFileDescriptorStore --value ddocker`
	nothing = `\A0\z`
	// patient lets a look-up wait for an agent, which takes long to start under emulation.
	patient = "--dns-option timeout:30 --dns-option attempts:5"
)

// useNetwork is [site.useCluster] with alice's network shop.
func (s site) useNetwork() {
	s.Helper()
	s.Cleanup(func() { s.laptop("boss").until("! ddocker network inspect shop >/dev/null || ddocker network rm shop") })
	s.useCluster()
	s.laptop("alice").must("ddocker network create shop")
}

// spreadNetwork opens the port, and starts on-g1 and on-g2 on the network shop.
func (s site) spreadNetwork(flags string) {
	s.Helper()
	s.useNetwork()
	s.onBoth("ufw allow 7723/udp")
	for _, g := range []guest{g1, g2} {
		s.root(g).afterwards("ufw delete allow 7723/udp")
		s.start("alice", g, "on-"+g.String(), "--network shop", flags, idle)
	}
	s.laptop("alice").must(pingFrom(g1) + "; " + pingFrom(g2))
}

// pingFrom pings the container of the other guest by its name.
func pingFrom(g guest) string {
	return fmt.Sprintf("ddocker exec on-%s busybox ping -c 1 -W 20 on-%s", g, g.other())
}

// setEncryption returns the command that applies the settings with this network_encryption.
func setEncryption(word string) string {
	return fmt.Sprintf(`echo '{"network_encryption": "%s", %s' | ddocker config apply --yes -`, word, settings[1:])
}

// spreadBehindUFW begins without encryption, because ufw drops only those packets: WireGuard's are answers to each other.
func spreadBehindUFW(s site) {
	s.useNetwork()
	alice, boss := s.laptop("alice"), s.laptop("boss")
	const showTunnel = "nsenter --net=/run/ddocker/tunnel.netns ip -d link show ddocker-tunnel"
	closePort := func(g guest) string {
		return fmt.Sprintf("ufw delete allow from %s to any port 7723 proto udp", g.other().address())
	}
	boss.afterwards(setEncryption("on"))
	boss.must(setEncryption("off"))
	s.start("alice", g1, "on-g1", "--network shop --gpus 2", idle)
	s.onBoth(listRemains, nothing)

	const needsG2 = "ddocker run -d --stop-timeout 1 --name on-g2 --network shop --gpus 2 " + idle
	alice.fails(needsG2, "cannot be extended", "7723.*doctor --notes")
	said := boss.until(notes, "^g1 network-port .*ufw allow", "^g2 network-port .*ufw allow", "network-host .*not encrypted")
	for _, g := range []guest{g1, g2} {
		s.root(g).afterwards(closePort(g))
		s.follow(g, said, "^"+g.String()+` network-port .* \$ (ufw allow .*)`)
	}
	alice.must(needsG2)
	alice.must(pingFrom(g1) + "; " + pingFrom(g2))

	boss.must(setEncryption("on"))
	for _, g := range []guest{g1, g2} {
		s.root(g).until(showTunnel, "^ +wireguard ")
	}
	alice.until(pingFrom(g1) + "; " + pingFrom(g2))
	boss.until(notes, "!^g. network-", "!^Error") // so no note of wireguard-go, either

	// The tunnel stays open without the rule, also when it is idle for longer than ufw remembers a flow.
	for _, g := range []guest{g1, g2} {
		s.root(g).afterwards("sysctl net.netfilter.nf_conntrack_udp_timeout_stream=120")
		s.root(g).must("sysctl net.netfilter.nf_conntrack_udp_timeout_stream=35; " + closePort(g))
	}
	alice.must(pingFrom(g1) + "; sleep 45; " + pingFrom(g2))

	alice.must("ddocker rm -f on-g1 on-g2; ddocker network rm shop")
	for _, g := range []guest{g1, g2} {
		s.root(g).until(listRemains, nothing)
	}
}

// killAgent returns when systemd has started the next one.
func (s site) killAgent(g guest) {
	s.Helper()
	const process = "systemctl show -p MainPID --value ddocker"
	was := s.root(g).must(process + "; systemctl kill --kill-who=main -s KILL ddocker")
	s.root(g).until(process+"; systemctl is-active ddocker", "!^"+was+"$")
}

// outliveAgents counts pings and look-ups while each agent is killed, g2's without a quorum. Then it stops one.
func outliveAgents(s site) {
	s.spreadNetwork(patient)
	alice, boss := s.laptop("alice"), s.laptop("boss")
	s.onBoth("systemctl show -p NFileDescriptorStore --value ddocker", "^[1-9]")
	address := alice.must("ddocker inspect -f '{{.NetworkSettings.Networks.shop.IPAddress}}' on-g1", `\A[\d.]+\z`)
	// repeat runs a command until there is a file stop, and at least so often.
	repeat := func(g guest, file string, least int, command string) {
		alice.must(fmt.Sprintf(`ddocker exec -d on-%s sh -c 'n=0; while [ ! -e /tmp/stop ] || [ $n -lt %d ]; do %s || echo failed; n=$((n+1)); done >/tmp/%s 2>&1; echo ended >>/tmp/%[4]s'`,
			g, least, command, file))
		alice.until(fmt.Sprintf("ddocker exec on-%s cat /tmp/%s", g, file), "^PING")
	}
	repeat(g2, "pings", 10, "busybox ping -q -c 1000 -i 0.02 "+address)
	for _, g := range []guest{g1, g2} {
		repeat(g, "names", 10, "sleep 1; busybox ping -q -c 1 -W 20 on-"+g.other().String())
	}

	s.killAgent(g1)
	s.awaitCluster()
	const cut = "for p in tcp udp; do iptables %s INPUT -s %s -p $p -m multiport --ports 7722 -j DROP %s; done"
	repair := fmt.Sprintf(cut, "-D", g1.address(), "|| true")
	s.root(g2).afterwards(repair)
	s.root(g2).must(fmt.Sprintf(cut, "-I", g1.address(), ""))
	boss.until("DDOCKER_HOST="+g2.address()+" "+doctor, "^g2 leader ")
	s.killAgent(g2)
	s.root(g2).must(repair)
	s.awaitCluster()

	alice.must("ddocker exec on-g1 touch /tmp/stop; ddocker exec on-g2 touch /tmp/stop")
	for _, file := range []string{"on-g2 cat /tmp/pings", "on-g1 cat /tmp/names", "on-g2 cat /tmp/names"} {
		alice.until("ddocker exec "+file, "^ended$")
		// A percentage would hide a few lost pings.
		alice.must("ddocker exec "+file+` | awk '/transmitted/ && $1 != $4 { print "lost", $1 - $4 } /failed|bad address/'`, `\A\z`)
	}

	inside := "docker exec " + alice.must("ddocker inspect -f '{{.Id}}' on-g2") + " busybox ping -c 1 -W 20 "
	root := s.root(g2)
	root.afterwards("systemctl start ddocker")
	root.must("systemctl stop ddocker.socket ddocker; " + inside + "on-g2; " + inside + address)
	root.fails(inside+"on-g1", "bad address")
	root.must("systemctl start ddocker")
	root.until(inside + "on-g1")
}

func rebootNetwork(s site) {
	s.spreadNetwork("--restart always")
	alice := s.laptop("alice")
	const addresses = "ddocker inspect -f '{{.State.Running}} {{.NetworkSettings.Networks.shop.IPAddress}}' on-g1 on-g2"
	before := alice.must(addresses, `\Atrue [\d.]+\ntrue [\d.]+\z`)
	s.here().must("test/vm/vm.sh halt 2; test/vm/vm.sh halt 1; test/vm/vm.sh up 1 2")
	alice.until(addresses, exactly(before))
	alice.until(pingFrom(g1) + "; " + pingFrom(g2))
}

// leaveNetwork takes g2 out of a network by the removal of its package while its agent is stopped, and by a leave.
func leaveNetwork(s site) {
	s.spreadNetwork("")
	root, boss := s.root(g2), s.laptop("boss")
	boss.afterwards(setupBy("today", ""))
	boss.must(`ssh root@g2 'cat >ddocker.deb' <"$(ls "$VM"/today/ddocker_*.deb)"`)
	root.must("systemctl stop ddocker.socket ddocker; "+listRemains, "ddocker-[0-9a-f]{6}", "tunnel.netns", ":7723")
	root.must("dpkg -r ddocker")
	root.until(listRemains, nothing)
	root.must("dpkg -i ddocker.deb; systemctl enable --now ddocker")
	s.awaitCluster()
	s.laptop("alice").until(pingFrom(g1) + "; " + pingFrom(g2))

	boss.must(setupBy("today", "--remove g2 --force"), "g2 is out of the cluster")
	for _, g := range []guest{g1, g2} {
		s.root(g).until(listRemains, nothing)
	}
}
