package survey

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/machine/engine"
	"ddocker/protocol"
)

// Info is how an engine is set up.
type Info struct {
	System       string // the name of the distribution
	CgroupDriver string
	Runc         string // its version; empty if another runtime is the default
	Lacks        engine.MissingLimits
	Open         []string // addresses, tcp://…, at which it serves clients without a certificate
}

// openAPI matches the engine's own warning, which covers its flags and its configuration file.
var openAPI = regexp.MustCompile(`API is accessible on https?://(\S+) without`)

// Describe returns how the engine is set up.
func Describe(ctx context.Context, e *engine.Engine) (Info, error) {
	c, err := e.Client(ctx)
	if err != nil {
		return Info{}, err
	}
	info, err := c.Info(ctx)
	if err != nil {
		return Info{}, err
	}
	found := Info{System: info.OperatingSystem, CgroupDriver: info.CgroupDriver, Lacks: engine.LacksOf(info)}
	for _, m := range openAPI.FindAllStringSubmatch(strings.Join(info.Warnings, "\n"), -1) {
		found.Open = append(found.Open, "tcp://"+m[1])
	}
	version, err := c.ServerVersion(ctx)
	for _, part := range version.Components {
		if part.Name == "runc" || engine.ByNVIDIA(part.Name) { // NVIDIA's runtime reports the runc that it calls
			found.Runc = part.Version
		}
	}
	return found, err
}

// Container is a container of the engine.
type Container struct {
	ID, Name, Owner string
	Placed          bool     // the cluster made it
	Size            int64    // bytes that it has written; only in a Content
	Logs            int64    // bytes of its log; likewise
	Files           int64    // how many it has written; only in a Content, if inodes are short
	Volumes         []string // the names of its volumes; not from Inspect
	Running         bool
	placement       string

	// Only Inspect sets the following fields.
	PID    int       // 0 unless it runs and is not paused
	Memory int64     // its limit in bytes, or 0
	Killed time.Time // when it ended for lack of memory, if it did
}

func named(id, name string, labels map[string]string) Container {
	placement := labels[engine.LabelPlacement]
	return Container{ID: id, Name: strings.TrimPrefix(name, "/"), Owner: labels[protocol.LabelOwner], Placed: placement != "", placement: placement}
}

// Inspect returns one container. See engine.IsNotFound.
func Inspect(ctx context.Context, e *engine.Engine, id string) (Container, error) {
	c, err := e.Client(ctx)
	if err != nil {
		return Container{}, err
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil {
		return Container{}, err
	}
	found := named(in.ID, in.Name, in.Config.Labels)
	found.Running, found.Memory = in.State.Running, in.HostConfig.Memory
	if !in.State.Paused {
		found.PID = in.State.Pid
	}
	if in.State.OOMKilled && !found.Running {
		found.Killed, err = time.Parse(time.RFC3339Nano, in.State.FinishedAt)
	}
	return found, err
}

// Killed returns the newest containers that were ended by SIGKILL, for whatever reason.
func Killed(ctx context.Context, e *engine.Engine, most int) ([]Container, error) {
	return list(ctx, e, container.ListOptions{All: true, Limit: most, Filters: filters.NewArgs(filters.Arg("exited", "137"))})
}

func list(ctx context.Context, e *engine.Engine, which container.ListOptions) (all []Container, err error) {
	c, err := e.Client(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := c.ContainerList(ctx, which)
	for _, s := range rows {
		// Its other names are those of links, such as /web/db.
		if own := slices.IndexFunc(s.Names, func(name string) bool { return strings.Count(name, "/") == 1 }); own >= 0 {
			found := named(s.ID, s.Names[own], s.Labels)
			found.Running = slices.Contains([]string{container.StateRunning, container.StatePaused, container.StateRestarting}, s.State)
			for _, m := range s.Mounts {
				if m.Name != "" {
					found.Volumes = append(found.Volumes, m.Name)
				}
			}
			all = append(all, found)
		}
	}
	return all, err
}
