package engine

import (
	"context"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
)

// CommitTimeout limits a commit, which writes everything that the container has changed.
const CommitTimeout = 30 * time.Minute

// Overlay is a container whose files can be read without its engine.
type Overlay struct {
	Directories
	// Manifest is the digest of its image's manifest, or "" if the engine does not have containerd's store, or does not say.
	Manifest string
	// IsWriting says that it runs, and is not paused.
	IsWriting bool
	// Mounts are the paths at which it has other file systems.
	Mounts []string
}

// Overlay describes a container, unless that is being removed. The error may be an [*OutOfReachError].
func (e *Engine) Overlay(ctx context.Context, id string) (*Overlay, error) {
	dirs, err := e.Directories(ctx, id, nil)
	if err != nil {
		return nil, err
	}
	if dirs.Remap != "" {
		return nil, outOfReach("userns-remap shifts the owners of its files")
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil {
		return nil, fmt.Errorf("inspect container %s: %w", id, err)
	}
	if in.State.Dead || in.State.Status == container.StateRemoving {
		return nil, fmt.Errorf("container %s is being removed", id)
	}

	o := &Overlay{Directories: dirs, IsWriting: in.State.Running && !in.State.Paused}
	if in.ImageManifestDescriptor != nil {
		o.Manifest = in.ImageManifestDescriptor.Digest.String()
	}
	for _, m := range in.Mounts {
		o.Mounts = append(o.Mounts, m.Destination)
	}
	return o, nil
}

// PauseForCommit pauses a container as docker pause does, and reports false if that is paused already or does not run.
func (e *Engine) PauseForCommit(ctx context.Context, id string) (hasPaused bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return false, err
	}

	if err = c.ContainerPause(ctx, id); errdefs.IsConflict(err) {
		return false, nil
	}
	return err == nil, err
}

// ResumeAfterCommit returns nil if the container is not paused any more.
func (e *Engine) ResumeAfterCommit(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}

	// Engines have no status for a container that is not paused.
	in, err := c.ContainerInspect(ctx, id)
	if err == nil && in.State.Paused {
		err = c.ContainerUnpause(ctx, id)
	}
	if errdefs.IsNotFound(err) {
		return nil
	}
	return err
}
