package selftest

import (
	"archive/tar"
	"context"
	"debug/elf"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ddocker/machine/engine"
)

const (
	ownProgram   = "/proc/self/exe" // right even after an upgrade has replaced the file
	imageProgram = "/ddocker"
)

// driverNeeds are the libraries that NVIDIA's libraries expect in an image.
var driverNeeds = []string{"libc.so.6", "libm.so.6", "libdl.so.2", "libpthread.so.0", "librt.so.1", "libgcc_s.so.1"}

// libcDirectory matches the directory of the C library in /proc/self/maps.
var libcDirectory = regexp.MustCompile(`(/\S+)/libc(\.so|-[0-9.]+so)`)

// importImage makes an image of this program. The image has no name, so the cluster copies it nowhere. Like NVIDIA's
// images, it asks for all GPUs.
func importImage(ctx context.Context, e *engine.Engine) (id string, err error) {
	files, err := listImageFiles()
	if err != nil {
		return "", err
	}
	r, w := io.Pipe()
	defer r.Close()
	go func() { w.CloseWithError(writeArchive(w, files)) }()
	return e.ImportImage(ctx, r, "LABEL "+label+"=true", "ENV "+engine.VisibleDevices+"=all NVIDIA_DRIVER_CAPABILITIES=compute,utility")
}

// listImageFiles returns files of this host by their paths in the image.
func listImageFiles() (map[string]string, error) {
	program, err := elf.Open(ownProgram)
	if err != nil {
		return nil, err
	}
	defer program.Close()
	mapped, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return nil, err
	}
	interpreter, libc := program.Section(".interp"), libcDirectory.FindSubmatch(mapped)
	if interpreter == nil || libc == nil {
		return nil, errors.New("this ddocker is not linked dynamically with glibc, which CUDA needs")
	}
	loader, err := interpreter.Data()
	if err != nil {
		return nil, err
	}
	needs, err := program.ImportedLibraries()
	if err != nil {
		return nil, err
	}
	// NVIDIA's hook chooses its directory for libraries by debian_version, and may be set to run the image's ldconfig.
	// On Ubuntu that is a script around ldconfig.real.
	paths := []string{strings.TrimRight(string(loader), "\x00"), "/etc/debian_version", "/sbin/ldconfig", "/sbin/ldconfig.real"}
	for _, name := range slices.Concat(needs, driverNeeds) {
		paths = append(paths, filepath.Join(string(libc[1]), name))
	}
	files := map[string]string{imageProgram: ownProgram}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil { // the loader will name a file that is really needed
			files[path], files[strings.TrimSuffix(path, ".real")] = path, path
		}
	}
	return files, nil
}

func writeArchive(w io.Writer, files map[string]string) error {
	archive := tar.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := addFile(archive, name, files[name]); err != nil {
			return err
		}
	}
	return archive.Close()
}

func addFile(archive *tar.Writer, name, source string) error {
	file, err := os.Open(source)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := archive.WriteHeader(&tar.Header{Name: name[1:], Mode: 0o755, Size: info.Size()}); err != nil {
		return err
	}
	_, err = io.Copy(archive, file)
	return err
}
