package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/image"

	"ddocker/internal/clock"
)

// Image is an image of the engine.
type Image struct {
	ID      string   // sha256:…, the digest of its configuration or, with containerd's image store, of its manifest
	Refs    []string // tags and digests, sorted; empty for a dangling image
	Size    int64    // size of its layers in bytes, as the engine counts them
	FilesOf string   `json:",omitempty"` // label LabelFiles
}

// imageRecord is what both a list and an inspection say of an image.
type imageRecord struct {
	Image
	Parent  string `json:",omitempty"`
	IsTrial bool   `json:",omitempty"`
}

func newImageRecord(i Image, parent string, labels map[string]string) imageRecord {
	i.Refs = slices.DeleteFunc(i.Refs, func(r string) bool { return strings.HasPrefix(r, "<none>") })
	slices.Sort(i.Refs)
	i.Refs = slices.Clip(slices.Compact(i.Refs))
	i.FilesOf = labels[LabelFiles]
	return imageRecord{i, parent, IsTrialImage(labels, i.Refs, i.Size)}
}

func recordOf(in image.InspectResponse) imageRecord {
	var labels map[string]string
	if in.Config != nil {
		labels = in.Config.Labels
	}
	//lint:ignore SA1019 engines still report the parents of built images, which change without an event
	return newImageRecord(Image{ID: in.ID, Refs: slices.Concat(in.RepoTags, in.RepoDigests), Size: in.Size}, in.Parent, labels)
}

// HasImage reports whether the engine has the image with this reference or ID.
func (e *Engine) HasImage(ctx context.Context, ref string) (bool, error) {
	_, err := e.askForImage(ctx, ref)
	if IsNotFound(err) {
		return false, nil
	}
	return err == nil, err
}

// PingImages returns an error unless the image store answers. Ping would not do, because dockerd answers it while its
// containerd hangs. To look for an image that does not exist is nearly as quick.
func (e *Engine) PingImages(ctx context.Context) error {
	_, err := e.HasImage(ctx, "ddocker.invalid/absent:latest")
	return err
}

// Images returns the engine's images, sorted by ID. Intermediate images of builds and those of
// trials are left out. The answer is current, but seldom needs a list. Callers must not change the Refs.
func (e *Engine) Images(ctx context.Context) ([]Image, error) {
	all, err := e.currentImages(ctx)
	if err != nil {
		return nil, err
	}

	isParent := map[string]bool{}
	for _, i := range all {
		isParent[i.Parent] = true
	}

	images := make([]Image, 0, len(all))
	for _, i := range all {
		isIntermediate := len(i.Refs) == 0 && isParent[i.ID]
		if !isIntermediate && !i.IsTrial {
			images = append(images, i.Image)
		}
	}
	slices.SortFunc(images, func(a, b Image) int { return strings.Compare(a.ID, b.ID) })
	return images, nil
}

// ImageNames returns the tags and digests of images, by ID. Unlike Images, it includes those without a
// name from which others were built or committed: engines usually hide them.
func (e *Engine) ImageNames(ctx context.Context) (map[string][]string, error) {
	all, err := e.currentImages(ctx)
	names := make(map[string][]string, len(all))
	for _, i := range all {
		if !i.IsTrial {
			names[i.ID] = i.Refs
		}
	}
	return names, err
}

// longestImageList is enough for some ten thousand images in containerd's store.
const longestImageList = 20 * time.Minute

// listImages makes the engine list all images. It waits as long as the image store answers other requests.
func (e *Engine) listImages(ctx context.Context) (map[string]imageRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, longestImageList)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}

	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	go func() {
		for clock.Sleep(ctx, callTimeout/3) {
			brief, cancel := context.WithTimeout(ctx, callTimeout*2/3)
			err := e.PingImages(brief)
			cancel()
			if errors.Is(err, context.DeadlineExceeded) {
				giveUp(context.DeadlineExceeded)
			}
		}
	}()

	list, err := c.ImageList(ctx, image.ListOptions{All: true})
	if err != nil {
		return nil, fmt.Errorf("list images: %w", err)
	}
	images := make(map[string]imageRecord, len(list))
	for _, s := range list {
		images[s.ID] = newImageRecord(Image{ID: s.ID, Refs: slices.Concat(s.RepoTags, s.RepoDigests), Size: s.Size}, s.ParentID, s.Labels)
	}
	return images, nil
}

// ImageLayers returns the engine's ID of an image, the DiffIDs of its layers, bottom first, and its
// size in bytes as the engine counts it. See IsNotFound.
func (e *Engine) ImageLayers(ctx context.Context, ref string) (id string, diffIDs []string, size int64, err error) {
	in, err := e.inspectImage(ctx, ref)
	if err != nil {
		return "", nil, 0, err
	}
	e.imageCache.compare(recordOf(in))
	return in.ID, slices.Clone(in.RootFS.Layers), in.Size, nil
}

// ImageConfig is what containers get from an image.
type ImageConfig struct {
	Env    []string
	Labels map[string]string
}

// ImageConfig returns the ImageConfig of an image. See IsNotFound.
func (e *Engine) ImageConfig(ctx context.Context, ref string) (ImageConfig, error) {
	in, err := e.inspectImage(ctx, ref)
	if err != nil || in.Config == nil {
		return ImageConfig{}, err
	}
	return ImageConfig{slices.Clone(in.Config.Env), maps.Clone(in.Config.Labels)}, nil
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
