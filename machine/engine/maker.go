package engine

import (
	"context"
	"fmt"
)

// IsMadeByCluster reports whether a container was created for a placement, and not with plain docker. A container of a
// committed image has LabelPlacement from its image. If that image cannot be asked, the label counts.
func (e *Engine) IsMadeByCluster(ctx context.Context, id string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return false, err
	}
	in, err := c.ContainerInspect(ctx, id)
	if IsNotFound(err) || err == nil && (in.Config == nil || in.Config.Labels[LabelPlacement] == "") {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("inspect container %s: %w", id, err)
	}
	image, err := c.ImageInspect(ctx, in.Image)
	if err != nil && !IsNotFound(err) {
		return false, fmt.Errorf("inspect the image of container %s: %w", id, err)
	}
	if err != nil || image.Config == nil || image.Config.Labels[LabelFiles] != "" { // a recreated container has its own past as its image
		return true, nil
	}
	return image.Config.Labels[LabelPlacement] != in.Config.Labels[LabelPlacement], nil
}
