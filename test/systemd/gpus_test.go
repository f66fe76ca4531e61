//go:build systemd

package systemd

import (
	"fmt"
	"strings"
	"testing"
)

// plugGPUs gives the machine two simulated GPUs whose driver has not loaded nvidia-uvm, and a hook that
// does nothing. Its programs that load modules fail until there is a file /run/uvm with a major number.
func (m *machine) plugGPUs() {
	m.Helper()
	here(m.T, "sh", "-c", `cc -shared -fPIC -o "$0" test/lab/nvml/nvml.c -I "$(go list -m -f '{{.Dir}}' github.com/NVIDIA/go-nvml)/pkg/nvml"`,
		m.path("/usr/lib/libnvidia-ml.so.1"))
	m.write("/etc/gpus", "gpu\ngpu\n")
	m.write("/etc/info.json", `{"type": {"small": [1, 1, ""]}, "buffer": {"cpu": 0, "mem": 0}, "start_port_num": 25000, "additional_options": []}`)
	m.write("/etc/default/ddocker", "FAKE_NVML=/etc/gpus\nDDOCKER_CONFIG=/etc/info.json\n")
	m.sh(`printf 'Character devices:\n  1 mem\n136 pts\n195 nvidia\n' >/run/devices; mount --bind /run/devices /proc/devices
		mknod /dev/nvidia0 c 195 0; mknod /dev/nvidia1 c 195 1; mknod /dev/nvidiactl c 195 255
		cd /usr/local/sbin
		printf '#!/bin/sh\n' >nvidia-container-runtime-hook
		printf '#!/bin/sh\nmajor=$(cat /run/uvm) && echo "$major nvidia-uvm" >>/run/devices\n' | tee nvidia-modprobe >modprobe
		chmod +x nvidia-container-runtime-hook nvidia-modprobe modprobe`)
}

// mayOpen reports whether the cgroup of a container allows it a device. No driver is behind these numbers.
func (m *machine) mayOpen(container, number string) bool {
	m.Helper()
	said := m.must("docker", "exec", container, "sh", "-c", `[ -e /$0 ] || mknod /$0 c ${0%:*} ${0#*:}; head -c0 /$0 2>&1; true`, number)
	if !strings.Contains(said, "No such device") && !strings.Contains(said, "not permitted") {
		m.Fatalf("%s opens %s: %s", container, number, said)
	}
	return strings.Contains(said, "No such device")
}

// Debian 12 has runc 1.1.5, which tells systemd only of devices that have a link in /dev/char.
func TestContainersKeepTheirGPUs(t *testing.T) {
	m := boot(t, 1)
	m.install()
	m.plugGPUs()
	m.startEngine(`{"exec-opts": ["native.cgroupdriver=systemd"]}`)
	m.must("systemctl", "enable", "--now", "ddocker")
	says := func(command, words string) {
		t.Helper()
		m.until(command, func() error {
			if said := m.sh(command + " 2>&1 || true"); !strings.Contains(said, words) {
				return fmt.Errorf("%q is not in %s", words, said)
			}
			return nil
		})
	}
	keeps := func(container, after string, numbers ...string) {
		t.Helper()
		for _, number := range numbers {
			if !m.mayOpen(container, number) {
				t.Errorf("after %s, %s cannot open %s", after, container, number)
			}
		}
	}
	const rest = " --stop-timeout 0 -v /usr:/usr:ro tools sleep 1d"

	says("ddocker doctor", "modprobe nvidia-uvm")
	says("ddocker run --rm --gpus 1 tools true", "nvidia-uvm is not loaded")
	m.sh("echo 400 >/run/uvm; systemctl restart ddocker")
	says("stat -c '%a %Hr:%Lr' /dev/nvidia-uvm", "666 400:0")
	says("ddocker run --rm --gpus 2 tools true && echo ran", "ran")
	m.sh("ddocker run -d --name train --gpus device=0" + rest + "; systemctl daemon-reload")
	keeps("train", "a reload", "195:0", "195:255", "400:0")

	m.sh("rm -r /dev/char; touch /dev/char") // from now on containers start without links, as after a boot
	for _, change := range []string{
		"ddocker run -d --name neighbour --cpus 1" + rest,
		"ddocker rm -f neighbour; until [ $(docker exec train nproc) = $(nproc) ]; do sleep 0.1; done",
		"ddocker update -m 64m --memory-swap 64m train",
		"ddocker update --restart always train",
	} {
		m.sh("ddocker restart train; " + change)
		keeps("train", change, "195:0", "400:0")
	}
	m.sh("docker run -d --name outsider --gpus device=1 --device /dev/nvidia1" + rest)
	says("ddocker nvidia-smi", "outsider")
	m.sh("ddocker update --cpu-shares 512 outsider")
	keeps("outsider", "its update", "195:1")

	m.sh("systemctl stop ddocker.socket ddocker; docker restart train; systemctl start ddocker")
	says("systemctl show -p DeviceAllow docker-$(docker inspect -f {{.Id}} train).scope", "400:0")
	m.sh("systemctl daemon-reload")
	keeps("train", "a start without the agent and a reload", "195:0", "400:0")

	m.sh(`devices=$(sed s/^400/401/ /run/devices); echo "$devices" >/run/devices`)
	says("stat -c %Hr:%Lr /dev/nvidia-uvm", "401:0")
	says("ddocker doctor", "train (root) has device rules")
	m.sh("ddocker stop train; ddocker start train")
	keeps("train", "a new number of nvidia-uvm", "195:0", "401:0")
	for _, number := range []string{"195:1", "400:0"} {
		if m.mayOpen("train", number) {
			t.Errorf("train can open %s", number)
		}
	}
}
