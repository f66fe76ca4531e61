package setup

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

// At a reload, systemd rewrites the device rules of its scopes. NVIDIA's hook gives a container its GPUs behind
// the back of systemd, so that container loses them.

// unitNames are the units that an installation writes, in the order in which host.sh reads them.
var unitNames = []string{"ddocker.service", "ddocker.socket"}

// sumUnits returns the SHA-256 of this release's units, as host.sh gives that of a host's.
func sumUnits(packaging fs.FS) (string, error) {
	sum := sha256.New()
	for _, name := range unitNames {
		text, err := fs.ReadFile(packaging, name)
		if err != nil {
			return "", err
		}
		sum.Write(text)
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}

// unitFacts is what systemd has of ddocker on a host.
type unitFacts struct {
	held         bool   // it keeps a unit in memory; others it reads when they are started
	stale        bool   // a unit has changed since it was read
	sum          string // of the units on disk
	socketActive bool
	// managerReloads says that the package manager reloads systemd for the package, whatever its scripts do.
	managerReloads bool
}

// reloads reports whether the host's action reloads systemd.
func (t *target) reloads(r *release) bool {
	u := t.units
	switch {
	case t.action == uninstall:
		return t.packaged != "" && u.managerReloads
	case !slices.Contains([]action{found, join, start, upgrade}, t.action):
		return false
	case u.stale, t.action == upgrade && !u.socketActive: // see take_socket
		return true
	case t.kind == "":
		return false
	}
	return u.held && u.sum != r.units || t.kind != bareProgram && u.managerReloads
}

// reloadWarning says which containers the host's action would hurt, or returns "".
func (t *target) reloadWarning(r *release) string {
	if len(t.exposed) == 0 || !t.reloads(r) {
		return ""
	}
	return fmt.Sprintf("WARNING: setup has to reload systemd there, which takes the GPUs from these running containers: %s. "+
		"Programs that already use a GPU keep running, but new programs fail until their container is restarted. Wait for these containers to finish, or afterwards run there: sudo docker restart %s",
		strings.Join(t.exposed, ", "), strings.Join(t.exposed, " "))
}

// runningContainer is what host.sh reports of a container.
type runningContainer struct {
	Name, Runtime string
	Visible       string // NVIDIA_VISIBLE_DEVICES=…
	Devices       []struct{ PathOnHost string }
	Requests      []deviceRequest
}

type deviceRequest struct {
	Driver       string
	DeviceIDs    []string
	Capabilities [][]string
}

var (
	gpuFile = regexp.MustCompile(`^/dev/nvidia\d+$`)
	// gpuAllowed matches a property of a scope that lets it use a GPU, whose major number is 195.
	gpuAllowed = regexp.MustCompile(`DeviceAllow=(/dev/char/195:(1?\d?\d|2[0-4]\d)|/dev/nvidia\d+|char-(195|nvidia\S*|\*)) rw`)
)

func (r deviceRequest) asksForGPUs() bool {
	if r.Driver == "cdi" {
		return slices.ContainsFunc(r.DeviceIDs, func(id string) bool { return strings.Contains(id, "nvidia") || strings.Contains(id, "ddocker") })
	}
	return strings.HasPrefix(r.Driver, "nvidia") || r.Driver == "" && len(r.Capabilities) > 0
}

func (c runningContainer) hasGPUs() bool {
	_, visible, _ := strings.Cut(c.Visible, "=")
	return slices.ContainsFunc(c.Requests, deviceRequest.asksForGPUs) ||
		strings.HasPrefix(c.Runtime, "nvidia") && !slices.Contains([]string{"", "void", "none"}, visible) ||
		slices.ContainsFunc(c.Devices, func(d struct{ PathOnHost string }) bool { return gpuFile.MatchString(d.PathOnHost) })
}

// findExposed returns the sorted names of the containers that have GPUs of which their scopes know nothing.
func findExposed(facts map[string]string) (names []string) {
	for key := range facts {
		id, ok := strings.CutPrefix(key, "container ")
		var c runningContainer
		if !ok || json.Unmarshal([]byte(facts[key]), &c) != nil || !c.hasGPUs() {
			continue
		}
		// Without a scope, as with the cgroup driver cgroupfs, and for a privileged container, the policy is "auto".
		if scope := facts["scope "+id]; strings.Contains(scope, "DevicePolicy=strict") && !gpuAllowed.MatchString(scope) {
			names = append(names, strings.TrimPrefix(c.Name, "/"))
		}
	}
	slices.Sort(names)
	return names
}
