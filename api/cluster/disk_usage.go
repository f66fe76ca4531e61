package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/versions"

	"ddocker/api/containers"
	"ddocker/api/fleet"
	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// The object types by which clients filter the disk usage, in addition to wire.UsageImages.
const (
	usageContainers = "container"
	usageVolumes    = "volume"
	usageBuilds     = "build-cache"
)

// usage is what the disks of all hosts hold, as far as the caller may see it.
type usage struct {
	images     map[string]*images.ListedImage
	containers []json.RawMessage
	volumes    []wire.Row
	builds     []wire.Row
	old        bool // an engine is so old that it reports a separate sum of builds
}

// hostUsage is the answer of one engine, in wire.OwnVersion or an earlier version.
type hostUsage struct {
	Images, Volumes, BuildCache []wire.Row
	Containers                  json.RawMessage
	BuilderSize                 *int64
}

// usageSum sums up the objects of one type, as the API does since version 1.52.
type usageSum struct {
	TotalCount  int   `json:",omitempty"`
	ActiveCount int   `json:",omitempty"`
	TotalSize   int64 `json:",omitempty"`
	Reclaimable int64 `json:",omitempty"`
	Items       any   `json:",omitempty"`
}

// add counts one more object. If it is not active, its size is reclaimable.
func (s *usageSum) add(size int64, active bool) {
	size = max(0, size) // -1 means that it is not known
	s.TotalCount++
	s.TotalSize += size
	if active {
		s.ActiveCount++
	} else {
		s.Reclaimable += size
	}
}

// diskUsage merges the disk usage of all hosts. It asks the engines in a version whose answers
// ddocker knows, and makes the client's answer from the parts that the client may see. An image
// that several hosts have is listed once, and its layers count once: the cluster manages the
// copies, and a prune would not free them.
func (a *Cluster) diskUsage(w http.ResponseWriter, c *fleet.Call) error {
	version := cmp.Or(c.Version, a.Hosts.Common(c.Context()).Newest, wire.OwnVersion)
	kinds, err := usageKinds(c, version)
	if err != nil {
		return err
	}
	ask := *c
	if ask.Version = version; versions.GreaterThan(version, wire.OwnVersion) {
		ask.Version = wire.OwnVersion
	}
	all := usage{images: map[string]*images.ListedImage{}}
	answers := a.Hosts.Take(&ask, c.URL.Query(), a.Hosts.All())
	positions := a.containers.ReadPositions()
	for _, one := range answers {
		var refused *wire.StatusError
		if errors.As(one.Err, &refused) && refused.Status < http.StatusInternalServerError {
			return refused
		}
		var told hostUsage
		if one.Err != nil || json.Unmarshal(one.Body, &told) != nil {
			a.Log.Warn("disk usage leaves out a host", "host", one.Name, "err", one.Err)
			continue
		}
		a.addUsage(c, &all, one.Host, &told, positions)
	}
	names := a.CallVolumes(c)
	for i, r := range all.containers {
		all.containers[i] = names.InContainer(r)
	}
	a.objects.DescribeVolumes(c, all.volumes)
	answer := a.tellUsage(c, &all, kinds, version)
	if wire.ParseBool(c.URL.Query().Get(protocol.QueryOwners)) {
		disks := a.disksByOwner(c, answers)
		disks.Space = a.listSpace(c.Context())
		answer["Ddocker"] = disks
	}
	wire.Reply(w, http.StatusOK, answer)
	return nil
}

// usageKinds returns the object types that the client asks for. These are all types if it names
// none, or if its version cannot name any.
func usageKinds(c *fleet.Call, version string) (kinds []string, err error) {
	all := []string{wire.UsageImages, usageContainers, usageVolumes, usageBuilds}
	wanted := c.URL.Query()["type"]
	if len(wanted) == 0 || versions.LessThan(version, "1.42") {
		return all, nil
	}
	for _, kind := range wanted {
		if !slices.Contains(all, kind) {
			return nil, wire.Invalid("unknown object type: %s", kind)
		}
	}
	return wanted, nil
}

// addUsage adds the disk usage of one host, without what the caller may not see.
func (a *Cluster) addUsage(c *fleet.Call, all *usage, on fleet.Host, told *hostUsage, positions containers.Positions) {
	for _, r := range told.Images {
		if !wire.IsTrialImage(r) {
			images.MergeImage(all.images, r, on)
		}
	}
	sees := a.Visibility(c)
	if told.Containers != nil {
		// The only error is an engine's refusal, and this engine has answered.
		rows, _ := a.containers.HostRows(fleet.Answer{Host: on, Body: told.Containers}, wire.Filters{}, true, positions, nil)
		for _, r := range a.containers.HideInRows(c, rows, nil) {
			if sees(r.Owner) {
				all.containers = append(all.containers, r.Data)
			}
		}
	}
	for _, r := range a.objects.VisibleVolumes(on.ID, told.Volumes) {
		if a.objects.MaySeeObject(c, ledger.Volume, r) {
			a.objects.HideSettings(c, a.objects.RowObject(ledger.Volume, r), r)
			all.volumes = append(all.volumes, r)
		}
	}
	if !a.OnlyOwn(c) { // the build cache has no owners
		all.builds = append(all.builds, told.BuildCache...)
	}
	if !c.Caller.Admin() {
		for _, r := range told.BuildCache {
			r["Description"] = wire.Raw(wire.Hidden) // it is a step of somebody's Dockerfile
		}
	}
	all.old = all.old || told.BuilderSize != nil
}

// tellUsage makes the answer in the client's version. Since version 1.52 there are new fields.
// Such an answer has the old ones too, unless the client shows that it knows the new ones by
// setting verbose.
func (a *Cluster) tellUsage(c *fleet.Call, all *usage, kinds []string, version string) map[string]any {
	told := map[string]any{}
	verbose := c.URL.Query().Get("verbose")
	newer := !versions.LessThan(version, "1.52")
	tell := func(kind, before, since string, sum usageSum) {
		if !slices.Contains(kinds, kind) {
			return
		}
		if !newer || verbose == "" {
			told[before] = sum.Items
		}
		if !wire.ParseBool(verbose) {
			sum.Items = nil
		}
		if newer {
			told[since] = sum
		}
	}
	images := a.usedImages(c, all.images)
	tell(wire.UsageImages, "Images", "ImageUsage", images)
	tell(usageContainers, "Containers", "ContainerUsage", usedContainers(all.containers))
	tell(usageVolumes, "Volumes", "VolumeUsage", usedVolumes(all.volumes))
	builds, size := usedBuilds(all.builds)
	tell(usageBuilds, "BuildCache", "BuildCacheUsage", builds)
	if told["Images"] != nil {
		told["LayersSize"] = images.TotalSize
	}
	if all.old && versions.LessThan(version, "1.42") {
		told["BuilderSize"] = size
	}
	return told
}

func usedContainers(list []json.RawMessage) usageSum {
	sum := usageSum{Items: append([]json.RawMessage{}, list...)}
	for _, one := range list {
		var is struct {
			State  string
			SizeRw int64
		}
		json.Unmarshal(one, &is) // a missing size counts as 0
		sum.add(is.SizeRw, isActive(is.State))
	}
	return sum
}

// isActive reports whether a container in one of an engine's states has processes.
func isActive(state string) bool {
	return state == "running" || state == "paused" || state == "restarting"
}

func usedVolumes(list []wire.Row) usageSum {
	sum := usageSum{Items: append([]wire.Row{}, list...)}
	for _, r := range list {
		var of struct{ Size, RefCount int64 }
		json.Unmarshal(r["UsageData"], &of) // as above
		sum.add(of.Size, of.RefCount > 0)
	}
	return sum
}

// usedBuilds sums up the records of the build cache. Records that are shared count as 0 bytes in
// the sum. size includes them, as engines did before version 1.42.
func usedBuilds(list []wire.Row) (sum usageSum, size int64) {
	sum.Items = append([]wire.Row{}, list...)
	for _, r := range list {
		var bytes int64
		json.Unmarshal(r["Size"], &bytes) // as above
		size += bytes
		if string(r["Shared"]) == "true" {
			bytes = 0
		}
		sum.add(bytes, string(r["InUse"]) == "true")
	}
	return sum, size
}

// usedImages sums up the images, each with its names in the cluster. Bytes that images share count
// once, as far as their layers are known.
func (a *Cluster) usedImages(c *fleet.Call, imgs map[string]*images.ListedImage) usageSum {
	layers := map[string][]ledger.Layer{}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, i := range l.Images() {
			layers[i.ID] = i.Layers
		}
		for _, i := range imgs {
			images.ApplyLedger(l, i, wire.Filters{})
		}
	})
	list := slices.SortedFunc(maps.Values(imgs), func(x, y *images.ListedImage) int { return strings.Compare(x.ID, y.ID) })
	return SumImages(a.images.VisibleImages(c, list), layers, a.images.ImageUsers(c))
}

// SumImages sums up images. It takes the layers of each image, and the number of containers that
// use it, by the image's ID.
func SumImages(list []*images.ListedImage, layers map[string][]ledger.Layer, users map[string]int) usageSum {
	sharers := map[string]int{}
	for _, i := range list {
		for _, layer := range layers[i.ID] {
			sharers[layer.Chain]++
		}
	}

	sum, rows, shared := usageSum{}, []wire.Row{}, map[string]int64{}
	for _, i := range list {
		var size, others int64
		json.Unmarshal(i.Row["Size"], &size)
		json.Unmarshal(i.Row["SharedSize"], &others)

		if whole := (&ledger.Image{Layers: layers[i.ID]}); len(whole.Layers) > 0 {
			base := &ledger.Image{Layers: slices.DeleteFunc(slices.Clone(whole.Layers), func(l ledger.Layer) bool { return sharers[l.Chain] == 1 })}
			others = estimateShared(size, others, base.Size(), whole.Size())
			i.Row["SharedSize"] = wire.Raw(others)

			for _, layer := range base.Layers {
				part := proportion(others, layer.Size, base.Size())
				shared[layer.Chain] = min(part, cmp.Or(shared[layer.Chain], part))
			}
		}

		sum.add(size-max(0, others), users[i.ID] > 0)
		i.Row["Containers"] = wire.Raw(users[i.ID])
		rows = append(rows, i.ClientRow())
	}

	for _, size := range shared {
		sum.TotalSize += size
	}
	sum.Items = rows
	return sum
}

// estimateShared returns how many of an image's bytes it shares with other images of the cluster. Size and reported are in an
// engine's measure, which may count each layer both packed and unpacked. Base and whole are the same in the ledger's measure.
func estimateShared(size, reported, base, whole int64) int64 {
	estimate := proportion(size, base, whole)

	// The engine's figure is exact, unless its host lacks the other images, or has further ones whose layers are unknown.
	own, estimatedOwn := size-reported, size-estimate
	isPlausible := own >= estimatedOwn/2 && own <= estimatedOwn*2
	if base > 0 && reported > 0 && isPlausible {
		return reported
	}
	return estimate
}

// proportion returns part/whole of a size.
func proportion(size, part, whole int64) int64 {
	return int64(math.Round(float64(size) * float64(part) / float64(max(1, whole))))
}
