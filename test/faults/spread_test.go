//go:build faults

package faults

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/test/judge"
	"ddocker/test/lab"
)

// raiseMixed returns a cluster in a lab of its own, whose second host has the installed engine.
func raiseMixed(t *testing.T) *world {
	t.Helper()
	l := lab.StartForTest(t, 3, "h2=installed")
	l.Cluster(t)
	w := &world{Lab: l, Judge: judge.New(l), t: t}
	w.settle()
	return w
}

// try runs docker against the cluster on a host.
func (w *world) try(i int, args ...string) lab.Result {
	return w.Host(i).Run(append([]string{"docker", "-H", w.Host(i).Agent()}, args...)...)
}

func (w *world) docker(args ...string) string {
	w.t.Helper()
	r := w.try(1, args...)
	if r.Code != 0 {
		w.t.Fatalf("docker %s: %s%s", strings.Join(args, " "), r.Stdout, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout)
}

// serve runs a container on a host that answers its name on port 80, and returns its address.
func (w *world) serve(name, host, network string, flags ...string) string {
	w.t.Helper()
	args := append([]string{"run", "-d", "--stop-timeout", "0", "--name", name, "--network", network, "--label", "ddocker.node=" + host}, flags...)
	w.docker(append(args, "busybox", "busybox", "nc", "-ll", "-p", "80", "-e", "echo", name)...)
	return w.docker("inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", name)
}

// ask returns what a container of host i hears on port 80 of a name or address. It needs no agent.
func (w *world) ask(i int, from, to string) string {
	return strings.TrimSpace(w.Host(i).Run("docker", "-H", w.Host(i).Engine(), "exec", from, "busybox", "nc", "-w", "1", to, "80").Stdout)
}

func (w *world) awaitAnswer(i int, from, to, want string) time.Duration {
	w.t.Helper()
	began := time.Now()
	lab.Eventually(w.t, onePatience, func() error {
		if got := w.ask(i, from, to); got != want {
			return fmt.Errorf("%s hears %q from %s, want %q", from, got, to, want)
		}
		return nil
	})
	return time.Since(began).Round(time.Millisecond)
}

// ours matches the devices, rules, port and mount of networks that spread.
var ours = regexp.MustCompile(`(?m).*(^\d+: ddocker|^table .*ddocker|:7723 |tunnel\.netns).*`)

// awaitNothingLeft waits until the hosts have nothing of networks that spread, also not in their containers.
func (w *world) awaitNothingLeft(hosts ...int) {
	w.t.Helper()
	const look = `ip -o link; ss -lun; cat /proc/mounts
for p in $(docker ps -q | xargs -r docker inspect -f '{{.State.Pid}}'); do nsenter -n -t $p nft list tables; done`
	for _, i := range hosts {
		lab.Eventually(w.t, onePatience, func() error {
			r := w.Host(i).Run(w.Script(), "inside", fmt.Sprint(i), "sh", "-ec", look)
			if left := ours.FindAllString(r.Stdout, -1); r.Code != 0 || len(left) > 0 {
				return fmt.Errorf("h%d has %q %s", i, left, r.Stderr)
			}
			return nil
		})
	}
}

// A core can be pinned once on each host, so each service needs a host of its own.
const largeProject = `
x-service: &service {image: busybox, cpuset: "0", stop_grace_period: 0s, command: busybox httpd -f -h /bin}
services:
  db: {<<: *service, networks: [default, back]}
  model: {<<: *service, depends_on: [db], networks: {default: {aliases: [llm]}}}
  web: {<<: *service, depends_on: [model], networks: [default, back], ports: ["28400:80"]}
networks:
  back: {internal: true}
`

func TestAProjectThatIsTooLargeForOneHostSpreadsAndLeavesNothing(t *testing.T) {
	w, file := raiseMixed(t), filepath.Join(t.TempDir(), "compose.yaml")
	if err := os.WriteFile(file, []byte(largeProject), 0o600); err != nil {
		t.Fatal(err)
	}
	compose := func(args ...string) string {
		t.Helper()
		r := w.Host(1).Run(append([]string{"docker-compose", "-H", w.Host(1).Agent(), "-p", "shop", "-f", file}, args...)...)
		if r.Code != 0 {
			t.Fatalf("compose %s: %s", args[0], r.Stderr)
		}
		return strings.TrimSpace(r.Stdout)
	}
	compose("up", "-d", "db")
	w.awaitNothingLeft(1, 2, 3)
	const facts = "{{.State.StartedAt}} {{.NetworkSettings.Networks.shop_default.IPAddress}}"
	db := compose("ps", "-q", "db")
	before := w.docker("inspect", "--format", facts, db)

	compose("up", "-d")
	if got := w.docker("network", "inspect", "--format", "{{len .Containers}}", "shop_default"); got != "3" {
		t.Fatalf("the network has %s containers", got)
	}
	for from, names := range map[string][]string{"db": {"model", "llm", "web", "web.shop_back"}, "model": {"db", "web"}, "web": {"db", "llm"}} {
		for _, to := range names {
			w.docker("exec", compose("ps", "-q", from), "busybox", "wget", "-qO", "/dev/null", "http://"+to+"/busybox")
		}
	}
	w.docker("exec", db, "busybox", "wget", "-qO", "/dev/null", "http://"+net.JoinHostPort(w.Host(3).Address(t), "28400")+"/busybox")
	if now := w.docker("inspect", "--format", facts, db); now != before {
		t.Errorf("db had %s, and has %s", before, now)
	}

	address := strings.Fields(before)[1]
	// These are the steps of compose 2 for --force-recreate. Debian's compose 1 needs a field of images that new engines lack.
	next := db[:12] + "_shop_db_1"
	create := []string{"create", "--name", next, "--cpuset-cpus", "0", "--stop-timeout", "0", "--network", "shop_default", "--network-alias", "db"}
	for _, label := range []string{"project=shop", "service=db", "container-number=1", "oneoff=False", "replace=" + db} {
		create = append(create, "--label", "com.docker.compose."+label)
	}
	w.docker(append(create, "busybox", "busybox", "httpd", "-f", "-h", "/bin")...)
	w.docker("stop", db)
	w.docker("rm", db)
	w.docker("rename", next, "shop_db_1")
	w.docker("start", "shop_db_1")
	if now := w.docker("inspect", "--format", facts, compose("ps", "-q", "db")); !strings.HasSuffix(now, " "+address) {
		t.Errorf("db had the address %s, and has %s", address, now)
	}
	w.docker("exec", compose("ps", "-q", "web"), "busybox", "wget", "-qO", "/dev/null", "http://db/busybox")
	compose("down")
	w.awaitNothingLeft(1, 2, 3)
	for _, h := range w.Hosts() {
		if left := h.Docker(t, "network", "ls", "-q", "--filter", "type=custom"); left != "" {
			t.Errorf("%s still has the networks %s", h.Name(), left)
		}
	}
}

func TestEveryFirstLookUpFindsARemoteName(t *testing.T) {
	w := raiseMixed(t)
	w.docker("network", "create", "shop")
	w.serve("db", "h3", "shop")
	var all errgroup.Group
	all.SetLimit(4)
	for n := range 200 {
		all.Go(func() error {
			r := w.try(1, "run", "--rm", "--network", "shop", "--label", fmt.Sprint("ddocker.node=h", n%2+1), "busybox", "busybox", "nc", "-w", "20", "db", "80")
			if strings.TrimSpace(r.Stdout) != "db" {
				t.Errorf("container %d on h%d: %s%s", n, n%2+1, r.Stdout, r.Stderr)
			}
			return nil
		})
	}
	all.Wait()
}

func TestNetworksStayApartAndAnAddressCanChangeItsHost(t *testing.T) {
	w := raiseMixed(t)
	w.docker("network", "create", "hers")
	w.docker("network", "create", "his")
	w.serve("a1", "h1", "hers")
	w.serve("a3", "h3", "hers")
	moving := w.serve("a2", "h2", "hers")
	w.serve("b1", "h1", "his")
	his := w.serve("b2", "h2", "his")
	w.awaitAnswer(1, "a1", "a2", "a2")
	w.awaitAnswer(1, "b1", "b2", "b2")
	for _, to := range []string{"b2", "b2.his", his} {
		if got := w.ask(1, "a1", to); got != "" {
			t.Errorf("a1 hears %q from %s", got, to)
		}
	}
	for _, host := range []string{"h3", "h2"} { // 20.10 does not announce its containers
		w.docker("rm", "-f", w.ask(1, "a1", moving))
		if got := w.serve("on-"+host, host, "hers"); got != moving {
			t.Fatalf("the new container has %s, not %s", got, moving)
		}
		if got := w.ask(1, "a1", moving); got != "on-"+host {
			t.Errorf("within a second, %s answers %q", moving, got)
		}
	}
}

func TestANetworkOutlivesItsAgentsAndEnginesAndEndsWithItsHost(t *testing.T) {
	w := raiseMixed(t)
	w.docker("network", "create", "shop")
	addresses := map[int]string{}
	for i := 1; i <= 3; i++ {
		addresses[i] = w.serve(fmt.Sprint("c", i), fmt.Sprint("h", i), "shop", "--restart", "always")
	}
	for _, h := range w.Hosts() {
		h.KillAgent(t)
	}
	w.Host(1).StartAgent(t)
	w.Host(2).StartAgent(t)
	t.Logf("names and packets are back %v after the agents", w.awaitAnswer(1, "c1", "c2", "c2"))
	w.Host(3).StartAgent(t)
	w.settle()

	for i := 1; i <= 2; i++ {
		w.Host(i).RestartEngine(t, "TERM")
		w.awaitAnswer(3, "c3", addresses[i], fmt.Sprint("c", i))
		w.awaitAnswer(i, fmt.Sprint("c", i), "c3", "c3")
	}

	// Plain VXLAN is in the kernel on any machine, and needs no agent.
	file := filepath.Join(t.TempDir(), "info.json")
	if err := os.WriteFile(file, []byte(`{"network_encryption": "off"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Host(1).DDocker(t, "config", "apply", "--yes", file)
	w.docker("restart", "c1") // it returns when all hosts have followed the ledger
	for _, h := range w.Hosts() {
		h.KillAgent(t)
	}
	w.awaitAnswer(1, "c1", addresses[2], "c2")
	w.awaitAnswer(1, "c1", "c1", "c1")
	for _, h := range w.Hosts() {
		h.StartAgent(t)
	}
	w.settle()

	w.Host(3).DDocker(t, "leave", "--force")
	w.awaitNothingLeft(3)
	w.awaitAnswer(1, "c1", "c2", "c2")
	if got := w.ask(3, "c3", addresses[1]); got != "" {
		t.Errorf("a container of a host that has left hears %q", got)
	}
}
