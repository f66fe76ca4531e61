package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/volume"
)

// Volume is a volume that has its files on the engine's disk.
type Volume struct {
	Dir             string
	Labels, Options map[string]string
	Users           []VolumeUser
	Remap           string // see Storage
}

// VolumeUser is a container that mounts a volume. Running is also true while it is paused or restarts.
type VolumeUser struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Running bool   `json:"running,omitempty"`
	// IsArchived says that the engine does not have it.
	IsArchived bool `json:"-"`
	// Writes has all volumes that the container mounts writable, which may not include this one.
	Writes []string `json:"writes,omitempty"`
}

// ErrMountedVolume means that a volume belongs to a plugin, or has a device. It comes with an [*OutOfReachError].
var ErrMountedVolume = errors.New("the files are not on Docker's disk")

func isPlain(v *volume.Volume) bool { return v.Driver == "local" && v.Options["device"] == "" }

// Volume describes a volume. The error may be an [*OutOfReachError]; see also IsNotFound.
func (e *Engine) Volume(ctx context.Context, name string) (Volume, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.reachableInfo(ctx)
	if err != nil {
		return Volume{}, err
	}
	c, err := e.docker(ctx)
	if err != nil {
		return Volume{}, err
	}
	in, err := c.VolumeInspect(ctx, name)
	if err != nil {
		return Volume{}, fmt.Errorf("inspect volume %s: %w", name, err)
	}
	if !isPlain(&in) {
		return Volume{}, fmt.Errorf("%w: %w", ErrMountedVolume, outOfReach("volume %s has the driver %s or a device", name, in.Driver))
	}
	users, err := c.ContainerList(ctx, container.ListOptions{All: true, Filters: filters.NewArgs(filters.Arg("volume", name))})
	if err != nil {
		return Volume{}, fmt.Errorf("list the containers of volume %s: %v", name, err) // "not found" would mean the volume
	}
	v := Volume{Dir: in.Mountpoint, Labels: in.Labels, Options: in.Options, Remap: remapOf(info)}
	for _, u := range users {
		v.Users = append(v.Users, VolumeUserOf(u))
	}
	return v, nil
}

// VolumeUserOf describes a container of the engine's list.
func VolumeUserOf(c container.Summary) VolumeUser {
	user := VolumeUser{ID: c.ID, Running: c.State == container.StateRunning || c.State == container.StatePaused || c.State == container.StateRestarting}
	if len(c.Names) > 0 {
		user.Name = strings.TrimPrefix(c.Names[0], "/")
	}
	for _, m := range c.Mounts {
		if m.RW && m.Name != "" {
			user.Writes = append(user.Writes, m.Name)
		}
	}
	return user
}

// VolumeDir returns the directory of a volume, or "" unless that exists on this machine's disk. It is much quicker than
// [Engine.Volume], and does not check that the agent can use the directory.
func (e *Engine) VolumeDir(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil || !e.local {
		return "", err
	}
	in, err := c.VolumeInspect(ctx, name)
	if IsNotFound(err) || err == nil && !isPlain(&in) {
		return "", nil
	}
	return in.Mountpoint, err
}

// VolumeDirs is [Engine.VolumeDir] for all volumes, by their names.
func (e *Engine) VolumeDirs(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil || !e.local {
		return nil, err
	}
	list, err := c.VolumeList(ctx, volume.ListOptions{})
	dirs := map[string]string{}
	for _, v := range list.Volumes {
		if isPlain(v) && v.Name != StagesVolume {
			dirs[v.Name] = v.Mountpoint
		}
	}
	return dirs, err
}
