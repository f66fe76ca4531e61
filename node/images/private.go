package images

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/opencontainers/go-digest"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/image"
	"ddocker/node/host"
	"ddocker/protocol"
)

// An engine with a storage driver writes the container's whole configuration into a committed image, as
// container_config, whatever the request says. So a commit that leaves values out makes a draft there. The
// draft's configuration is loaded again without that field, on the same layers, and the draft is removed.
//
// A draft has engine.LabelFiles: other users cannot save it, and it is swept after a crash.

// prepareCommit returns the plan for a commit of the container in the query: see planCommit.
func (n *Images) prepareCommit(query url.Values, body []byte, filesOnly bool) (*engine.Origin, commitPlan, error) {
	made, err := n.Cfg.Engine.Origin(n.Life, query.Get("container"))
	if engine.IsNotFound(err) {
		return nil, commitPlan{body: body}, nil // the engine says so
	}
	if err != nil {
		return nil, commitPlan{}, fmt.Errorf("commit on %s: %w", n.Cfg.Name, err)
	}
	if id := query.Get("container"); n.Cfg.Archive.Has(id) {
		if made.Image, err = n.Cfg.Archive.PrepareEngine(n.Life, id); err != nil {
			return nil, commitPlan{}, fmt.Errorf("commit on %s: %w", n.Cfg.Name, err)
		}
	}
	from, err := n.Cfg.Engine.ImageConfig(n.Life, made.Image) // without the image, variables become empty
	if err != nil && !engine.IsNotFound(err) {
		return nil, commitPlan{}, fmt.Errorf("commit on %s: %w", n.Cfg.Name, err)
	}
	plan, err := planCommit(made, from.Env, from.Labels[protocol.LabelSecrets], body, query["changes"], filesOnly)
	if err != nil && ledger.RefusalIn(err) == nil {
		err = &ledger.Refusal{Code: ledger.Invalid, Message: "read the request to commit: " + err.Error()}
	}
	if changes := from.Labels[image.LabelChanges]; changes != "" && err == nil {
		var layers []string
		if _, layers, _, err = n.Cfg.Engine.ImageLayers(n.Life, made.Image); slices.Contains(layers, changes) {
			plan.changes = changes
		}
	}
	return made, plan, err
}

// committedName returns the name in the query of a commit, or "".
func committedName(query url.Values) string {
	if !query.Has("repo") {
		return ""
	}
	return query.Get("repo") + ":" + query.Get("tag")
}

// tagCommit gives an image the name that the query of a commit asks for, if any. It returns the engine's ID for the cluster's.
func (n *Images) tagCommit(ctx context.Context, id string, query url.Values) (own string, err error) {
	own, err = n.Cfg.Library.EngineID(ctx, id)
	if name := committedName(query); err == nil && name != "" {
		err = n.Cfg.Engine.TagImage(ctx, own, name)
	}
	return own, err
}

// makeImage carries out a plan. Its results are those of [engine.Engine.Commit]. Files is the image's
// engine.LabelFiles, if the query sets one.
func (n *Images) makeImage(made *engine.Origin, plan commitPlan, version string, query url.Values, files string) (status int, reply []byte, err error) {
	if plan.changes != "" {
		return n.makeFlatImage(made, plan, version, query, files)
	}
	if plan.marks != "" {
		query = maps.Clone(query)
		query.Add("changes", "LABEL "+protocol.LabelSecrets+"="+plan.marks)
	}
	if id, isMade := n.tryDirectCommit(made, query, plan.body); isMade {
		reply, err = json.Marshal(map[string]string{"Id": id})
		return host.StatusCreated, reply, err
	}
	if !plan.private {
		return n.Cfg.Engine.Commit(n.Life, version, query.Encode(), plan.body)
	}
	root, err := n.Cfg.Engine.Root(n.Life)
	if err != nil {
		return n.failCommit(err)
	}
	if root.Containerd {
		return n.Cfg.Engine.Commit(n.Life, version, query.Encode(), plan.body)
	}
	unnamed := maps.Clone(query)
	unnamed.Del("repo")
	unnamed.Del("tag")
	unnamed.Add("changes", "LABEL "+engine.LabelFiles+"="+cmp.Or(made.Placement, "draft"))
	status, reply, err = n.Cfg.Engine.Commit(n.Life, version, unnamed.Encode(), plan.body)
	if err != nil || status != host.StatusCreated {
		return status, reply, err
	}
	var draft struct{ ID string }
	if err := json.Unmarshal(reply, &draft); err != nil {
		return n.failCommit(err)
	}
	id, err := n.loadWithoutContainer(n.Life, draft.ID, files)
	if _, kept := n.Cfg.Engine.RemoveImage(n.Life, draft.ID, true); kept != nil && !engine.IsNotFound(kept) {
		n.Log.Warn("draft of an image not removed yet", "image", ledger.Short(draft.ID), "err", kept)
	}
	if err == nil {
		_, err = n.tagCommit(n.Life, id, query)
	}
	if err != nil {
		return n.failCommit(err)
	}
	reply, err = json.Marshal(map[string]string{"Id": id})
	return host.StatusCreated, reply, err
}

// failCommit answers as an engine does whose commit has failed.
func (n *Images) failCommit(why error) (status int, reply []byte, err error) {
	reply, err = json.Marshal(map[string]string{"message": fmt.Sprintf("commit on %s: %s", n.Cfg.Name, why)})
	return host.StatusFailed, reply, err
}

// loadWithoutContainer makes the final image of a draft, and returns its ID.
func (n *Images) loadWithoutContainer(ctx context.Context, draft, files string) (id string, err error) {
	was, err := n.Cfg.Library.Image(ctx, draft)
	if err != nil {
		return "", err
	}
	config, err := finishDraft(was.Config, files)
	if err != nil {
		return "", fmt.Errorf("read the configuration of image %s: %w", ledger.Short(draft), err)
	}
	final := &image.Image{ID: digest.FromBytes(config).String(), Config: config, Layers: was.Layers}
	var archive bytes.Buffer
	if err := n.Cfg.Library.Pack(ctx, &archive, final, nil, nil); err != nil {
		return "", err
	}
	return final.ID, n.Cfg.Engine.LoadImage(ctx, &archive)
}

// finishDraft returns the configuration of a draft without container_config, and with files as its
// engine.LabelFiles.
func finishDraft(draft []byte, files string) ([]byte, error) {
	var top, config host.Object
	var labels map[string]string
	err := json.Unmarshal(draft, &top)
	if err == nil {
		err = top.Get("config", &config)
	}
	if err == nil {
		err = config.Get("Labels", &labels)
	}
	if err != nil || labels == nil {
		return nil, cmp.Or(err, fmt.Errorf("it lacks the label %s", engine.LabelFiles))
	}
	if labels[engine.LabelFiles] = files; files == "" {
		delete(labels, engine.LabelFiles)
	}
	config.Set("Labels", labels)
	top.Set("config", config)
	top.Remove("container_config")
	return json.Marshal(top)
}

// SaveFiles makes an image of engine.LabelFiles from a container, and returns the engine's ID of it. The
// image has none of the container's own variables. What the container has changed becomes a new layer. If
// that is not possible, all files are written as one.
func (n *Images) SaveFiles(of *engine.Container) (id string, err error) {
	comment, label := "files of "+of.Name, "LABEL "+engine.LabelFiles+"="+of.Placement
	can, err := n.Cfg.Engine.TakesLayer(n.Life, of.ImageID)
	if err != nil {
		return "", err
	}
	if !can {
		return n.Cfg.Engine.Flatten(n.Life, of.ID, comment, label)
	}
	query := url.Values{"container": {of.ID}, "comment": {comment}, "changes": {label}, "pause": {"0"}}
	made, plan, err := n.prepareCommit(query, nil, true)
	if err != nil {
		return "", err
	}
	status, reply, err := n.makeImage(made, plan, "", query, of.Placement)
	if err != nil {
		return "", err
	}
	var answer struct{ ID, Message string }
	if err := json.Unmarshal(reply, &answer); err != nil || status != host.StatusCreated {
		return "", fmt.Errorf("save the files of container %s: %s", of.Name, cmp.Or(answer.Message, string(reply)))
	}
	return answer.ID, nil
}

// CommitFiles is [Images.SaveFiles] for an image that the cluster knows. It returns the cluster's ID.
func (n *Images) CommitFiles(container string) (id string, err error) {
	found, err := n.Cfg.Engine.ContainersByID(n.Life, container)
	if err != nil || len(found) == 0 {
		return "", cmp.Or(err, errors.New("the container was removed or started again meanwhile"))
	}
	found[0].Placement = found[0].ID // the label leads to the owner, and gets the image swept
	if p := n.PlacementOf(container); p != nil {
		found[0].Placement = p.ID
	}
	if id, err = n.SaveFiles(&found[0]); err == nil {
		id, _, err = n.clusterImage(n.Life, id)
	}
	if err != nil {
		return "", err
	}
	return id, n.record(ledger.Image{}, id)
}
