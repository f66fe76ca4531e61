package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// gpuFaultsAndDrains adds a note for each drained GPU, so that none is forgotten.
func gpuFaultsAndDrains(f *Facts) []complaint {
	found := gpuFaults(f)
	for _, d := range f.DrainedGPUs {
		found = append(found, complaint{
			Note:    true,
			Problem: protocol.NameGPU(d.Index, d.UUID) + " is " + d.Unavailability().String(),
			Advice:  fmt.Sprintf(`when it works again, or has been replaced, run "ddocker node activate %s --gpu %s"`, f.Name, cmp.Or(d.Index, d.UUID)),
		})
	}
	return found
}

// isDrained reports whether an administrator has taken a device out of service.
func (f *Facts) isDrained(g *gpu.GPU) bool {
	return slices.ContainsFunc(f.DrainedGPUs, func(d ledger.DrainedGPU) bool { return d.UUID == g.UUID || d.UUID == g.Of })
}
