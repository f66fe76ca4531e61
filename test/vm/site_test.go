//go:build vm

package vm

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
)

// guest is the number of a machine. g1 has Debian's engine and runc, the only vote, and the NFS
// server. g2 has the newest engine.
type guest int

const (
	g1 guest = 1
	g2 guest = 2
)

func (g guest) String() string  { return fmt.Sprint("g", int(g)) }
func (g guest) address() string { return fmt.Sprint("10.88.200.", int(g)) }
func (g guest) other() guest    { return g1 + g2 - g }

// site is what a step works with.
type site struct {
	*testing.T
	log io.Writer
}

// here returns a shell on this machine, at the top of the source.
func (s site) here() shell { return shell{s.T, s.log, "here", []string{"bash", "-c"}, ""} }

// login returns the shell of an account on a guest: root, admin, alice or bob.
func (s site) login(user string, g guest) shell {
	return shell{s.T, s.log, fmt.Sprint(user, "@", g), []string{"test/vm/vm.sh", "ssh", user, fmt.Sprint(int(g))}, ""}
}

func (s site) root(g guest) shell { return s.login("root", g) }

// laptop returns a shell in the guests' network, with today's ddocker, in a home of its own. After
// setup, alice, bob and the administrator boss are logged in there. It is not emulated, so prefer it
// to [site.login] where the client's machine does not matter.
func (s site) laptop(user string) shell {
	before := fmt.Sprintf(`unset "${!DOCKER_@}" "${!DDOCKER_@}"; export VM=$PWD/bin/vm; PATH=$VM/today:$PATH HOME=$VM/guests/%s; mkdir -p ~; cd; `, user)
	return shell{s.T, s.log, user + "@laptop", []string{"test/vm/vm.sh", "exec", "bash", "-c"}, before}
}

// onBoth runs a script as root on both guests at once.
func (s site) onBoth(script string, patterns ...string) {
	s.Helper()
	var both sync.WaitGroup
	var errs [2]error
	for i, g := range []guest{g1, g2} {
		both.Go(func() { _, errs[i] = s.root(g).check(script, patterns...) })
	}
	both.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		s.Fatal(err)
	}
}

// onEach plays a step for one guest after the other.
func onEach(play func(site, guest)) func(site) {
	return func(s site) {
		for _, g := range []guest{g1, g2} {
			s.Run(g.String(), func(t *testing.T) { play(site{t, s.log}, g) })
		}
	}
}

// awaitCluster waits until each host sees both as alive, with all their GPUs free.
func (s site) awaitCluster() {
	s.Helper()
	for _, g := range []guest{g1, g2} {
		s.laptop("boss").until("ddocker -H "+g.address()+" nodes", `^g1 .* alive +leader .* 2/2 TITAN Xp *$`, `^g2 .* alive .* 2/2 TITAN Xp *$`)
	}
}

// useCluster waits for the cluster, and removes all containers when the step has ended.
func (s site) useCluster() {
	s.Helper()
	s.awaitCluster()
	s.Cleanup(func() {
		s.laptop("boss").until("ddocker ps -aq | xargs -r ddocker rm -f; test -z \"$(ddocker ps -aq)\"")
	})
}

// start runs a container of a user on a guest. The arguments are flags, the image and its command.
func (s site) start(user string, g guest, name string, args ...string) {
	s.Helper()
	s.laptop(user).must(fmt.Sprintf("ddocker run -d --stop-timeout 1 --label ddocker.node=%s --name %s %s", g, name, strings.Join(args, " ")))
}

// idle is an image and a command that does nothing.
const idle = "busybox sleep 1d"

// doctor prints a line for each complaint. Others than the expected one may be there, so its exit code
// says nothing.
const doctor = "ddocker doctor --format '{{.Host}} {{.Check}} {{.Problem}} $ {{.Command}}' || true"
