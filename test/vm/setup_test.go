//go:build vm

package vm

import (
	"fmt"
	"regexp"
)

const settings = `{
	"master": {"host": "g1", "user": "admin"}, "workers": [{"host": "g2", "user": "admin"}],
	"type": {"small": [1, 1, ""], "with a card": [1, 1, "TITAN Xp"]},
	"buffer": {"cpu": 0, "mem": 0}, "start_port_num": 25000, "bind_roots": ["/nfs/home/{user}", "/scratch/{user}"]
}`

// setupBy returns the command with which an administrator runs setup of a release, or of "today".
func setupBy(release, flags string) string {
	return fmt.Sprintf(`echo '%s' >info.json
		"$VM/%s/ddocker" setup --yes --password-stdin --packages "$VM/%[2]s" %s info.json <<<admin`, settings, release, flags)
}

// countReloads prints how often systemd has reloaded since the boot.
const countReloads = `journalctl -b -o cat _PID=1 | awk '/^Reloading\.$/ { n++ } END { print n + 0 }'`

// wipe removes ddocker, its containers and its rules of the firewall from both guests.
func (s site) wipe() {
	s.onBoth(`[ ! -e /usr/bin/ddocker ] || dpkg -P ddocker
		docker ps -aq | xargs -r docker rm -f
		test ! -e /var/lib/ddocker/tls
		rm -f /dev/char/{195,234}:*
		! grep -q 7722 /etc/ufw/user.rules || ufw delete allow 7722`)
}

// follow runs, as an administrator with sudo, the command that a pattern's group finds in advice.
func (s site) follow(g guest, advice, pattern string) {
	s.Helper()
	found := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(advice)
	if found == nil {
		s.Fatalf("no %q in:\n%s", pattern, advice)
	}
	s.root(g).must(found[1])
}

// setUpCluster installs today's package on machines of which one has its port closed, and lets in the users.
func setUpCluster(s site) {
	s.here().must("test/vm/vm.sh up 1 2")
	s.wipe()
	boss := s.laptop("boss")
	s.root(g1).must("ufw allow 7722")
	reloads := s.root(g2).must(countReloads)
	s.follow(g2, boss.fails(setupBy("today", ""), "^g1 +founded"), `^g2 .*(sudo ufw allow 7722)`)
	boss.must(setupBy("today", ""), "^g2 +joined")
	s.onBoth("dpkg -S /usr/bin/ddocker; test ! -e /usr/local/bin/ddocker; systemctl is-enabled ddocker ddocker.socket")
	s.root(g2).must(countReloads, exactly(reloads))
	s.admitUsers()
}

// admitUsers logs the users in on their laptops, and waits for the cluster.
func (s site) admitUsers() {
	for user, role := range map[string]string{"boss": "admin", "alice": "user", "bob": "user"} {
		s.laptop(user).must(fmt.Sprintf("rm -rf .ddocker .docker; ssh root@g1 ddocker user add %s --role %s -o - | ddocker login -", user, role))
	}
	s.awaitCluster()
}

// upgradeLastRelease makes a cluster of the last release with containers, and upgrades it.
func upgradeLastRelease(s site) {
	s.wipe()
	s.onBoth("ufw allow 7722")
	boss := s.laptop("boss")
	boss.must(setupBy(lastRelease, ""), "^g1 +founded", "^g2 +joined")
	s.root(g1).until("ddocker nodes", `^g1 .* alive .* 2/2 TITAN Xp`, `^g2 .* alive .* 2/2 TITAN Xp`)
	alice := s.login("alice", g1)
	for _, g := range []guest{g1, g2} {
		alice.must(fmt.Sprintf("ddocker create --type 1 --ports 1 -e constraint:node==%s --name on-%[1]s %s", g, idle))
	}
	const processes = "ddocker inspect -f '{{.State.Running}} {{.State.Pid}} {{.State.StartedAt}}' on-g1 on-g2"
	before := alice.must(processes, `\Atrue .*\ntrue `)
	const sumUnits = "cat /lib/systemd/system/ddocker.{service,socket} | sha256sum"
	units, reloads := s.root(g2).must(sumUnits), s.root(g2).must(countReloads)

	boss.must(setupBy("today", "--upgrade"), "^g1 +upgraded", "^g2 +upgraded")
	if changed, reloaded := s.root(g2).must(sumUnits) != units, s.root(g2).must(countReloads) != reloads; changed != reloaded {
		s.Errorf("the units have changed: %t; systemd has reloaded: %t", changed, reloaded)
	}
	version := regexp.QuoteMeta(boss.must("ddocker --version | cut -d' ' -f3"))
	s.root(g2).until("ddocker nodes --format '{{.Name}} {{.State}} {{.Version}}'", "^g1 alive "+version+"$", "^g2 alive "+version+"$")
	alice.must(processes, exactly(before))
	s.onBoth("systemctl daemon-reload")
	for _, name := range []string{"on-g1", "on-g2"} {
		alice.until(tryGPUs(name), oneGPU...) // with Debian's runc, only after the new agent has told systemd of them
	}
	alice.must("ddocker rm -f on-g1 on-g2; ddocker run --rm --label ddocker.node=g2 busybox echo anew", "^anew")
}

// warnOfReload lets setup start an agent beside a container of plain docker, which a reload would hurt.
func warnOfReload(s site) {
	s.useCluster()
	root, boss := s.root(g2), s.laptop("boss")
	root.afterwards("docker rm -f outsider; systemctl start ddocker")
	root.must("docker run -d --name outsider --gpus device=0 " + idle)
	const stop = "systemctl stop ddocker.socket ddocker; "
	reloads := root.must(stop + countReloads)
	boss.must(setupBy("today", ""), "^g2 +started its agent", "!WARNING")
	root.must(countReloads, exactly(reloads))

	root.must(stop + "echo '# changed' >>/etc/systemd/system/ddocker.service.d/cards.conf")
	boss.must(setupBy("today", ""), `(?s)^g2: WARNING: [^\n]*reload[^\n]*outsider.*^g2: starting its agent`)
	root.must(countReloads, "!"+exactly(reloads))
}
