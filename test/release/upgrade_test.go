//go:build release

package release

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/internal/clock"
	"ddocker/test/lab"
	"ddocker/test/stored"
)

func TestOldReleasesAreUpgradedAfterAKill(t *testing.T) {
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) { upgradeAfterKill(t, r, hostsWithReader) })
	}
}

func TestTheLastReleaseIsUpgradedAfterAKill(t *testing.T) {
	upgradeAfterKill(t, release{lastRelease, lastLevel}, 3)
}

func upgradeAfterKill(t *testing.T, r release, hosts int) {
	c := found(t, r, hosts)
	c.play("fill")
	c.play("work")
	c.play("finish")
	before, runs := c.play("steady"), c.listRuns(c.Hosts()...)

	c.kill(c.Hosts()...)
	c.startUpgraded(c.Hosts()...)
	c.awaitService(c.Hosts()...)

	c.eventually(func() error {
		if differences := stored.Compare(before, c.play("steady")); differences != "" {
			return fmt.Errorf("the upgrade has changed the lists:\n%s", differences)
		}
		return nil
	})
	c.wantRuns(runs, c.Hosts()...)
	c.play("use")
}

// slowToStop counts its starts and signals in /notes. After a signal it ends when the test has made /go.
const slowToStop = `rm -f /go; echo started >>/notes; trap "echo signalled >>/notes; until rm /go; do sleep 0.1; done 2>/dev/null; exit" TERM
	while true; do sleep 0.1; done`

// Level 36 has other rules for spare containers, and must finish what the old ones have begun.
func TestOldReleasesLeaveAPreemptionHalfDone(t *testing.T) {
	c := found(t, release{lastRelease, lastLevel}, 3)
	h1 := c.Host(1)
	c.sh(h1, `ddocker config show | sed '1s/{/{"limits": {"*": {"gpus": 2, "grace": "10m"}},/' | ddocker config apply /dev/stdin
		ddocker submit --no-code --name spare --spare --gpus 2 busybox sh -c '`+slowToStop+`'`)
	c.awaitOutput(h1, "docker exec spare cat /notes", "^started$")
	c.sh(h1, "ddocker run -d --wait --name urgent --gpus 1 busybox sleep 1d")
	c.awaitOutput(h1, "docker exec spare cat /notes", "^started signalled$")
	runs := c.listRuns(h1)

	c.kill(c.Hosts()...)
	c.startUpgraded(c.Hosts()...)
	c.awaitService(c.Hosts()...)
	c.wantRuns(runs, h1)

	c.sh(h1, "docker exec -d spare touch /go")
	c.awaitOutput(h1, "ddocker inspect -f '{{.State.Status}}' urgent", "^running$")
	c.sh(h1, "ddocker rm -f urgent")
	c.awaitOutput(h1, "docker exec spare cat /notes", "^started signalled started$")
}

// The hosts are upgraded as docs/admin/install.md says: one at a time, each after the one before is alive.
func TestTheLastReleaseIsUpgradedByHandUnderWork(t *testing.T) {
	c := found(t, release{lastRelease, lastLevel}, 3)
	h1, h2, h3 := c.Host(1), c.Host(2), c.Host(3)
	c.sh(h1, `ddocker run -d --name service --node h2 --failover --restart unless-stopped -p 8080:80 busybox \
			sh -c 'echo welcome >/tmp/index.html; exec busybox httpd -f -h /tmp'
		ddocker submit --no-code --name train --gpus 2 busybox sh -c 'until [ -e /go ]; do sleep 0.1; done; echo trained'
		ddocker submit --no-code --name first --node h3 busybox sh -c 'until [ -e /go ]; do sleep 0.1; done; echo first'
		ddocker submit --no-code --name second --after first busybox echo second`)
	c.awaitOutput(h1, "ddocker inspect -f '{{.State.Status}}' train first", "^running running$")
	c.awaitOutput(h1, "ddocker inspect -f '{{.Ddocker.Failover.State}} {{.Ddocker.Failover.Delay}}' service", "^protected 10s$")
	c.sh(h1, "ddocker run -d --wait --name queued --gpus 1 busybox sleep 1d")
	runs, first := c.listRuns(h1, h2), c.listRuns(h3)

	c.sh(h1, `ddocker run -d --name nb --node h2 --restart always --stop-timeout 600 busybox sh -c '`+slowToStop+`'`)
	c.awaitOutput(h2, "docker exec nb cat /notes", "^started$")
	// The move outlives its client, whose agent is restarted.
	c.sh(h1, "ddocker move nb h3 >/dev/null 2>&1 &")
	c.awaitOutput(h2, "docker exec nb cat /notes", "^started signalled$")
	stopProbing := c.probe("http://" + h2.Address(t) + ":8080")

	c.upgradeByHand(h2, "h1, h3")
	t.Setenv("DDOCKER_BIN", c.old)
	c.sh(h1, "ddocker run --rm busybox true")
	// The standby of the service is still old, and has twice its delay to misjudge the waiting host.
	time.Sleep(20 * time.Second)

	c.upgradeByHand(h3, "h1")
	c.wantRuns(first, h3)
	c.sh(h3, "docker exec -d first touch /go; docker wait first")

	h1.StopAgent(t)
	c.startUpgraded(h1)
	c.awaitService(c.Hosts()...)
	c.awaitOutput(h1, "ddocker logs first; ddocker logs second", "^first second$")

	// An agent that restarts during a move's stop repeats the signal.
	c.sh(h2, "docker exec -d nb touch /go")
	c.awaitOutput(h1, "ddocker ps --filter name=nb --format '{{.Host}}'; ddocker exec nb cat /notes", "^h3 started (signalled )+started$")
	c.awaitOutput(h1, "ddocker inspect -f '{{.HostConfig.RestartPolicy.Name}}' nb", "^always$")
	c.wantRuns(runs, h1, h2)

	c.sh(h1, "ddocker exec -d train touch /go")
	c.awaitOutput(h1, "ddocker logs train; ddocker inspect -f '{{.State.Status}}' queued", "^trained running$")

	stopProbing()
	c.awaitOutput(h1, "ddocker ps -a --filter name=service --format '{{.Names}} {{.Host}}'", "^service h2$")
	c.awaitOutput(h1, "ddocker inspect -f '{{.Ddocker.Failover.State}}' service", "^protected$")
	for _, other := range []*lab.Host{h1, h3} {
		if events := c.sh(other, "docker events --since 1h --until 0s --filter event=start --format '{{.Actor.Attributes.name}}'"); strings.Contains(events, "service") {
			t.Errorf("%s has started the service:\n%s", other.Name(), events)
		}
	}
}

// upgradeByHand upgrades one host, which must then wait for the others.
func (c *cluster) upgradeByHand(h *lab.Host, others string) {
	c.t.Helper()
	h.StopAgent(c.t)
	c.startUpgraded(h)
	namesOthers := "upgrade.*" + strings.ReplaceAll(others, ", ", ".*")

	for _, client := range []string{c.old, c.current} {
		c.t.Setenv("DDOCKER_BIN", client)
		c.awaitOutput(h, "ddocker nodes | grep '^"+h.Name()+" '", " alive .*"+namesOthers)
		c.sh(h, "ddocker version")
	}
	c.awaitOutput(h, "! ddocker ps 2>&1", namesOthers)
	c.awaitOutput(h, "! docker -H $DDOCKER_HOST run busybox true 2>&1", namesOthers)

	// A script on a host that is still old sees it alive, too.
	c.t.Setenv("DDOCKER_BIN", c.old)
	c.awaitOutput(c.Host(1), "ddocker nodes | grep '^"+h.Name()+" '", " alive ")
}

func TestTheLastReleaseIsUpgradedWithoutADeadHost(t *testing.T) {
	c := found(t, release{lastRelease, lastLevel}, 3)
	h1, h2, dead := c.Host(1), c.Host(2), c.Host(3)
	c.sh(h1, `ddocker run -d --name thesis --node h3 -v home:/home busybox sleep 1d
		ddocker exec thesis sh -c 'echo chapter >/home/file'`)
	runs := c.listRuns(dead)
	dead.Cut(t)

	c.kill(c.Hosts()...)
	c.startUpgraded(h1, h2)
	c.awaitService(h1, h2)
	c.sh(h2, "ddocker run -d --name meanwhile busybox sleep 1d; ddocker commit meanwhile tools:1")
	c.awaitOutput(h1, "ddocker ps -a --filter name=thesis --format '{{.State}}'", "^unreachable$")

	t.Log("the host returns with its old program, and stops")
	dead.Mend(t)
	t.Setenv("DDOCKER_BIN", c.old)
	// That fails if the agent stops before it has answered once.
	t.Log("its start: ", c.Do("agent", "3"))
	c.eventually(func() error {
		_, err := dead.AgentProcess()
		if err == nil || !strings.Contains(dead.AgentLog(), "upgrade ddocker on this machine") {
			return fmt.Errorf("the old agent has not stopped with the advice to upgrade (%v)", err)
		}
		return nil
	})

	c.startUpgraded(dead)
	c.awaitService(c.Hosts()...)
	c.awaitOutput(dead, "ddocker exec meanwhile echo there; ddocker run --rm --node h3 tools:1 echo here", "^there here$")
	c.awaitOutput(h1, "ddocker exec thesis cat /home/file", "^chapter$")
	c.wantRuns(runs, dead)
}

// startUpgraded starts today's agent on these hosts at once. Clients are then today's, too.
func (c *cluster) startUpgraded(hosts ...*lab.Host) {
	c.t.Helper()
	c.t.Setenv("DDOCKER_BIN", c.current)
	c.each(hosts, "agent")
}

// awaitService waits until each of these hosts serves, and sees all of them.
func (c *cluster) awaitService(hosts ...*lab.Host) {
	c.t.Helper()
	began := time.Now()
	for _, h := range hosts {
		c.awaitOutput(h, "ddocker ps >/dev/null; ddocker nodes --format '{{.State}}' | grep -c 'alive\\|drained'", fmt.Sprint("^", len(hosts), "$"))
	}
	c.t.Logf("all serve after %.1f s", time.Since(began).Seconds())
}

// listRuns asks the hosts' own engines which containers run since when.
func (c *cluster) listRuns(hosts ...*lab.Host) (runs string) {
	c.t.Helper()
	for _, h := range hosts {
		runs += c.sh(h, "docker ps -q | xargs -r docker inspect -f '{{.Name}} {{.Id}} {{.State.StartedAt}}'")
	}
	return runs
}

// wantRuns demands that none of the runs in an earlier list has ended.
func (c *cluster) wantRuns(before string, hosts ...*lab.Host) {
	c.t.Helper()
	now := c.listRuns(hosts...)
	for run := range strings.Lines(before) {
		if !strings.Contains(now, run) {
			c.t.Errorf("this run has ended: %sThese run:\n%s", run, now)
		}
	}
}

// probe asks a server ten times a second, each time on a new connection, until stop is called. No request may fail.
func (c *cluster) probe(url string) (stop func()) {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 10 * time.Second}
	ctx, cancel := context.WithCancel(c.t.Context())
	var probing sync.WaitGroup
	probing.Go(func() {
		for clock.Tick(ctx, 100*time.Millisecond) {
			answer, err := client.Get(url)
			if err == nil {
				err = answer.Body.Close()
			}
			if err != nil {
				c.t.Errorf("%s: %v", time.Now().Format(time.StampMilli), err)
				return
			}
		}
	})

	stop = func() {
		cancel()
		probing.Wait()
	}
	c.t.Cleanup(stop)
	return stop
}

// sh runs a script on a host, and returns its output. Every command must succeed.
func (c *cluster) sh(h *lab.Host, script string) string {
	c.t.Helper()
	r := h.Run("sh", "-ec", script)
	if r.Code != 0 {
		c.t.Fatalf("on %s: %s\n%s%s", h.Name(), script, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// awaitOutput repeats a script until it succeeds and its words, joined by single spaces, match a pattern.
func (c *cluster) awaitOutput(h *lab.Host, script, pattern string) {
	c.t.Helper()
	want := regexp.MustCompile(pattern)
	c.eventually(func() error {
		r := h.Run("sh", "-ec", script)
		if r.Code != 0 || !want.MatchString(strings.Join(strings.Fields(r.Stdout), " ")) {
			return fmt.Errorf("on %s: %s\nends with %d; want %q, got:\n%s%s", h.Name(), script, r.Code, pattern, r.Stdout, r.Stderr)
		}
		return nil
	})
}

func (c *cluster) eventually(holds func() error) {
	c.t.Helper()
	lab.Eventually(c.t, time.Minute, holds)
}
