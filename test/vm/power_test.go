//go:build vm

package vm

import (
	"fmt"
	"slices"
)

// outlive plays an outage of some guests. Each guest has a container with a restart policy, a GPU, a
// pinned core and a mount from NFS, which must be back afterwards. The others must not be disturbed.
func (s site) outlive(outage func(), of ...guest) {
	s.Helper()
	s.useCluster()
	alice := s.laptop("alice")
	look := func(g guest) string {
		name := "on-" + g.String()
		return fmt.Sprintf("%s; %s; ddocker exec %s cat /w/kept; ddocker port %[3]s", tryGPUs(name), showLimits(name), name)
	}
	started := func(g guest) string { return "ddocker inspect -f '{{.State.StartedAt}}' on-" + g.String() }
	s.root(g1).must("echo kept >/srv/homes/alice/kept")
	seen, since := map[guest]string{}, map[guest]string{}
	for _, g := range []guest{g1, g2} {
		s.start("alice", g, "on-"+g.String(), "--restart always --gpus 1 --cpus 1 -m 64m -p 80 -v /nfs/home/alice:/w", idle)
		seen[g], since[g] = alice.until(look(g), append(oneGPU, "^kept$", "^cores [01]$")...), alice.must(started(g))
	}
	s.onBoth("sync") // the engines do not write all of a container to the disk at once

	outage()
	s.here().must("test/vm/vm.sh up 1 2")
	for _, g := range []guest{g1, g2} {
		s.laptop("boss").until("ddocker -H "+g.address()+" nodes", `^g1 .* alive +leader .* 1/2 TITAN Xp *$`, `^g2 .* alive .* 1/2 TITAN Xp *$`)
		alice.until(look(g), exactly(seen[g]))
		if again := alice.must(started(g)) != since[g]; again != slices.Contains(of, g) {
			s.Errorf("the container on %s was started again: %t", g, again)
		}
	}
	alice.must("ddocker run --rm busybox echo anew", "^anew$")
}

func rebootOne(s site) {
	s.outlive(func() {
		s.here().must("test/vm/vm.sh halt 2")
		s.laptop("boss").until("ddocker nodes", "^g2 .* down")
		s.laptop("bob").must("ddocker run --rm busybox echo meanwhile", "^meanwhile$")
	}, g2)
}

func rebootBoth(s site) {
	s.outlive(func() { s.here().must("test/vm/vm.sh halt 2; test/vm/vm.sh halt 1") }, g1, g2)
}

// cutPowerOfOne takes away the only voter, which is the NFS server, too.
func cutPowerOfOne(s site) {
	s.outlive(func() {
		s.here().must("test/vm/vm.sh off 1")
		at := "ddocker -H " + g2.address()
		s.laptop("alice").until(at+" ps; "+at+" exec on-g2 echo inside", "^on-g2 .* True", "^inside$")
		s.laptop("boss").until("DDOCKER_HOST="+g2.address()+" "+doctor, "^g1 agent ", `^\S* leader `, "^g2 mounts ")
	}, g1)
}

// cutPowerOfBoth also plays a link that has left bind_roots when the engine starts its container,
// before the agent.
func cutPowerOfBoth(s site) {
	bob := s.laptop("bob")
	s.root(g1).afterwards("rm -rf /srv/homes/bob/{link,project}")
	s.outlive(func() {
		s.onBoth("mkdir -p /srv/other; echo not-for-bob >/srv/other/f")
		s.login("bob", g1).must("mkdir project; ln -s project link")
		for _, g := range []guest{g1, g2} {
			s.start("bob", g, "link-"+g.String(), "--restart always -u 2002 -v /nfs/home/bob/link:/w", idle)
		}
		s.login("bob", g1).must("ln -sfn /srv/other link")
		s.onBoth("sync")
		s.here().must("test/vm/vm.sh off 1 2")
	}, g1, g2)
	for _, name := range []string{"link-g1", "link-g2"} {
		bob.until("ddocker inspect -f '{{.State.Status}} {{.State.ExitCode}}' "+name, "^exited 137$")
		bob.until("ddocker why "+name, "refuses its next start")
		bob.fails("ddocker start "+name, "bind_roots")
	}
}
