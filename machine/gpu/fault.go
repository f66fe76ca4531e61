package gpu

import (
	"errors"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// Fault is the kind of a reason why GPUs cannot be read or used. Reasons that need no particular remedy have
// the zero value.
type Fault string

// The faults.
const (
	FaultNotRead     Fault = "not-read"     // the first reading has not come yet
	FaultLeftAlone   Fault = "left-alone"   // the reader keeps away from the driver of a drained host
	FaultNoLibrary   Fault = "no-library"   // the driver is not installed
	FaultNotLoaded   Fault = "not-loaded"   // the kernel lacks the driver's module
	FaultUpgraded    Fault = "upgraded"     // the driver's files are newer than its module
	FaultNoParts     Fault = "no-parts"     // a GPU in MIG mode has no MIG device
	FaultNeedsReset  Fault = "needs-reset"  // a GPU is lost, or has had a fatal error
	FaultNeedsReboot Fault = "needs-reboot" // the driver says that a reset will not help
	FaultNoUVM       Fault = "no-uvm"       // the kernel lacks the module that CUDA needs
	FaultNoFabric    Fault = "no-fabric"    // the GPU has not joined the fabric of its NVSwitches
)

// StopsPrograms reports whether no new program could compute on a GPU with this fault.
func (f Fault) StopsPrograms() bool {
	return f == FaultNoUVM || f == FaultNoFabric || f == FaultNeedsReset || f == FaultNeedsReboot
}

// Reasons of faults, or their beginnings.
const (
	LeftAlone = "the host is drained, and its GPU driver is not used until \"ddocker node activate\""
	NotRead   = "not read yet"
	Upgraded  = "the NVIDIA driver was upgraded"
	NoLibrary = "the host has an NVIDIA GPU, but " + nvmlFile + " of its driver is missing"
	NoUVM     = "no program can compute, because the kernel module " + uvmModule + " is not loaded"
	NoFabric  = "its NVLink fabric is not ready"
	NoParts   = "it is in MIG mode but has no MIG device"
)

// faultError is a reason with its kind.
type faultError struct {
	fault  Fault
	reason string
}

func (e faultError) Error() string { return e.reason }

// faultOf returns the kind of an error of this package or of the driver.
func faultOf(err error) Fault {
	if known, ok := errors.AsType[faultError](err); ok {
		return known.fault
	}
	switch {
	case errors.Is(err, nvml.ERROR_GPU_IS_LOST), errors.Is(err, nvml.ERROR_RESET_REQUIRED):
		return FaultNeedsReset
	case errors.Is(err, nvml.ERROR_DRIVER_NOT_LOADED):
		return FaultNotLoaded
	}
	return ""
}

// leaveOut adds to the report why a GPU is missing from it. A need for a reset outweighs other faults.
func (r *report) leaveOut(err error) {
	if r.Error != "" {
		r.Error += "; "
	}
	if r.Error += err.Error(); r.Fault != FaultNeedsReset {
		r.Fault = faultOf(err)
	}
}
