package containers

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/docker/docker/api/types/versions"

	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// mountsImages is the first version of the API that can mount images. Docker Engines speak it
// since 28.
const mountsImages = "1.48"

// mountImages adds the images that the container mounts to the reservation. They count as used
// from then on. The chosen host fetches them, and its engine must be able to mount images. A
// missing image is refused here, because docker would take the engine's refusal for one of the
// container's own image, and pull that. All members of a job get the version that the first one got.
func (a *Containers) mountImages(c *fleet.Call, spec *request.Spec, o *Order) error {
	refs := spec.MountedImages()
	if len(refs) == 0 {
		return nil
	}
	job := ledger.JobKey{Name: spec.Labels[protocol.LabelJob], Owner: o.Reserve.Owner}
	for _, ref := range refs {
		submitted := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return l.ImageMountedByJob(job, ref) })
		found, err := a.images.FindPublished(c.Context(), cmp.Or(submitted, ref))
		if err == nil {
			_, err = a.images.Copies(c.Context(), found, ref)
		}
		if err != nil {
			return noMount(ref, err)
		}
		o.Reserve.Mounted = append(o.Reserve.Mounted, found.ID)
		for _, m := range spec.HostConfig.Mounts {
			if m.Type == wire.UsageImages && m.Source == ref {
				o.Reserve.ImageMounts = append(o.Reserve.ImageMounts, ledger.ImageMount{Source: ref, Target: m.Target, ID: found.ID})
			}
		}
	}
	able := a.FindMounters(c.Context(), refs[0])
	if len(able.Hosts) == 0 {
		return wire.Invalid("image %s cannot be mounted: no host has a Docker Engine 28 or later", refs[0])
	}
	if len(able.Hosts) < len(a.Hosts.All()) {
		o.Reserve.Request.Only = append(o.Reserve.Request.Only, able)
	}
	return nil
}

// pinMounts makes the mounts of a HostConfig name the images that a placement, which may be nil, has recorded.
func pinMounts(config []byte, p *ledger.Placement) []byte {
	return wire.Edit(config, "Mounts/*", func(text []byte) []byte {
		var m request.MountRequest
		if json.Unmarshal(text, &m) != nil || m.Type != wire.UsageImages {
			return text
		}
		return wire.Set(text, "Source", cmp.Or(p.ImageAt(m.Target), m.Source))
	})
}

// findCreatePath returns the path of an order's create on its engine. A client that mounts an image may speak too old a
// version of the API only because of other hosts' engines.
func findCreatePath(c fleet.Call, o *Order) string {
	if len(o.Reserve.Mounted) > 0 && c.Version != "" && versions.LessThan(c.Version, mountsImages) {
		c.Version = mountsImages
	}
	return c.VersionedPath("/containers/create")
}

// FindMounters returns the rule for the hosts whose engines can mount an image.
func (a *Containers) FindMounters(ctx context.Context, ref string) sched.Rule {
	return sched.Rule{Words: "the mount of image " + ref + ", which needs Docker Engine 28 or later", Hosts: a.Hosts.Speaking(ctx, mountsImages)}
}

// usesMounted returns an error if the container mounts an image that the caller may not read.
func (a *Containers) usesMounted(c *fleet.Call, spec *request.Spec) error {
	for _, ref := range spec.MountedImages() {
		if err := a.images.CheckImage(c, ref); err != nil {
			return noMount(ref, err)
		}
	}
	return nil
}

// noMount returns the error for an image that cannot be mounted. For a missing image it is not a
// 404, because docker would answer that by pulling the container's own image.
func noMount(ref string, err error) error {
	if wire.IsUnknown(err) {
		return wire.Invalid("No such image: %s, which is to be mounted: pull it first", ref)
	}
	return err
}
