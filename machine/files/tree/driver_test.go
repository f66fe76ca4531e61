package tree

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// writeAll creates files with their directories.
func writeAll(t *testing.T, dir string, contents map[string]string) {
	t.Helper()
	for name, content := range contents {
		at := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(content), 0o644))
	}
}

func buildLinkerCache(libraries []string) string {
	table := binary.NativeEndian.AppendUint32([]byte("glibc-ld.so.cache1.1"), uint32(len(libraries)))
	table = append(table, make([]byte, 24)...)
	text := ""
	for _, library := range libraries {
		entry := make([]byte, 24)
		binary.NativeEndian.PutUint32(entry[8:], uint32(48+24*len(libraries)+len(text)))
		table, text = append(table, entry...), text+library+"\x00"
	}
	return string(table) + text
}

func listLinkerCache(table []byte) (libraries []string) {
	for i := range int(binary.NativeEndian.Uint32(table[20:])) {
		library, _, _ := strings.Cut(string(table[binary.NativeEndian.Uint32(table[48+24*i+8:]):]), "\x00")
		libraries = append(libraries, library)
	}
	return libraries
}

func TestTheLinkerForgetsTheDriverAndKeepsTheUsersLibraries(t *testing.T) {
	own := []string{"/usr/local/lib/libmine.so.1", "/usr/local/cuda/lib64/libcudart.so.12", "/usr/local/cuda/lib64/stubs/libcuda.so.1"}
	cache := buildLinkerCache([]string{"/usr/local/cuda-12.8/compat/libcuda.so.1", own[0], "/lib/x86_64-linux-gnu/libnvidia-ml.so.1", own[1], own[2]})
	for _, before := range []string{"", "ld.so-1.7.0\x00\x00\x00\x00\x00"} {
		layer := t.TempDir()
		writeAll(t, layer, map[string]string{
			linkerCache: before + cache, "etc/ld.so.conf.d/00-compat-4711.conf": "x", "etc/ld.so.conf.d/zz-nvcr-42.conf": "x",
			"etc/ld.so.conf.d/00-compat-mine.conf": "x", "etc/ld.so.conf.d/cuda.conf": "x",
		})
		must(t, ResetLinker(layer))
		if left, _ := filepath.Glob(layer + "/etc/ld.so.conf.d/*"); len(left) != 2 || !strings.HasSuffix(left[0], "mine.conf") {
			t.Errorf("left: %v", left)
		}
		now, err := os.ReadFile(filepath.Join(layer, linkerCache))
		if must(t, err); !slices.Equal(listLinkerCache(now[len(before):]), own) {
			t.Errorf("the cache has %v", listLinkerCache(now[len(before):]))
		}
	}
	for size := range len(cache) {
		dropHookLibraries([]byte(cache[:size])) // a damaged cache must not end the agent
	}
}

func TestTheLinkerIsNotResetThroughALink(t *testing.T) {
	for _, link := range []string{"etc", "etc/ld.so.conf.d"} {
		layer, other := t.TempDir(), t.TempDir()
		const file = "etc/ld.so.conf.d/00-compat-1.conf"
		writeAll(t, other, map[string]string{file: "x"})
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(layer, link)), 0o755), os.Symlink(filepath.Join(other, link), filepath.Join(layer, link)), ResetLinker(layer))
		if _, err := os.Stat(filepath.Join(other, file)); err != nil {
			t.Errorf("with a link at %s: %v", link, err)
		}
	}
}

func TestStubsAreRemovedWithTheirLinks(t *testing.T) {
	layer := t.TempDir()
	writeAll(t, layer, map[string]string{"lib/libcuda.so.550.54": "", "lib/libcuda.so.570.86": "a user's"})
	must(t, os.Symlink("libcuda.so.550.54", layer+"/lib/libcuda.so.1"), RemoveDriverStubs(layer))
	if left, _ := filepath.Glob(layer + "/lib/*"); len(left) != 1 || !strings.HasSuffix(left[0], "570.86") {
		t.Errorf("left: %v", left)
	}
}

func TestATreeGetsTheLabelOfTheDirectoryThatItReplaces(t *testing.T) {
	needRoot(t)
	const label = "system_u:object_r:container_file_t:s0\x00"
	volume, staged, other := t.TempDir(), t.TempDir(), t.TempDir()
	writeAll(t, staged, map[string]string{"base/rows": "x"})
	must(t, os.Symlink(other, staged+"/link"), unix.Setxattr(volume, selinuxLabel, []byte(label), 0), CopyLabel(volume, staged))
	for at, want := range map[string]bool{staged: true, staged + "/base": true, staged + "/base/rows": true, other: false} {
		if got := string(ReadLabel(at)); (got == label) != want {
			t.Errorf("%s has the label %q", at, got)
		}
	}
}
