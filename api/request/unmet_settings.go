package request

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/sched"
	"ddocker/settings"
)

// maxUnmetTypes is how many types get a warning of their own.
const maxUnmetTypes = 10

// UnmetSettings has a warning for each setting that no host can satisfy. These are no errors, because hosts may join later.
type UnmetSettings struct {
	Blocking []string // no container can get cores, or memory, or any type
	Others   []string
}

// Warnings returns all warnings, the most serious first.
func (u UnmetSettings) Warnings() []string { return slices.Concat(u.Blocking, u.Others) }

// FindUnmetSettings compares settings with the hardware of the ledger's hosts, whether these are busy, drained or down.
func FindUnmetSettings(l *ledger.Ledger, s settings.Settings) (u UnmetSettings) {
	var hosts []*sched.Host
	var mostCores int
	var mostMemory int64
	buffer := sched.Buffer{Cores: s.Buffer.Cores, Memory: s.Buffer.Memory}
	for _, n := range l.Nodes() {
		has := n.Capacity
		hosts = append(hosts, &sched.Host{ID: n.Node, Name: n.Name, Cores: has.Cores, Memory: has.Memory, GPUs: has.GPUs, Buffer: buffer})
		mostCores, mostMemory = max(mostCores, has.Cores.Count()), max(mostMemory, has.Memory)
	}
	if len(hosts) == 0 {
		return u
	}
	if s.Buffer.Cores >= mostCores {
		u.Blocking = append(u.Blocking, fmt.Sprintf(`"buffer" leaves no cores for containers: it reserves %d, and the largest host has %d`, s.Buffer.Cores, mostCores))
	}
	if s.Buffer.Memory >= mostMemory {
		u.Blocking = append(u.Blocking, fmt.Sprintf(`"buffer" leaves no memory for containers: it reserves %s, and the largest host has %s`,
			sched.Bytes(s.Buffer.Memory), sched.Bytes(mostMemory)))
	}
	if warnings, anyFits := warnOfTypes(hosts, s.Types); anyFits {
		u.Others = warnings
	} else {
		u.Blocking = append(u.Blocking, warnings...)
	}
	if s.ImageReplicas > max(len(hosts), settings.Default().ImageReplicas) {
		u.Others = append(u.Others, fmt.Sprintf(`"image_replicas" asks for %d hosts, but the cluster has %d`, s.ImageReplicas, len(hosts)))
	}
	if warning := warnOfQuotas(l, s.Limits); warning != "" {
		u.Others = append(u.Others, warning)
	}
	return u
}

// warnOfTypes explains the types that fit none of the empty hosts. Each absent GPU model is named once.
func warnOfTypes(hosts []*sched.Host, types []settings.Type) (warnings []string, anyFits bool) {
	models, named := listModels(hosts), map[string]bool{}
	isAbsent := func(g sched.GPURequest) bool {
		return g.Model != "" && !slices.ContainsFunc(models, func(has string) bool { return sched.SameModel(has, g.Model) })
	}
	for _, t := range types {
		r := typeRequest(t)
		for i, g := range r.GPUs {
			if found := findModels(models, g.Model); len(found) == 1 { // a create completes short names, too
				r.GPUs[i].Model = found[0]
			}
		}
		fits := func(h *sched.Host) bool {
			_, ok := sched.Fit(h, &r)
			return ok
		}
		if slices.ContainsFunc(hosts, fits) {
			anyFits = true
			continue
		}
		if len(warnings) == maxUnmetTypes {
			return append(warnings, "more types fit no host"), anyFits
		}
		switch at := slices.IndexFunc(r.GPUs, isAbsent); {
		case at < 0:
			_, why := sched.Pick(hosts, nil, &r, 1)
			warnings = append(warnings, fmt.Sprintf("type %q cannot be used even in an empty cluster: %v", t.Name, why))
		case !named[t.GPUs[at]]:
			named[t.GPUs[at]] = true
			warnings = append(warnings, fmt.Sprintf("type %q asks for the GPU model %q, which no host has, "+
				"so containers of this type cannot be created until such a host joins: the cluster has %s", t.Name, t.GPUs[at], cmp.Or(strings.Join(models, ", "), "no GPUs")))
		}
	}
	return warnings, anyFits
}
