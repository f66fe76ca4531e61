//go:build doctor

package doctor

import (
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// installDriver is followed by a version.
const installDriver = `put() { cp $H/../libnvidia-ml.so.1 $H/lib/libnvidia-ml.so.$1; ln -sf libnvidia-ml.so.$1 $H/lib/libnvidia-ml.so.1; }; put `

// reboot starts the agent of h2 again, with another boot ID and two sound GPUs.
func (w ward) reboot() {
	h := w.lab.Host(2)
	h.StopAgent(w)
	w.sh(2, "id=$(mktemp -p $H); cat /proc/sys/kernel/random/uuid >$id; mount -n --bind $id /proc/sys/kernel/random/boot_id")
	h.GPUs(w, "gpu", "gpu")
	h.StartAgent(w)
	w.gpusFree()
}

func (w ward) gpusFree() {
	w.Helper()
	w.until(1, "ddocker run --rm --gpus 2 busybox true")
}

// closed waits until a container is refused with these words.
func (w ward) closed(words string) {
	w.Helper()
	w.until(1, "ddocker run --rm --gpus 2 busybox true 2>&1 | tee /dev/stderr | grep -F '"+words+"'")
}

func driver(w ward) {
	const words = "the NVIDIA driver was upgraded to 560.35.03 while 550.54.15 is loaded"
	w.gpusFree()
	w.sh(2, installDriver+"560.35.03")
	w.closed(words)
	w.played("h2 driver "+words, "reboot", w.reboot)

	w.lab.Host(2).GPUs(w, "fault call=9")
	w.played("h2 driver .*Driver Not Loaded", "modprobe nvidia", w.reboot)
}

func updates(w ward) {
	w.sh(2, `for name in unattended-upgrades nvidia-driver libnvidia-ml1; do
  printf '%s\n' "Package: $name" 'Status: install ok installed' 'Architecture: all' 'Version: 550.54.15-1' 'Maintainer: none' 'Description: none' ''
done >/var/lib/dpkg/status
rm -rf /var/lib/apt/lists/* /etc/apt/apt.conf.d/*`)
	w.healthy()
	w.sh(2, `echo 'APT::Periodic::Unattended-Upgrade "1";' >/etc/apt/apt.conf.d/20auto-upgrades`)
	w.cure("h2 driver-updates unattended-upgrades may replace")
}

func gpus(w ward) {
	h := w.lab.Host(2)
	w.gpusFree()
	h.GPUs(w, "gpu xid=31", "gpu xid=48") // the first is a program's fault
	w.closed("Xid 48 (uncorrectable memory error)")
	h.GPUs(w, "fault call=9") // this ends the child that saw the error
	w.complains("h2 driver")
	h.GPUs(w, "gpu", "gpu")
	h.StopAgent(w)
	h.StartAgent(w)
	w.played(`h2 cards GPU 1 is unavailable: Xid 48 \(uncorrectable memory error\)`, "reboot", w.reboot)

	h.GPUs(w, "gpu recovery=0", "gpu recovery=1 xid=154")
	w.played("h2 cards GPU 1 is unavailable", "reboot", func() { h.GPUs(w, "gpu recovery=0", "gpu recovery=0") })

	h.GPUs(w, "gpu", "gpu xid=79 fault=15")
	w.closed("GPU is lost")
	w.played("h2 cards .*Xid 79 .* at 0000:3c:00.0", "reboot", w.reboot)

	w.sh(2, `for bus in 3b 3c 3d; do
  dir=/sys/bus/pci/devices/0000:$bus:00.0; mkdir -p $dir; echo 0x10de >$dir/vendor; echo 0x030200 >$dir/class
done`)
	w.complains("h2 cards the GPU at 0000:3d:00.0 is on the PCI bus")
	w.sh(2, "ln -s ../../drivers/vfio-pci /sys/bus/pci/devices/0000:3d:00.0/driver")
}

func toolkit(w ward) {
	const words = "withheld: the Docker Engine does not give GPUs to containers"
	w.gpusFree()
	w.lab.Host(2).InstallToolkit(w, "none")
	w.closed(words)
	w.played("h2 toolkit its GPUs are "+words, "apt-get install -y nvidia-container-toolkit && systemctl restart docker",
		func() { w.lab.Host(2).InstallToolkit(w, "current") })
}

// access takes the device from a running container, in each version of cgroups that the machine has.
func access(w ward) {
	w.gpusFree()
	w.until(1, "ddocker run -d --name nb --stop-timeout 0 --gpus 1 busybox sleep 1d")
	w.healthy()
	for _, find := range []string{"-t cgroup -O devices", "-t cgroup2"} {
		root := w.sh(2, "findmnt -fno TARGET "+find+" || true")
		if root == "" {
			w.Logf("not tried: this machine has no mount %s", find)
			continue
		}
		group := w.sh(2, "ls -d "+root+"/*/$(docker inspect -f {{.Id}} nb)")
		if find == "-t cgroup2" {
			w.denyDevices(group)
		} else {
			w.sh(2, "echo 'c 195:255 rwm' >"+group+"/devices.deny")
		}
		w.cure(`h2 card-access nb \(root\) cannot open its GPUs`)
	}
	w.sh(1, "ddocker pause nb")
	w.healthy()
	w.sh(1, "ddocker rm -f nb")
}

// denyDevices gives a cgroup v2 a program that refuses all devices.
func (w ward) denyDevices(group string) {
	dir, err := os.Open(group)
	if err != nil {
		w.Fatal(err)
	}
	defer dir.Close()
	code, licence := [16]byte{0: 0xb7, 8: 0x95}, [4]byte{'M', 'I', 'T'} // r0 = 0; exit
	load := struct {
		kind, length  uint32
		code, licence *byte
	}{unix.BPF_PROG_TYPE_CGROUP_DEVICE, 2, &code[0], &licence[0]}
	program, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_PROG_LOAD, uintptr(unsafe.Pointer(&load)), unsafe.Sizeof(load))
	if runtime.KeepAlive(load); errno != 0 {
		w.Fatal("load the program: ", errno)
	}
	defer unix.Close(int(program))
	attach := [4]uint32{uint32(dir.Fd()), uint32(program), unix.BPF_CGROUP_DEVICE, unix.BPF_F_ALLOW_MULTI}
	if _, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_PROG_ATTACH, uintptr(unsafe.Pointer(&attach)), unsafe.Sizeof(attach)); errno != 0 {
		w.Fatal("attach the program: ", errno)
	}
}
