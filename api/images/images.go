package images

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	named "github.com/distribution/reference"
	"github.com/docker/docker/pkg/streamformatter"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// describeImage passes the request to an engine that has the image. It removes from the answer what depends on
// that engine's store, and the names that the caller may not see.
func (a *Images) describeImage(w http.ResponseWriter, c *fleet.Call) error {
	answer, err := a.askCopy(c)
	if err != nil {
		return err
	}
	if answer.Status == http.StatusOK {
		told := withoutManifests(answer.Body.Bytes())
		if a.OnlyOwn(c) {
			told = a.ownImage(c, told)
		}
		answer.Body = *bytes.NewBuffer(told)
	}
	answer.CopyTo(w)
	return nil
}

// askCopy returns an engine's answer to a request about an image. A confirmation takes an engine with containerd's store as long
// as the answer, so the first copy is asked without one.
func (a *Images) askCopy(c *fleet.Call) (*wire.Recorder, error) {
	found, err := a.FindImage(c.Context(), c.Ref)
	if err != nil {
		return nil, err
	}
	list, err := a.rankCopies(c.Context(), found, c.Ref)
	if err != nil {
		return nil, err
	}
	ask := func(c *fleet.Call, at imageCopy) *wire.Recorder {
		answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
		a.Send(answer, c, at.ID, at.Ref)
		return answer
	}

	brief, cancel := context.WithTimeout(c.Context(), fleet.Patience)
	defer cancel()
	first := *c
	first.Request = c.WithContext(brief)
	if answer := ask(&first, list[0]); answer.Status == http.StatusOK && brief.Err() == nil {
		return answer, nil
	}
	if brief.Err() != nil && c.Context().Err() == nil && len(list) > 1 {
		a.Hosts.NoteSilent(list[0].ID)
	}

	at, err := a.copyOf(c.Context(), found, c.Ref)
	if err != nil {
		return nil, err
	}
	return ask(c, at), nil
}

// isManifestField reports whether a field of an image's description is about its manifests. Each copy of an image has
// its own manifest, or none, and compose recreates a container when the manifest of its image changes. So the cluster
// describes images without them, as an engine with the classic store does.
func isManifestField(name string) bool { return name == "Descriptor" || name == "Manifests" }

// withoutManifests removes those fields from an inspection. It returns other answers unchanged.
func withoutManifests(told []byte) []byte {
	if !json.Valid(told) || told[0] != '{' {
		return told
	}
	var out wire.Joined
	out.WriteByte('{')
	for key, value := range wire.Members(told) {
		if !isManifestField(strings.Trim(string(key), `"`)) {
			out.Add(key, []byte{':'}, value)
		}
	}
	out.WriteString("}\n")
	return out.Bytes()
}

// imageConfig is the part of an image's configuration that matters for containers made from it.
type imageConfig struct {
	ExposedPorts map[string]struct{} // such as "80/tcp"
	Env          []string
	Labels       map[string]string
	Volumes      map[string]struct{} // by path
}

// ImageVolumes returns the paths of an image's VOLUMEs. Files depend on them, so a host that does not answer is an error.
func (a *Images) ImageVolumes(ctx context.Context, ref string) (map[string]struct{}, error) {
	var image struct{ Config imageConfig }
	body, err := a.inspectImage(ctx, ref)
	if err == nil {
		err = json.Unmarshal(body, &image)
	}
	return image.Config.Volumes, err
}

// ImageConfig returns the configuration of an image, which is empty if no host has the image or answers.
func (a *Images) ImageConfig(ctx context.Context, ref string) imageConfig {
	var image struct{ Config imageConfig }
	json.Unmarshal(a.InspectImage(ctx, ref), &image) // without an image the configuration stays empty
	return image.Config
}

// InspectImage returns Docker's JSON description of an image from a host that has it, or nil if there is
// none. Its names may be outdated.
func (a *Images) InspectImage(ctx context.Context, ref string) []byte {
	body, _ := a.inspectImage(ctx, ref)
	return body
}

func (a *Images) inspectImage(ctx context.Context, ref string) ([]byte, error) {
	type key struct{ ref string }
	return fleet.Once(ctx, key{ref}, func() ([]byte, error) { return a.askImage(ctx, ref) })
}

func (a *Images) askImage(ctx context.Context, ref string) (body []byte, err error) {
	found, err := a.FindImage(ctx, ref)
	if err != nil {
		return nil, err
	}
	list, err := a.Copies(ctx, found, ref)
	if err != nil {
		return nil, err
	}
	if body := a.descriptions.find(found.ID); body != nil {
		return body, nil
	}

	err = ledger.NoImage(ref)
	for i, c := range list {
		if body, err = a.Hosts.GetOf(ctx, c.ID, "/images/"+c.Ref+"/json", len(list)-i-1); err == nil {
			a.descriptions.add(body)
			return body, nil
		}
	}
	return nil, err
}

// save passes the request to a host that has all requested images. If there is none, the images are
// copied to this host first.
func (a *Images) save(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	query["names"] = a.savedNames(c, query["names"])
	var found []ledger.FoundImage
	for _, ref := range query["names"] {
		f, err := a.FindPublished(c.Context(), ref)
		if err == nil {
			_, err = a.Copies(c.Context(), f, ref)
		}
		if err != nil {
			return err
		}
		found = append(found, f)
	}
	node, err := a.nodeWithAll(c.Context(), found)
	if err == nil {
		err = a.checkExport(c, node, found)
	}
	if err != nil {
		return err
	}
	if isServed, err := a.saveFlat(w, c, node, found); isServed || err != nil {
		return err
	}
	for i, f := range found {
		query["names"][i] = f.ID
		if f.Name != "" {
			query["names"][i] = f.Name
		}
	}
	a.Send(w, c.WithQuery(query), node, "")
	return nil
}

// saveOne saves the image that the path names, or a whole repository.
func (a *Images) saveOne(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	query.Set("names", c.Ref)
	several := c.WithQuery(query)
	several.Row, several.Ref = &fleet.Route{Method: wire.Get, Path: fleet.PathSave}, ""
	return a.save(w, several)
}

// savedNames returns the images that a save includes. A name without a tag stands for all images of
// its repository that the caller may read.
func (a *Images) savedNames(c *fleet.Call, refs []string) (names []string) {
	for _, ref := range refs {
		var all []ledger.FoundImage
		if name, err := named.ParseNormalizedNamed(ref); err == nil && named.IsNameOnly(name) {
			all = slices.DeleteFunc(a.repository(named.FamiliarName(name)), func(f ledger.FoundImage) bool { return !a.readsID(c, f.ID) })
		}
		for _, f := range all {
			names = append(names, f.Name)
		}
		if len(all) == 0 {
			names = append(names, ref)
		}
	}
	return names
}

// nodeWithAll returns a node that has all the images by their names. If there is none, it copies
// them to this node, or to another one while this node's engine does not work.
func (a *Images) nodeWithAll(ctx context.Context, found []ledger.FoundImage) (string, error) {
	here := a.WorkingHost(ctx)
	nodes := []string{here}
	for _, one := range a.Hosts.All() {
		nodes = append(nodes, one.ID)
	}
	for _, node := range nodes {
		if !slices.ContainsFunc(found, func(f ledger.FoundImage) bool { return !a.hasCopy(f, node) }) {
			return node, nil
		}
	}
	for _, f := range found {
		if f.Node != "" && f.Node != here {
			return "", &ledger.Refusal{Code: ledger.Unknown, Message: fmt.Sprintf(
				"no host has all of these images, and one of them exists only on host %s: save them one by one", a.Hosts.Name(f.Node))}
		}
		if err := a.CopyImage(ctx, here, f.ID, f.Name); err != nil {
			return "", err
		}
	}
	return here, nil
}

// hasCopy reports whether the node answers and has the image by its name.
func (a *Images) hasCopy(found ledger.FoundImage, node string) bool {
	ref := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return refOn(l.Node(node), node, found) })
	return ref != "" && (found.Name == "" || ref == found.Name) && a.Hosts.Answers(node)
}

// push passes the request to a host that has the image by that name. Without a tag, all images of
// the repository are pushed, from a host that has them all.
func (a *Images) push(w http.ResponseWriter, c *fleet.Call) error {
	repo, host, _ := ledger.CutHost(c.Ref)
	ref, err := named.ParseNormalizedNamed(repo)
	if err != nil {
		return wire.Refusef(http.StatusBadRequest, "%s", err)
	}
	var found []ledger.FoundImage
	if tag := c.URL.Query().Get("tag"); tag != "" {
		name, err := imageName(repo, tag)
		if err != nil {
			return wire.Refusef(http.StatusBadRequest, "%s", err)
		}
		if host != "" {
			name += "@" + host
		}
		f, err := a.FindPublished(c.Context(), name)
		if err == nil {
			_, err = a.Copies(c.Context(), f, name)
		}
		if wire.IsUnknown(err) {
			nothingToPush(w, ref)
			return nil
		}
		if err != nil {
			return err
		}
		found = append(found, f)
	} else if found = a.repository(named.FamiliarName(ref)); len(found) == 0 {
		nothingToPush(w, ref)
		return nil
	}
	node, err := a.nodeWithAll(c.Context(), found)
	if err == nil {
		err = a.checkExport(c, node, found)
	}
	if err != nil {
		return err
	}
	a.Send(&headed{ResponseWriter: w, line: streamformatter.FormatStatus("", "Pushing from host %s", a.Hosts.Name(node))}, c, node, named.FamiliarName(ref))
	a.notePushed(c.Context(), ref, found)
	return nil
}

// nothingToPush answers as an engine does that has no such image: with an error in a stream that has
// already started.
func nothingToPush(w http.ResponseWriter, ref named.Named) {
	w.Header().Set("Content-Type", "application/json")
	w.Write(streamformatter.FormatStatus("", "The push refers to repository [%s]", ref.Name()))
	w.Write(streamformatter.FormatError(&wire.StatusError{Status: http.StatusNotFound, Message: "An image does not exist locally with the tag: " + named.FamiliarName(ref)}))
}

// headed puts a line of the cluster's before the messages of a successful answer.
type headed struct {
	http.ResponseWriter
	line []byte
}

// WriteHeader writes the status and then the line.
func (h *headed) WriteHeader(status int) {
	if status != http.StatusOK {
		h.ResponseWriter.WriteHeader(status)
		return
	}
	h.Header().Del("Content-Length")
	h.ResponseWriter.WriteHeader(status)
	h.Write(h.line) // on an error the client has gone
}

// Unwrap returns the writer for http.ResponseController.
func (h *headed) Unwrap() http.ResponseWriter { return h.ResponseWriter }

// repository returns all images in the ledger whose names belong to the repository.
func (a *Images) repository(repo string) (found []ledger.FoundImage) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, i := range l.Images() {
			if i.ID != "" && strings.HasPrefix(i.Name, repo+":") && !strings.Contains(i.Name[len(repo)+1:], "/") {
				found = append(found, ledger.FoundImage{ID: i.ID, Name: i.Name})
			}
		}
	})
	return found
}

// tag gives an image one more name, on all hosts that have the image. As with docker, the name is
// taken from the caller's image that had it before.
func (a *Images) tag(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	name, err := imageName(query.Get("repo"), query.Get("tag"))
	if err != nil {
		return wire.Refusef(http.StatusBadRequest, "%s", err)
	}
	found, err := a.FindPublished(c.Context(), c.Ref)
	if err != nil {
		return err
	}
	if len(a.Holders(found.ID)) == 0 {
		return ledger.NoImage(c.Ref)
	}
	changes, err := a.findChanges(c.Context(), found)
	if err != nil {
		return err
	}
	if changes != "" {
		return a.tagFlat(w, c, found, changes, name)
	}

	if err = a.Cfg.Log.Read(c.Context()); err == nil { // another image may have got the name a moment ago
		err = a.giveName(c, name, found.ID, a.imageToReplace(name, c.Caller.Name))
	}
	if err != nil {
		return a.explainTaken(c, name, err)
	}

	a.follow(c.Context())
	w.WriteHeader(http.StatusCreated)
	return nil
}
