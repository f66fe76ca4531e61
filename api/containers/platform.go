package containers

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/containerd/platforms"

	"ddocker/api/images"
	"ddocker/api/wire"
	"ddocker/sched"
)

// PreferPlatform chooses the image for the requested platform, and makes the container prefer hosts
// whose processors match it. Other hosts need emulation, or cannot run it. Whether the image exists
// for the platform at all is for the engine to say.
func (a *Containers) PreferPlatform(ctx context.Context, o *Order) {
	machines, all := a.Hosts.Machines(ctx), a.Hosts.All()
	mixed := len(slices.Compact(slices.Sorted(maps.Values(machines)))) > 1
	if !mixed && o.Platform == "" {
		return
	}
	is := images.PlatformOf(a.images.InspectImage(ctx, o.Reserve.Image))
	wanted := is
	if o.Platform != "" {
		var err error
		if wanted, err = platforms.Parse(o.Platform); err != nil {
			return // the engine refuses it
		}
	}
	if o.Platform != "" && !platforms.NewMatcher(wanted).Match(is) && !a.chooseVariant(ctx, o, wanted) {
		return
	}
	if !mixed || wanted.Architecture == "" {
		return
	}
	var native []string
	for _, h := range all {
		if own, err := platforms.Parse("linux/" + machines[h.ID]); err == nil && platforms.Only(own).Match(wanted) {
			native = append(native, h.ID)
		}
	}
	prefer(o, native)
}

func prefer(o *Order, hosts []string) {
	slices.Sort(hosts)
	o.Reserve.Request.Prefer = append(o.Reserve.Request.Prefer, sched.Rule{Words: "the platform of " + o.Reserve.Image, Hosts: hosts})
}

// chooseVariant gives the order the image that its name has for the wanted platform, and reports whether there is
// one. If not, the hosts with the name are preferred: they refuse the create without fetching anything.
func (a *Containers) chooseVariant(ctx context.Context, o *Order, wanted platforms.Platform) bool {
	image, err := a.images.FindImage(ctx, o.Reserve.Image)
	if err != nil {
		return false
	}
	v, ok := a.images.FindVariant(ctx, image, wanted)
	switch {
	case !ok:
		prefer(o, slices.Clone(a.Holders(image.ID)))
	case v.ID == image.ID:
	case !a.separate(ctx, v):
		prefer(o, []string{v.Node})
	default:
		var top map[string]json.RawMessage
		json.Unmarshal(o.body, &top) // it was encoded from such a map
		top["Image"] = wire.Raw(v.ID)
		o.body, o.Reserve.Image, o.Reserve.ImageID = wire.Raw(top), v.ID, v.ID
		o.retry = "" // a pull would bring the image of the name
	}
	return ok
}

// separate makes a variant an image of its own, without a name, which any host can fetch. It reports whether
// that worked.
func (a *Containers) separate(ctx context.Context, v images.Variant) bool {
	if slices.Contains(a.Holders(v.ID), v.Node) {
		return true
	}
	return a.images.CopyImage(ctx, v.Node, v.ID, "") == nil && a.Cfg.Log.Read(ctx) == nil && len(a.Holders(v.ID)) > 0
}
