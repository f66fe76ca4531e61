//go:build vm

package vm

// lastRelease is the commit from which the suite upgrades.
const lastRelease = "437d41ec"

// buildPackages puts a program and its .deb into bin/vm/today, and once into the release's directory.
func buildPackages(s site) {
	s.here().must("rm -rf bin/vm/today; make packages ARCHS=amd64 SYSTEMS= PACKAGES=bin/vm/today; cp bin/ddocker bin/vm/today")
	s.here().must(`release=` + lastRelease + `; to=$PWD/bin/vm/$release source=` + s.TempDir() + `
		[ ! -e "$to/ddocker" ] || exit 0
		git archive $release | tar -xC $source
		mkdir $source/bin; cp -r bin/tools $source/bin
		make -C $source packages ARCHS=amd64 SYSTEMS= PACKAGES="$to" VERSION=$release
		mv $source/bin/ddocker "$to"`)
}

// raiseMachines boots two new guests, makes them machines of a lab, and checks that they are what
// this suite is about.
func raiseMachines(s site) {
	s.here().must("test/vm/vm.sh down; test/vm/vm.sh up 1 2")
	s.here().must(`files=` + s.TempDir() + `
		cp test/vm/testdata/* $files
		cc -shared -fPIC -O1 -o $files/libnvidia-ml.so.1 test/lab/nvml/nvml.c -I "$(go list -m -f '{{.Dir}}' github.com/NVIDIA/go-nvml)/pkg/nvml"
		send() { tar -hC $files -c . | test/vm/vm.sh ssh root $1 'mkdir files; tar -xC files'; }
		send 1
		mkdir $files/engine
		ln -s "$(realpath "${DDOCKER_ENGINES:-bin/engines}")"/{dockerd,docker-proxy,containerd,containerd-shim-runc-v2,runc} $files/engine
		send 2`)
	s.onBoth("files/prepare.sh")
	s.onBoth(`systemctl start /nfs/home; ufw status verbose; iptables -V; ip route; touch /nfs/home/by-root || true
		docker info -f 'cgroup {{.CgroupVersion}} {{.CgroupDriver}} {{.SecurityOptions}}'`,
		`deny \(incoming\)`, "nf_tables", "!^default", "by-root.*Permission denied", "^cgroup 2 systemd .*apparmor")
	const versions = "docker version -f '{{range .Server.Components}}{{println .Name .Version}}{{end}}'"
	s.root(g1).must(versions, `^Engine 20\.10\.`, `^runc 1\.1\.5`)
	s.root(g2).must(versions, `^Engine 29\.`, `!^runc 1\.1\.`)
}
