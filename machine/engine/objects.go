package engine

import (
	"context"
	"fmt"

	"github.com/containerd/errdefs"
)

// CreateNetwork creates a network. Body is that of Docker's API. It returns the status and the body
// of the engine's reply, also when the engine refuses.
func (e *Engine) CreateNetwork(ctx context.Context, body []byte) (status int, reply []byte, err error) {
	return e.change(ctx, changeTimeout, "", "/networks/create", body)
}

// CreateVolume creates a volume in the same way as CreateNetwork. For the engine it is no error if
// the volume exists.
func (e *Engine) CreateVolume(ctx context.Context, body []byte) (status int, reply []byte, err error) {
	return e.change(ctx, changeTimeout, "", "/volumes/create", body)
}

// Networks returns the IDs of the engine's networks, by name. If several networks have the same
// name, the result has one of them.
func (e *Engine) Networks(ctx context.Context) (ids map[string]string, err error) {
	list, err := e.ListNetworks(ctx)
	if err != nil {
		return nil, err
	}
	ids = map[string]string{}
	for _, n := range list {
		ids[n.Name] = n.ID
	}
	return ids, nil
}

// Volumes returns the names of the engine's volumes, in the form of Networks: a volume's ID is its
// name.
func (e *Engine) Volumes(ctx context.Context) (ids map[string]string, err error) {
	ids, _, err = e.ListVolumes(ctx)
	return ids, err
}

// RemoveVolume removes a volume with its files. It reports false if a container uses the volume. One that is gone
// counts as removed.
func (e *Engine) RemoveVolume(ctx context.Context, name string) (removed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return false, err
	}
	if err = c.VolumeRemove(ctx, name, false); err != nil && !IsNotFound(err) && !errdefs.IsConflict(err) {
		return false, fmt.Errorf("remove volume %s: %w", name, err)
	}
	return !errdefs.IsConflict(err), nil
}

// RemoveNetwork removes a network that no running container uses. See IsNotFound.
func (e *Engine) RemoveNetwork(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	if err := c.NetworkRemove(ctx, id); err != nil {
		return fmt.Errorf("remove network %s: %w", id, err)
	}
	return nil
}
