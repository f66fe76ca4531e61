package enginetest

import (
	"cmp"
	"net/http"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/system"
)

func (t *Twin) ping(call) reply { return reply{http.StatusOK, "OK"} }

func (t *Twin) version(call) reply {
	return reply{http.StatusOK, types.Version{
		Components: []types.ComponentVersion{{
			Name: "Engine", Version: t.cfg.EngineVersion,
			Details: map[string]string{"ApiVersion": t.api(), "MinAPIVersion": t.cfg.MinAPI, "Os": "linux", "Arch": t.cfg.Arch},
		}},
		Version: t.cfg.EngineVersion, APIVersion: t.api(), MinAPIVersion: t.cfg.MinAPI,
		Os: "linux", Arch: t.cfg.Arch,
	}}
}

// SetRootless makes the engine one that lacks the cgroup controllers for cores, as rootless engines
// often do, and restarts it.
func (t *Twin) SetRootless() {
	t.mu.Lock()
	t.rootless = true
	t.mu.Unlock()
	t.Restart()
}

func (t *Twin) info(call) reply {
	info := system.Info{
		ID: t.id, Name: t.cfg.Name, ServerVersion: t.cfg.EngineVersion,
		NCPU: t.cfg.NCPU, MemTotal: t.cfg.Memory,
		OSType: "linux", Architecture: "x86_64", Driver: cmp.Or(t.store, "twin"), DockerRootDir: "/var/lib/twin",
		Containers: len(t.containers), Images: len(t.images),
		CPUSet: !t.rootless, CPUCfsQuota: !t.rootless, MemoryLimit: true,
		Runtimes:       map[string]system.RuntimeWithStatus{"runc": {}},
		Plugins:        system.PluginsInfo{Log: []string{"journald"}},
		DefaultRuntime: "runc", LiveRestoreEnabled: true,
		Swarm: swarm.Info{LocalNodeState: swarm.LocalNodeStateInactive},
	}
	if t.specDir != "" {
		info.CDISpecDirs = []string{t.specDir}
	}
	if t.hasRuntime() {
		info.Runtimes[nvidia] = system.RuntimeWithStatus{}
	}
	for _, b := range t.containers {
		switch {
		case b.running:
			info.ContainersRunning++
		default:
			info.ContainersStopped++
		}
	}
	return reply{http.StatusOK, info}
}
