//go:build systemd

package systemd

import (
	"errors"
	"os"
	"strings"
	"testing"

	"ddocker/machine/engine"
)

// loopControl is the number of a device that every machine has. It stands for a GPU.
const loopControl = "10:237"

// NVIDIA's hook lets a container use its GPUs without the knowledge of the engine. That
// permission must persist if the engine also has a device rule for the GPUs.
func TestDevicesOfTheGrantRuleStay(t *testing.T) {
	m := raise(t, `{"exec-opts": ["native.cgroupdriver=systemd"]}`)
	if _, err := os.Stat(m.path("/sys/fs/cgroup/devices")); err != nil {
		t.Skip("with cgroup v2, a BPF program controls access to devices, and this test cannot change it as the hook does")
	}
	const run = "run -d -v /usr:/usr:ro --name "
	groups := map[string]string{}
	for name, rule := range map[string][]string{"untold": nil, "told": {"--device-cgroup-rule", engine.GrantRule(loopControl)}} {
		args := append(strings.Fields("docker "+run+name), rule...)
		id := m.must(append(args, "tools", "sleep", "1d")...)
		m.must("docker", "exec", name, "mknod", "/card", "c", "10", "237")
		groups[name] = "docker-" + id + ".scope"
	}
	for name, change := range map[string]func(name string){
		"docker update":           func(name string) { m.must("docker", "update", "--cpuset-cpus", "0", name) },
		"systemctl daemon-reload": func(string) { m.must("systemctl", "daemon-reload") },
		"systemctl set-property": func(name string) {
			m.must("systemctl", "set-property", "--runtime", groups[name], "CPUWeight=50")
		},
	} {
		for container, group := range groups {
			m.write("/sys/fs/cgroup/devices/system.slice/"+group+"/devices.allow", "c "+loopControl+" rwm")
			if err := m.opens(container); err != nil {
				t.Fatalf("before %s: %v", name, err)
			}
		}
		change("told")
		change("untold")
		m.until("a container without a device rule loses its device after "+name, func() error {
			if m.opens("untold") == nil {
				return errors.New("the device can still be opened")
			}
			return nil
		})
		if err := m.opens("told"); err != nil {
			t.Errorf("after %s: %v", name, err)
		}
	}
}

// opens returns the reason why a container cannot open its device, or nil.
func (m *machine) opens(container string) error {
	_, err := m.run("docker", "exec", container, "dd", "if=/card", "of=/dev/null", "count=0")
	return err
}
