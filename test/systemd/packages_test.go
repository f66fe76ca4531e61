//go:build systemd

package systemd

import (
	"runtime"
	"testing"
)

const smallSettings = `{"type": {"small": [1, 1, ""]}, "additional_options": ["-v /usr:/usr:ro"]}`

// packages builds the packages of a version, and returns their directory, with the program in it.
func packages(t *testing.T, number string) string {
	dir := t.TempDir()
	here(t, "make", "packages", "ARCHS="+runtime.GOARCH, "SYSTEMS=", "PACKAGES="+dir, "NUMBER="+number, "VERSION=v"+number)
	here(t, "cp", "bin/ddocker", dir)
	return dir
}

func (m *machine) foundByHand() {
	m.write("/etc/ddocker/info.json", smallSettings)
	m.sh("sed -i s/^#DDOCKER_CONFIG/DDOCKER_CONFIG/ /etc/default/ddocker; systemctl enable --now ddocker")
}

func TestPackages(t *testing.T) {
	t.Cleanup(func() { here(t, "make", "build") })
	one, two := packages(t, "1.0"), packages(t, "1.1")
	t.Run("lintian", func(t *testing.T) { t.Log(here(t, "sh", "-c", "lintian --fail-on error "+two+"/*.deb")) })
	for kind, tool := range map[string]struct{ install, remove string }{
		"deb": {"dpkg -i", "dpkg -r"},
		"rpm": {"rpm -U --nodeps --force-debian", "rpm -e --force-debian"}, // rpm knows none of Debian's packages
	} {
		t.Run(kind, func(t *testing.T) {
			m := boot(t, 1)
			m.startEngine("{}")
			m.bring(one, "/one")
			m.bring(two, "/two")
			m.shows(m.sh(tool.install+" /one/*."+kind), "No agent was started")
			m.sh("getent group ddocker; man -w ddocker ddocker-setup; . /usr/share/bash-completion/completions/ddocker; systemctl preset ddocker ddocker.socket")
			m.reboot()
			m.sh("ddocker ps || test ! -e /var/lib/ddocker/tls")
			m.sh("! systemctl is-active ddocker ddocker.socket")
			m.foundByHand()
			m.creates("job")
			m.startClient()
			m.keeps(step{name: "the package is upgraded", do: func(m *machine) { m.sh(tool.install + " /two/*." + kind) }})
			m.shows(m.sh("ddocker nodes --format '{{.Version}}'; cat /etc/default/ddocker"), "^v1.1$", "^DDOCKER_CONFIG")
			m.sh(tool.remove + " ddocker; test ! -e /usr/bin/ddocker; docker exec job true; ! systemctl is-active ddocker ddocker.socket")
			m.sh(tool.install + " /two/*." + kind + "; systemctl enable --now ddocker")
			m.shows(m.sh("ddocker node inspect h1 -f '{{.Placements}}'"), "job")
			if kind == "deb" {
				m.sh("dpkg -P ddocker; docker exec job true")
				// The client mounts Docker's socket, and needs this rule after a reboot.
				m.shows(m.sh("ls -A /var/lib/ddocker; find /etc /usr/bin /usr/lib/systemd /usr/share -name '*ddocker*'"), `\A/etc/tmpfiles\.d/ddocker\.conf\n?\z`)
			}
		})
	}
	t.Run("by setup", func(t *testing.T) {
		s := newSite(t)
		s.bring(one, "/one")
		s.bring(two, "/two")
		s.hosts[1].bring(one, "/one")
		s.hosts[1].sh("dpkg -i /one/*.deb")
		s.sh("cp /one/ddocker /usr/local/bin")
		s.setup("--packages /one", 0, "h3: copying the deb")
		s.sh("cp /two/ddocker /usr/local/bin")
		s.setup("--upgrade", 1, "v1.0 as a package.*--packages")
		s.setup("--upgrade --packages /one", 1, "no package of this program's version")
		s.setup("--upgrade --packages /two", 0, "h3 +upgraded to v1.1")
		s.isOneCluster()
		s.hosts[0].shows(s.hosts[0].sh("test ! -e /usr/local/bin/ddocker; dpkg -s ddocker"), "^Version: 1.1")
		s.sh("cp /one/ddocker /usr/local/bin")
		s.setup("--upgrade --packages /one", 1, "downgrade")
	})
}

func TestAPackageBesideAnotherInstallation(t *testing.T) {
	m := raise(t, "{}")
	dir := t.TempDir()
	here(t, "make", "-o", "build", "packages", "ARCHS="+runtime.GOARCH, "SYSTEMS=", "PACKAGES="+dir)
	m.bring(dir, "/p")
	m.sh("sed -i 's|^ExecStart.*|& --data-dir /var/lib/ddocker/own|' /etc/systemd/system/ddocker.service")
	m.install()
	m.sh("sed -i s/^RestartSec=2/RestartSec=3/ /etc/systemd/system/ddocker.service; systemctl daemon-reload")
	m.foundByHand()
	m.creates("job")
	const purge = "dpkg -P ddocker; test -e /var/lib/ddocker/own/tls; grep ^DDOCKER_CONFIG /etc/default/ddocker"
	m.sh("dpkg -i /p/*.deb; " + purge)

	m.sh("dpkg -i /p/*.deb | grep '^  ' >/advice; sh /advice; test ! -e /var/lib/ddocker/tls; test ! -e /usr/local/bin/ddocker")
	m.shows(m.sh("systemctl status ddocker; systemctl show -p RestartUSec ddocker; ddocker ps"),
		"/usr/bin/ddocker agent --data-dir", "; enabled;", "USec=3s", "job")

	m.shows(m.sh("dpkg -r ddocker"), "The agent's data in /var/lib/ddocker/own,")
	here(t, "make", "-o", "build", "install", "PREFIX=/usr", "DESTDIR="+m.path("/"))
	m.shows(m.sh(purge), "stay for another installation")

	m.sh(`mv /usr/bin/ddocker /root; rm /etc/systemd/system/ddocker.{service,socket}
		systemd-run -u by-hand -p Type=notify /root/ddocker agent --data-dir /var/lib/ddocker/own`)
	m.shows(m.sh("dpkg -i /p/*.deb; "+purge), "an agent holds")
	m.sh("systemctl stop by-hand; dpkg -i /p/*.deb; dpkg -P ddocker; test ! -e /var/lib/ddocker/own")
}

func TestACloneInstallsByMakeAndByGo(t *testing.T) {
	clone := t.TempDir()
	here(t, "sh", "-c", `git clone -q "file://$PWD" "$0"`, clone)
	m := boot(t, 1)
	m.startEngine("{}")
	here(t, "make", "-C", clone, "install", "DESTDIR="+m.path("/"))
	m.foundByHand()
	m.creates("made")
	// The unit's hardening lets the agent into a container's network and files.
	m.sh("ddocker ssh --install; scp /etc/hosts made.ddocker:/copy; docker exec made test -s /copy; ddocker rm -f made")
	m.shows(m.sh("cd /proc/$(systemctl show -p MainPID --value ddocker); cat status"), `NoNewPrivs:\s1`, `Seccomp:\s2`)
	here(t, "env", "GOBIN="+clone+"/by-go", "go", "-C", clone, "install", ".")
	m.bring(clone+"/by-go/ddocker", "/usr/local/bin")
	m.sh("systemctl restart ddocker")
	m.creates("installed")
}

func TestMakeUninstallStopsTheAgentAndKeepsItsData(t *testing.T) {
	m := raise(t, "{}")
	m.foundByHand()
	m.sh(`ddocker run -d --name sized --cpus 1 tools /sbin/sleep 1d; ddocker run -d --name plain tools /sbin/sleep 1d`)
	const cores = "grep Cpus_allowed_list /proc/$(docker inspect -f {{.State.Pid}} plain)/status"
	all := m.sh("grep Cpus_allowed_list /proc/self/status")
	if m.sh(cores) == all {
		t.Fatal("the container is not pinned at first")
	}

	m.bring("packaging", "/root") // the machine has no clone for make
	m.shows(m.sh("/root/packaging/uninstall.sh"), "copies of other hosts' images", "^Kept /var/lib/ddocker$")
	m.sh(`test -z "$(find /usr/local /etc/systemd/system -name '*ddocker*')"; test -d /var/lib/ddocker/tls; ! pgrep -f '^/usr/local/bin/ddocker'`)
	if got := m.sh(cores); got != all {
		t.Errorf("the container has %q, and the machine %q", got, all)
	}

	m.install()
	m.must("systemctl", "enable", "--now", "ddocker")
	m.shows(m.sh("ddocker ps"), "sized", "plain")

	// The unit may name another directory for the data.
	m.sh(`systemctl stop ddocker.socket ddocker; mkdir '/srv/our ddocker'; mv /var/lib/ddocker/* '/srv/our ddocker'
		sed -i '/^ExecStart=/s|$| --data-dir "/srv/our %p"|' /etc/systemd/system/ddocker.service; systemctl daemon-reload; systemctl start ddocker`)
	m.shows(m.sh("/root/packaging/uninstall.sh"), "The agent's data in /srv/our ddocker,", "^Kept /etc/systemd/system/ddocker.service.d$")
	if got := m.sh(cores); got != all {
		t.Errorf("with another directory, the container has %q, and the machine %q", got, all)
	}
}
