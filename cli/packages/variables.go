package packages

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"ddocker/protocol"
)

// The installer gets all of a container's variables but those that describe the container. Which of them decide the environment
// shows only afterwards: any package that is built from source may look up any name.

var (
	// ofContainer matches the variables whose values make sense only in the user's container, with its mounts and GPUs.
	ofContainer = regexp.MustCompile(`^(PATH|HOME|USER|LOGNAME|PWD|SHELL|TERM|TMP|TEMP|TMPDIR|VIRTUAL_ENV|PYTHON.*|LD_.*|XDG_.*|DDOCKER_.*|.*_VISIBLE_DEVICES)$`)
	// ofTools matches the variables that installers, backends, compilers and git read on their own.
	ofTools = regexp.MustCompile(`^((PIP|UV|CONDA|MAMBA|CMAKE|SKBUILD|SETUPTOOLS|HATCH|MATURIN|CARGO|NVCC|GIT_LFS|DS_BUILD|FLASH_ATTENTION)_.*|` +
		`FORCE_(CUDA|CMAKE|CPU|ONLY_.*)|.*_(CUDA|ROCM)_ARCH.*|CUDA(_HOME|_PATH|ARCHS|CXX|HOSTCXX)|MAX_JOBS|` +
		`CC|CXX|FC|(C|CPP|CXX|F|LD|CUDA|RUST|MAKE)FLAGS|CPATH|LIBRARY_PATH|PKG_CONFIG_PATH)$`)
	proxy = regexp.MustCompile(`(?i)_proxy$`)
)

// Variables are the variables for an installer. All are NAME=VALUE.
type Variables struct {
	// Settings always decide what is installed. Others do if a build reads them. Access only gives access, so its change builds nothing.
	Settings, Others, Access []string
}

// SortVariables takes the variables of the user's container, the names of its secrets, and the targets of its mounts.
func (s *Spec) SortVariables(env, secrets, mounted []string) (v Variables) {
	placeholders, isSeen := s.ListPlaceholders(), map[string]bool{}
	for _, variable := range slices.Backward(slices.Concat(s.Variables, env)) {
		name, value, hasValue := strings.Cut(variable, "=")
		switch {
		case isSeen[name], !hasValue:
		case slices.Contains(secrets, name), proxy.MatchString(name):
			v.Access = append(v.Access, variable)
		case ofContainer.MatchString(name):
		case ofTools.MatchString(name), slices.Contains(placeholders, name):
			v.Settings = append(v.Settings, variable)
		case s.isOnlyInJob(value, mounted):
		default:
			v.Others = append(v.Others, variable)
		}
		isSeen[name] = true
	}
	return v
}

// isOnlyInJob reports whether a value is a path that the installer lacks. Of the code, it has only the projects that are built.
func (s *Spec) isOnlyInJob(value string, mounted []string) bool {
	isBelow := func(dir string) bool { return strings.HasPrefix(path.Clean(value)+"/", path.Clean(dir)+"/") }
	isBuilt := slices.ContainsFunc(s.Projects, func(p *Project) bool { return p.IsBuilt && isBelow(path.Join(protocol.CodeDir, p.Dir)) })
	return slices.ContainsFunc(mounted, isBelow) || isBelow(protocol.CodeDir) && !isBuilt
}

// ListDeciding returns the variables that decide an environment with these [Facts.Reads], sorted.
func (v Variables) ListDeciding(reads []string) []string {
	deciding := slices.Clone(v.Settings)
	for _, variable := range v.Others {
		if name, _, _ := strings.Cut(variable, "="); slices.Contains(reads, name) || slices.Contains(reads, "*") {
			deciding = append(deciding, variable)
		}
	}
	slices.Sort(deciding)
	return deciding
}
