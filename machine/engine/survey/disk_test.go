package survey

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestLogsCountRotatedFilesOfEveryDriver(t *testing.T) {
	root := t.TempDir()
	if _, err := Logs(root); err == nil {
		t.Error("a directory that is not an engine's has logs")
	}
	for name, size := range map[string]int{
		"a/a-json.log": 1, "a/a-json.log.1": 2, "a/a-json.log.2.gz": 4, "a/config.v2.json": 100, "a/mounts/shm/a-json.log": 100,
		"b/local-logs/container.log": 8, "b/local-logs/container.log.1.gz": 16,
		"c/container-cached.log": 32, "d/hosts": 100, "stray": 100,
	} {
		file := filepath.Join(root, "containers", name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := Logs(root); err != nil || !maps.Equal(got, map[string]int64{"a": 7, "b": 24, "c": 32, "d": 0}) {
		t.Errorf("got %v, %v", got, err)
	}
}
