package protocol

// PathDebug creates a throwaway copy of a container that does not run, on the same host. A POST takes a [Size] and the
// query "name", and answers like Docker's create. Once started, the copy only waits for the end of its standard input, and then
// removes itself. So the client attaches to it before the start, and runs its command by exec.
const PathDebug = "/ddocker/containers/{}/debug"

// Size says how the resources of a copy differ from the original's. The fields are those of [MoveRequest].
type Size struct {
	NanoCPUs *int64       `json:"nanoCpus,omitempty"`
	Memory   *int64       `json:"memory,omitempty"`
	GPUs     []GPURequest `json:"gpus,omitempty"`
}

// IsSet reports whether the size says anything.
func (s Size) IsSet() bool { return s.NanoCPUs != nil || s.Memory != nil || len(s.GPUs) > 0 }
