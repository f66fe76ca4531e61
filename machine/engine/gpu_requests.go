package engine

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/system"
)

// DeviceRequest is an element of DeviceRequests in the body of Docker's create.
type DeviceRequest = container.DeviceRequest

// AllGPUs means every GPU of a host in GPUs.Names.
const AllGPUs = "all"

// DriverCDI is the device driver that takes CDI names. KindCDI is the prefix of those of NVIDIA GPUs.
const (
	DriverCDI = "cdi"
	KindCDI   = "nvidia.com/gpu="
)

// GPUFile matches the device file of an NVIDIA GPU.
var GPUFile = regexp.MustCompile(`^/dev/nvidia[0-9]+$`)

// GrantRule returns the device cgroup rule that a container gets for each device of its GPUs.
// Number is the device's, such as "195:0". The order of the letters distinguishes these rules from
// those that users write: see WithoutGrantRules.
func GrantRule(number string) string { return "c " + number + " mrw" }

// grantRulesOf returns the rules by which the engine knows the devices of a container's GPUs.
func grantRulesOf(h *container.HostConfig) (rules []string) {
	for _, r := range h.DeviceRequests {
		if gpus, _ := RequestedGPUs(r); r.Driver == DriverCDI && gpus.Specified || aliasOf(h) != "" { // the engine itself knows the devices
			return []string{AllGPUs}
		}
	}
	for _, rule := range h.DeviceCgroupRules {
		if strings.HasSuffix(rule, " mrw") {
			rules = append(rules, rule)
		}
	}
	return rules
}

// grantRule matches what [GrantRule] returns.
var grantRule = regexp.MustCompile(`^c [0-9]+:[0-9]+ mrw$`)

// WithoutGrantRules returns a container's device cgroup rules without those of [GrantRule], which the
// user did not request. They are always the last rules; release 533faef repeats those of the GPUs after
// them, with the letters rwm. It returns nil if none is left.
func WithoutGrantRules(rules []string) []string {
	repeats := true
	for i, rule := range slices.Backward(rules) {
		device, usual := strings.CutSuffix(rule, " rwm")
		repeats = repeats && usual && gpuRule.MatchString(rule) && slices.Contains(rules[:i], device+" mrw")
		if !repeats && !grantRule.MatchString(rule) {
			return rules[:i+1]
		}
	}
	return nil
}

// GPUs are the NVIDIA GPUs that a container requests, in any form that engines from 20.10 on and
// NVIDIA's toolkit accept.
type GPUs struct {
	// Specified is true if the request says which GPUs it wants, even if it wants none. Otherwise the
	// container's environment decides: see VisibleGPUs.
	Specified bool
	Count     int      // any GPUs, this many
	Names     []string // UUIDs, prefixes of UUIDs, indices such as "0" and "0:1"; or only AllGPUs
}

// RequestedGPUs returns the GPUs that a device request asks for. The error says, in the engine's
// own words where there are any, why no driver accepts the request or a part of it. The result is
// valid for the rest.
func RequestedGPUs(r DeviceRequest) (GPUs, error) {
	_, known := DriverCapabilities(r)
	switch r.Driver {
	case "", RuntimeNVIDIA, "nvidia.cdi", DriverHook:
		if r.Driver == "" && !known {
			return GPUs{}, noDriverFor(r)
		}
	case DriverCDI:
		if r.Count != 0 {
			return GPUs{}, errors.New("unexpected count in CDI device request")
		}
	default:
		return GPUs{}, noDriverFor(r)
	}
	switch {
	case r.Count != 0 && len(r.DeviceIDs) > 0:
		return GPUs{}, errors.New("cannot set both Count and DeviceIDs on device request")
	case r.Count < 0:
		return GPUs{Specified: true, Names: []string{AllGPUs}}, nil
	case r.Count > 0:
		return GPUs{Specified: true, Count: r.Count}, nil
	}
	names, others := gpuNames(r.DeviceIDs)
	c := GPUs{Specified: len(r.DeviceIDs) > len(others), Names: names}
	if len(others) > 0 {
		return c, fmt.Errorf("only device requests for NVIDIA GPUs are supported: %s is not an NVIDIA GPU", others[0])
	}
	return c, nil
}

func noDriverFor(r DeviceRequest) error {
	return fmt.Errorf(noDriver+" %q with capabilities: %v", r.Driver, r.Capabilities)
}

// DriverCapabilities returns the capabilities that a request wants from NVIDIA's driver: the first
// of its alternatives that the driver supports completely. It returns false if there is none.
func DriverCapabilities(r DeviceRequest) (words []string, ok bool) {
alternatives:
	for _, words := range r.Capabilities {
		for _, word := range words {
			switch word {
			case "gpu", "nvidia", "compute", "compat32", "graphics", "utility", "video", "display":
			default:
				continue alternatives
			}
		}
		return words, words != nil // to engines, [] is a valid alternative and null is not
	}
	return nil, false
}

// ByNVIDIA reports whether a runtime is NVIDIA's by its name, such as nvidia, nvidia-cdi and
// nvidia-legacy. These runtimes obey VisibleDevices.
func ByNVIDIA(runtime string) bool { return strings.Contains(runtime, RuntimeNVIDIA) }

// NVIDIARuntimes returns the names of the engine's NVIDIA runtimes. It also looks at their programs
// and options, as administrators choose the names.
func NVIDIARuntimes(info system.Info) (names []string) {
	for name, r := range info.Runtimes {
		if ByNVIDIA(fmt.Sprint(name, r.Path, r.Args, r.Options)) {
			names = append(names, name)
		}
	}
	return names
}

// NamesGPUs reports whether an environment says which GPUs NVIDIA's runtimes and hook should
// give, even if it says none.
func NamesGPUs(env []string) bool {
	c := VisibleGPUs(env)
	return c.Specified || len(c.Names) > 0
}

// VisibleGPUs returns the GPUs that an environment requests from NVIDIA's runtimes and hook.
// [GPUs.Specified] is true if the environment has [VisibleDevices].
func VisibleGPUs(env []string) (c GPUs) {
	value, cuda, needs := "", "", ""
	for _, variable := range env { // the last one counts
		switch name, text, _ := strings.Cut(variable, "="); name {
		case VisibleDevices:
			value, c.Specified = text, true
		case "CUDA_VERSION":
			cuda = text
		case "NVIDIA_REQUIRE_CUDA":
			needs = text
		}
	}
	if !c.Specified && cuda != "" && needs == "" { // images that are older than the variable get all GPUs
		value = AllGPUs
	}
	c.Names, _ = gpuNames([]string{value})
	return c
}

// gpuNames returns the GPUs named by device IDs, each of which may be a list with commas. Others
// are the CDI names of devices that are not NVIDIA GPUs.
func gpuNames(ids []string) (names, others []string) {
	for id := range strings.SplitSeq(strings.Join(ids, ","), ",") {
		name := strings.TrimSpace(id)
		if kind, own, cdi := strings.Cut(name, "="); cdi {
			vendor, class, _ := strings.Cut(kind, "/")
			if !strings.HasSuffix("."+vendor, ".nvidia.com") || class != "gpu" {
				others = append(others, name)
				continue
			}
			name = cdiIndex(own)
		}
		switch name {
		case AllGPUs:
			return []string{AllGPUs}, others
		case "", "none", "void":
		default:
			names = append(names, name)
		}
	}
	return names, others
}

// cdiIndex returns the index in a CDI name such as gpu0 or mig0:1, which some specifications have
// in place of 0 and 0:1. It returns any other name unchanged.
func cdiIndex(name string) string {
	for _, kind := range []string{"gpu", "mig"} {
		if index, ok := strings.CutPrefix(name, kind); ok && index != "" && strings.Trim(index, "0123456789:") == "" {
			return index
		}
	}
	return name
}

// gpusOf returns the names of the GPUs that a container requests, including their device files.
// Nvidia reports whether a runtime is NVIDIA's. A device request takes precedence over the
// environment, which may come from the image, and which has no effect without such a request or
// runtime.
func gpusOf(in container.InspectResponse, nvidia func(runtime string) bool) (names []string) {
	told, asks := false, nvidia(in.HostConfig.Runtime)
	for _, r := range in.HostConfig.DeviceRequests {
		c, err := RequestedGPUs(r)
		asks = asks || err == nil
		told = told || c.Specified
		names = append(names, c.Names...)
		for i := range c.Count { // Docker gives the first GPUs
			names = append(names, strconv.Itoa(i))
		}
	}
	if asks && !told && in.Config != nil {
		names = VisibleGPUs(in.Config.Env).Names
	}
	noted, _ := gpuNames(notedGPUs(in))
	names = append(names, noted...)
	for _, d := range in.HostConfig.Devices {
		if file := path.Clean(d.PathOnHost); GPUFile.MatchString(file) {
			names = append(names, file)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NVIDIA's toolkit can be configured to look for names of GPUs in two more places: in the paths of
// mounts below GPUMounts, and in annotations with the prefix GPUNotes.
const (
	GPUMounts = "/var/run/nvidia-container-devices"
	GPUNotes  = "cdi.k8s.io/"
)

// notedGPUs returns the names of GPUs in these places of a container.
func notedGPUs(in container.InspectResponse) (ids []string) {
	for _, m := range in.Mounts {
		name, ok := strings.CutPrefix(path.Clean(m.Destination), GPUMounts+"/")
		if !ok {
			continue
		}
		if cdi, ok := strings.CutPrefix(name, "cdi/"); ok { // cdi/nvidia.com/gpu/0
			name = path.Dir(cdi) + "=" + path.Base(cdi)
		}
		ids = append(ids, name)
	}
	for key, value := range in.HostConfig.Annotations {
		if strings.HasPrefix(key, GPUNotes) {
			ids = append(ids, value)
		}
	}
	return ids
}
