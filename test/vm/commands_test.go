//go:build vm

package vm

// typeCommands types the everyday commands on the guests, as ordinary accounts.
func typeCommands(s site) {
	s.useCluster()
	alice, afar, bob := s.login("alice", g1), s.login("alice", g2), s.login("bob", g2)
	// The answers: the type, the number of ports, the image, the name.
	alice.must(`printf '0\n1\n0\nabc\n' | ddocker create -e constraint:node==g2`, "Select one of types", "^Successfully created!")
	alice.must("ddocker ps", `^NAME +PORT +IMAGE +CREATED +HOST +TYPE +RUNNING`, `^abc +0\.0\.0\.0:25000->25000/tcp +busybox:latest .* g2 +1 cpu,1g mem +True +alice`)
	alice.must("echo notes | ddocker exec -i abc sh -c 'cat >/mine; cat /proc/self/attr/current; exit 7' || echo code $?", `^docker-default \(enforce\)`, "^code 7")
	afar.must(`ddocker inspect -f '{{index .Config.Labels "ddocker.owner"}}' abc`, "^alice$")
	bob.fails("ddocker rm -f abc", "alice")
	alice.must("ddocker stop -t 0 abc; ddocker ps -a", "^abc .* False")
	afar.must("ddocker start abc; ddocker ps", "^abc .*25000.* True")

	// What the newest engine has committed runs on the oldest.
	alice.must("ddocker commit abc mine:v1; ddocker images", "^mine +v1 .* alice")
	afar.must("ddocker run --rm --label ddocker.node=g1 mine:v1 cat /mine", "^notes$")
	alice.must("docker -H unix:///run/ddocker/ddocker.sock ps --format '{{.Names}}'", "abc$")
	alice.must("ddocker nvidia-smi", "^g1 +1 +NVIDIA TITAN Xp", "^g2 +1 +NVIDIA TITAN Xp")
	alice.must("ddocker rm -y abc; ddocker rmi mine:v1")
	s.laptop("alice").must("ddocker ps -a; ddocker images", "!abc", "!mine")
}
