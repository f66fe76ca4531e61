package sched

import (
	"slices"
	"strings"
	"testing"
)

// realModels returns names that NVML and old drivers report.
func realModels() []string {
	return []string{
		"TITAN Xp", "NVIDIA TITAN Xp", "NVIDIA TITAN X (Pascal)", "NVIDIA GeForce RTX 3090", "NVIDIA GeForce RTX 3090 Ti",
		"Tesla V100-SXM2-16GB", "Tesla V100-SXM2-32GB", "Tesla V100-PCIE-32GB", "NVIDIA A100-SXM4-40GB", "NVIDIA A100-SXM4-80GB",
		"A100-SXM4-80GB", "NVIDIA A100 80GB PCIe", "NVIDIA A100-SXM4-80GB MIG 3g.40gb", "NVIDIA A100-SXM4-80GB MIG 1g.10gb",
		"NVIDIA H100 80GB HBM3", "NVIDIA H100 PCIe", "NVIDIA H100 NVL", "NVIDIA H100 80GB HBM2e", "NVIDIA L40S", "NVIDIA L40",
		"Quadro RTX 6000", "NVIDIA RTX 6000 Ada Generation", "NVIDIA RTX A6000", "NVIDIA GH200 480GB", "Tesla T4",
	}
}

// Each request is listed with the real models that it accepts.
func TestARequestTakesTheModelsThatAPersonMeans(t *testing.T) {
	for request, want := range map[string][]string{
		"TITAN Xp":                {"TITAN Xp", "NVIDIA TITAN Xp"},
		"nvidia titan  xp ":       {"TITAN Xp", "NVIDIA TITAN Xp"},
		"titan-xp":                {"TITAN Xp", "NVIDIA TITAN Xp"},
		"TITAN":                   nil,
		"Xp":                      nil,
		"RTX 3090":                {"NVIDIA GeForce RTX 3090"},
		"GeForce RTX 3090":        {"NVIDIA GeForce RTX 3090"},
		"3090":                    nil,
		"RTX 3090 Ti":             {"NVIDIA GeForce RTX 3090 Ti"},
		"V100":                    {"Tesla V100-SXM2-16GB", "Tesla V100-SXM2-32GB", "Tesla V100-PCIE-32GB"},
		"V100-SXM2-16GB":          {"Tesla V100-SXM2-16GB"},
		"Tesla V100-SXM2":         {"Tesla V100-SXM2-16GB", "Tesla V100-SXM2-32GB"},
		"V100 32GB":               {"Tesla V100-SXM2-32GB", "Tesla V100-PCIE-32GB"},
		"V100-32GB-SXM2":          nil,
		"A100":                    {"NVIDIA A100-SXM4-40GB", "NVIDIA A100-SXM4-80GB", "A100-SXM4-80GB", "NVIDIA A100 80GB PCIe"},
		"A100 80GB":               {"NVIDIA A100-SXM4-80GB", "A100-SXM4-80GB", "NVIDIA A100 80GB PCIe"},
		"NVIDIA A100-SXM4-80GB":   {"NVIDIA A100-SXM4-80GB", "A100-SXM4-80GB"},
		"A100 MIG":                nil,
		"A100 MIG 3g.40gb":        {"NVIDIA A100-SXM4-80GB MIG 3g.40gb"},
		"H100":                    {"NVIDIA H100 80GB HBM3", "NVIDIA H100 PCIe", "NVIDIA H100 NVL", "NVIDIA H100 80GB HBM2e"},
		"H100 PCIe":               {"NVIDIA H100 PCIe"},
		"H100 80gb":               {"NVIDIA H100 80GB HBM3", "NVIDIA H100 80GB HBM2e"},
		"L40":                     {"NVIDIA L40"},
		"L40S":                    {"NVIDIA L40S"},
		"RTX 6000":                {"Quadro RTX 6000"},
		"Quadro RTX 6000":         {"Quadro RTX 6000"},
		"RTX 6000 Ada":            nil,
		"RTX 6000 Ada Generation": {"NVIDIA RTX 6000 Ada Generation"},
		"RTX A6000":               {"NVIDIA RTX A6000"},
		"A6000":                   nil,
		"GH200":                   {"NVIDIA GH200 480GB"},
		"T4":                      {"Tesla T4"},
		"NVIDIA":                  nil,
		"Tesla":                   nil,
		" ":                       nil,
		"":                        realModels(),
	} {
		var got []string
		for _, model := range realModels() {
			if SameModel(model, request) {
				got = append(got, model)
			}
			if !SameModel(strings.ToUpper(model), strings.ToLower(model)) {
				t.Errorf("%s does not match its own name", model)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q takes %q, want %q", request, got, want)
		}
	}
}

func TestAModelOfNoWordsIsTakenByNoName(t *testing.T) {
	for _, c := range []struct {
		model, want string
		same        bool
	}{
		{"", "", true}, {"", "TITAN Xp", false}, {"nvidia", "NVIDIA", true}, {"--", "x", false}, {"16GB", "16gb", true}, {"GB", "16gb", false},
		{"HBM", "x", false}, {"x hbm2x", "x", false}, {"x hbm", "x", true}, {"x sxm", "x", true}, {"x 80gbx", "x", false}, {"x gb", "x", false},
	} {
		if got := SameModel(c.model, c.want); got != c.same {
			t.Errorf("SameModel(%q, %q) = %v", c.model, c.want, got)
		}
	}
}

func TestAMIGDeviceIsTakenOnlyByWhoAsksForOne(t *testing.T) {
	gpu := GPU{UUID: "GPU-a", Index: "0", Model: "NVIDIA A100-SXM4-80GB", Memory: 80 << 30}
	mig := GPU{UUID: "MIG-a", Index: "1:0", Model: "NVIDIA A100-SXM4-80GB MIG 3g.40gb", Profile: "3g.40gb", Memory: 40 << 30}
	for _, c := range []struct {
		request  GPURequest
		gpu, mig bool
	}{
		{GPURequest{}, true, false},
		{GPURequest{Model: "A100"}, true, false},
		{GPURequest{Model: "A100 MIG 3g.40gb"}, false, true},
		{GPURequest{Profile: "3G.40GB"}, false, true},
		{GPURequest{Profile: "1g.10gb"}, false, false},
		{GPURequest{Profile: "3g.40gb", Model: "A100"}, false, true},
		{GPURequest{Profile: "3g.40gb", Model: "A100 MIG 3g.40gb"}, false, true},
		{GPURequest{Profile: "3g.40gb", Model: "H100"}, false, false},
		{GPURequest{UUID: "MIG-a"}, false, true},
		{GPURequest{UUID: "GPU-a"}, true, false},
		{GPURequest{UUID: "GPU-a", Model: "H100"}, false, false},
		{GPURequest{Index: "1:0"}, false, true},
		{GPURequest{Index: "0"}, true, false},
		{GPURequest{Index: "0", UUID: "MIG-a"}, false, false},
		{GPURequest{Memory: 40 << 30}, true, false},
		{GPURequest{Memory: 80<<30 + 1}, false, false},
		{GPURequest{Memory: 40 << 30, Profile: "3g.40gb"}, false, true},
		{GPURequest{Memory: 41 << 30, Profile: "3g.40gb"}, false, false},
	} {
		if c.request.takes(&gpu) != c.gpu || c.request.takes(&mig) != c.mig {
			t.Errorf("%+v takes the GPU: %v, the MIG device: %v", c.request, c.request.takes(&gpu), c.request.takes(&mig))
		}
	}
}

func TestNothingIsAllocatedToCompareModels(t *testing.T) {
	models := realModels()
	if n := testing.AllocsPerRun(100, func() {
		for _, m := range models {
			SameModel(m, "NVIDIA A100-SXM4-80GB")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// The reference for SameModel works on lists of words.
func FuzzSameModel(f *testing.F) {
	for _, m := range realModels() {
		f.Add(m, "A100 80GB")
		f.Add("NVIDIA "+m, m)
	}
	f.Fuzz(func(t *testing.T, model, want string) {
		if got := SameModel(model, want); want != "" && got != sameWords(wordsOf(model), wordsOf(want)) {
			t.Errorf("SameModel(%q, %q) = %v", model, want, got)
		}
	})
}

func wordsOf(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ' ' || r == '-' })
}

// sameWords tries both possibilities for each word of the GPU: to leave it out, and to match it.
func sameWords(gpu, request []string) bool {
	if len(request) > 0 && strings.EqualFold(request[0], "nvidia") {
		return sameWords(gpu, request[1:])
	}
	if len(gpu) == 0 {
		return len(request) == 0
	}
	return decoration(gpu[0]) && sameWords(gpu[1:], request) ||
		len(request) > 0 && strings.EqualFold(gpu[0], request[0]) && sameWords(gpu[1:], request[1:])
}

func TestNamesOfModelsAreReadAsTheyAreTyped(t *testing.T) {
	for typed, want := range map[string]string{
		"TITAN\u00a0Xp": "NVIDIA TITAN Xp", "RTX3090": "NVIDIA GeForce RTX 3090", "rtx3090ti": "NVIDIA GeForce RTX 3090 Ti",
		"GTX1080Ti": "NVIDIA GeForce GTX 1080 Ti", "A100": "NVIDIA A100-SXM4-80GB", "L40S": "NVIDIA L40S", "RTX A6000": "NVIDIA RTX A6000",
		"A100 MIG 3g.40gb": "NVIDIA A100-SXM4-80GB MIG 3g.40gb", "V100-SXM2-16GB": "Tesla V100-SXM2-16GB",
	} {
		if got := PlainModel(typed); !SameModel(want, got) {
			t.Errorf("%q is read as %q, which is no %s", typed, got, want)
		}
	}
	if SameModel("NVIDIA GeForce RTX 3090 Ti", PlainModel("RTX3090")) {
		t.Error("a 3090 Ti is taken for a 3090")
	}
}
