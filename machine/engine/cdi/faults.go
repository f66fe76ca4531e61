package cdi

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	registry "tags.cncf.io/container-device-interface/pkg/cdi"
	specs "tags.cncf.io/container-device-interface/specs-go"

	"ddocker/protocol/advice"
)

// Driver is what NVIDIA's driver reports now. A specification says what it reported when that was written.
type Driver struct {
	Version string // empty if unknown
	// GPUs has the device file of each GPU by its UUID: for a MIG device that of its physical GPU, and "" if unknown.
	GPUs map[string]string
}

// Fault says why a container that gets a GPU by NVIDIA's specification would get another GPU, could not
// compute, or would not start.
type Fault struct {
	Problem string
	Remedy  string // a command for root on that host
}

// Error returns the problem and its remedy.
func (f *Fault) Error() string { return f.Problem + `: run "` + f.Remedy + `" on that host` }

const (
	toolkitVendor, toolkitClass = "nvidia.com", "gpu"
	toolkitFile                 = "nvidia.yaml"
	// CUDA needs these device files besides those of the GPUs.
	controlFile, memoryFile = "/dev/nvidiactl", "/dev/nvidia-uvm"
	// refreshUnit comes with the toolkit from 1.18 on, and writes toolkitFile in /var/run/cdi.
	refreshUnit = "nvidia-cdi-refresh.service"
)

// driverLibrary matches the name of a library that must have the version of the loaded driver.
var driverLibrary = regexp.MustCompile(`^lib(?:cuda|nvidia-ml)\.so\.([0-9]+\.[0-9.]+)$`)

// Faults compares NVIDIA's specifications with the driver and the host's files, and returns the faults by the
// UUIDs of the driver's GPUs. If there is no such specification, the result is nil; otherwise it never is.
func (d Dirs) Faults(driver Driver) map[string]*Fault {
	found, faults := d.load(), map[string]*Fault{}
	if found.top == nil && found.unread == "" {
		return nil
	}
	for uuid := range driver.GPUs {
		if fault := found.faultOf(uuid, driver); fault != nil {
			faults[uuid] = fault
		}
	}
	return faults
}

// Remedy returns the command that rewrites the specification that takes precedence, or a first one.
func (d Dirs) Remedy() string { return d.load().remedy() }

// specifications are the files in some [Dirs], as an engine reads them.
type specifications struct {
	cache  *registry.Cache
	dirs   Dirs
	top    *registry.Spec    // that of NVIDIA's GPUs that takes precedence, or nil
	unread string            // the last file with NVIDIA's name that cannot be read, or ""
	common map[string]string // the results of commonProblem, by file
}

func (d Dirs) load() *specifications {
	cache, _ := registry.NewCache(registry.WithSpecDirs(d...), registry.WithAutoRefresh(false)) // errors are kept by file
	s := &specifications{cache: cache, dirs: d, common: map[string]string{}}
	read := map[string]bool{}
	for _, spec := range cache.GetVendorSpecs(toolkitVendor) {
		read[spec.GetPath()] = true
		if spec.GetClass() == toolkitClass && (s.top == nil || precedes(spec, s.top)) {
			s.top = spec
		}
	}
	for _, path := range slices.Sorted(maps.Keys(cache.GetErrors())) {
		if !read[path] && strings.HasPrefix(filepath.Base(path), "nvidia") {
			s.unread = path
		}
	}
	return s
}

// precedes reports whether a counts before b. Of duplicates in one directory, the toolkit's own file should stay.
func precedes(a, b *registry.Spec) bool {
	return a.GetPriority() > b.GetPriority() || a.GetPriority() == b.GetPriority() && filepath.Base(a.GetPath()) == toolkitFile
}

// device returns what an engine takes for the GPU, or nil.
func (s *specifications) device(uuid string) *registry.Device {
	return s.cache.GetDevice(toolkitVendor + "/" + toolkitClass + "=" + uuid)
}

// faultOf returns the fault that concerns a GPU, or nil.
func (s *specifications) faultOf(uuid string, driver Driver) *Fault {
	device := s.device(uuid)
	if device == nil {
		return s.absence(uuid)
	}
	spec := device.GetSpec()
	path := spec.GetPath()
	if _, done := s.common[path]; !done {
		s.common[path] = commonProblem(&spec.ContainerEdits, driver.Version)
	}
	problem := gpuProblem(uuid, &device.ContainerEdits, driver)
	if problem == "" {
		problem = s.common[path]
	}
	nodes, remedy := slices.Concat(spec.ContainerEdits.DeviceNodes, device.ContainerEdits.DeviceNodes), rewrite(path, hasRefreshUnit())
	for _, file := range []string{controlFile, memoryFile} {
		if problem == "" && !hasNode(nodes, file) {
			problem = "lacks " + file + ", which CUDA needs"
		}
	}
	if problem == "" {
		return nil
	}
	if !hasNode(nodes, memoryFile) && !exists(memoryFile) { // the toolkit lists only the files that exist
		remedy = "nvidia-ctk system create-device-nodes --control-devices --load-kernel-modules && " + remedy
	}
	return &Fault{"the CDI specification " + path + " " + problem, remedy}
}

// absence says why an engine does not find a GPU.
func (s *specifications) absence(uuid string) *Fault {
	var having []string
	for _, spec := range s.cache.GetVendorSpecs(toolkitVendor) {
		if spec.GetClass() == toolkitClass && spec.GetDevice(uuid) != nil {
			having = append(having, spec.GetPath())
		}
	}
	switch {
	case len(having) > 1: // in one directory
		first, second := having[len(having)-2], having[len(having)-1]
		for i := 1; i < len(having); i++ {
			if filepath.Dir(having[i-1]) == filepath.Dir(having[i]) {
				first, second = having[i-1], having[i]
			}
		}
		if filepath.Base(second) == toolkitFile {
			first, second = second, first
		}
		return &Fault{fmt.Sprintf("the CDI specifications %s and %s name the same GPUs, so both are ignored", first, second),
			advice.Shell("mv", second, second+".off")}
	case s.unread != "":
		return &Fault{"the CDI specification " + s.unread + " cannot be read" + s.explainUnread(), rewrite(s.unread, hasRefreshUnit())}
	case s.top == nil:
		return &Fault{"there is no CDI specification of NVIDIA's GPUs", s.remedy()}
	}
	return s.lack(uuid)
}

// explainUnread returns the innermost cause why the unread file cannot be read, as a short remark, or "".
func (s *specifications) explainUnread() string {
	errs := s.cache.GetErrors()[s.unread]
	if len(errs) == 0 {
		return ""
	}
	cause := errs[0]
	for errors.Unwrap(cause) != nil {
		cause = errors.Unwrap(cause)
	}
	return fmt.Sprintf(" (%.160s)", strings.Join(strings.Fields(cause.Error()), " "))
}

// lack returns the fault that the specification that takes precedence lacks a GPU.
func (s *specifications) lack(uuid string) *Fault {
	problem := "the CDI specification " + s.top.GetPath() + " lacks GPU " + uuid
	if !slices.ContainsFunc(s.top.Devices, func(d specs.Device) bool {
		return strings.HasPrefix(d.Name, "GPU-") || strings.HasPrefix(d.Name, "MIG-")
	}) {
		problem += ": it has no UUIDs, as when it is written in the mode csv, with names by index, or by a toolkit before 1.15"
	}
	return &Fault{problem, s.remedy()}
}

func (s *specifications) remedy() string {
	refreshed := hasRefreshUnit()
	switch {
	case s.top != nil:
		return rewrite(s.top.GetPath(), refreshed)
	case refreshed:
		return rewrite(filepath.Join(s.dirs[len(s.dirs)-1], toolkitFile), true)
	}
	return rewrite(filepath.Join(s.dirs[0], toolkitFile), false) // it outlives a reboot
}

// rewrite returns the command that writes a specification. Refreshed says that the host has refreshUnit.
func rewrite(path string, refreshed bool) string {
	if refreshed && strings.TrimPrefix(path, "/var") == "/run/cdi/"+toolkitFile {
		return "systemctl restart " + refreshUnit
	}
	return "nvidia-ctk cdi generate --output=" + advice.Shell(path)
}

func hasRefreshUnit() bool {
	for _, dir := range []string{"/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"} {
		if unit, err := os.Stat(filepath.Join(dir, refreshUnit)); err == nil {
			return unit.Mode().IsRegular() // a masked unit is a link to /dev/null
		}
	}
	return false
}

// gpuProblem returns what is wrong with the entry of a GPU, or "". It completes a sentence about the file.
func gpuProblem(uuid string, own *specs.ContainerEdits, driver Driver) string {
	file, shown := driver.GPUs[uuid]
	if !shown {
		return "cannot be checked, because the driver does not show GPU " + uuid
	}
	for _, node := range own.DeviceNodes {
		if file != "" && gpuFile.MatchString(node.Path) && node.Path != file {
			return fmt.Sprintf("says that GPU %s is %s, and the driver says %s", uuid, node.Path, file)
		}
	}
	if file != "" && !hasNode(own.DeviceNodes, file) {
		return fmt.Sprintf("lacks %s for GPU %s", file, uuid)
	}
	return fileProblem(own)
}

// commonProblem is like gpuProblem for what all GPUs have in common.
func commonProblem(common *specs.ContainerEdits, version string) string {
	for _, m := range common.Mounts {
		if of := driverLibrary.FindStringSubmatch(filepath.Base(m.HostPath)); of != nil && version != "" && of[1] != version {
			return fmt.Sprintf("has the libraries of driver %s, and %s is loaded", of[1], version)
		}
	}
	return fileProblem(common)
}

// fileProblem is like gpuProblem for the host's files that the edits name.
func fileProblem(edits *specs.ContainerEdits) string {
	const missing = "names %s, which does not exist"
	for _, node := range edits.DeviceNodes {
		file := node.HostPath
		if file == "" {
			file = node.Path
		}
		var is unix.Stat_t
		if unix.Stat(file, &is) != nil {
			return fmt.Sprintf(missing, file)
		}
		if major, minor := int64(unix.Major(is.Rdev)), int64(unix.Minor(is.Rdev)); node.Major != 0 && (node.Major != major || node.Minor != minor) {
			return fmt.Sprintf("says that %s is device %d:%d, and it is %d:%d", node.Path, node.Major, node.Minor, major, minor)
		}
	}
	for _, m := range edits.Mounts {
		if filepath.IsAbs(m.HostPath) && !exists(m.HostPath) { // others are file systems such as tmpfs
			return fmt.Sprintf(missing, m.HostPath)
		}
	}
	for _, hook := range edits.Hooks {
		// A startContainer hook is a program of the container.
		if hook.HookName != registry.StartContainerHook && filepath.IsAbs(hook.Path) && unix.Access(hook.Path, unix.X_OK) != nil {
			return fmt.Sprintf("names the hook %s, which is not executable", hook.Path)
		}
	}
	return ""
}

func hasNode(nodes []*specs.DeviceNode, path string) bool {
	return slices.ContainsFunc(nodes, func(node *specs.DeviceNode) bool { return node.Path == path })
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
