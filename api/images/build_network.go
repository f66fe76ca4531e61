package images

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// buildsOn returns the node on which a build must run: this node, unless the build uses a network
// or the network of a container on another host. It returns the call with the engine's own ID of
// that network or container. BuildKit does not support such networks.
func (a *Images) buildsOn(c *fleet.Call) (node string, _ *fleet.Call, err error) {
	query := c.URL.Query()
	mode := query.Get("networkmode")
	if usesBuildKit(c) || !joinsNetwork(query) {
		return a.Cfg.Self, c, nil
	}
	if ref, joins := strings.CutPrefix(mode, admission.ModeContainer); joins {
		t, refusal := a.Resolve(c.Context(), ref)
		if refusal != nil {
			return "", nil, refusal
		}
		node, mode = t.Node, admission.ModeContainer+t.Container
	} else {
		f, err := a.objects.FindObject(c.Context(), ledger.Network, mode)
		if err != nil {
			return "", nil, err
		}
		node, mode = f.Node, f.ID
	}
	query.Set("networkmode", mode)
	return node, c.WithQuery(query), nil
}

// joinsNetwork reports whether a build asks for a network that a user has made, or for that of a container.
func joinsNetwork(query url.Values) bool {
	mode := query.Get("networkmode")
	return mode != "" && mode != "default" && !slices.Contains(wire.Predefined, mode)
}

// buildThere lets another node's engine build an image without names, and then gives it the names.
func (a *Images) buildThere(w http.ResponseWriter, c *fleet.Call, node string, names []string) error {
	query := c.URL.Query()
	query.Del("t")
	seen := &seenStatus{ResponseWriter: wire.Duplex(w)}
	seen.Header().Del("Content-Length")
	built := &BuiltImage{ResponseWriter: seen}
	if err := a.sendBuild(built, c.WithQuery(query), node, names); err != nil && seen.status == 0 {
		return err
	}
	if seen.status != http.StatusOK || built.ID == "" || c.Context().Err() != nil {
		return nil // the engine has reported the error
	}
	out := &wire.Messages{W: w, Begun: true}
	if err := a.nameBuilt(c, node, built.ID, names); err != nil {
		out.Write(wire.ErrorMessage(w, err))
		return nil
	}
	if !wire.ParseBool(query.Get("q")) {
		for _, name := range names {
			out.Stream("Successfully tagged " + name + "\n")
		}
	}
	return nil
}

// nameBuilt gives names to an image that a node has built. The caller has checked that the names
// are free or belong to the user.
func (a *Images) nameBuilt(c *fleet.Call, node, built string, names []string) error {
	a.SettleOn(c.Context(), node) // so that the ledger knows the image
	id, err := a.imageOn(c.Context(), node, built)
	if err != nil {
		return fmt.Errorf("cannot find the new image on host %s: %w", a.Hosts.Name(node), err)
	}
	if err := a.recordResult(c.Context(), c, node, built); err != nil {
		return err
	}
	for _, name := range names {
		means, _ := a.imageInLedger(name)
		if err := a.giveName(c, name, id, means.ID); err != nil {
			return a.explainTaken(c, name, err)
		}
	}
	a.follow(c.Context())
	return nil
}

// BuiltImage finds the ID of the new image in the messages of a build.
type BuiltImage struct {
	http.ResponseWriter
	line []byte // the start of an incomplete message, up to wire.MaxLine
	ID   string // the last one, as the engine reports it; empty if the build failed later
}

// builtText matches the texts in which the classic builder names an image.
var builtText = regexp.MustCompile(`^(?:Successfully built )?((?:sha256:)?[0-9a-f]{12,64})\n$`)

// Write reads the messages, one in each line, and passes them on.
func (b *BuiltImage) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if len(b.line) < wire.MaxLine {
			b.line = append(b.line, part...)
		}
		if part[len(part)-1] == '\n' {
			b.readMessage(b.line)
			b.line = b.line[:0]
		}
	}
	return b.ResponseWriter.Write(p)
}

// readMessage notes the ID in a message. Every stage of a build has one, so an error takes it back.
func (b *BuiltImage) readMessage(line []byte) {
	var m struct {
		Stream      string
		Aux         struct{ ID string }
		ErrorDetail json.RawMessage
	}
	json.Unmarshal(line, &m) // BuildKit's progress has a string in Aux, which is left out
	switch text := builtText.FindStringSubmatch(m.Stream); {
	case m.ErrorDetail != nil, len(line) >= wire.MaxLine: // an error may be too long to read, and a step can print any ID
		b.ID = ""
	case wire.ImageID.MatchString(m.Aux.ID):
		b.ID = m.Aux.ID
	// The short ID at the end is ignored if the full ID came before: an engine that has its own
	// IDs knows the cluster's IDs only in full.
	case text != nil && !strings.HasPrefix(b.ID, "sha256:"+text[1]):
		b.ID = text[1]
	}
}

// Unwrap returns the writer for http.ResponseController.
func (b *BuiltImage) Unwrap() http.ResponseWriter { return b.ResponseWriter }
