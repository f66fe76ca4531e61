package request

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/protocol/bytesize"
	"ddocker/sched"
)

// Options of a device request that restrict which GPUs fit.
const (
	optionModel   = "model" // compared by sched.SameModel
	optionMemory  = "mem"   // the minimum of memory, in the format of docker's -m
	optionProfile = "mig"   // the profile of a MIG device
)

// maxGPUs bounds the number of GPUs that one request may ask for.
const maxGPUs = 128

var (
	gpuIndex = regexp.MustCompile(`^[0-9]{1,4}(:[0-9]{1,4})?$`)
	gpuUUID  = regexp.MustCompile(`^(GPU|MIG)-[0-9a-zA-Z/_-]+$`)
)

// DeviceRequest is one of Docker's device requests.
type DeviceRequest = engine.DeviceRequest

// gpus replaces the GPUs in r, which are those of the instance type, by those of the device
// requests. If no request says which GPUs it wants, r stays as it is: then the environment may say
// it.
func (spec *Spec) gpus(r *sched.Request) error {
	requested, specified := sched.Request{}, false
	for i := range spec.HostConfig.DeviceRequests {
		named, err := addRequest(&requested, &spec.HostConfig.DeviceRequests[i])
		if err != nil {
			return err
		}
		specified = specified || named
	}
	if len(requested.GPUs) > maxGPUs {
		return fmt.Errorf("%d GPUs are more than any host has", len(requested.GPUs))
	}
	if specified {
		r.GPUs, r.AllGPUs = requested.GPUs, requested.AllGPUs
	}
	if slices.ContainsFunc(requested.GPUs, func(w sched.GPURequest) bool { return w.Share > 0 }) {
		return requested.Check() // also for a dry run, which the ledger never sees
	}
	return nil
}

// addRequest adds the GPUs of a device request to r. specified is false if the request does not
// say which GPUs it wants.
func addRequest(r *sched.Request, d *DeviceRequest) (specified bool, err error) {
	gpus, err := engine.RequestedGPUs(*d)
	if err != nil {
		return false, err
	}
	kind, err := kindOf(d.Options)
	switch {
	case err != nil:
		return false, err
	case gpus.Count > maxGPUs:
		return false, fmt.Errorf("%d GPUs are more than any host has: to ask for a model, write N:MODEL, such as 1:3090", gpus.Count)
	case slices.Contains(d.DeviceIDs, ""): // mostly from a variable that was not set
		return false, noGPU("")
	case kind.Share > 0 && slices.Contains(gpus.Names, engine.AllGPUs):
		return false, errors.New("a share is a part of one GPU, but the request asks for all GPUs: " + adviseOneGPU)
	case kind.Share > 0 && gpus.Count+len(gpus.Names) == 0:
		return false, errors.New("a share is a part of one GPU, but the request has no number of GPUs, or 0: " + adviseOneGPU)
	}
	for range gpus.Count {
		r.GPUs = append(r.GPUs, kind)
	}
	return gpus.Specified || WantsNone(d), addGPUs(r, gpus.Names, kind)
}

const adviseOneGPU = "write --gpus 1,share=SIZE, or set the count of the device request to 1"

// WantsShare reports whether the request has the option for a share, be it valid or not.
func WantsShare(d *DeviceRequest) bool {
	_, has := d.Options[protocol.OptionShare]
	return has
}

// WantsNone reports whether the request is what docker makes of "--gpus 0". Libraries write a
// request without a count differently, but engines treat both alike: the older ones give the
// container the GPUs that its image asks for, and those from 29 on give none.
func WantsNone(d *DeviceRequest) bool {
	return d.Driver == "" && d.Count == 0 && d.DeviceIDs == nil && d.Options != nil
}

func noGPU(name string) error {
	return fmt.Errorf("%q is not a GPU: give a UUID or an index (see \"ddocker nvidia-smi\"), or %q for all GPUs", name, engine.AllGPUs)
}

// kindOf returns what the options of a device request demand of each GPU.
func kindOf(options map[string]string) (kind sched.GPURequest, err error) {
	for _, key := range slices.Sorted(maps.Keys(options)) {
		value := options[key]
		if value == "" {
			return kind, fmt.Errorf("option %q of a device request has no value", key)
		}
		switch key {
		case optionModel:
			kind.Model = sched.PlainModel(value)
		case optionProfile:
			kind.Profile = value
		case optionMemory:
			size, isSize := bytesize.Parse(value)
			if kind.Memory = size.OfMemory(); !isSize || kind.Memory <= 0 {
				return kind, fmt.Errorf("option %s=%s of a device request is not a size such as 20g", key, value)
			}
		case protocol.OptionShare:
			if kind.Share, err = protocol.ParseShare(value); err != nil {
				return kind, err
			}
		default:
			return kind, fmt.Errorf("unknown option %q of a device request: use %s, %s (minimum memory), %s (a part of a GPU's memory) or %s (MIG profile)",
				key, optionModel, optionMemory, protocol.OptionShare, optionProfile)
		}
	}
	return kind, nil
}

// addGPUs adds the named GPUs to r: each ID is a UUID, the prefix of one, an index, or "all".
// Each GPU must also be of the kind.
func addGPUs(r *sched.Request, ids []string, kind sched.GPURequest) error {
	for _, id := range ids {
		one := kind
		switch {
		case id == engine.AllGPUs && kind != sched.GPURequest{}:
			return fmt.Errorf("%q asks for all GPUs of a host and allows no options: ask for a number of GPUs instead", engine.AllGPUs)
		case id == engine.AllGPUs:
			r.AllGPUs = true
			continue
		case gpuIndex.MatchString(id):
			one.Index = id
		case gpuUUID.MatchString(id):
			one.UUID = id
		default:
			return noGPU(id)
		}
		if !slices.Contains(r.GPUs, one) {
			r.GPUs = append(r.GPUs, one)
		}
	}
	return nil
}

// RuntimeRequest has the fields of a create's body that NVIDIA's runtimes read. They look at the
// environment, not at device requests.
type RuntimeRequest struct {
	Env        []string
	HostConfig struct {
		Runtime, NetworkMode string
		ExtraHosts           []string
	}
}

// FindGPU returns the UUID that starts with the prefix. If several GPUs match, it returns an
// error that names them; if none does, it returns the prefix.
func FindGPU(hosts []*sched.Host, prefix string) (uuid string, err error) {
	var found, where []string
	for _, h := range hosts {
		for i := range h.GPUs {
			switch gpu := &h.GPUs[i]; {
			case gpu.UUID == prefix:
				return prefix, nil
			case strings.HasPrefix(gpu.UUID, prefix) && !slices.Contains(found, gpu.UUID):
				found = append(found, gpu.UUID)
				where = append(where, gpu.UUID+" of "+h.Name)
			}
		}
	}
	switch {
	case len(found) > 1:
		return "", fmt.Errorf("GPU %s matches %s: give more of its UUID", prefix, strings.Join(where[:min(len(where), 4)], ", "))
	case len(found) == 1:
		return found[0], nil
	}
	return prefix, nil
}
