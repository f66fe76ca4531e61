//go:build vm

package vm

import "regexp"

// tryGPUs opens the driver's devices in a container, and prints for each whether the cgroup allows
// it. No driver has their numbers, so one that is allowed fails with ENXIO.
func tryGPUs(name string) string {
	return "ddocker exec " + name + ` sh -c 'for device in "card0 195 0" "card1 195 1" "control 195 255" "uvm 234 0"; do
		set -- $device; [ -e /dev/$1 ] || mknod /dev/$1 c $2 $3
		case $(head -c0 /dev/$1 2>&1) in *"No such device"*) echo $1 open;; *"not permitted"*) echo $1 closed;; esac
	done'`
}

// oneGPU matches [tryGPUs] in a container that has one GPU.
var oneGPU = []string{`^card\d open$`, `^card\d closed$`, "^control open$", "^uvm open$"}

func exactly(text string) string { return `\A` + regexp.QuoteMeta(text) + `\z` }

// keepGPUs checks that a container has exactly its GPU, whatever systemd and its neighbours do.
func keepGPUs(s site, g guest) {
	s.useCluster()
	alice, bob := s.laptop("alice"), s.laptop("bob")
	s.start("alice", g, "train", "--cpus 0.5 -m 64m --gpus 1", idle)
	hers := alice.must(tryGPUs("train"), oneGPU...)
	s.start("bob", g, "none", idle)
	bob.must(tryGPUs("none"), "^card0 closed$", "^card1 closed$", "!open")

	s.root(g).must("systemctl daemon-reload")
	alice.must(tryGPUs("train"), exactly(hers))
	alice.must("ddocker update -m 96m --memory-swap 96m train")
	alice.must(tryGPUs("train"), exactly(hers))

	// A neighbour that pins a core moves the container to the other core.
	s.start("bob", g, "pinned", "--cpus 1 --gpus 1", idle)
	alice.until(showLimits("train"), "^cores [01]$")
	alice.must(tryGPUs("train"), exactly(hers))
	bob.must(tryGPUs("pinned"), append(oneGPU, "!"+exactly(hers))...)
	bob.must("ddocker rm -f pinned")
	alice.until(showLimits("train"), "^cores 0-1$")
	alice.must(tryGPUs("train"), exactly(hers))
}

// passGPUOn lets a queued container take the GPU of one that is stopped.
func passGPUOn(s site, g guest) {
	s.useCluster()
	alice, bob := s.laptop("alice"), s.laptop("bob")
	s.start("alice", g, "train", "--gpus 2", idle)
	bob.must("ddocker create --wait --detach --gpus 1 --ports 0 -e constraint:node=="+g.String()+" --name next "+idle, "1st in the queue")
	alice.must("ddocker stop -t 0 train")
	bob.until("ddocker ps", "^next .* True")
	bob.must(tryGPUs("next"), oneGPU...)
}

// startWithoutUVM starts an agent before the module nvidia-uvm is loaded, as after a boot without a display.
func startWithoutUVM(s site) {
	s.useCluster()
	root, alice := s.root(g1), s.laptop("alice")
	root.afterwards("rm -f /usr/local/bin/nvidia-modprobe; load-nvidia nvidia nvidia-uvm")
	root.must("systemctl stop ddocker.socket ddocker; load-nvidia nvidia; systemctl start ddocker")
	s.laptop("boss").until(doctor, "^g1 driver .*modprobe nvidia-uvm")
	alice.until("! ddocker run --rm --gpus 1 --label ddocker.node=g1 busybox true 2>&1", "nvidia-uvm")

	root.must(`printf '#!/bin/sh\nexec load-nvidia nvidia nvidia-uvm\n' | install /dev/stdin /usr/local/bin/nvidia-modprobe; systemctl restart ddocker`)
	s.awaitCluster()
	s.start("alice", g1, "train", "--gpus 1", idle)
	root.must("systemctl daemon-reload")
	alice.must(tryGPUs("train"), oneGPU...)
}
