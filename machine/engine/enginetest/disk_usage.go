package enginetest

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	imagetypes "github.com/docker/docker/api/types/image"
)

// usage describes the objects of one kind, in the form of engines since API 1.52.
type usage struct {
	TotalCount int
	TotalSize  int64 `json:",omitempty"`
	Items      any   `json:",omitempty"`
}

// diskUsage is GET /system/df. Engines since API 1.52 no longer send the older fields.
func (t *Twin) diskUsage(c call) reply {
	u := types.DiskUsage{Images: []*imagetypes.Summary{}, Containers: []*container.Summary{}}
	for _, img := range slices.SortedFunc(maps.Values(t.images), func(x, y *image) int { return strings.Compare(x.id, y.id) }) {
		s := imagetypes.Summary{ID: img.id, SharedSize: -1}
		s.RepoTags, s.RepoDigests = t.namesOf(img)
		for _, l := range img.layers {
			s.Size += l.size
		}
		for _, b := range t.containers {
			if b.image == img {
				s.Containers++
			}
		}
		u.Images = append(u.Images, &s)
	}
	u.LayersSize = t.sumLayers()
	for _, b := range t.containers {
		u.Containers = append(u.Containers, &container.Summary{ID: b.id, Names: []string{"/" + b.name}, State: b.state()})
	}
	for _, v := range t.objects.volumes {
		u.Volumes = append(u.Volumes, v)
	}
	if !t.speaks(c, "1.52") {
		return reply{http.StatusOK, u}
	}
	newer := map[string]*usage{
		"ImageUsage": {len(u.Images), u.LayersSize, u.Images}, "ContainerUsage": {len(u.Containers), 0, u.Containers},
		"VolumeUsage": {len(u.Volumes), 0, u.Volumes}, "BuildCacheUsage": {},
	}
	if !c.flag("verbose") {
		for _, kind := range newer {
			kind.Items = nil
		}
	}
	return reply{http.StatusOK, newer}
}

// ImageBytes returns the size of all images. A layer that several images share counts once.
func (t *Twin) ImageBytes() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sumLayers()
}

func (t *Twin) sumLayers() (bytes int64) {
	for _, l := range t.layers {
		bytes += l.size
	}
	return bytes
}
