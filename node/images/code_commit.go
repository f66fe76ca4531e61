package images

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/node/host"
)

// makeFlatImage is [Images.makeImage] for a container whose code has a layer of changes. The commit is only a draft, because it has
// earlier versions of the files. It has [engine.LabelFiles], so it is swept after a crash.
func (n *Images) makeFlatImage(made *engine.Origin, plan commitPlan, version string, query url.Values, files string) (status int, reply []byte, err error) {
	flat := image.Flat{Changes: plan.changes, Labels: map[string]string{engine.LabelFiles: files}}
	mark := cmp.Or(made.Placement, "draft")
	unnamed := nameIn(maps.Clone(query), ledger.Image{})
	unnamed.Add("changes", "LABEL "+engine.LabelFiles+"="+mark)
	plan.changes = ""
	status, reply, err = n.makeImage(made, plan, version, unnamed, mark)
	if err != nil || status != host.StatusCreated {
		return status, reply, err
	}

	var draft struct{ ID string }
	if err := json.Unmarshal(reply, &draft); err != nil {
		return n.failCommit(err)
	}
	var id string
	flat.Keep = func(ctx context.Context, flatID string) (err error) {
		id, err = n.tagCommit(ctx, flatID, query)
		return err
	}
	if flat.ID, err = n.Cfg.Library.ConfigID(n.Life, draft.ID); err == nil {
		err = n.Flatten(n.Life, flat)
	}
	if _, kept := n.Cfg.Engine.RemoveImage(n.Life, draft.ID, true); kept != nil && !engine.IsNotFound(kept) {
		n.Log.Warn("draft of an image not removed yet", "image", ledger.Short(draft.ID), "err", kept)
	}

	if err != nil {
		return n.failCommit(err)
	}
	reply, err = json.Marshal(map[string]string{"Id": id})
	return host.StatusCreated, reply, err
}
