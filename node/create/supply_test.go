package create_test

import (
	"strings"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/sched"
)

func TestARequestThatNamesTheHookKeepsItsCapabilities(t *testing.T) {
	const body = `{"Env":["NVIDIA_DRIVER_CAPABILITIES=all"],"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu","video","compute"]]}]}}`
	p := &ledger.Placement{ID: "p1", Grant: sched.Grant{GPUs: []string{"GPU-a"}}}
	got, err := create.WriteGrant([]byte(body), p, sched.CPUSet{}, create.GPUAccess{Way: engine.ByHook, Hide: true})
	for _, want := range []string{`"Driver":"nvidia.runtime-hook","DeviceIDs":["GPU-a"]`, `["NVIDIA_DRIVER_CAPABILITIES=video,compute","NVIDIA_VISIBLE_DEVICES=GPU-a"]`} {
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
	}
}
