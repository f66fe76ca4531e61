package setup

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"debug/elf"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/versions"
	"github.com/klauspost/compress/gzip"

	"ddocker/protocol"
)

// bareProgram is the kind of installation that is no package.
const bareProgram = "program"

// release is what setup can install: this program, and packages and clients of its version.
type release struct {
	version, arch string
	sum, built    string // as in facts
	units         string // as in unitFacts
	glibc         string // the oldest with which the program runs
	// archives return what the step "receive" reads, by "ARCH.KIND".
	archives map[string]func() ([]byte, error)
	clients  clientSet
}

func readRelease(o Options) (*release, error) {
	const self = "/proc/self/exe"
	program, err := os.ReadFile(self)
	if err != nil {
		return nil, fmt.Errorf("read this program: %w", err)
	}
	r := &release{version: o.Version, arch: runtime.GOARCH, sum: fmt.Sprintf("%x", sha256.Sum256(program)), glibc: neededGlibc(program)}
	if r.units, err = sumUnits(o.Packaging); err != nil {
		return nil, fmt.Errorf("read this program's units: %w", err)
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.time" {
				r.built = s.Value
			}
		}
	}
	r.archives = map[string]func() ([]byte, error){r.arch + "." + bareProgram: archive(self, o.Packaging)}
	path, _ := os.Executable() // without it, only the installed clients are found
	r.clients = findClients(o, filepath.Join(filepath.Dir(path), "clients"), protocol.ClientsDir)
	if o.Packages == "" {
		return r, nil
	}
	files, err := os.ReadDir(o.Packages)
	if err != nil {
		return nil, fmt.Errorf("--packages: %w", err)
	}
	for _, file := range files {
		if key, ok := strings.CutPrefix(file.Name(), "ddocker_"+r.version+"_"); ok {
			r.archives[key] = archive(filepath.Join(o.Packages, file.Name()), o.Packaging)
		}
	}
	if len(r.archives) == 1 {
		return nil, fmt.Errorf("%s has no package of this program's version, such as ddocker_%s_%s.deb: \"make packages\" writes them", o.Packages, r.version, r.arch)
	}
	return r, nil
}

func neededGlibc(program []byte) (newest string) {
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return ""
	}
	symbols, _ := file.ImportedSymbols() // a static program has none
	for _, s := range symbols {
		if v, ok := strings.CutPrefix(s.Version, "GLIBC_"); ok && versions.GreaterThan(v, newest) {
			newest = v
		}
	}
	return newest
}

// archive packs a file under the name ddocker, with others beside it, once for all hosts. With an empty path it
// packs only those.
func archive(path string, beside fs.FS) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		var packed bytes.Buffer
		zip := gzip.NewWriter(&packed)
		w := tar.NewWriter(zip)
		if path != "" {
			content, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			w.WriteHeader(&tar.Header{Name: "ddocker", Mode: 0o755, Size: int64(len(content))}) // Close returns their errors
			w.Write(content)
		}
		err := errors.Join(w.AddFS(beside), w.Close(), zip.Close())
		return packed.Bytes(), err
	})
}

// isOn reports whether the host has this release on its disk.
func (r *release) isOn(f facts) bool {
	return f.installed == r.sum || f.packaged != "" && f.version == r.version
}

// kindFor returns what to install on a host, which is nothing if it has the package already, or
// why that cannot be done. A host keeps the kind of installation that it has.
func (r *release) kindFor(f facts) (kind, obstacle string) {
	const usePackages = `run "make packages", and add --packages bin/packages`
	format := cmp.Or(f.packaged, f.format)
	switch {
	case f.packaged != "" && r.isOn(f):
		return "", ""
	case r.built != "" && f.built > r.built:
		return "", fmt.Sprintf("its ddocker %s is newer than this one: run setup with that program", f.version)
	case versions.LessThan(f.glibc, r.glibc):
		return "", fmt.Sprintf("this program needs glibc %s, and it has %s: build ddocker on the oldest of the systems", r.glibc, cmp.Or(f.glibc, "none"))
	case r.archives[f.arch+"."+format] != nil && (f.packaged != "" || f.installed == ""):
		return format, ""
	case f.packaged != "":
		return "", fmt.Sprintf("it has ddocker %s as a package: %s", f.version, usePackages)
	case f.arch != r.arch && f.installed != "":
		return "", fmt.Sprintf("it is %s, and has no package: run setup with a ddocker for %[1]s", f.arch)
	case f.arch != r.arch:
		return "", fmt.Sprintf("it is %s, and this program is for %s: %s", f.arch, r.arch, usePackages)
	case !strings.HasSuffix(f.program, "/bin/ddocker"):
		return "", fmt.Sprintf("its unit starts %s: let it start /usr/local/bin/ddocker", f.program)
	}
	return bareProgram, ""
}
