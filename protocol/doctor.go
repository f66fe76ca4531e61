package protocol

// The paths of doctor's work on one host.
const (
	PathGPUTest    = "/ddocker/checks/{}/gpus"   // a POST tests the free GPUs, and answers with a list of [GPUStep]
	PathHostReport = "/ddocker/checks/{}/report" // [HostReport]
)

// GPUStep is the outcome of one step of a GPU test.
type GPUStep struct {
	Host   string
	GPU    string // the index; empty if the step is about the host
	Step   StepName
	Result StepResult
	Detail string // what was seen, or why the step has failed or was skipped
}

// StepName names a step of a GPU test.
type StepName string

// The steps, in their order.
const (
	StepStart       StepName = "start"       // a container starts, and loads CUDA
	StepIsolation   StepName = "isolation"   // the container sees only what it was granted
	StepKernel      StepName = "kernel"      // a kernel computes the right numbers
	StepAttribution StepName = "attribution" // the agent sees the container's memory and work
	StepRelease     StepName = "release"     // the agent sees both end
	StepShares      StepName = "shares"      // a container cannot outgrow its share
	StepCleanup     StepName = "cleanup"     // listed only if it fails
)

// StepResult says how a step has ended.
type StepResult string

// The results.
const (
	StepPassed  StepResult = "ok"
	StepFailed  StepResult = "failed"
	StepSkipped StepResult = "skipped"
)

// HostReport is one host's part of a bug report. The client removes secrets from it.
type HostReport struct {
	Name     string
	Versions map[string]string   // by program
	Files    map[string][]string // lines, by path
	NVML     []NVMLAnswer
	Log      []string // the agent's latest lines
	Missing  []string // what could not be read, and why
}

// NVMLAnswer is the answer to one call into NVIDIA's management library.
type NVMLAnswer struct {
	Function string
	GPU      string `json:",omitempty"` // an index or a PCI address
	Code     int    // an nvmlReturn_t; 0 is success
	Value    string `json:",omitempty"` // as JSON
}
