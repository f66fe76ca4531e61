package request

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// Spec has the fields of a create's body that decide which hosts can run the container. All other
// fields are passed on without being decoded.
type Spec struct {
	Image, Hostname string
	wire.BesideHost
	Labels       map[string]string
	WorkingDir   string
	ExposedPorts map[string]struct{}
	VolumePaths  map[string]struct{} `json:"Volumes"`
	HostConfig   struct {
		NanoCpus, CPUQuota, CPUPeriod, Memory int64
		ShmSize                               int64
		CpusetCpus                            string
		DeviceRequests                        []DeviceRequest
		PortBindings                          map[string][]portRequest
		PublishAllPorts, AutoRemove           bool
		Binds, VolumesFrom, Links             []string
		Mounts                                []mountRequest
		Tmpfs                                 map[string]string
		NetworkMode, IpcMode, PidMode         string
		Runtime, VolumeDriver                 string
		LogConfig                             struct{ Type string }
		devicesBeside
	}
	NetworkingConfig struct{ EndpointsConfig map[string]json.RawMessage }

	// Data is what [protocol.LabelData] says.
	Data []protocol.DataRequest `json:"-"`
}

// MountRequest is what a create mounts of the host: a path or a volume, and where.
type MountRequest struct{ Type, Source, Target string }

// mountRequest is a mount with the driver of the volume that it may create.
type mountRequest struct {
	MountRequest
	ReadOnly      bool
	VolumeOptions struct {
		Subpath      string
		Labels       map[string]string
		DriverConfig struct {
			Name    string
			Options map[string]string
		}
	}
}

type portRequest struct{ HostIP, HostPort string }

// Read reads the body of a create. It refuses a body without an image, and limits outside
// HostConfig.
func Read(body []byte) (*Spec, error) {
	var spec Spec
	if err := json.Unmarshal(body, &spec); err != nil {
		return nil, fmt.Errorf("read the request: %w", err)
	}
	if spec.Image == "" {
		return nil, errors.New("config cannot be empty in order to create a container: no image is named")
	}
	if spec.Memory != 0 || spec.MemorySwap != 0 || spec.CpusetCpus+spec.Cpuset != "" {
		return nil, fmt.Errorf("limits of memory and cores belong in HostConfig, not beside it")
	}
	var err error
	if spec.Data, err = protocol.ParseDataLabel(spec.Labels[protocol.LabelData]); err != nil {
		return nil, err
	}
	return &spec, nil
}

// maxKept bounds the labels that every node keeps of a container, in bytes.
const maxKept = 2 << 10

// KeptLabels returns the labels that the cluster keeps, so that a filter finds the container while
// its host does not answer. Docker Compose's labels come first, then the shortest others, up to
// maxKept bytes.
func (spec *Spec) KeptLabels() map[string]string {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(spec.Labels)), func(key string) bool { return strings.HasPrefix(key, "ddocker.") })
	slices.SortFunc(keys, func(a, b string) int {
		rank := func(key string) int {
			if strings.HasPrefix(key, "com.docker.compose.") {
				return 0
			}
			return 1
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(len(a)+len(spec.Labels[a]), len(b)+len(spec.Labels[b])), cmp.Compare(a, b))
	})
	var kept map[string]string
	space := maxKept
	for _, key := range keys {
		size := len(key) + len(spec.Labels[key])
		if size > space {
			continue // smaller ones may still fit
		}
		space -= size
		if kept == nil {
			kept = map[string]string{}
		}
		kept[key] = spec.Labels[key]
	}
	return kept
}

// typeRequest returns what a host must have for a container of a type.
func typeRequest(t settings.Type) sched.Request {
	r := sched.Request{MilliCPU: int64(t.Cores) * sched.Core, Memory: t.Memory}
	for _, model := range t.GPUs {
		r.GPUs = append(r.GPUs, sched.GPURequest{Model: sched.PlainModel(model), Share: t.Share})
	}
	return r
}

// Request turns the spec into what a host must have, and returns the name of the instance type.
// What the body asks for takes precedence over the type.
func (spec *Spec) Request(s settings.Settings) (typeName string, r sched.Request, err error) {
	if name, ok := spec.Labels[protocol.LabelType]; ok {
		t, err := s.Type(name)
		if err != nil {
			return "", r, err
		}
		typeName, r = t.Name, typeRequest(t)
	}
	h := &spec.HostConfig
	if h.NanoCpus > 0 {
		r.MilliCPU = sched.Thousandths(h.NanoCpus)
	} else if h.CPUQuota > 0 {
		r.MilliCPU = sched.QuotaThousandths(h.CPUQuota, h.CPUPeriod)
	}
	if r.Cores, err = sched.ParseCPUSet(h.CpusetCpus); err != nil {
		return "", r, wire.Invalid("Invalid value %s for cpuset cpus: invalid format: %s", h.CpusetCpus, h.CpusetCpus) // as engines say it
	}
	if h.Memory > 0 {
		r.Memory = h.Memory
	}
	if err := spec.gpus(&r); err != nil {
		return "", r, err
	}
	if err := spec.CheckGPUs(r.WantsGPUs()); err != nil {
		return "", r, err
	}
	r.Ports, err = spec.Ports()
	return typeName, r, err
}

// Patience returns what the labels say about the queue: whether the container waits for capacity, how
// long it needs, and whether it is preempted.
func (spec *Spec) Patience() (wait bool, need time.Duration, spare bool, err error) {
	if wait, err = spec.flag(protocol.LabelWait); err != nil {
		return
	}
	if spare, err = spec.flag(protocol.LabelSpare); err != nil {
		return
	}
	if text := spec.Labels[protocol.LabelTime]; text != "" {
		need, err = protocol.ParseTime(text)
	}
	return wait, need, spare, err
}

// flag reads a label that is set without a value, or with a truth value.
func (spec *Spec) flag(label string) (bool, error) {
	value, set := spec.Labels[label]
	if !set || value == "" {
		return set, nil
	}
	is, err := strconv.ParseBool(strings.ToLower(value))
	if err != nil {
		return false, fmt.Errorf("label %s is set without a value, or to true or false, not to %q", label, value)
	}
	return is, nil
}

// Expose adds ports to those that the container exposes.
func (spec *Spec) Expose(ports map[string]struct{}) {
	if spec.ExposedPorts == nil {
		spec.ExposedPorts = map[string]struct{}{}
	}
	maps.Copy(spec.ExposedPorts, ports)
}

// Ports returns the ports of the host that the container wants: those that the body publishes, and
// as many more as its label ddocker.ports asks for.
func (spec *Spec) Ports() ([]sched.PortRequest, error) {
	var requests []sched.PortRequest
	if engine.Publishes(spec.HostConfig.NetworkMode) {
		var err error
		if requests, err = spec.published(); err != nil {
			return nil, err
		}
	}
	more, err := strconv.ParseUint("0"+spec.Labels[protocol.LabelPorts], 10, 16)
	if err != nil || more > protocol.MaxPorts {
		return nil, fmt.Errorf("%q is not a number of ports from 0 to %d", spec.Labels[protocol.LabelPorts], protocol.MaxPorts)
	}
	for range more {
		requests = append(requests, sched.PortRequest{Proto: "tcp"})
	}
	return requests, nil
}

// published returns the ports that the body binds. With PublishAllPorts the other exposed ports are
// among them.
func (spec *Spec) published() ([]sched.PortRequest, error) {
	var requests []sched.PortRequest
	bound := spec.HostConfig.PortBindings
	for key, bindings := range bound {
		number, proto, err := wire.SplitPort(key)
		if err != nil {
			return nil, err
		}
		if len(bindings) == 0 {
			bindings = []portRequest{{}}
		}
		for _, b := range bindings {
			first, last, err := hostPorts(b.HostPort)
			if err != nil {
				return nil, err
			}
			requests = append(requests, sched.PortRequest{IP: plainIP(b.HostIP), Host: first, End: last, Container: number, Proto: proto})
		}
	}
	if spec.HostConfig.PublishAllPorts {
		for key := range spec.ExposedPorts {
			if _, ok := bound[key]; ok {
				continue
			}
			number, proto, err := wire.SplitPort(key)
			if err != nil {
				return nil, err
			}
			requests = append(requests, sched.PortRequest{Container: number, Proto: proto})
		}
	}
	slices.SortFunc(requests, func(a, b sched.PortRequest) int { // maps have no order, but equal requests should be equal
		return cmp.Or(cmp.Compare(a.Container, b.Container), cmp.Compare(a.Proto, b.Proto),
			cmp.Compare(a.IP, b.IP), cmp.Compare(a.Host, b.Host), cmp.Compare(a.End, b.End))
	})
	return requests, nil
}

// hostPorts reads a port of the host, or a range from which the container gets one. last is 0 for a
// single port. Both are 0 for an empty text: the cluster chooses.
func hostPorts(text string) (first, last uint16, err error) {
	begin, end, ranged := strings.Cut(text, "-")
	from, err := strconv.ParseUint(begin, 10, 16)
	to := from
	if ranged && err == nil {
		to, err = strconv.ParseUint(end, 10, 16)
	}
	switch {
	case text == "":
		return 0, 0, nil
	case err != nil || to < from || ranged && from == 0:
		return 0, 0, wire.BadPort(text)
	case from == to:
		return uint16(from), 0, nil
	}
	return uint16(from), uint16(to), nil
}

// plainIP writes an address as engines and the kernel do. It returns any other text unchanged, for
// the engine to refuse.
func plainIP(text string) string {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Unmap().String()
	}
	return text
}
