package request_test

import (
	"strings"
	"testing"

	"ddocker/api/request"
	"ddocker/sched"
)

func TestAShortNameOfAModelIsCompletedOrAdvisedOn(t *testing.T) {
	h := &sched.Host{}
	for _, model := range []string{
		"NVIDIA GeForce RTX 3090", "GeForce RTX 3090", "NVIDIA GeForce RTX 3090 Ti", "GeForce RTX 2080 Ti", "NVIDIA TITAN Xp", "NVIDIA RTX A6000",
		"NVIDIA A100-SXM4-80GB", "NVIDIA A100-PCIE-40GB", "NVIDIA H100 PCIe MIG 3g.40gb",
	} {
		h.GPUs = append(h.GPUs, sched.GPU{Model: model})
	}
	hosts := []*sched.Host{h}
	for typed, want := range map[string]string{
		"3090": "RTX 3090", "3090ti": "RTX 3090 Ti", "2080 Ti": "RTX 2080 Ti", "titan": "TITAN Xp", "titanxp": "TITAN Xp", "a6000": "RTX A6000",
		"": "", "a100": "a100", "h100": "h100", "GeForce RTX 3090": "GeForce RTX 3090",
	} {
		got := request.CompleteModel(hosts, typed)
		if advice := request.AdviseOnModels(hosts, &sched.Request{GPUs: []sched.GPURequest{{Model: got}}}); got != want || advice != "" {
			t.Errorf("%q is %q, want %q; advice: %s", typed, got, want, advice)
		}
	}
	for typed, want := range map[string]string{"4090": "models are A100-PCIE-40GB, ", "RTX 2080": "RTX 2080 Ti, RTX 3090, ", "rtx": "can mean RTX 2080 Ti or RTX 3090 or "} {
		advice := request.AdviseOnModels(hosts, &sched.Request{GPUs: []sched.GPURequest{{Model: typed}}})
		if got := request.CompleteModel(hosts, typed); got != typed || !strings.Contains(advice, want) {
			t.Errorf("%q is %q; advice: %s", typed, got, advice)
		}
	}
}
