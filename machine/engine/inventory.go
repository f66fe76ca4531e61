package engine

import (
	"context"
	"fmt"

	"github.com/docker/docker/api/types/volume"
)

// RootAndRun identifies an engine's data directory and its present run, given the result of
// [Engine.Networks]. An engine creates the network "none" once for a data directory, and "bridge" at each
// start, unless it takes over running containers. Its own ID would not do: before version 23 that is
// stored outside the data directory. Run is empty for an engine without a default bridge.
func RootAndRun(networks map[string]string) (root, run string) {
	return networks["none"], networks["bridge"]
}

// ListVolumes is [Engine.Volumes], and also reports whether the list is complete. An engine leaves out
// the volumes of a driver that does not answer.
func (e *Engine) ListVolumes(ctx context.Context) (ids map[string]string, complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, false, err
	}
	list, err := c.VolumeList(ctx, volume.ListOptions{})
	if err != nil {
		return nil, false, fmt.Errorf("list volumes: %w", err)
	}
	ids = map[string]string{}
	for _, v := range list.Volumes {
		ids[v.Name] = v.Name
	}
	delete(ids, StagesVolume)
	return ids, len(list.Warnings) == 0, nil
}
