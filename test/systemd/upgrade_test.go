//go:build systemd

package systemd

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// oldRelease has no socket unit, and its agents know nothing of setup.
const oldRelease = "30a0a64"

const plainDocker = "docker -H unix:///run/ddocker/ddocker.sock"

func TestUpgradeFailsNoRequestAndEndsNoContainer(t *testing.T) {
	s := newSite(t)
	s.installOldRelease()
	processes := func() (all string) {
		for i, h := range s.hosts {
			all += h.sh(fmt.Sprintf("docker inspect -f '{{.State.Pid}} {{.State.StartedAt}};' on-h%d", i+1))
		}
		return all
	}
	before := processes()
	s.setup("", 0, "stay a member, with dev; --upgrade installs")
	const upgraded = `h1 +upgraded to .*\nh2 +upgraded to .*\nh3 +upgraded to `

	stop := s.load(everyday("ddocker"), []string{plainDocker + " ps && sleep 0.6"})
	s.setup("--upgrade", 0, upgraded)
	stop()
	s.isOneCluster()
	s.hosts[2].sh("test ! -e /var/lib/ddocker/tls")

	t.Log("the next upgrade, under plain docker")
	anotherBuild := func() { s.sh("echo >>/usr/local/bin/ddocker") }
	anotherBuild()
	stop = s.load(everyday(plainDocker))
	s.setup("--upgrade", 0, upgraded)
	stop()

	t.Log("an upgrade is killed again and again")
	anotherBuild()
	for _, step := range []string{"copying", "installing", "waiting", "restarting", "ready"} {
		s.killAt("--upgrade", step, false)
	}
	s.setup("--upgrade", 0, "h3 +upgraded")
	s.setup("--upgrade", 0, "Nothing to do")

	t.Log("an agent does not come back")
	anotherBuild()
	s.hosts[1].sh("echo DDOCKER_LOG_LEVEL=loud >>/etc/default/ddocker")
	s.setup("--upgrade", 1, "h2 +failed: .*loud", "h3 .* still the old one")
	s.hosts[1].sh("systemctl stop ssh")
	s.setup("--upgrade", 1, "needs the vote of h3 while h2 is down")
	s.hosts[1].sh("systemctl start ssh; sed -i /loud/d /etc/default/ddocker")
	s.setup("--upgrade", 0, "h3 +upgraded")
	s.isOneCluster()
	if after := processes(); after != before {
		t.Errorf("the containers were %s and are %s", before, after)
	}
}

// installOldRelease makes a cluster by hand, with a container on each host. h3 has an edited unit.
func (s *site) installOldRelease() {
	old := s.TempDir()
	here(s.T, "sh", "-ec", `git archive $0 | tar -xC "$1"; cd "$1"; go build -trimpath -o ddocker .`, oldRelease, old)
	settings := "DDOCKER_CONFIG=/info.json\n"
	for i, h := range s.hosts {
		h.bring(old+"/ddocker", "/usr/local/bin")
		h.bring(old+"/packaging/ddocker.service", "/etc/systemd/system")
		h.write("/info.json", smallSettings)
		h.write("/etc/default/ddocker", settings)
		if i == 2 {
			h.sh(`sed -i 's|^ExecStart.*|& \\\n --data-dir /var/lib/ddocker/own|' /etc/systemd/system/ddocker.service`)
		}
		h.sh("systemctl enable --now ddocker")
		settings = "DDOCKER_JOIN=h1\nDDOCKER_TOKEN=" + s.hosts[0].sh("ddocker token 2>/dev/null") + "\n"
		h.until("the host takes a container", func() error {
			_, err := h.run(strings.Fields(fmt.Sprintf("ddocker run -d --name on-h%d -e constraint:node==h%[1]d tools sleep 1d", i+1))...)
			return err
		})
	}
}

// everyday returns commands that need the agents of two hosts.
func everyday(client string) []string {
	return []string{
		client + " run -d --network none --name NAME -e constraint:node==NEXT tools sleep 1d",
		client + " exec on-NEXT true", client + " ps", client + " rm -f NAME",
	}
}

// load repeats each list of commands on each host until stop is called. None may fail.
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
					words := strings.NewReplacer("NAME", fmt.Sprint("c", i+1, "-", time.Now().UnixMilli()), "NEXT", fmt.Sprint("h", (i+1)%3+1))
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
	})
	s.Cleanup(stop)
	return stop
}
