package containers

import (
	"encoding/json"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// checkCUDAChoice refuses a container that would hold GPUs and see none of them. A privileged one sees all GPUs of its host.
func (r *orderReader) checkCUDAChoice() error {
	// A copy for debugging has the variables of its original, which may be the very fault.
	if r.call.Row.Path == protocol.PathDebug {
		return nil
	}

	wanted := &r.order.Reserve.Request
	var body struct {
		request.Program
		HostConfig struct{ Privileged bool }
	}
	if !wanted.WantsGPUs() || json.Unmarshal(r.order.body, &body) != nil || body.HostConfig.Privileged { // the engine refuses a bad body
		return nil
	}

	image := r.api.images.ImageConfig(r.call.Context(), r.order.Reserve.Image)
	return r.api.CheckCUDAChoice(body.FindCUDAChoice(image.Env), wanted)
}

// CheckCUDAChoice refuses a request for GPUs that the choice would all hide.
func (a *Containers) CheckCUDAChoice(choice *request.CUDAChoice, r *sched.Request) error {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) error { return choice.CheckRequest(r, l.Hosts()) })
}
