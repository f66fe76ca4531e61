package main

import (
	_ "embed"
	"fmt"
	"runtime/debug"
	"strings"
)

// release is the number of this release. The Makefile and the packages read the same file.
//
//go:embed RELEASE
var release string

// version is set by the linker in builds of the Makefile.
var version = ""

// programVersion returns the release and the commit, such as "1.0.0+480ab257". The result must be one word that suits a
// file name, because the setup of every release reads it from --version and looks for packages by it.
func programVersion() string {
	if version != "" {
		return version
	}
	var settings []debug.BuildSetting
	if build, ok := debug.ReadBuildInfo(); ok {
		settings = build.Settings
	}
	return strings.TrimSpace(release) + commitSuffix(settings)
}

// commitSuffix returns what follows the release's number, or "" for a build outside a git repository.
func commitSuffix(settings []debug.BuildSetting) string {
	var commit, dirty string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = fmt.Sprintf("+%.8s", s.Value)
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	return commit + dirty
}
