package sched

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// exceptions returns alternatives as NVIDIA's images list them, for each brand on each branch of the driver.
func exceptions(brands string, branches ...int) (text string) {
	for _, branch := range branches {
		for brand := range strings.FieldsSeq(brands) {
			text += fmt.Sprintf(" brand=%s,driver>=%d,driver<%d", brand, branch, branch+1)
		}
	}
	return text
}

// needs returns the request for one GPU of an image with this environment.
func needs(env ...string) *Request {
	return &Request{GPUs: []GPURequest{{}}, Requires: ReadRequirements(env, Clues{})}
}

func TestWhichGPUsRunNVIDIAsImages(t *testing.T) {
	const variable = "NVIDIA_REQUIRE_CUDA="
	cuda101 := variable + "cuda>=10.1" + exceptions("tesla", 384, 396, 410)
	cuda111 := variable + "cuda>=11.1" + exceptions("tesla", 418, 440) + " driver>=450,driver<451"
	cuda118 := variable + "cuda>=11.8" + exceptions("tesla", 450, 470) + exceptions("unknown nvidia nvidiartx geforce geforcertx quadro quadrortx titan titanrtx", 470, 510, 515)
	cuda128 := variable + "cuda>=12.8" + exceptions("unknown grid tesla nvidia quadro quadrortx nvidiartx vapps vpc vcs vws cloudgaming", 470, 535, 550, 560, 565)
	gpu := func(driver, cuda, brand string) Traits {
		return Traits{Driver: driver, CUDA: cuda, Brand: brand, Arch: "8.6"}
	}
	for i, c := range []struct {
		env  []string
		gpu  Traits
		runs bool
	}{
		{[]string{cuda101}, gpu("410.48", "10.0", "tesla"), true},
		{[]string{cuda101}, gpu("410.48", "10.0", "geforce"), false},
		{[]string{cuda101}, gpu("535.183.01", "12.2", "geforce"), true},
		{[]string{cuda111}, gpu("450.80.02", "11.0", "geforce"), true},
		{[]string{cuda118}, gpu("470.256.02", "11.4", "geforce"), true},
		{[]string{cuda118}, gpu("495.29.05", "11.5", "tesla"), false},
		{[]string{cuda128}, gpu("570.86.10", "12.8", "geforce"), true},
		{[]string{cuda128}, gpu("575.1", "12.10", "geforce"), true},
		{[]string{cuda128}, gpu("550.54.15", "12.4", "geforce"), false},
		{[]string{cuda128}, gpu("550.54.15", "12.4", "nvidia"), true},
		{[]string{cuda128}, gpu("550.54.15", "12.4", "titanrtx"), true}, // "unknown" to older toolkits
		{[]string{cuda128}, gpu("550.54.15", "12.4", ""), true},
		{[]string{cuda128}, gpu("545.23.08", "12.3", ""), false},
		{[]string{cuda128}, Traits{}, true},
		{[]string{cuda128}, gpu("r545", "n/a", "tesla"), true},
		{[]string{cuda128}, Traits{Driver: "390.1", CUDA: "9.1", Unchecked: true}, true},
	} {
		r := needs(c.env...)
		if len(r.Requires) != 1 || len(r.Requires[0].Terms) > 300 || r.RunsOn(c.gpu) != c.runs {
			t.Errorf("%d: %+v on %+v: want %t", i, r.Requires, c.gpu, c.runs)
		}
	}
}

func TestWhichVariablesRuleAGPUOut(t *testing.T) {
	const newer = "NVIDIA_REQUIRE_CUDA=cuda>=12.8"
	gpu := Traits{Driver: "535.183.01", CUDA: "12.2", Brand: "geforce", Arch: "6.1"}
	var long strings.Builder
	for i := range 200 {
		fmt.Fprintf(&long, " cuda>=%d", 100+i)
	}
	for env, runs := range map[string]bool{
		newer: false,
		"NVIDIA_REQUIRE_CUDA=  CUDA>=12.8,  Brand=Tesla ":            false,
		"NVIDIA_REQUIRE_CUDA=cuda>=12.2.0":                           true,
		newer + ";NVIDIA_DISABLE_REQUIRE=1":                          true,
		"NVIDIA_DISABLE_REQUIRE=true;" + newer:                       true,
		newer + ";NVIDIA_DISABLE_REQUIRE=yes":                        false,
		newer + ";NVIDIA_DISABLE_REQUIRE=":                           false,
		newer + ";NVIDIA_DISABLE_REQUIRE=1;NVIDIA_DISABLE_REQUIRE=0": false,
		newer + ";NVIDIA_REQUIRE_CUDA=cuda>=12":                      true,
		newer + ";NVIDIA_REQUIRE_CUDA=":                              true,
		newer + ";NVIDIA_REQUIRE_CUDA":                               true,
		newer + ";CUDA_VERSION=12.8.1;NVIDIA_REQUIRE_CUDA=":          false,
		"CUDA_VERSION=13":                                            false,
		"CUDA_VERSION=12.2.9":                                        true,
		"CUDA_VERSION=newest":                                        true,
		"CUDA_VERSION=12.8.1;NVIDIA_REQUIRE_CUDA=cuda>=12":           true,
		"NVIDIA_REQUIRE_CUDA=cuda>=12;NVIDIA_REQUIRE_ARCH=arch>=7.0": false,
		"NVIDIA_REQUIRE_DRIVER=driver>535.183.1":                     false,
		"NVIDIA_REQUIRE_BRAND=brand!=geforce":                        false,
		"NVIDIA_REQUIRE_JETPACK=cuda>=13":                            true,
		"NVIDIA_REQUIRE_JETPACK_HOST_MOUNTS=cuda>=13":                true,
		newer + ";NVIDIA_REQUIRE_ARCH=pascal volta":                  false,
		newer + " color=red":                                         true,
		newer + " brand>tesla":                                       true,
		newer + " branch=1":                                          true,
		newer + "|13":                                                true,
		newer + long.String():                                        true,
		newer + strings.Repeat(" ", maxRequireText):                  true,
	} {
		if r := needs(strings.Split(env, ";")...); r.RunsOn(gpu) != runs || r.Check() != nil {
			t.Errorf("%.100s: want %t with %+v", env, runs, r.Requires)
		}
	}
}

// holdsPlainly evaluates a valid requirement as it is written, for a GPU of which all is known.
func holdsPlainly(text string, gpu Traits) bool {
	numbers := func(version string) []int {
		list := make([]int, 4)
		for i, word := range strings.Split(version, ".") {
			list[i], _ = strconv.Atoi(word)
		}
		return list
	}
	fails := func(condition string) bool {
		from, to := strings.IndexAny(condition, "<>=!"), strings.LastIndexAny(condition, "<>=!")+1
		key, value := condition[:from], condition[to:]
		order := cmp.Compare(gpu.Brand, value)
		if key != "brand" {
			order = slices.Compare(numbers(map[string]string{"cuda": gpu.CUDA, "driver": gpu.Driver, "arch": gpu.Arch}[key]), numbers(value))
		}
		return !map[string]bool{"=": order == 0, "!=": order != 0, "<": order < 0, "<=": order <= 0, ">": order > 0, ">=": order >= 0}[condition[from:to]]
	}
	return slices.ContainsFunc(strings.Fields(text), func(alternative string) bool {
		return !slices.ContainsFunc(strings.FieldsFunc(alternative, func(r rune) bool { return r == ',' }), fails)
	})
}

func TestCompactTermsMeanWhatWasWritten(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(words string) string { list := strings.Fields(words); return list[random.IntN(len(list))] }
	const versions, brands = "1 2 3 2.0 2.1 2.10 02.01 2.1.1 3.0.0", "tesla geforce titan"
	refused := 0
	for range 5000 {
		var alternatives []string
		for range 1 + random.IntN(6) {
			var conditions []string
			for range 1 + random.IntN(3) {
				conditions = append(conditions, pick("brand="+pick(brands)+" brand"+pick("= !=")+pick(brands)+" "+
					pick("driver>=1,driver<2 driver>=2,driver<3 driver>=3,driver<4 driver>=1,driver<3")+" "+pick("cuda driver arch")+pick("= != < <= > >=")+pick(versions)))
			}
			alternatives = append(alternatives, strings.Join(conditions, ","))
		}
		text := strings.Join(alternatives, " ")
		r := needs(requireCUDA + "=" + text)
		gpu := Traits{Driver: pick(versions), CUDA: pick(versions), Arch: pick(versions), Brand: pick(brands)}
		runs := r.RunsOn(gpu)
		if len(r.Requires) != 1 || runs != holdsPlainly(text, gpu) {
			t.Fatalf("%q as %q on %+v: %t", text, r.Requires, gpu, runs)
		}
		if !runs {
			refused++
		} else if *[]*string{&gpu.Driver, &gpu.CUDA, &gpu.Arch, &gpu.Brand}[random.IntN(4)] = ""; !r.RunsOn(gpu) {
			t.Fatalf("%q is refused because less is known of %+v", text, gpu)
		}
	}
	if refused < 500 || refused > 4500 {
		t.Errorf("%d of 5000 were refused", refused)
	}
}

func FuzzReadRequirements(f *testing.F) {
	for _, seed := range []string{"", " , ", "cuda>=", "cuda>=13,,arch<1 brand=a", "cuda>=12.8" + exceptions("tesla geforce", 470, 535), "driver>=+1,driver<2", "cuda>=\xff"} {
		f.Add(seed)
	}
	gpu := Traits{Driver: "535.183.01", CUDA: "12.2", Brand: "geforce", Arch: "6.1"}
	f.Fuzz(func(t *testing.T, text string) {
		r := needs(requireCUDA + "=" + text)
		if err := r.Check(); err != nil || !r.RunsOn(Traits{}) {
			t.Fatalf("%q: %v", r.Requires, err)
		}
		if len(r.Requires) > 0 && r.RunsOn(gpu) != holdsPlainly(strings.ToLower(text), gpu) {
			t.Fatalf("it means something else as %q", r.Requires)
		}
		r.Requires = []Requirement{{"X", text}} // no entry of the log may make a replica panic
		Fit(&Host{Cores: CPUs(0), GPUs: []GPU{{Traits: gpu}}}, r)
	})
}

func TestOnlyGPUsThatCanRunTheImageAreGranted(t *testing.T) {
	old, young := Traits{Driver: "535.183.01", CUDA: "12.2", Arch: "6.1"}, Traits{Driver: "535.183.01", CUDA: "12.2", Arch: "8.6"}
	h := &Host{Name: "h", Cores: CPUs(0, 1), GPUs: []GPU{{UUID: "a", Model: "TITAN Xp", Traits: old}, {UUID: "b", Model: "A40", Traits: young}}}
	requires := ReadRequirements([]string{"NVIDIA_REQUIRE_ARCH=arch>=8.0"}, Clues{})
	one := &Request{GPUs: []GPURequest{{}}, Requires: requires}
	g, shortage, ok := Allocate(h, one, 1000, nil)
	if !ok || !slices.Equal(g.GPUs, []string{"b"}) {
		t.Fatalf("granted %+v: %v", g, shortage)
	}
	h.Held.Add(g)
	if shortage, _ := Fit(h, one); shortage.String() != "h has 0× GPU free (1 unavailable: not what the image needs)" {
		t.Errorf("while the suited GPU is held: %s", shortage)
	}
	for _, r := range []Request{{GPUs: []GPURequest{{}, {}}}, {GPUs: []GPURequest{{}, {Model: "A40"}}}, {GPUs: []GPURequest{{UUID: "a"}}}, {AllGPUs: true}} {
		r.Requires = requires
		const want = "h has CUDA 12.2 (driver 535.183.01, compute capability 6.1) on some of its GPUs, but the image needs compute capability 8.0 or later"
		if shortage, _ := Fit(h, &r); shortage.Kind != Unsuited || shortage.String() != want {
			t.Errorf("%s: %s", &r, shortage)
		}
	}
	if shortage, _ := Fit(h, &Request{GPUs: make([]GPURequest, 3), Requires: requires}); shortage.Kind != TooSmall {
		t.Errorf("more GPUs than there are: %s", shortage)
	}
	h.Held.MilliCPU = 2 * Core
	if shortage, _ := Fit(h, &Request{MilliCPU: Core, AllGPUs: true, Requires: requires}); shortage.Kind != Unsuited {
		t.Errorf("without free cores, too: %s", shortage)
	}
	_, noFit := Pick([]*Host{h}, nil, needs("NVIDIA_REQUIRE_SECRET=cuda>=13.7"), 1)
	if said := noFit.WithoutRules().Error(); !strings.Contains(noFit.Error(), "SECRET") || strings.Contains(said, "SECRET") || strings.Contains(said, "13.7") {
		t.Errorf("other users read: %s", said)
	}
}
