//go:build vm

package vm

import (
	"fmt"
	"strings"
)

// uninstallFromUsedMachines installs the package beside containers of plain docker, lets two users work, and uninstalls it.
// After a reboot, plain docker must have every container with its files.
func uninstallFromUsedMachines(s site) {
	const write = " sh -c 'echo %s >/own; echo %[1]s >/v/file'"
	s.wipe()
	s.here().must("test/vm/vm.sh ssh root 1 docker save busybox | test/vm/vm.sh ssh root 2 docker load")
	s.onBoth("ufw allow 7722; docker run -d --stop-timeout 1 --name old --restart unless-stopped -v data:/v " + idle + "; docker exec old" + fmt.Sprintf(write, "old"))
	boss := s.laptop("boss")
	boss.must(setupBy("today", ""), `^g2: its Docker is in use \(containers: 1,`, "^g1 +founded", "^g2 +joined")
	s.admitUsers()

	owners, gpus := map[guest]string{g1: "alice", g2: "bob"}, map[guest]string{}
	for g, user := range owners {
		s.start(user, g, user, "--gpus 1 --restart always -v notes:/v", idle)
		gpus[g] = s.laptop(user).must(tryGPUs(user), oneGPU...)
		s.laptop(user).must("ddocker exec " + user + fmt.Sprintf(write, user) + "; ddocker stop " + user)
		s.start("boss", g, "proxy-"+g.String(), "--restart always -v /var/run/docker.sock:/docker.sock", idle)
	}
	for g, user := range owners {
		s.root(g).until("docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' "+user, "^no$")
	}

	boss.must(setupBy("today", "--uninstall"), "^g1 +uninstalled", "^g2 +uninstalled", "^g1: WARNING: containers mount", "!cannot start")
	s.onBoth("test ! -e /usr/bin/ddocker; dpkg -P ddocker; test ! -e /var/lib/ddocker; docker ps --format '{{.Names}}'", "^old$", "^proxy-g")
	s.here().must("test/vm/vm.sh halt 2; test/vm/vm.sh halt 1; test/vm/vm.sh up 1 2")
	for g, user := range owners {
		root := s.root(g)
		for _, name := range []string{"old", user} {
			root.until("docker exec "+name+" cat /own /v/file", exactly(name+"\n"+name))
		}
		root.must(strings.Replace(tryGPUs(user), "ddocker", "docker", 1), exactly(gpus[g]))
		root.must("docker exec proxy-"+g.String()+" busybox stat -c %i /docker.sock", exactly(root.must("stat -c %i /run/docker.sock")))
	}
}
