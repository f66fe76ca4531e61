package enginetest

import (
	"archive/tar"
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
)

// Toolkit says what is installed of NVIDIA's container toolkit.
type Toolkit string

// These are the toolkits. Hook fulfils device requests. Runtime is the runtime "nvidia",
// which obeys NVIDIA_VISIBLE_DEVICES. CDI is only a CDI specification that names the GPUs by
// UUID, and OldCDI one that names them by index. ModeCDI and ModeCSV are the hook and the runtime in these modes of
// the toolkit: the hook refuses, and in ModeCDI the runtime reads the specifications of [Twin.UseCDI].
// IdleRuntime is a runtime that is set to ignore the variable. None means that no toolkit is installed.
const (
	Hook        Toolkit = "hook"
	Runtime     Toolkit = "runtime"
	CDI         Toolkit = "cdi"
	OldCDI      Toolkit = "old cdi"
	ModeCDI     Toolkit = "mode cdi"
	ModeCSV     Toolkit = "mode csv"
	IdleRuntime Toolkit = "idle runtime"
	None        Toolkit = "none"
)

const nvidia = "nvidia"

// SetGPUs replaces the machine's GPUs, in the order of their index. Running containers keep their
// GPUs.
func (t *Twin) SetGPUs(uuids ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cfg.GPUs = uuids
}

// SetToolkit changes the toolkit and restarts the engine, as an administrator would.
func (t *Twin) SetToolkit(kit Toolkit) {
	t.mu.Lock()
	t.toolkit = kit
	t.mu.Unlock()
	t.Restart()
}

// UpgradeDriver simulates an upgrade of the GPUs' driver. No container gets a GPU until the new
// driver is loaded.
func (t *Twin) UpgradeDriver(loaded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unloaded = !loaded
}

// Visible returns the UUIDs of the GPUs of each running container, by the container's ID.
func (t *Twin) Visible() map[string][]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	visible := map[string][]string{}
	for id, b := range t.containers {
		if b.running && len(b.gpus) > 0 {
			visible[id] = slices.Clone(b.gpus)
		}
	}
	return visible
}

// Trials returns the names of the containers with the label of package engine's trial containers.
func (t *Twin) Trials() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, b := range t.containers {
		if b.config.Labels["ddocker.probe"] != "" {
			names = append(names, b.name)
		}
	}
	return names
}

// asked returns the GPUs that b requests: UUIDs, indices, or "all".
func (t *Twin) asked(b *box) (ids []string) {
	for _, r := range b.host.DeviceRequests {
		switch {
		case !asksGPU(r):
		case len(r.DeviceIDs) > 0:
			ids = append(ids, r.DeviceIDs...)
		case r.Count < 0:
			ids = append(ids, "all")
		default:
			for i := range r.Count {
				ids = append(ids, strconv.Itoa(i))
			}
		}
	}
	if b.host.Runtime == nvidia && t.toolkit != IdleRuntime {
		for _, v := range b.config.Env {
			if list, ok := strings.CutPrefix(v, "NVIDIA_VISIBLE_DEVICES="); ok && list != "" && list != "void" && list != "none" {
				ids = append(ids, strings.Split(list, ",")...)
			}
		}
	}
	return ids
}

// asksGPU reports whether a GPU driver supports all capabilities in one of the request's
// alternatives.
func asksGPU(r container.DeviceRequest) bool {
	words := []string{"gpu", nvidia, "compute", "compat32", "graphics", "utility", "video", "display"}
	return slices.ContainsFunc(r.Capabilities, func(all []string) bool {
		return !slices.ContainsFunc(all, func(word string) bool { return !slices.Contains(words, word) })
	})
}

// giveGPUs gives b the GPUs that it requests. Otherwise it refuses the start, with the engine's
// message if there is no toolkit, or with the toolkit's if there is no such GPU.
func (t *Twin) giveGPUs(b *box) *reply {
	b.gpus = nil
	if done, r := t.giveBySpecification(b); done {
		return r
	}
	for _, req := range b.host.DeviceRequests {
		if t.toolkit == ModeCDI || t.toolkit == ModeCSV {
			if req.Driver != "cdi" {
				return failStart(hookRefuses)
			}
			return failStart(`could not select device driver "cdi" with capabilities: []`)
		}
		if req.Driver == "cdi" && (t.toolkit == CDI || t.toolkit == OldCDI) {
			if r := t.giveByCDI(b, req.DeviceIDs); r != nil {
				return r
			}
			continue
		}
		if t.toolkit == CDI || t.toolkit == OldCDI {
			r := refuse(http.StatusInternalServerError, "AMD CDI spec not found")
			return &r
		}
		if !t.hooked() || !asksGPU(req) {
			r := refuse(http.StatusInternalServerError, "could not select device driver %q with capabilities: %v", req.Driver, req.Capabilities)
			return &r
		}
	}
	if t.hookFault != "" && len(t.asked(b)) > 0 {
		return failStart(t.hookFault)
	}
	if t.unloaded && len(t.asked(b)) > 0 {
		r := refuse(http.StatusInternalServerError, "error running hook #0: exit status 1, stderr: nvidia-container-cli: initialization error: nvml error: driver/library version mismatch: unknown")
		return &r
	}
	for _, id := range t.asked(b) {
		i, err := strconv.Atoi(id)
		switch {
		case id == "all":
			b.gpus = append(b.gpus, t.cfg.GPUs...)
		case err == nil && i < len(t.cfg.GPUs):
			b.gpus = append(b.gpus, t.cfg.GPUs[i])
		case slices.Contains(t.cfg.GPUs, id):
			b.gpus = append(b.gpus, id)
		default:
			r := refuse(http.StatusInternalServerError, "nvidia-container-cli: device error: %s: unknown device: unknown", id)
			return &r
		}
	}
	return nil
}

// giveByCDI gives b the GPUs with these CDI names.
func (t *Twin) giveByCDI(b *box, names []string) *reply {
	for _, name := range names {
		known := false
		for i, uuid := range t.cfg.GPUs {
			own := uuid
			if t.toolkit == OldCDI {
				own = strconv.Itoa(i)
			}
			if name == "nvidia.com/gpu="+own || name == "nvidia.com/gpu=all" {
				b.gpus, known = append(b.gpus, uuid), true
			}
		}
		if !known {
			r := refuse(http.StatusInternalServerError, "CDI device injection failed: unresolvable CDI devices %s", name)
			return &r
		}
	}
	return nil
}

// hooked reports whether device requests are fulfilled. A machine without GPUs has no toolkit by
// default.
func (t *Twin) hooked() bool {
	return t.toolkit == Hook || t.toolkit == "" && len(t.cfg.GPUs) > 0
}

// knowsRuntime refuses a runtime that the engine does not have.
func (t *Twin) knowsRuntime(name string) *reply {
	if name == "" || name == "runc" || name == nvidia && t.hasRuntime() {
		return nil
	}
	r := refuse(http.StatusBadRequest, "Unknown runtime specified %s", name)
	return &r
}

// trialPrefix begins the names of ddocker's trial containers.
const trialPrefix = "ddocker-probe-"

// programless refuses to start a container whose program cannot exist. The files of most images only stand for programs, but
// that of a trial has no other file than its own program.
func programless(b *box) *reply {
	for _, l := range b.image.layers {
		first, err := tar.NewReader(bytes.NewReader(l.tar)).Next()
		if err == nil && (!strings.HasPrefix(b.name, trialPrefix) || "/"+first.Name == b.command()[0]) {
			return nil
		}
	}
	program := b.command()[0]
	r := refuse(http.StatusBadRequest, "failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: %q: stat %s: no such file or directory: unknown", program, program)
	return &r
}
