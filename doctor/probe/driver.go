package probe

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ddocker/doctor"
	"ddocker/machine/gpu"
)

// gpuFiles reads what /sys and /dev have of the GPUs, and adds the openers to the leaks.
func gpuFiles(state gpu.State, leaks []doctor.Leak) part {
	return func(context.Context) (func(*doctor.Facts), error) {
		var bus []doctor.BusGPU
		for _, dir := range gpu.OnBus("/sys") {
			link, _ := os.Readlink(filepath.Join(dir, "driver")) // there is none without a driver
			if _, driver := filepath.Split(link); driver != "vfio-pci" && driver != "pci-stub" && !exists(filepath.Join(dir, "physfn")) {
				const vga = "0x0300" // a GPU for computing alone is 0x0302
				bus = append(bus, doctor.BusGPU{Address: filepath.Base(dir), Driver: driver, Display: strings.HasPrefix(text(filepath.Join(dir, "class")), vga)})
			}
		}
		var unlinked []string
		for _, g := range state.GPUs {
			for _, number := range g.Numbers {
				if _, err := os.Lstat("/dev/char/" + number); err != nil && !slices.Contains(unlinked, number) {
					unlinked = append(unlinked, number)
				}
			}
		}
		for i := range leaks {
			openers, err := state.FindOpeners("/proc", &leaks[i].GPU)
			if err != nil {
				return nil, err
			}
			for _, p := range openers {
				leaks[i].Openers = append(leaks[i].Openers, doctor.Opener{Process: p})
			}
		}
		return func(f *doctor.Facts) { f.Bus, f.Unlinked, f.Leaks = bus, unlinked, leaks }, nil
	}
}

// selfUpdating finds the packages of this version of the driver that apt upgrades by itself.
func selfUpdating(version string) part {
	return func(ctx context.Context) (func(*doctor.Facts), error) {
		if version == "" {
			return nil, nil
		}
		settings, err := output(ctx, 0, "apt-config", "dump")
		if errors.Is(err, exec.ErrNotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		const noMatch = 1
		packages, err := output(ctx, noMatch, "dpkg-query", "-W", "-f", `${db:Status-Abbrev} ${binary:Package} ${Version}\n`, "*nvidia*", "libcuda*", "cuda-drivers*", "unattended-upgrades")
		return func(f *doctor.Facts) { f.SelfUpdating = unheld(settings, packages, version) }, err
	}
}

// unheld reads the outputs of apt-config and dpkg-query.
func unheld(settings, packages, version string) (names []string) {
	var on, installed bool
	var spared []*regexp.Regexp
	for line := range strings.Lines(settings) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch value = strings.Trim(value, `";`); strings.ToLower(key) {
		case "apt::periodic::enable":
			if value == "0" {
				return nil
			}
		case "apt::periodic::unattended-upgrade":
			on = value != "0" && value != ""
		case "unattended-upgrade::package-blacklist::":
			if pattern, err := regexp.Compile("^(?:" + value + ")"); err == nil {
				spared = append(spared, pattern)
			}
		}
	}
	for line := range strings.Lines(packages) {
		switch words := strings.Fields(line); {
		case len(words) != 3:
		case words[1] == "unattended-upgrades":
			installed = strings.HasSuffix(words[0], "i")
		case words[0] == "ii" && strings.Contains(words[2], version): // a held one is "hi"
			name, _, _ := strings.Cut(words[1], ":") // without its architecture
			if !slices.ContainsFunc(spared, func(p *regexp.Regexp) bool { return p.MatchString(name) }) {
				names = append(names, words[1])
			}
		}
	}
	if !on || !installed {
		return nil
	}
	return names
}
