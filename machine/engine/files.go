package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"
)

// LabelFiles marks an image that has only the files of one container. Its value is the container's
// placement, or its ID if it has none.
const LabelFiles = "ddocker.files"

// FilesAge is how old such an image must be before it counts as left over: its container may not
// exist yet.
const FilesAge = 15 * time.Minute

// maxLayers is the most layers that such an image gets. Engines refuse more than about 125.
const maxLayers = 100

// TakesLayer reports whether a container of this image can be committed. The image may have too many
// layers, or may have been removed by force.
func (e *Engine) TakesLayer(ctx context.Context, id string) (bool, error) {
	_, layers, _, err := e.ImageLayers(ctx, id)
	if IsNotFound(err) {
		return false, nil
	}
	return len(layers) < maxLayers, err
}

// Flatten makes an image with all files of a container in one layer, and returns its ID. The image has
// nothing of the container's configuration. Change is an instruction of a Dockerfile.
func (e *Engine) Flatten(ctx context.Context, container, comment, change string) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, CommitTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", err
	}
	files, err := c.ContainerExport(ctx, container)
	if err != nil {
		return "", err
	}
	defer files.Close()
	return importImage(ctx, c, files, image.ImportOptions{Message: comment, Changes: []string{change}})
}

// importImage creates an image without a name from a tar archive.
func importImage(ctx context.Context, c *client.Client, files io.Reader, options image.ImportOptions) (id string, err error) {
	body, err := c.ImageImport(ctx, image.ImportSource{Source: files, SourceName: "-"}, "", options)
	if err != nil {
		return "", err
	}
	defer body.Close()
	for lines := json.NewDecoder(body); ; {
		var m struct{ Status, Error string }
		if err := lines.Decode(&m); err != nil {
			return "", err
		}
		if m.Error != "" {
			return "", errors.New(m.Error)
		}
		if strings.HasPrefix(m.Status, "sha256:") {
			return m.Status, nil
		}
	}
}

// SweepFiles removes an image of LabelFiles, unless it has a name, is younger than FilesAge, or a container uses it.
func (e *Engine) SweepFiles(ctx context.Context, id string) error {
	in, err := e.inspectImage(ctx, id)
	if IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	created, _ := time.Parse(time.RFC3339Nano, in.Created) // an image without a time counts as old
	if len(in.RepoTags) > 0 || time.Since(created) < FilesAge {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	// Without force, an image that a container uses stays.
	if _, err := c.ImageRemove(ctx, id, image.RemoveOptions{}); err != nil && !errdefs.IsConflict(err) && !IsNotFound(err) {
		return fmt.Errorf("remove image %s: %w", id, err)
	}
	return nil
}
