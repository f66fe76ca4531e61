package sched

import (
	"strings"
	"testing"
)

func TestWhichTagsNameAVersionOfCUDA(t *testing.T) {
	for name, want := range map[string]int{
		"pytorch/pytorch:2.15.0-cuda13.2-cudnn9-runtime": 13,
		"lab:5000/notebook:cuda12-2026-11-23":            12,
		"train:cu130":                                    13,
		"train:torch2.8_cu128":                           12,
		"train:v3-CUDA-12.8":                             12,
		"train:py3cuda118":                               11,
		"train:cuda12":                                   12,
		"train:cuda-18.04":                               0,
		"train:cuda-2026":                                0,
		"train:cuda-1234":                                0,
		"train:cudnn13":                                  0,
		"train:nocuda13":                                 0,
		"cuda13/train:latest":                            0,
		"lab:5000/cu130/train:1":                         0,
		"sha256:" + strings.Repeat("c13", 21):            0,
	} {
		if got := findMajor(cudaOfTag, name); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
}

func TestWhichGPUsRunAnImageByItsClues(t *testing.T) {
	gpus := []struct {
		name string
		Traits
	}{
		{"470", Traits{Driver: "470.82.01", CUDA: "11.4", Brand: "geforce", Arch: "8.6"}},
		{"535", Traits{Driver: "535.183.01", CUDA: "12.2", Brand: "geforce", Arch: "8.6"}},
		{"535-server", Traits{Driver: "535.183.01", CUDA: "12.2", Brand: "nvidia", Arch: "8.0"}},
		{"580", Traits{Driver: "580.95.05", CUDA: "13.0", Brand: "geforce", Arch: "8.6"}},
		{"580-Pascal", Traits{Driver: "580.95.05", CUDA: "13.0", Brand: "titan", Arch: "6.1"}},
	}
	const all, from12 = "470 535 535-server 580 580-Pascal", "535 535-server 580 580-Pascal"
	tag13 := []string{"train:cuda13.2"}

	for name, c := range map[string]struct {
		clues     Clues
		env, want string
	}{
		"no clue":                      {want: all},
		"a tag":                        {Clues{Names: tag13}, "", "580"},
		"a later minor version":        {Clues{PyTorch: "12.9"}, "", from12},
		"PyTorch outweighs the tag":    {Clues{PyTorch: "12.6", Names: tag13}, "", from12},
		"a local version":              {Clues{Packages: "nvidia-cuda-runtime==13.0.96 torch==2.14.0+cu126", Names: tag13}, "", from12},
		"a wheel of the runtime":       {Clues{Packages: "jax==0.8.0 nvidia-cuda-runtime==13.0.96"}, "", "580"},
		"wheels of two runtimes":       {Clues{Packages: "cuda-toolkit==13.0.2 nvidia-cuda-runtime-cu12==12.8.90"}, "", from12},
		"another package":              {Clues{Packages: "pytorch==1.0+cu130 torch==2.15.0+cpu"}, "", all},
		"the history":                  {Clues{Steps: []string{"COPY . .", "RUN |1 CUDA_VERSION=13.2.0 /bin/sh -c apt-get update"}}, "", "580"},
		"the last step counts":         {Clues{Steps: []string{"RUN pip install -i $INDEX/whl/cu126 torch", "ARG CUDA_VERSION=13.2"}}, "", from12},
		"switched off":                 {Clues{PyTorch: "13.0"}, "NVIDIA_DISABLE_REQUIRE=1", all},
		"a variable outweighs the tag": {Clues{Names: tag13}, "NVIDIA_REQUIRE_CUDA=cuda>=12", from12},
		"newer than NVIDIA's base":     {Clues{PyTorch: "13.0"}, "CUDA_VERSION=12.2.0;NVIDIA_REQUIRE_CUDA=cuda>=12.2", "580"},
		"the variable's exceptions":    {Clues{PyTorch: "13.0"}, "NVIDIA_REQUIRE_CUDA=cuda>=13.0" + exceptions("nvidia", 535), "535-server 580"},
		"NVIDIA's PyTorch":             {Clues{PyTorch: "13.0"}, "CUDA_VERSION=13.0.2.006;NVIDIA_REQUIRE_CUDA=cuda>=9.0", "535-server 580"},
		"libraries for older drivers":  {Clues{PyTorch: "13.0"}, "LD_LIBRARY_PATH=/usr/local/cuda/compat", "535-server 580"},
	} {
		r := Request{Requires: ReadRequirements(strings.Split(c.env, ";"), c.clues)}
		var runs []string
		for _, g := range gpus {
			if r.RunsOn(g.Traits) {
				runs = append(runs, g.name)
			}
		}
		if got := strings.Join(runs, " "); got != c.want {
			t.Errorf("%s: %v runs on %q, want %q", name, r.Requires, got, c.want)
		}
	}
}

func TestARefusalNamesAnImageThatWouldRun(t *testing.T) {
	for _, c := range []struct{ model, cuda, arch, want string }{
		{"RTX 3090", "12.4", "8.6", "such as pytorch/pytorch:2.14.0-cuda12.6-"},
		{"TITAN Xp", "13.0", "6.1", "such as pytorch/pytorch:2.14.0-cuda12.6-"},
		{"RTX 5090", "12.8", "12.0", "such as pytorch/pytorch:2.11.0-cuda12.8-"},
		{"TITAN Xp", "11.4", "6.1", "such as pytorch/pytorch:2.7.1-cuda11.8-"},
		{"NVIDIA GH200 480GB", "12.4", "9.0", "suits the GPUs;"},
	} {
		h := hostWith("a", 1)
		h.GPUs[0].Model, h.GPUs[0].Traits = c.model, Traits{CUDA: c.cuda, Arch: c.arch}
		r := Request{GPUs: []GPURequest{{}}, Requires: ReadRequirements(nil, Clues{Names: []string{"train:cu130"}})}
		if _, noFit := Pick([]*Host{h}, nil, &r, 1); noFit == nil || !strings.Contains(noFit.Error(), c.want) {
			t.Errorf("%s with CUDA %s: got %v, want %q", c.model, c.cuda, noFit, c.want)
		}

		r.Requires = ReadRequirements(nil, Clues{Names: []string{h.GPUs[0].findImage()}})
		if shortage, fits := Fit(h, &r); !fits {
			t.Errorf("%s with CUDA %s: that image is refused too: %v", c.model, c.cuda, shortage)
		}
	}
}
