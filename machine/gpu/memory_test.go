package gpu

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

func TestNominalSizes(t *testing.T) {
	for mib, want := range map[int64]int64{
		0: 0, 5912: 6, 11264: 11, 12288: 12, 15360: 16, 20475: 20, 22528: 22, 23028: 24, 24564: 24, 24576: 24,
		40960: 40, 46068: 48, 81559: 80, 143771: 141,
	} {
		if got := (&GPU{Memory: mib << 20}).Nominal(); got != want*gib {
			t.Errorf("%d MiB count as %d MiB, want %d GiB", mib, got>>20, want)
		}
	}
	if got := (&GPU{Memory: 16 * gib, Profile: "1g.18gb"}).Nominal(); got != 18*gib {
		t.Errorf("1g.18gb counts as %d MiB", got>>20)
	}
}

// The figures of named models are from the recordings that test/lab/nvml/nvml.c credits.
func TestWhichMemorySeemsLeaked(t *testing.T) {
	desktop := func(mib int64) []Process { return []Process{{Memory: mib << 20, Desktop: true}} }
	for name, c := range map[string]struct {
		GPU  // Memory and Used in MiB
		want bool
	}{
		"full RTX 3080":             {GPU{Memory: 10240, Used: 9184}, true},
		"idle RTX 3060":             {GPU{Memory: 12288, Used: 116}, false},
		"RTX 4000 with COSMIC":      {GPU{Memory: 20475, Used: 3374, Processes: desktop(1044)}, false},
		"H200's shared MIG memory":  {GPU{Memory: 71424, Used: 16925, Profile: "1c.3g.71gb"}, false},
		"MIG":                       {GPU{Memory: 71424, Used: 16925, Profile: "3g.71gb"}, true},
		"beside an idle X server":   {GPU{Memory: 20475, Used: 2400, Processes: desktop(4)}, true},
		"beside a desktop":          {GPU{Memory: 20475, Used: 9000, Processes: desktop(1044)}, true},
		"a process's":               {GPU{Memory: 12288, Used: 9000, Processes: []Process{{Memory: 8990 << 20}}}, false},
		"a process of unknown size": {GPU{Memory: 12288, Used: 9000, Processes: []Process{{Memory: Unread}}}, false},
		"unified":                   {GPU{Memory: 12288, Used: 9000, Unified: true}, false},
	} {
		c.Memory, c.Used = c.Memory<<20, c.Used<<20
		if got := c.SeemsLeaked(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestMemoryOfAnEndedProcessSeemsLeakedUnlessTheKernelManagesIt(t *testing.T) {
	device := titan("GPU-a", 1, nvml.SUCCESS)
	running(device, nvml.ProcessInfo{Pid: 9, UsedGpuMemory: 3 * gib})
	if g := look(t, host(device), t.TempDir(), "").GPUs[0]; !g.SeemsLeaked() {
		t.Errorf("no leak in %+v", g)
	}
	device.GetNumaNodeIdFunc = func() (int, nvml.Return) { return 1, nvml.SUCCESS }
	if g := look(t, host(device), t.TempDir(), "").GPUs[0]; g.SeemsLeaked() {
		t.Errorf("a leak in %+v", g)
	}
}

func TestOpenersAreUnlistedProcessesWithTheDeviceFile(t *testing.T) {
	id, contents := strings.Repeat("a", 64), map[string]string{}
	for pid, name := range map[string]string{"1": "worker", "2": "listed", "3": "elsewhere", "4": "nvidia-persiste", "5": "exe"} {
		contents[pid+"/status"], contents[pid+"/cgroup"] = "Name:\t"+name, "0::/docker/"+id
	}
	proc := files(t, contents)
	for link, target := range map[string]string{
		"1/fd/3": "/dev/nvidia1", "2/fd/3": "/dev/nvidia1", "3/fd/3": "/dev/nvidia10", "4/fd/3": "/dev/nvidia1", "5/fd/3": "/dev/nvidia1",
		"5/exe": "/bin/ddocker", "self/exe": "/bin/ddocker",
	} {
		link = filepath.Join(proc, link)
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o700), os.Symlink(target, link)); err != nil {
			t.Fatal(err)
		}
	}
	state := State{GPUs: []GPU{{Node: "/dev/nvidia1", Processes: []Process{{PID: 2}}}, {Profile: "1g.5gb", Numbers: []string{"195:255", "195:1"}}}}
	for _, g := range state.GPUs {
		if got, err := state.FindOpeners(proc, &g); err != nil || !slices.Equal(got, []Process{{PID: 1, Command: "worker", Container: id}}) {
			t.Errorf("%+v: %+v, %v", g, got, err)
		}
	}
}
