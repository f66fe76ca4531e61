package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/pkg/jsonmessage"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/image/store"
)

// importImage makes an image of a tar archive of files. If it gets a name, that is claimed first.
func (a *Images) importImage(w http.ResponseWriter, c *fleet.Call) (err error) {
	query, name := c.URL.Query(), ""
	if query.Get("repo") == "" {
		defer a.Builds.beginLoad()()
	} else if name, err = imageName(query.Get("repo"), query.Get("tag")); err != nil {
		return wire.Refusef(http.StatusBadRequest, "%s", err)
	}
	if err := a.awaitEngine(c.Context(), a.Cfg.Self); err != nil {
		return err
	}
	claim := ledger.Claim{Name: name, Owner: a.Who(c).Name}
	if name != "" && a.imageToReplace(name, claim.Owner) == "" { // else the name moves from the caller's older image at the end
		if claim, _, err = a.claim(c, ledger.Claim{Name: name, Node: a.Cfg.Self}); err != nil {
			return err
		}
	}
	out := &wire.Messages{W: wire.Duplex(w)}
	query.Del("repo")
	query.Del("tag")
	id := ""
	err = a.relay(c, query, c.Body, out, func(m jsonmessage.JSONMessage) bool {
		if wire.ImageID.MatchString(m.Status) {
			id = m.Status
		}
		return id != "" // the ID is sent when the image has its name
	})
	if err == nil && id == "" {
		err = errors.New("the Docker Engine did not report the ID of the imported image")
	}
	if name != "" {
		err = a.fulfil(c.Context(), claim, ledger.Image{ID: id}, err)
	} else if err == nil {
		err = a.recordImage(c.Context(), a.Cfg.Self, id, claim.Owner)
	}
	if err != nil {
		a.dropUnnamed(c.Context(), cmp.Or(id, findUnusable(err)))
		out.Fail(err)
		return nil
	}
	out.Status("", "%s", id)
	return nil
}

// unusableImage matches how containerd's store names an image that it has stored, and then could not unpack.
var unusableImage = regexp.MustCompile(`"moby-dangling@(sha256:[0-9a-f]{64})"`)

// findUnusable returns the engine's ID of the image that a failed import has left, or "". It has no owner, so no prune would take it.
func findUnusable(failure error) string {
	if match := unusableImage.FindStringSubmatch(failure.Error()); match != nil {
		return match[1]
	}
	return ""
}

// dropUnnamed removes an image from this engine if it has no name, neither here nor in the cluster,
// and no container uses it.
func (a *Images) dropUnnamed(ctx context.Context, id string) {
	if id == "" || a.wanted(id) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	var has struct{ RepoTags, RepoDigests []string }
	body, err := a.Hosts.Do(ctx, http.MethodGet, a.Cfg.Self, "/images/"+id+"/json", nil)
	if err == nil {
		err = json.Unmarshal(body, &has)
	}
	if err == nil && len(has.RepoTags)+len(has.RepoDigests) == 0 {
		_, err = a.Hosts.Do(ctx, http.MethodDelete, a.Cfg.Self, "/images/"+id, nil)
	}
	if refused, ok := errors.AsType[*wire.StatusError](err); err != nil && (!ok || refused.Status != http.StatusNotFound) {
		a.Log.Warn("cannot remove an image without a name", "image", id, "err", err)
	}
}

// wanted reports whether the cluster has a name for the image, or a container uses it. An engine that
// has the image without the name may be about to get the name.
func (a *Images) wanted(id string) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.ImageNames(id)) > 0 || l.ImageUser(id) != "" })
}

// idsHere returns the IDs of the images of this node's engine.
func (a *Images) idsHere(ctx context.Context) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, StallLimit)
	defer cancel()
	list, err := a.Cfg.Engine.ImageNames(ctx)
	ids := map[string]bool{}
	for own := range list {
		ids[a.Cfg.ClusterImage(ctx, own)] = true
	}
	return ids, err
}

// load loads an archive into this node's engine. The names are removed from the archive on the way,
// because the engine would take them from other images. Afterwards the images get those names that
// are free, belong to the caller, or already stand for the same image.
func (a *Images) load(w http.ResponseWriter, c *fleet.Call) error {
	defer a.Builds.beginLoad()()
	out := &wire.Messages{W: wire.Duplex(w)}
	err := a.awaitEngine(c.Context(), a.Cfg.Self)
	var before map[string]bool
	if err == nil {
		before, err = a.idsHere(c.Context())
	}
	if err != nil {
		out.Fail(err)
		return nil
	}
	archive, stripped := io.Pipe()
	type outcome struct {
		names []store.NamedImage
		err   error
	}
	done := make(chan outcome, 1)
	go func() {
		names, err := store.StripNames(stripped, c.Body)
		stripped.CloseWithError(err)
		done <- outcome{names, err}
	}()
	var loaded []string
	err = a.relay(c, c.URL.Query(), io.NopCloser(archive), out, func(m jsonmessage.JSONMessage) bool {
		if !strings.HasPrefix(m.Stream, "Loaded image") {
			return false
		}
		loaded = slices.AppendSeq(loaded, strings.Lines(m.Stream))
		return true
	})
	if err == nil {
		io.Copy(io.Discard, archive) // the rest of the archive after the last image
	}
	archive.CloseWithError(errors.New("the engine has stopped reading")) // ends StripNames if the engine has stopped early
	strip := <-done
	if strip.err != nil && (err == nil || !fromEngine(err)) {
		out.Write(wire.ErrorMessage(w, strip.err)) // with the status 200, like an engine: SDKs look for the error there
		return nil
	}
	if err != nil {
		out.Fail(err)
		return nil
	}
	if err := a.nameLoaded(c, strip.names, loaded, before, out); err != nil {
		out.Fail(err)
	}
	return nil
}

// fromEngine reports whether the engine itself reported the error.
func fromEngine(err error) bool {
	var told *jsonmessage.JSONError
	return errors.As(err, &told) || wire.IsEngineError(err)
}

// nameLoaded gives the images their names from the archive and reports the result as an engine does.
// New images that got no name are removed again. Errors come last, because clients stop reading at
// the first one.
func (a *Images) nameLoaded(c *fleet.Call, names []store.NamedImage, loaded []string, before map[string]bool, out *wire.Messages) error {
	owner := a.Who(c).Name
	given := map[string]bool{} // by image ID: whether it got a name
	moved := false
	var failed []error
	for _, n := range names {
		was := a.imageToReplace(n.Name, owner)
		ctx, cancel := publishing(c.Context())
		err := a.Cfg.Images.NameImage(ctx, "", ledger.Image{ID: n.ID, Name: n.Name, Owner: owner})
		cancel()
		given[n.ID] = given[n.ID] || err == nil
		moved = moved || err == nil && was != "" && was != n.ID
		if err != nil {
			failed = append(failed, a.explainTaken(c, n.Name, err))
			continue
		}
		out.Stream("Loaded image: " + n.Name + "\n")
	}
	for _, text := range loaded {
		_, id, _ := strings.Cut(strings.TrimSpace(text), ": ") // the engine's own ID
		if slices.ContainsFunc(names, func(n store.NamedImage) bool { return id == n.ID || id == a.Cfg.EngineImage(c.Context(), n.ID) }) {
			continue
		}
		if err := a.recordImage(c.Context(), a.Cfg.Self, id, owner); err != nil {
			failed = append(failed, err)
			continue
		}
		out.Stream(text)
	}
	if moved {
		a.follow(c.Context())
	}
	for id, ok := range given {
		if !ok && !before[id] {
			a.dropUnnamed(c.Context(), id)
		}
	}
	return errors.Join(failed...)
}
