package images

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	named "github.com/distribution/reference"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// commit makes an image of a container on the container's node. If the image gets a name, the name
// is claimed first, because an engine would simply take it from another image.
func (a *Images) commit(w http.ResponseWriter, c *fleet.Call) error {
	query := c.URL.Query()
	a.awaitEngine(c.Context(), c.Container.Node) // Reach reports a dead host
	t, err := a.Reach(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	fields, err := wire.Receive(w, c.Request, wire.CommitShape())
	if err == nil {
		err = a.Admits(c, admission.ConfigRules(), fields)
	}
	if err == nil {
		fields, err = labelOwner(fields, t)
	}
	if err != nil {
		return err
	}
	body := []byte{} // no changes to the configuration
	if fields != nil {
		body = wire.Raw(fields)
	}
	a.Cfg.Crash.At(crash.CommitAsked)
	var claim ledger.Claim // stays empty without a name
	var index uint64
	if repo := query.Get("repo"); repo != "" {
		name, err := imageName(repo, query.Get("tag"))
		if err != nil {
			return wire.Refusef(http.StatusBadRequest, "%s", err)
		}
		if claim, index, err = a.claim(c, ledger.Claim{Name: name, Node: t.Node, Commit: true}); err != nil {
			return err
		}
		a.Cfg.Crash.At(crash.CommitClaimed)
	}
	query.Del("repo")
	query.Del("tag")
	for key, value := range map[string]string{
		"container": t.Container, wire.QueryIndex: strconv.FormatUint(index, 10),
		local.QueryClaim: claim.Claim, local.QueryName: claim.Name, local.QueryOwner: claim.Owner,
	} {
		query.Set(key, value)
	}
	resp, err := a.commitThere(c.WithQuery(query), t.Node, claim, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	a.Cfg.Crash.At(crash.CommitTold)
	answer := &wire.Recorder{Headers: w.Header()}
	if err := wire.CopyAnswer(answer, resp); err != nil {
		return err
	}
	if answer.Status == http.StatusCreated && claim.Name == "" {
		var made struct{ ID string }
		if err = json.Unmarshal(answer.Body.Bytes(), &made); err == nil {
			err = a.recordImage(c.Context(), t.Node, made.ID, c.Caller.Name)
		}
		if err != nil {
			w.Header().Del("Content-Length")
			return err
		}
	}
	w.WriteHeader(answer.Status)
	w.Write(answer.Body.Bytes())
	return nil
}

// labelOwner adds the container's owner to the labels in the body of a commit, if the container was given to that
// user. The image would inherit the label of the first owner.
func labelOwner(fields map[string]json.RawMessage, t ledger.Target) (map[string]json.RawMessage, error) {
	if t.GivenTo == "" && (t.Placement == nil || t.Placement.Given.IsZero()) {
		return fields, nil
	}
	var labels map[string]string
	if err := request.DecodeField(fields, "Labels", &labels); err != nil {
		return nil, wire.Invalid("%s", err)
	}
	labelled := map[string]json.RawMessage{}
	maps.Copy(labelled, fields)
	labelled["Labels"] = wire.Raw(wire.WithOwner(labels, t.Owner()))
	return labelled, nil
}

// commitThere asks the node to make the image. It releases the claim if the node certainly did not
// get the request. Otherwise the node fulfils or releases it.
func (a *Images) commitThere(c *fleet.Call, node string, claim ledger.Claim, body []byte) (*http.Response, error) {
	if err := a.Hosts.CheckAlive(c.Context(), node); err != nil {
		a.giveUp(c.Context(), claim)
		return nil, fmt.Errorf("commit: host %s cannot be reached: %w", a.Hosts.Name(node), err)
	}
	u := url.URL{Scheme: "http", Host: "ddocker", Path: c.EnginePath(""), RawQuery: c.URL.RawQuery}
	req, err := http.NewRequestWithContext(c.Context(), http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := a.Hosts.Transport(node).RoundTrip(req)
	if err != nil {
		if fleet.NotSent(err) {
			a.giveUp(c.Context(), claim)
		}
		return nil, fmt.Errorf(`commit: lost the connection to host %s: "ddocker images" shows whether the image was created: %w`, a.Hosts.Name(node), err)
	}
	return resp, nil
}

// imageName returns the image name that docker makes of a repository and a tag. It always has a tag.
func imageName(repo, tag string) (string, error) {
	n, err := named.ParseNormalizedNamed(repo)
	if _, digested := n.(named.Digested); err == nil && digested {
		err = errors.New("the name of a new image cannot contain a digest")
	}
	if err == nil && tag != "" {
		n, err = named.WithTag(named.TrimNamed(n), tag)
	}
	if err == nil && named.FamiliarName(n) == "sha256" {
		err = errors.New("refusing to create an ambiguous tag using digest algorithm as name")
	}
	if err != nil {
		return "", fmt.Errorf("invalid image name %q: %w", strings.TrimSuffix(repo+":"+tag, ":"), err)
	}
	return named.FamiliarString(named.TagNameOnly(n)), nil
}
