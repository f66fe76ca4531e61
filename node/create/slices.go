package create

import (
	"encoding/json"
	"slices"
	"strings"

	"ddocker/node/host"
	"ddocker/sched"
)

// MIGWarning is the warning for a container that was granted a MIG device and other devices.
const MIGWarning = "a CUDA program sees only one MIG device: set CUDA_VISIBLE_DEVICES to the UUID of a different one for each program"

// warnOfSlices adds MIGWarning to the engine's reply to a create, if it applies to the grant.
func warnOfSlices(reply []byte, g *sched.Grant) []byte {
	if len(g.GPUs) < 2 || !slices.ContainsFunc(g.GPUs, func(uuid string) bool { return strings.HasPrefix(uuid, "MIG-") }) {
		return reply
	}
	return addWarning(reply, MIGWarning)
}

// addWarning adds a warning to the engine's reply to a create.
func addWarning(reply []byte, warning string) []byte {
	var top host.Object
	var told []string
	if json.Unmarshal(reply, &top) != nil || top.Get("Warnings", &told) != nil {
		return reply
	}
	top.Set("Warnings", append(told, warning))
	with, err := json.Marshal(top)
	if err != nil {
		return reply
	}
	return with
}
