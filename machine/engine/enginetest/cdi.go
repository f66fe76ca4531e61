package enginetest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	registry "tags.cncf.io/container-device-interface/pkg/cdi"
	specs "tags.cncf.io/container-device-interface/specs-go"
)

const (
	kindCDI = "nvidia.com/gpu="
	// hookRefuses is the message of NVIDIA's hook in the modes cdi and csv.
	hookRefuses = "error running prestart hook #0: exit status 1, stdout: , stderr: Using requested mode\n" +
		"invoking the NVIDIA Container Runtime Hook directly (e.g. specifying the docker --gpus flag) is not supported. Please use the NVIDIA Container Runtime"
)

// UseCDI makes the engine read the CDI specifications in a directory, and restarts it. With first, it is an engine
// from 29.2 on, which looks for the GPUs of a plain device request there before it calls the hook. In a
// specification, /dev/nvidiaN is the machine's GPU with the index N.
func (t *Twin) UseCDI(dir string, first bool) {
	t.mu.Lock()
	t.specDir = dir
	t.mu.Unlock()
	t.givesByCDI.Store(first)
	t.Restart()
}

// BreakHook makes NVIDIA's hook and runtime fail with this message, or work again if it is empty.
func (t *Twin) BreakHook(said string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hookFault = said
}

// WriteSpecification writes nvidia.yaml into a directory, as NVIDIA's toolkit does for these GPUs. The
// specification mounts the file "socket" of that directory, which is created, too.
func WriteSpecification(dir string, uuids ...string) error {
	node := func(path string) *specs.DeviceNode { return &specs.DeviceNode{Path: path, HostPath: os.DevNull} }
	socket := filepath.Join(dir, "socket")
	spec := specs.Spec{Version: "0.5.0", Kind: strings.TrimSuffix(kindCDI, "="), ContainerEdits: specs.ContainerEdits{
		DeviceNodes: []*specs.DeviceNode{node("/dev/nvidiactl"), node("/dev/nvidia-uvm")},
		Mounts:      []*specs.Mount{{HostPath: socket, ContainerPath: "/run/nvidia-persistenced/socket"}},
	}}
	for i, uuid := range uuids {
		spec.Devices = append(spec.Devices, specs.Device{Name: uuid, ContainerEdits: specs.ContainerEdits{DeviceNodes: []*specs.DeviceNode{node(fmt.Sprint("/dev/nvidia", i))}}})
	}
	text, err := json.Marshal(spec)
	if err == nil {
		err = os.WriteFile(socket, nil, 0o600)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "nvidia.yaml"), text, 0o600)
}

// api returns the newest API version of the engine.
func (t *Twin) api() string {
	if t.givesByCDI.Load() {
		return "1.53"
	}
	return t.cfg.API
}

func (t *Twin) hasRuntime() bool {
	return t.toolkit == Runtime || t.toolkit == IdleRuntime || t.toolkit == ModeCDI || t.toolkit == ModeCSV
}

// giveBySpecification gives b its GPUs, or refuses its start, if the specifications of [Twin.UseCDI] decide that.
func (t *Twin) giveBySpecification(b *box) (done bool, _ *reply) {
	names, orHook := t.asked(b), false
	switch requests := b.host.DeviceRequests; {
	case t.specDir == "":
		return false, nil
	case len(requests) == 0:
		if t.toolkit != ModeCDI || len(names) == 0 {
			return false, nil
		}
	case requests[0].Driver == "cdi":
		names = requests[0].DeviceIDs
	case requests[0].Driver == "" && t.givesByCDI.Load():
		orHook = true
	default:
		return false, nil
	}
	cache, _ := registry.NewCache(registry.WithSpecDirs(t.specDir), registry.WithAutoRefresh(false)) // it never fails
	var given []string
	for _, name := range names {
		name = kindCDI + strings.TrimPrefix(name, kindCDI)
		device := cache.GetDevice(name)
		if device == nil {
			return !orHook, failStart("CDI device injection failed: unresolvable CDI devices " + name)
		}
		for _, m := range device.GetSpec().ContainerEdits.Mounts {
			if _, err := os.Stat(m.HostPath); err != nil {
				return true, failStart("runc create failed: failed to fulfil mount request: " + err.Error())
			}
		}
		for i, uuid := range t.cfg.GPUs {
			if device.ContainerEdits.DeviceNodes[0].Path == fmt.Sprint("/dev/nvidia", i) {
				given = append(given, uuid)
			}
		}
	}
	b.gpus = given
	return true, nil
}

func failStart(said string) *reply {
	r := refuse(http.StatusInternalServerError, "%s", said)
	return &r
}
