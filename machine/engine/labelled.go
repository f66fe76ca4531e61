package engine

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
)

// ImportImage makes an image without a name from a tar archive. Changes are lines of a Dockerfile.
func (e *Engine) ImportImage(ctx context.Context, files io.Reader, changes ...string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	return importImage(ctx, c, files, image.ImportOptions{Changes: changes})
}

// ListLabelled returns the IDs of the containers and images with a label. Labels are inherited, so it returns only
// containers whose names have the prefix, and only images without a name.
func (e *Engine) ListLabelled(ctx context.Context, label, prefix string) (containers, images []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, nil, err
	}
	labelled := filters.NewArgs(filters.Arg("label", label))
	allContainers, err := c.ContainerList(ctx, container.ListOptions{All: true, Filters: labelled})
	if err != nil {
		return nil, nil, fmt.Errorf("list containers: %w", err)
	}
	for _, found := range allContainers {
		if slices.ContainsFunc(found.Names, func(name string) bool { return strings.HasPrefix(name, "/"+prefix) }) {
			containers = append(containers, found.ID)
		}
	}
	labelled.Add("dangling", "true")
	allImages, err := c.ImageList(ctx, image.ListOptions{Filters: labelled})
	if err != nil {
		return nil, nil, fmt.Errorf("list images: %w", err)
	}
	for _, found := range allImages {
		images = append(images, found.ID)
	}
	return containers, images, nil
}
