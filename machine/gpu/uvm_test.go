package gpu

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

const withoutUVM = "Character devices:\n195 nvidia\n"

// afterBoot returns a driver with one GPU of this model, on a machine that has not loaded nvidia-uvm.
func afterBoot(t *testing.T, model string) (d *driver, read func() GPU) {
	v := titan("GPU-a", 1, nvml.SUCCESS)
	v.GetNameFunc = func() (string, nvml.Return) { return model, nvml.SUCCESS }
	v.GetMinorNumberFunc = func() (int, nvml.Return) { return 3, nvml.SUCCESS }
	d = newDriver(host(v), files(t, map[string]string{"devices": withoutUVM}), "")
	return d, func() GPU {
		r, err := d.read()
		if err != nil {
			t.Fatal(err)
		}
		return r.GPUs[0]
	}
}

func TestAGPUIsUnavailableUntilUVMCanBeLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, read := afterBoot(t, "TITAN Xp")
		d.dev = t.TempDir()
		tries := 0
		d.uvm.load = func() error {
			if tries++; tries == 1 {
				return errors.New("Key was rejected")
			}
			return os.WriteFile(filepath.Join(d.procs.root, "devices"), []byte(withoutUVM+"511 nvidia-uvm\n"), 0o600)
		}
		for range 2 {
			if g := read(); g.Fault != FaultNoUVM || g.Unavailable != NoUVM+": Key was rejected" || tries != 1 {
				t.Errorf("after %d tries: %+v", tries, g)
			}
		}
		for range 2 {
			time.Sleep(loadRetry)
			if g := read(); g.Unavailable != "" || !slices.Contains(g.Numbers, "511:0") || tries != 2 {
				t.Errorf("after %d tries: %+v", tries, g)
			}
		}
		for range 2 { // an administrator unloads it
			if err := os.WriteFile(filepath.Join(d.procs.root, "devices"), []byte(withoutUVM), 0o600); err != nil {
				t.Fatal(err)
			}
			if g := read(); g.Unavailable != "" {
				t.Errorf("it is not loaded again: %s", g.Unavailable)
			}
		}
		for number, want := range map[string]string{"195:3": "../nvidia3", "195:255": "../nvidiactl", "511:1": "../nvidia-uvm-tools"} {
			if got, err := os.Readlink(filepath.Join(d.dev, "char", number)); got != want {
				t.Errorf("%s links to %q, %v", number, got, err)
			}
		}
	})
}

func TestAJetsonNeedsNoUVM(t *testing.T) {
	d, read := afterBoot(t, "Orin (nvgpu)")
	d.uvm.load = func() error { t.Error("it is loaded"); return nil }
	if g := read(); g.Unavailable != "" {
		t.Errorf("it is closed: %s", g.Unavailable)
	}
}
