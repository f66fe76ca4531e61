package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/image"
)

// Image is an image of the engine.
type Image struct {
	ID   string   // sha256:…, the digest of its configuration or, with containerd's image store, of its manifest
	Refs []string // tags and digests, sorted; empty for a dangling image
	Size int64    // size of its layers in bytes, as the engine counts them
}

// HasImage reports whether the engine has the image with this reference or ID.
func (e *Engine) HasImage(ctx context.Context, ref string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return false, err
	}
	_, err = c.ImageInspect(ctx, ref)
	if IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("inspect image %s: %w", ref, err)
	}
	return true, nil
}

// Images returns the engine's images, sorted by ID. Intermediate images of builds and those of
// trials are left out.
func (e *Engine) Images(ctx context.Context) ([]Image, error) { return e.images(ctx, false) }

// ImageNames returns the tags and digests of images, by ID. Unlike Images, it includes those without a
// name from which others were built or committed: engines usually hide them.
func (e *Engine) ImageNames(ctx context.Context) (map[string][]string, error) {
	list, err := e.images(ctx, true)
	names := map[string][]string{}
	for _, i := range list {
		names[i.ID] = i.Refs
	}
	return names, err
}

func (e *Engine) images(ctx context.Context, all bool) ([]Image, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	list, err := c.ImageList(ctx, image.ListOptions{All: all})
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	images := make([]Image, 0, len(list))
	for _, s := range list {
		refs := slices.Concat(s.RepoTags, s.RepoDigests)
		if IsTrialImage(s.Labels, refs, s.Size) {
			continue
		}
		refs = slices.DeleteFunc(refs, func(r string) bool { return strings.HasPrefix(r, "<none>") })
		slices.Sort(refs)
		images = append(images, Image{ID: s.ID, Refs: refs, Size: s.Size})
	}
	slices.SortFunc(images, func(a, b Image) int { return strings.Compare(a.ID, b.ID) })
	return images, nil
}

// ImageLayers returns the engine's ID of an image, the DiffIDs of its layers, bottom first, and its
// size in bytes as the engine counts it. See IsNotFound.
func (e *Engine) ImageLayers(ctx context.Context, ref string) (id string, diffIDs []string, size int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return "", nil, 0, err
	}
	in, err := c.ImageInspect(ctx, ref)
	if err != nil {
		return "", nil, 0, fmt.Errorf("inspect image %s: %w", ref, err)
	}
	return in.ID, in.RootFS.Layers, in.Size, nil
}

// ImageConfig is what containers get from an image.
type ImageConfig struct {
	Env    []string
	Labels map[string]string
}

// ImageConfig returns the ImageConfig of an image. See IsNotFound.
func (e *Engine) ImageConfig(ctx context.Context, ref string) (ImageConfig, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return ImageConfig{}, err
	}
	in, err := c.ImageInspect(ctx, ref)
	if err != nil {
		return ImageConfig{}, fmt.Errorf("inspect image %s: %w", ref, err)
	}
	if in.Config == nil {
		return ImageConfig{}, nil
	}
	return ImageConfig{in.Config.Env, in.Config.Labels}, nil
}

// TagImage gives the image with this reference or ID another name. If another image has that name,
// it loses it. See IsNotFound.
func (e *Engine) TagImage(ctx context.Context, ref, name string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	if err := c.ImageTag(ctx, ref, name); err != nil {
		return fmt.Errorf("tag image %s as %s: %w", ref, name, err)
	}
	return nil
}

// RemovedImage is one step of a removal: either a name or an image that was removed.
type RemovedImage struct {
	Untagged string `json:",omitempty"`
	Deleted  string `json:",omitempty"` // the engine's ID of the image
}

// RemoveImage removes a name from its image, and the image too if that was its last name. Given an
// ID, it removes the image and its name. With force, it also removes an image with several names,
// and names that containers use. It returns Docker's own list of what was removed. See IsNotFound.
func (e *Engine) RemoveImage(ctx context.Context, ref string, force bool) ([]RemovedImage, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	list, err := c.ImageRemove(ctx, ref, image.RemoveOptions{Force: force, PruneChildren: true})
	if err != nil {
		return nil, fmt.Errorf("remove image %s: %w", ref, err)
	}
	var done []RemovedImage
	for _, s := range list {
		if !strings.HasPrefix(s.Untagged, unnamedImage) {
			done = append(done, RemovedImage{Untagged: s.Untagged, Deleted: s.Deleted})
		}
	}
	return done, nil
}

// HasChildren reports whether err is the engine's refusal to remove an image without a name from which
// others were committed or built. It removes the image with the last of them.
func HasChildren(err error) bool {
	return err != nil && strings.Contains(err.Error(), "image has dependent child images")
}

// unnamedImage is the prefix of the names that containerd's image store gives to images without a
// name.
const unnamedImage = "moby-dangling@"
