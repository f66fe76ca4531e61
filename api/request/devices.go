package request

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ddocker/api/wire"
	"ddocker/machine/engine"
)

// devicesBeside has the fields of a HostConfig by which a container could get a GPU that the
// ledger did not grant.
type devicesBeside struct {
	Devices           []struct{ PathOnHost string }
	DeviceCgroupRules []string
	Annotations       map[string]string
}

const (
	nvidiaMajor = 195 // the kernel's major device number for NVIDIA GPUs
	// nvidiaControl is the device file of the driver itself, and nvidiaControlRule lets a container
	// use it.
	nvidiaControl     = "/dev/nvidiactl"
	nvidiaControlRule = "c 195:255 rwm"
)

// controlNode matches the device files of NVIDIA's driver that belong to no GPU.
var controlNode = regexp.MustCompile(`^/dev/nvidia(ctl|-uvm|-uvm-tools|-modeset)$`)

// CheckGPUs refuses devices, rules, annotations and mounts that would give the container GPUs which
// the ledger did not grant.
//
// A privileged container is not refused: it has every device of its host, as Docker's users expect.
// While it uses a GPU without a grant, its host reports the GPU as busy. A request that also asks
// for GPUs may name the driver's files, as NVIDIA advises where containers lose their GPUs: see
// StripGPUFiles.
func (spec *Spec) CheckGPUs(wantsGPUs bool) error {
	for _, d := range spec.HostConfig.Devices {
		if file := path.Clean(d.PathOnHost); !harmless(d.PathOnHost) && !(wantsGPUs && (engine.GPUFile.MatchString(file) || controlNode.MatchString(file))) {
			return ungranted("device " + d.PathOnHost)
		}
	}
	for _, rule := range spec.HostConfig.DeviceCgroupRules {
		if err := CheckDeviceRule(rule); err != nil && !(wantsGPUs && gpuRule.MatchString(rule)) {
			return err
		}
	}
	for key := range spec.HostConfig.Annotations {
		if err := CheckAnnotation(key); err != nil {
			return err
		}
	}
	targets := []string{}
	for _, m := range spec.HostConfig.Mounts {
		targets = append(targets, m.Target)
	}
	for _, b := range spec.HostConfig.Binds {
		if parts := strings.Split(b, ":"); len(parts) > 1 {
			targets = append(targets, parts[1])
		}
	}
	for _, target := range targets {
		if strings.HasPrefix(path.Clean(target), engine.GPUMounts) {
			return ungranted("mount on " + target)
		}
	}
	return nil
}

// harmless reports whether a device of the host is certainly not a GPU. It is below /dev, in a
// directory where only root can make links.
func harmless(device string) bool {
	file, below := strings.CutPrefix(path.Clean(device), "/dev/")
	if !below || strings.HasPrefix(file, "nvidia") || slices.Contains(strings.Split(device, "/"), "..") {
		return false
	}
	dir, name, _ := strings.Cut(file, "/")
	switch dir {
	case "fd", "shm", "mqueue": // processes and users can make links there
		return false
	case "char": // links that are named by device numbers
		return !strings.HasPrefix(name, strconv.Itoa(nvidiaMajor)+":")
	}
	return true
}

// deviceRule matches the device rules that engines accept.
var deviceRule = regexp.MustCompile(`^([acb]) ([0-9]+|\*):([0-9]+|\*) ([rwm]{1,3})$`)

// gpuRule matches a device rule for GPUs alone.
var gpuRule = regexp.MustCompile(`^c 195:([0-9]+|\*) [rwm]{1,3}$`)

// CheckDeviceRule refuses a device rule that includes any GPU. To the kernel, a rule of type "a" is for
// all devices, whatever its numbers are.
func CheckDeviceRule(rule string) error {
	words := deviceRule.FindStringSubmatch(rule)
	if words == nil {
		return fmt.Errorf("invalid device cgroup rule format: '%s'", rule) // as engines say it
	}
	if words[1] == "b" {
		return nil
	}
	major, err := strconv.ParseUint(words[2], 10, 32) // fails for "*"
	if words[1] == "a" || err != nil || major == nvidiaMajor {
		return ungranted("rule " + rule + " for devices")
	}
	return nil
}

// CheckDevice refuses a device of the host that may be a GPU.
func CheckDevice(device string) error {
	if !harmless(device) {
		return ungranted("device " + device)
	}
	return nil
}

// CheckAnnotation refuses the key of an annotation that gives GPUs.
func CheckAnnotation(key string) error {
	if strings.HasPrefix(key, engine.GPUNotes) {
		return ungranted("annotation " + key)
	}
	return nil
}

func ungranted(what string) error {
	return fmt.Errorf("%s would give the container an NVIDIA GPU that is not reserved for it: ask for GPUs with --gpus", what)
}

// StripGPUFiles removes the device files and the rules of single GPUs from a body that asks for GPUs.
// It leaves those of the driver itself, or adds them. They tell the container's host that device
// files are wanted, and the host adds those of the GPUs that it granted.
func StripGPUFiles(body map[string]json.RawMessage) error {
	var host map[string]json.RawMessage
	if err := DecodeField(body, "HostConfig", &host); err != nil || host == nil {
		return err
	}
	var devices []map[string]string
	var rules []string
	if err := errors.Join(DecodeField(host, "Devices", &devices), DecodeField(host, "DeviceCgroupRules", &rules)); err != nil {
		return err
	}
	isGPU := func(d map[string]string) bool { return engine.GPUFile.MatchString(path.Clean(d["PathOnHost"])) }
	isControl := func(d map[string]string) bool { return path.Clean(d["PathOnHost"]) == nvidiaControl }
	if slices.ContainsFunc(devices, isGPU) {
		devices = slices.DeleteFunc(devices, isGPU)
		if !slices.ContainsFunc(devices, isControl) {
			devices = append(devices, map[string]string{"PathOnHost": nvidiaControl, "PathInContainer": nvidiaControl, "CgroupPermissions": "rwm"})
		}
		host["Devices"] = wire.Raw(devices)
	}
	if slices.ContainsFunc(rules, gpuRule.MatchString) {
		host["DeviceCgroupRules"] = wire.Raw(append(slices.DeleteFunc(rules, gpuRule.MatchString), nvidiaControlRule))
	}
	body["HostConfig"] = wire.Raw(host)
	return nil
}
