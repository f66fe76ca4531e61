package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/docker/docker/api/types/system"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/sched"
)

// askEnvironment turns the GPUs that the container's environment names into a device request, so
// that the ledger grants them. It does so for NVIDIA's runtimes, and for device requests that do
// not say which GPUs. It does nothing if the container has a type, or a device request that names
// GPUs, a share or none. If the container's environment does not name GPUs, the image's does.
func (a *Containers) askEnvironment(ctx context.Context, said *request.RuntimeRequest, spec *request.Spec) {
	if spec.Labels[protocol.LabelType] != "" {
		return
	}
	for i := range spec.HostConfig.DeviceRequests {
		d := &spec.HostConfig.DeviceRequests[i]
		if gpus, err := engine.RequestedGPUs(*d); gpus.Specified || err != nil || request.WantsNone(d) || request.WantsShare(d) {
			return
		}
	}
	gpus := engine.VisibleGPUs(said.Env)
	if len(spec.HostConfig.DeviceRequests) == 0 && !a.obeysVariable(ctx, said.HostConfig.Runtime, gpus.Specified) {
		return
	}
	if !gpus.Specified {
		gpus = engine.VisibleGPUs(slices.Concat(a.images.ImageConfig(ctx, spec.Image).Env, said.Env))
	}
	if len(gpus.Names) > 0 {
		spec.HostConfig.DeviceRequests = []request.DeviceRequest{{Driver: engine.RuntimeNVIDIA, DeviceIDs: gpus.Names}}
	}
}

// obeysVariable reports whether the runtime gives a container the GPUs that its environment
// names. This host's engine is asked about runtimes whose names are not NVIDIA's. It is also asked
// about its default runtime, but only if the container itself names GPUs (told). GPUs that only
// the image names do not count there: every container of an NVIDIA image would take all GPUs of a
// host.
func (a *Containers) obeysVariable(ctx context.Context, runtime string, told bool) bool {
	switch {
	case engine.ByNVIDIA(runtime):
		return true
	case runtime == "" && !told, runtime == "runc", runtime == "io.containerd.runc.v2":
		return false
	}
	var info system.Info
	body, err := a.Hosts.Get(ctx, a.WorkingHost(ctx), "/info", nil)
	if err != nil || json.Unmarshal(body, &info) != nil {
		return false // the container then gets no GPU
	}
	return slices.Contains(engine.NVIDIARuntimes(info), cmp.Or(runtime, info.DefaultRuntime))
}

// FindGPUs completes UUIDs of which only a prefix is given, as NVIDIA's tools do, and short names of models. What
// matches no GPU stays as it is: a host may be about to report that GPU.
func (a *Containers) FindGPUs(r *sched.Request) (err error) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i := range r.GPUs {
			w := &r.GPUs[i]
			if w.Model = request.CompleteModel(l.Hosts(), w.Model); w.UUID != "" && err == nil {
				w.UUID, err = request.FindGPU(l.Hosts(), w.UUID)
			}
		}
	})
	return err
}

// addModels adds the models to choose from to the refusal of a request for a model that no host has.
func (a *Containers) addModels(r *sched.Request, err error) error {
	advice := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return request.AdviseOnModels(l.Hosts(), r) })
	if refusal := ledger.RefusalIn(err); refusal != nil && advice != "" {
		return refusal.Between("", "; "+advice)
	}
	return err
}
