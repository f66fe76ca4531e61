//go:build systemd

package systemd

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/test/lab"
)

// lastRelease is the commit from which the tests upgrade.
const lastRelease = "437d41ec"

// longestPause is how long a command may take during an upgrade.
const longestPause = 30 * time.Second

const (
	plainDocker = "docker -H unix:///run/ddocker/ddocker.sock"
	allUpgraded = `h1 +upgraded to .*\nh2 +upgraded to .*\nh3 +upgraded to `
	// askOwnPort reaches the container on the same host. It would give up long before an agent is back.
	askOwnPort = "curl -qfsS --noproxy '*' --max-time 2 http://$(hostname):8080 && sleep 0.1"
)

func TestUpgradeFailsNoRequestAndEndsNoContainer(t *testing.T) {
	s := newSite(t)
	s.installLastRelease()
	before := s.listRuns()
	s.setup("", 0, "stay a member, with 1.10.0; --upgrade installs")

	stop := s.load(everyday("ddocker"), everyday(plainDocker), []string{askOwnPort})
	s.setup("--upgrade", 0, allUpgraded)
	stop()
	s.isOneCluster()
	s.hosts[2].sh("test ! -e /var/lib/ddocker/tls")

	t.Log("the next upgrade, to a release of the same level")
	anotherBuild := func() { s.sh("echo >>/usr/local/bin/ddocker") }
	anotherBuild()
	stop = s.load(everyday("ddocker"), everyday(plainDocker), []string{askOwnPort})
	s.setup("--upgrade", 0, allUpgraded)
	stop()

	t.Log("an agent does not come back")
	anotherBuild()
	s.hosts[1].sh("echo DDOCKER_LOG_LEVEL=loud >>/etc/default/ddocker")
	s.setup("--upgrade", 1, "h1 +upgraded", "h2 +failed: .*loud", "h3 +upgraded")
	s.hosts[0].creates("without-h2")
	s.hosts[0].sh("ddocker rm -f without-h2")
	s.hosts[1].sh("sed -i /loud/d /etc/default/ddocker")
	s.setup("--upgrade", 0)
	s.isOneCluster()
	s.wantRuns(before)
}

// Setup announces each step by a line. The hosts' side dies with it, so that only some agents may have restarted.
func TestAnInterruptedUpgradeCanBeRepeated(t *testing.T) {
	s := newSite(t)
	s.installLastRelease()
	before := s.listRuns()
	stop := s.load([]string{askOwnPort})

	for _, step := range []string{"copying", "installing", "Waiting for running"} {
		s.killAt("--upgrade", step, true)
	}
	t.Log("only h2 has restarted, and waits")
	s.hosts[1].sh("systemctl restart ddocker")
	s.hosts[1].untilShows("ddocker nodes", "^h2 .* alive .*upgrade.* h1, h3")
	s.killAt("--upgrade", "Restarting the agents", true)

	s.setup("--upgrade", 0)
	s.setup("--upgrade", 0, "Nothing to do")
	stop()
	s.isOneCluster()
	s.wantRuns(before)
	s.hosts[2].creates("after")
}

func TestAnUpgradeLeavesADeadHostForLater(t *testing.T) {
	s := newSite(t)
	s.installLastRelease()
	before := s.listRuns()
	h1, h3 := s.hosts[0], s.hosts[2]
	h3.sh("ip link set eth0 down")
	h1.untilShows("ddocker nodes", "^h3 .* down ")

	s.setup("--upgrade", 1, "h1 +upgraded", "h2 +upgraded", "not done on h3")
	h1.creates("meanwhile")

	t.Log("h3 returns, and its old agent asks for the upgrade")
	h3.sh("ip link set eth0 up; ip route replace default via 10.9.0.254")
	h3.untilShows("journalctl -u ddocker", "upgrade ddocker on this machine")
	s.setup("--upgrade", 0, "h3 +(upgraded|started)")
	s.isOneCluster()
	h3.sh("ddocker exec meanwhile true; ddocker rm -f meanwhile")
	s.wantRuns(before)
}

// installLastRelease makes a cluster by hand. Each host has a web server on its port 8080, and h2 a service with
// failover. h3 has an edited unit.
func (s *site) installLastRelease() {
	old := s.TempDir()
	if _, err := lab.BuildCommit(old, lastRelease); err != nil {
		s.Fatal(err)
	}

	settings := "DDOCKER_CONFIG=/info.json\n"
	for i, h := range s.hosts {
		here(s.T, "sh", "-ec", `cd "$0"; DESTDIR=$1 PREFIX=/usr/local packaging/install.sh ./ddocker`, old, h.path("/"))
		h.write("/info.json", smallSettings)
		h.write("/etc/default/ddocker", settings)
		if i == 2 {
			h.sh(`sed -i 's|^ExecStart=.*|& \\\n --data-dir /var/lib/ddocker/own|' /etc/systemd/system/ddocker.service`)
		}
		h.sh("systemctl daemon-reload; systemctl enable --now ddocker")
		settings = "DDOCKER_JOIN=h1\nDDOCKER_TOKEN=" + s.hosts[0].sh("ddocker token 2>/dev/null") + "\n"

		h.write("/srv/index.html", "welcome")
		h.untilShows(fmt.Sprintf("ddocker run -d --name on-h%d --node h%[1]d -p 8080:80 -v /srv:/srv -v /bin/busybox:/sbin/httpd "+
			"tools httpd -f -h /srv", i+1), "")
	}

	h2 := s.hosts[1]
	h2.sh("ddocker run -d --name service --node h2 --failover tools sleep 1d")
	h2.untilShows("ddocker inspect -f '{{.Ddocker.Failover.State}} {{.Ddocker.Failover.Delay}}' service", "^protected 10s$")
	h2.untilShows("ddocker nodes --format '{{.Role}}' | grep -c 'leader\\|voter'", "^3$")
}

// untilShows repeats a script until it succeeds and prints the pattern.
func (m *machine) untilShows(script, pattern string) {
	m.Helper()
	m.until(script, func() error {
		out, err := m.run("bash", "-ec", script)
		if err == nil && !regexp.MustCompile("(?m)"+pattern).MatchString(out) {
			return fmt.Errorf("no %q in:\n%s", pattern, out)
		}
		return err
	})
}

// listRuns asks the engines since when the containers of installLastRelease run. A failover would add a line.
func (s *site) listRuns() (runs string) {
	for _, h := range s.hosts {
		runs += h.sh("docker ps -aq --filter name=on-h --filter name=service | xargs docker inspect -f '{{.Name}} {{.State.Pid}} {{.State.StartedAt}}'") + "\n"
	}
	return runs
}

func (s *site) wantRuns(before string) {
	s.Helper()
	if after := s.listRuns(); after != before {
		s.Errorf("the containers were\n%sand are\n%s", before, after)
	}
}

// everyday returns commands that need the agents of two hosts.
func everyday(client string) []string {
	return []string{
		client + " run -d --network none --name NAME -e constraint:node==NEXT tools sleep 1d",
		client + " exec on-NEXT true", client + " ps", client + " rm -f NAME",
	}
}

// load repeats each list of commands on each host until stop is called. None may fail, or take longer than longestPause.
func (s *site) load(lists ...[]string) (stop func()) {
	var clients sync.WaitGroup
	var ended atomic.Bool
	var mu sync.Mutex
	var count, failed int
	var longest time.Duration
	ask := func(h *machine, command string) {
		began := time.Now()
		_, err := h.run("sh", "-c", command)
		mu.Lock()
		defer mu.Unlock()
		count, longest = count+1, max(longest, time.Since(began))
		if err != nil {
			failed++
			s.Errorf("%s: %v", time.Now().Format(time.StampMilli), err)
		}
	}
	for i, h := range s.hosts {
		for _, list := range lists {
			clients.Go(func() {
				for !ended.Load() {
					words := strings.NewReplacer("NAME", fmt.Sprint("c", i+1, "-", time.Now().UnixNano()), "NEXT", fmt.Sprint("h", (i+1)%3+1))
					for _, command := range list {
						ask(h, words.Replace(command))
					}
				}
			})
		}
	}
	stop = sync.OnceFunc(func() {
		ended.Store(true)
		clients.Wait()
		s.Logf("%d of %d commands failed; the longest took %s", failed, count, longest)
		if longest > longestPause {
			s.Errorf("that is more than %s", longestPause)
		}
	})
	s.Cleanup(stop)
	return stop
}
