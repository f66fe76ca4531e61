package command

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/spf13/pflag"

	"ddocker/cli/code"
	"ddocker/cli/platform"
)

// A bind mount names a path of the hosts. For one that they lack, an engine makes an empty directory, so a user who
// means a directory of a laptop would get that without a word. Some paths can only be a laptop's. One that exists on
// the client's machine may also be on a file system that the hosts share with it: the container's host decides that.

const insteadOfBind = `Send a copy with --code DIR, which puts it at ` + code.Dir +
	`; copy files in and out with "ddocker cp"; or keep them in a volume: -v NAME:/data`

var (
	// windowsPath matches the start of a -v whose source has a drive, is on a network share, or is relative.
	// "c:/data:ro" is none: it mounts the volume c.
	windowsPath = regexp.MustCompile(`^([A-Za-z]:\\[^:]*|[A-Za-z]:/[^:]*:/|[.~]*\\[^:]*)`)
	// ownPaths match the other sources that mean a laptop's files. Git Bash writes C:\ as /c/.
	ownPaths = map[platform.System]*regexp.Regexp{
		platform.MacOS:   regexp.MustCompile(`^/(Users|Volumes|System|private)(/|$)`),
		platform.Windows: regexp.MustCompile(`^(~|/{1,2}[A-Za-z]/Users(/|$))`),
	}
)

// findLaptopPath returns the source of a bind mount that no host can have, or "".
func findLaptopPath(h *container.HostConfig, client platform.System) string {
	binds := slices.Clone(h.Binds)
	for _, m := range h.Mounts {
		if m.Type == mount.TypeBind {
			binds = append(binds, m.Source+":/")
		}
	}
	for _, bind := range binds {
		if source := windowsPath.FindString(bind); source != "" {
			return strings.TrimSuffix(source, ":/")
		}
		if source, _, _ := strings.Cut(bind, ":"); ownPaths[client] != nil && ownPaths[client].MatchString(source) {
			return source
		}
	}
	return ""
}

// RefuseLaptopPaths returns an error if h mounts a path that no host can have.
func (a *App) RefuseLaptopPaths(h *container.HostConfig) error {
	if source := findLaptopPath(h, a.System); source != "" {
		return fmt.Errorf("cannot mount %s: containers run on the cluster's hosts, which do not have the files of a laptop. %s", source, insteadOfBind)
	}
	return nil
}

// mayShareFiles reports whether this machine is not known to be a host, and can have the same paths as one.
func (a *App) mayShareFiles() bool {
	hosts, err := a.Hosts()
	onHost := !a.System.IsForeign() && err == nil && !slices.ContainsFunc(hosts, func(e Endpoint) bool { return e.Network != "unix" })
	return !onHost && a.System != platform.Windows
}

// requireLocalPaths returns a copy of h with which the host must have the mounted paths that this machine has, and
// these paths. For that a -v becomes a --mount, whose source an engine never makes.
func requireLocalPaths(h container.HostConfig) (_ *container.HostConfig, local []string) {
	isLocal := func(source string) bool {
		_, err := os.Stat(source)
		return err == nil && path.IsAbs(source) && path.Clean(source) != "/"
	}
	binds := h.Binds
	h.Binds, h.Mounts = nil, slices.Clone(h.Mounts)
	for _, bind := range binds {
		if m, ok := parseBind(bind); ok && isLocal(m.Source) {
			h.Mounts = append(h.Mounts, m)
		} else {
			h.Binds = append(h.Binds, bind)
		}
	}
	for _, m := range h.Mounts {
		if m.Type == mount.TypeBind && isLocal(m.Source) {
			local = append(local, path.Clean(m.Source))
		}
	}
	return &h, local
}

// parseBind returns the --mount that does the same as a -v. There is none for SELinux's options.
func parseBind(bind string) (m mount.Mount, ok bool) {
	parts := strings.SplitN(bind, ":", 3)
	if len(parts) < 2 {
		return m, false
	}
	m = mount.Mount{Type: mount.TypeBind, Source: path.Clean(parts[0]), Target: parts[1]}
	if len(parts) == 2 {
		return m, true
	}
	for option := range strings.SplitSeq(parts[2], ",") {
		switch option {
		case "ro":
			m.ReadOnly = true
		case "rw", "cached", "delegated", "consistent": // the last three mean nothing on Linux
		case "private", "rprivate", "shared", "rshared", "slave", "rslave":
			m.BindOptions = &mount.BindOptions{Propagation: mount.Propagation(option)}
		default:
			return m, false
		}
	}
	return m, true
}

// adviseOnLocalPaths says what to use instead, if the refusal of a create is about one of the local paths.
func adviseOnLocalPaths(refusal error, local []string) error {
	const missing = "bind source path does not exist: " // the words of Docker's engines
	for _, source := range local {
		switch text := refusal.Error(); {
		case strings.Contains(text+" ", missing+source+" "):
			return fmt.Errorf("cannot mount files that only this machine has: %w. %s", refusal, insteadOfBind)
		case errdefs.IsPermissionDenied(refusal) && strings.Contains(text, source):
			return fmt.Errorf(`%w. If you mean the files of this machine, they cannot be mounted: send them with --code DIR`, refusal)
		}
	}
	return refusal
}

// WarnOfNewPaths warns of each -v with a relative path that this machine lacks. Nothing tells whether the host shares
// the directory in which it makes that path.
func (a *App) WarnOfNewPaths(flags *pflag.FlagSet) {
	for _, bind := range flags.Lookup("volume").Value.(interface{ GetSlice() []string }).GetSlice() {
		source, _, _ := strings.Cut(bind, ":")
		if _, err := os.Stat(source); err != nil && strings.HasPrefix(source, ".") && a.mayShareFiles() {
			a.Warn(fmt.Sprintf(`%s will be created on the container's host. Unless that host shares this directory, the files will not appear here: fetch them with "ddocker cp"`, source))
		}
	}
}
