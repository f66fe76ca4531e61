//go:build systemd

package systemd

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// remedy waits until doctor has a complaint of this check, and returns its command.
func (m *machine) remedy(check string) (command string) {
	m.Helper()
	m.until("doctor complains of "+check, func() error {
		out, err := m.run("ddocker", "doctor", "--format", "{{.Check}}: {{.Problem}} $ {{.Command}}")
		found := regexp.MustCompile(`(?m)^` + check + `: .* \$ (.+)$`).FindStringSubmatch(out)
		if found == nil || err == nil {
			return fmt.Errorf("it says %q", out)
		}
		m.Log(out)
		command = found[1]
		return nil
	})
	return command
}

func (m *machine) doctorIsSilent() {
	m.Helper()
	m.until("doctor is silent", func() error { _, err := m.run("ddocker", "doctor"); return err })
}

// These remedies need systemd. test/doctor has the others.
func TestDoctorsRemediesWorkAsPrinted(t *testing.T) {
	m := raise(t, `{"exec-opts": ["native.cgroupdriver=systemd"]}`)
	sh := func(script string) { m.Helper(); m.must("sh", "-ec", script) }
	cure := func(check string) { m.Helper(); sh(m.remedy(check)); m.doctorIsSilent() }

	sh("mkdir -p /opt/nvml; gpasswd -M '' docker")
	build := `cc -shared -fPIC -o "$0" ../lab/nvml/nvml.c -I "$(go list -m -f {{.Dir}} github.com/NVIDIA/go-nvml)/pkg/nvml"`
	if out, err := exec.Command("sh", "-c", build, m.path("/opt/nvml/libnvidia-ml.so.550.54.15")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	m.write("/opt/nvml/cards", "gpu\n")
	m.write("/etc/ddocker/info.json", `{"type": {"small": [1, 1, ""]}, "buffer": {"cpu": 0, "mem": 0}}`)
	m.write("/etc/default/ddocker", "LD_LIBRARY_PATH=/opt/nvml\nFAKE_NVML=/opt/nvml/cards\nDDOCKER_CONFIG=/etc/ddocker/info.json\n")
	sh(`ln -s libnvidia-ml.so.550.54.15 /opt/nvml/libnvidia-ml.so.1; ln -s true /usr/bin/nvidia-container-runtime-hook
		systemctl restart docker; systemctl enable --now ddocker`)
	m.doctorIsSilent()

	sh("systemctl stop ddocker.socket ddocker")
	cure("agent")
	sh("systemctl stop docker.socket docker; systemctl reset-failed docker")
	cure("engine")

	dockerd := "[Service]\nExecStart=\nExecStart=" + m.must("sh", "-c", "command -v dockerd")
	for _, way := range [][2]string{
		{" -H fd:// -H tcp://127.0.0.1:2375", ""},
		{"", "\"hosts\": [\n\"fd://\",\n\"tcp://127.0.0.1:2375\"\n], "},
	} {
		m.write("/etc/systemd/system/docker.service.d/override.conf", dockerd+way[0]+"\n")
		m.write("/etc/docker/daemon.json", "{"+way[1]+`"exec-opts": ["native.cgroupdriver=systemd"]}`)
		sh("systemctl daemon-reload; systemctl reset-failed docker; systemctl restart docker")
		cure("engine-tcp")
	}

	sh("mknod /dev/nvidiactl c 1 7") // /dev/full, which every container may use
	var id string
	m.until("a container gets the card", func() (err error) {
		id, err = m.run("ddocker", "run", "-d", "--stop-timeout", "0", "--gpus", "1", "-v", "/usr:/usr:ro", "tools", "sleep", "1d")
		return err
	})
	m.doctorIsSilent()
	sh("systemctl set-property --runtime docker-" + id + ".scope DeviceAllow= 'DeviceAllow=/dev/null rw'")
	cure("card-access")

	if runc := m.must("runc", "--version"); strings.Contains(runc, "version 1.1.5") {
		sh("mkdir -p /dev/char; mount -t tmpfs -o ro tmpfs /dev/char") // otherwise the agent makes the links
		sh(`printf 'Character devices:\n195 nvidia\n510 nvidia-uvm\n' >/run/devices; mount --bind /run/devices /proc/devices`)
		m.remedy("runc") // its command is NVIDIA's, and needs the real driver
		sh("umount /dev/char; for n in 195:0 195:254 195:255 510:0 510:1; do ln -sfn ../nvidiactl /dev/char/$n; done")
		m.doctorIsSilent()
	} else {
		t.Log("the check runc is not tried: it needs the runc of Debian 12, not ", runc)
	}

	sh("cd /opt/nvml; cp libnvidia-ml.so.1 libnvidia-ml.so.560.35.03; ln -sf libnvidia-ml.so.560.35.03 libnvidia-ml.so.1")
	m.run("sh", "-c", m.remedy("driver")) // the reboot may end this command, too
	m.booted()
	m.until("a container gets the card", func() error {
		_, err := m.run("ddocker", "start", id)
		return err
	})
	m.doctorIsSilent()
}
