package sched

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// maxGPURequests is the largest number of GPUs in one request. No host has more than 16 GPUs, each
	// cut into 7 MIG devices.
	maxGPURequests = 128
	// maxWords bounds the model, UUID, index and profile of a request, in bytes. NVIDIA has no longer
	// names.
	maxWords = 96
	// maxRanges is the largest number of port ranges in one request. Each range may have to be
	// searched to its end.
	maxRanges = 100
	// shownGPUs is the largest number of different GPUs in a description.
	shownGPUs = 8
)

// Request is what one container asks of a host.
type Request struct {
	// MilliCPU is in thousandths of a core. A multiple of 1000 asks for whole cores, which are
	// pinned. Other values are a quota on the shared cores. 0 shares them without a limit.
	MilliCPU int64 `json:",omitempty"`
	// Cores asks for exactly these cores, pinned; MilliCPU is then ignored.
	Cores CPUSet `json:",omitzero"`
	// Memory is in bytes; 0: no limit, and no memory is held.
	Memory int64 `json:",omitempty"`
	// GPUs has one entry per GPU.
	GPUs []GPURequest `json:",omitempty"`
	// AllGPUs asks for all GPUs of a host. The host must have at least one, and all must be free.
	AllGPUs bool `json:",omitempty"`
	// Requires is what each GPU must meet to run the container's image.
	Requires []Requirement `json:",omitempty"`
	Ports    []PortRequest `json:",omitempty"`
	// Host is the name or ID of the only host that may take the request; empty: any host.
	Host string `json:",omitempty"`
	// HostReason explains in refusals why only Host may take the request.
	HostReason string `json:",omitempty"`
	// Only has rules that the host must meet, all of them.
	Only []Rule `json:",omitempty"`
	// Prefer has rules that only influence the order of the hosts. They do not decide what fits,
	// and are not part of the JSON.
	Prefer []Rule `json:"-"`
}

// companionWords begin the HostReason of a request that follows another container.
const companionWords = "container "

// CompanionReason returns the HostReason of a request that needs the host of another container.
func CompanionReason(container string) string { return companionWords + container + " is there" }

// FollowsCompanion reports whether Host is asked for because another container is there. The log stores that
// only as the text of [CompanionReason], and this is the one place that reads it.
func (r *Request) FollowsCompanion() bool { return strings.HasPrefix(r.HostReason, companionWords) }

// Rule selects hosts.
type Rule struct {
	// Words is the rule as the user wrote it, such as "constraint:node==gpu*".
	Words string
	// Hosts has the IDs of the hosts that meet the rule, in ascending order.
	Hosts []string
	// Weak marks a preferred rule that counts less than keeping replicas apart.
	Weak bool `json:"-"`
}

func (r Rule) meets(h *Host) bool {
	_, ok := slices.BinarySearch(r.Hosts, h.ID)
	return ok
}

// GPURequest asks for one GPU that meets all of its conditions. The zero value asks for any whole
// GPU.
type GPURequest struct {
	// Model is the wanted model: see SameModel.
	Model string `json:",omitempty"`
	UUID  string `json:",omitempty"`
	// Index is the GPU's number on its host, "0" or "0:1".
	Index string `json:",omitempty"`
	// Memory is the least memory of the GPU, in bytes.
	Memory int64 `json:",omitempty"`
	// Profile asks for a MIG device of this profile, such as "3g.40gb".
	Profile string `json:",omitempty"`
	// Share asks for only this many bytes of the GPU's memory, beside other containers.
	Share int64 `json:",omitempty"`
}

// PortRequest asks for one port on the host.
type PortRequest struct {
	// IP is the address on the host; empty: all addresses.
	IP string `json:",omitempty"`
	// Host is the wanted port; 0: the cluster chooses.
	Host uint16 `json:",omitempty"`
	// End is the last port of a range that starts at Host. The request is for any one port of the
	// range; 0: for Host itself.
	End uint16 `json:",omitempty"`
	// Container is the port in the container; 0: the same number as on the host.
	Container uint16 `json:",omitempty"`
	Proto     string
}

// Check returns an error if the request makes no sense on any host. For example, a negative amount
// would free what others hold. Fit relies on this check.
func (r *Request) Check() error {
	if r.MilliCPU < 0 || r.Memory < 0 {
		return errors.New("an amount of CPU or memory cannot be negative")
	}
	if len(r.GPUs) > maxGPURequests {
		return fmt.Errorf("a container cannot have %d GPUs: the limit is %d", len(r.GPUs), maxGPURequests)
	}
	for i := range r.GPUs {
		if err := errors.Join(r.GPUs[i].check(), r.checkShare(&r.GPUs[i])); err != nil {
			return err
		}
	}
	if err := checkRequirements(r.Requires); err != nil {
		return err
	}
	return checkPorts(r.Ports)
}

func checkPorts(requests []PortRequest) error {
	ranges := 0
	for i := range requests {
		w := &requests[i]
		if w.Proto != "tcp" && w.Proto != "udp" && w.Proto != "sctp" {
			return fmt.Errorf("the protocol of a port is tcp, udp or sctp, not %q", w.Proto)
		}
		if !w.ranged() {
			continue
		}
		if w.Host == 0 || w.End < w.Host {
			return fmt.Errorf("a range of ports must start at 1 or above and must not end before its start: %d-%d", w.Host, w.End)
		}
		if ranges++; ranges > maxRanges {
			return fmt.Errorf("a container can ask for at most %d ranges of ports", maxRanges)
		}
	}
	return nil
}

func (w *GPURequest) check() error {
	switch {
	case w.Memory < 0:
		return errors.New("the memory of a GPU cannot be negative")
	case strings.Trim(w.Index, "0123456789:") != "":
		return fmt.Errorf("a GPU's index is a number such as 0, or 0:1 for a MIG device, not %q", w.Index)
	case strings.Trim(strings.ToLower(w.Profile), "abcdefghijklmnopqrstuvwxyz0123456789.+-") != "":
		return fmt.Errorf("a MIG profile looks like 3g.40gb, not %q", w.Profile)
	case max(len(w.Model), len(w.UUID), len(w.Index), len(w.Profile)) > maxWords:
		return fmt.Errorf("the model, UUID, index or profile of a GPU cannot be longer than %d bytes", maxWords)
	}
	return nil
}

// Pinned returns the number of whole cores that the request asks to have pinned. It is 0 for a
// fraction, and if the request does not limit the CPU.
func (r *Request) Pinned() int {
	if n := r.Cores.Count(); n > 0 {
		return n
	}
	if r.MilliCPU%Core != 0 {
		return 0
	}
	return int(r.MilliCPU / Core)
}

// Thousandths converts Docker's NanoCpus to thousandths of a core, rounded up.
func Thousandths(nanoCPUs int64) int64 { return (nanoCPUs + 1e6 - 1) / 1e6 }

// QuotaThousandths converts a CPU quota and its period, both in microseconds, to thousandths of a
// core, rounded up. A period of 0 means the kernel's default.
func QuotaThousandths(quota, period int64) int64 {
	if period <= 0 {
		period = 100_000
	}
	return (quota*Core + period - 1) / period
}

// CountCores returns how many cores the request asks for, or 0 for any.
func (r *Request) CountCores() float64 {
	return max(float64(r.MilliCPU)/1000, float64(r.Cores.Count()))
}

// anything describes a request that asks for nothing in particular.
const anything = "a container"

// String describes the request, such as "12 cores, 64 GiB, 2× TITAN Xp".
func (r *Request) String() string {
	var parts []string
	if cpu := r.Cores.String(); cpu != "" {
		parts = append(parts, "cores "+cpu)
	} else if r.MilliCPU > 0 {
		parts = append(parts, cores(r.MilliCPU))
	}
	if r.Memory > 0 {
		parts = append(parts, Bytes(r.Memory))
	}
	parts = append(parts, r.gpuWords()...)
	for i := range r.Ports {
		if r.Ports[i].Host != 0 {
			parts = append(parts, r.Ports[i].words())
		}
	}
	if len(parts) == 0 {
		return anything
	}
	return strings.Join(parts, ", ")
}

func (r *Request) gpuWords() []string {
	if r.AllGPUs {
		return []string{"all GPUs"}
	}
	if share := r.Share(); share > 0 {
		return []string{"a share of " + Bytes(share) + " on one " + r.GPUs[0].words()}
	}
	var words []string
	left := slices.Clone(r.GPUs)
	for len(left) > 0 {
		if len(words) == shownGPUs {
			return append(words, fmt.Sprintf("%d more GPUs", len(left)))
		}
		w, before := left[0], len(left)
		left = slices.DeleteFunc(left, w.alike)
		if n := before - len(left); n == 1 && w.single() {
			words = append(words, w.words())
		} else {
			words = append(words, gpus(int64(n), w.words()))
		}
	}
	return words
}

func cores(milli int64) string {
	if milli == Core {
		return "1 core"
	}
	return trimZeros(fmt.Sprintf("%d.%03d", milli/Core, milli%Core)) + " cores"
}

func gpus(n int64, model string) string {
	if model == "" {
		model = "GPU"
	}
	return fmt.Sprintf("%d× %s", n, model)
}

// Bytes returns a number of bytes with two decimals at most, rounded down, in the largest unit that
// it reaches. Units are binary.
func Bytes(n int64) string {
	for _, u := range []struct {
		shift uint
		name  string
	}{{40, "TiB"}, {30, "GiB"}, {20, "MiB"}, {10, "KiB"}} {
		if n >= 1<<u.shift {
			hundredths := n>>u.shift*100 + n&(1<<u.shift-1)*100>>u.shift
			return trimZeros(fmt.Sprintf("%d.%02d", hundredths/100, hundredths%100)) + " " + u.name
		}
	}
	return fmt.Sprintf("%d B", n)
}

func trimZeros(s string) string { return strings.TrimRight(strings.TrimRight(s, "0"), ".") }

// Demand is the same for requests that need the same of a host, apart from ports.
type Demand struct {
	milliCPU, memory int64
	gpus             int
	allGPUs          bool
	particulars      string
}

// Demand returns the request's Demand.
func (r *Request) Demand() Demand {
	d := Demand{milliCPU: r.MilliCPU, memory: r.Memory, gpus: len(r.GPUs), allGPUs: r.AllGPUs}
	if r.Cores.Count() > 0 || len(r.Requires) > 0 || slices.ContainsFunc(r.GPUs, func(w GPURequest) bool { return w != GPURequest{} }) {
		d.particulars = r.encodeParticulars()
	}
	return d
}

// encodeParticulars must be quick, because a plan asks for the demand of each container.
func (r *Request) encodeParticulars() string {
	b := make([]byte, 0, 128)
	add := func(texts ...string) {
		for _, text := range texts {
			b = append(binary.AppendVarint(b, int64(len(text))), text...)
		}
	}
	add(r.Cores.String())
	for _, w := range r.GPUs {
		add(w.Model, w.UUID, w.Index, w.Profile)
		b = binary.AppendVarint(binary.AppendVarint(b, w.Memory), w.Share)
	}
	for _, requirement := range r.Requires {
		b = fmt.Appendf(b, "%q", requirement)
	}
	return string(b)
}

// WantsGPUs reports whether the request asks for any GPU, or a share of one.
func (r *Request) WantsGPUs() bool { return r.AllGPUs || len(r.GPUs) > 0 }
