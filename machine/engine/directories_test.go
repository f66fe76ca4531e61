package engine

import (
	"errors"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/system"
)

func TestStorageThatIsOutOfReachIsNamed(t *testing.T) {
	snapshots := [][2]string{{"driver-type", "io.containerd.snapshotter.v1"}}
	for word, info := range map[string]system.Info{
		"rootless":  {Driver: "overlay2", SecurityOptions: []string{"name=rootless"}},
		"zfs":       {Driver: "zfs"},
		"stargz":    {Driver: "stargz", DriverStatus: snapshots},
		"Docker 27": {Driver: "overlayfs", DriverStatus: snapshots},
	} {
		if err, ok := errors.AsType[*OutOfReachError](checkStorage(info)); !ok || !strings.Contains(err.Why, word) {
			t.Errorf("%s: %v", word, err)
		}
	}
	remote, err := New(Config{Host: "tcp://engine.invalid:2375"})
	if err == nil {
		_, err = remote.Storage(t.Context())
	}
	if _, ok := errors.AsType[*OutOfReachError](err); !ok {
		t.Errorf("an engine on another machine: %v", err)
	}
}

func TestLogsThatEnginesKeepInNoFileAreExternal(t *testing.T) {
	uncached := map[string]string{"cache-disabled": "true"}
	for want, logs := range map[bool][]container.LogConfig{
		false: {{Type: "json-file"}, {Type: "local", Config: uncached}, {Type: "none"}, {Type: "syslog"}},
		true:  {{Type: "journald"}, {Type: "syslog", Config: uncached}, {Type: "grafana/loki-docker-driver:latest"}},
	} {
		for _, log := range logs {
			if IsLogExternal(log) != want {
				t.Errorf("%v: want %v", log, want)
			}
		}
	}
}
