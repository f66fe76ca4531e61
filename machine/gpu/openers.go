package gpu

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// FindOpeners returns the processes that may hold a GPU's unexplained memory, sorted by PID: they have its device file open,
// but the driver lists them for no GPU. Proc is the directory "/proc", in which only root sees the files of other users.
func (s *State) FindOpeners(proc string, g *GPU) ([]Process, error) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, err
	}
	procs, file := newProcs(proc), g.DeviceFile()
	ownProgram, _ := os.Readlink(filepath.Join(proc, "self", "exe"))
	var found []Process
	for _, entry := range entries {
		dir := filepath.Join(proc, entry.Name())
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || s.hasProcess(pid) || !hasOpen(dir, file) {
			continue
		}
		if program, err := os.Readlink(filepath.Join(dir, "exe")); err == nil && program == ownProgram {
			continue // the reader's child
		}
		if p, exists := procs.process(pid); exists && !isMonitor(p.Command) {
			found = append(found, p)
		}
	}
	slices.SortFunc(found, func(a, b Process) int { return a.PID - b.PID })
	return found, nil
}

func (s *State) hasProcess(pid int) bool {
	return slices.ContainsFunc(s.GPUs, func(g GPU) bool {
		return slices.ContainsFunc(g.Processes, func(p Process) bool { return p.PID == pid })
	})
}

// DeviceFile returns the device file of the GPU, or of the GPU that a MIG device is cut from. It is empty if unknown.
func (g *GPU) DeviceFile() string {
	const major, modeset, control = "195:", "254", "255"
	for _, number := range g.Numbers {
		if minor, ok := strings.CutPrefix(number, major); ok && g.Node == "" && minor != modeset && minor != control {
			return "/dev/nvidia" + minor
		}
	}
	return g.Node
}

// hasOpen reports whether the process with this directory has a file open. It compares names, because a stat of every open
// file could hang on a network directory.
func hasOpen(dir, file string) bool {
	descriptors, _ := os.ReadDir(filepath.Join(dir, "fd")) // the process may have ended
	return slices.ContainsFunc(descriptors, func(fd os.DirEntry) bool {
		target, err := os.Readlink(filepath.Join(dir, "fd", fd.Name()))
		return err == nil && target == file
	})
}

// isMonitor reports whether a program keeps GPUs open without using their memory, by the first 15 bytes of its name.
func isMonitor(command string) bool {
	switch command {
	case "nvidia-persiste", "nvidia-powerd", "nvidia-smi", "nv-hostengine", "nv-fabricmanage", "dcgm-exporter", "nvtop", "nvitop":
		return true
	}
	return false
}
