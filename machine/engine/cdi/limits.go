package cdi

import (
	"fmt"
	"slices"

	specs "tags.cncf.io/container-device-interface/specs-go"
)

// NVIDIA's toolkit from 1.20 on gives each GPU a hook that limits a container's memory on it. The hook obeys the first
// occurrence of these variables, in MiB, and fails the start if one is empty or if the host cannot set limits.
const (
	VariableLimit   = "NVIDIA_GPU_MEMORY_LIMIT"
	VariableRequest = "NVIDIA_GPU_MEMORY_REQUEST"
	limitHook       = "apply-cuda-memory-limits"
)

// IsLimitVariable reports whether the hook reads the variable of this name.
func IsLimitVariable(name string) bool { return name == VariableLimit || name == VariableRequest }

// limitVariables returns the variables that set a limit. Without a request, the hook would also reserve that much.
func limitVariables(mib int64) []string {
	return []string{fmt.Sprint(VariableLimit, "=", mib), VariableRequest + "=0"}
}

// ListLimitable returns those of the GPUs whose entries in NVIDIA's specification have the hook, and no fault.
func (d Dirs) ListLimitable(uuids []string, driver Driver) (limitable []string) {
	toolkit := d.load()
	for _, uuid := range uuids {
		edits, err := editsOf(toolkit, Alias{GPUs: []string{uuid}}, driver)
		if err == nil && slices.ContainsFunc(edits.Hooks, func(h *specs.Hook) bool { return slices.Contains(h.Args, limitHook) }) {
			limitable = append(limitable, uuid)
		}
	}
	return limitable
}
