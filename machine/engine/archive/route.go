package archive

import (
	"cmp"
	"errors"
	"net/http"
	"regexp"
	"strings"

	"github.com/tidwall/gjson"
)

var (
	containerPath = regexp.MustCompile(`^/containers/([0-9a-f]{64})(/.*)?$`)
	endpointPath  = regexp.MustCompile(`^/networks/([^/]+)/(connect|disconnect)$`)
)

const routeInspect = "GET /containers/{}/json"

// RoundTrip sends a request to the engine, or answers it as the engine would if it still had the members.
func (a *Archive) RoundTrip(req *http.Request) (*http.Response, error) {
	c := newCall(req)
	resp, err := a.dispatch(c)
	if _, isRefusal := errors.AsType[*refusal](err); isRefusal {
		return respondWithError(c, err)
	}
	return resp, err
}

func (a *Archive) dispatch(c *call) (*http.Response, error) {
	if name := c.URL.Query().Get("name"); isStandIn(name) { // the container would be hidden
		return nil, refuse(http.StatusBadRequest, "ddocker uses names such as %s itself: choose another name", name)
	}

	switch request := c.Method + " " + c.path; {
	case request == "GET /containers/json":
		return a.passAndEdit(c, a.completeList)
	case request == "GET /system/df":
		return a.passAndEdit(c, a.completeUsage)
	case request == "GET /volumes":
		return a.listVolumes(c)
	case request == "GET /events":
		return a.streamEvents(c)
	case request == "POST /containers/create":
		return a.create(c)
	case strings.HasPrefix(request, "DELETE /volumes/"):
		return a.passUnless(c, a.checkVolumeUnused(c.Context(), strings.TrimPrefix(c.path, "/volumes/")))
	case strings.HasPrefix(request, "DELETE /images/") && !c.flag("force"):
		return a.passUnless(c, a.checkImageUnused(c.Context(), strings.TrimPrefix(c.path, "/images/")))
	}

	id, err := c.findContainer()
	if id == "" {
		return a.passUnless(c, err)
	}
	return a.dispatchFor(c, id)
}

func (a *Archive) passUnless(c *call, err error) (*http.Response, error) {
	if err != nil {
		return nil, err
	}
	return a.engine.RoundTrip(c.Request)
}

// passAndEdit changes the engine's answer, unless that is an error.
func (a *Archive) passAndEdit(c *call, edit func(*call, []byte) ([]byte, error)) (*http.Response, error) {
	resp, err := a.engine.RoundTrip(c.Request)
	if err != nil || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	return editBody(resp, func(body []byte) ([]byte, error) { return edit(c, body) })
}

// findContainer returns the container that a request is about, or "", and sets the route. Agents always use whole IDs.
func (c *call) findContainer() (id string, err error) {
	if match := containerPath.FindStringSubmatch(c.path); match != nil {
		c.route = c.Method + " /containers/{}" + match[2]
		return match[1], nil
	}
	if match := endpointPath.FindStringSubmatch(c.path); match != nil {
		c.route = c.Method + " /networks/{}/" + match[2]
		body, err := c.peekBody()
		return gjson.GetBytes(body, "Container").Str, err
	}
	if c.path == "/commit" {
		c.route = c.Method + " /commit"
		return c.URL.Query().Get("container"), nil
	}
	return "", nil
}

// dispatchFor serves a request about one container, wherever that is.
func (a *Archive) dispatchFor(c *call, id string) (*http.Response, error) {
	if err := a.open(c.Context()); err != nil {
		return nil, err
	}

	// Inspections are too frequent to keep a container in the engine. They are repeated if it has left meanwhile.
	if c.route == routeInspect && !a.Has(id) {
		resp, err := a.passAndEdit(c, func(_ *call, inspection []byte) ([]byte, error) { return hideStandIns(inspection), nil })
		if err != nil || !a.Has(id) {
			return resp, err
		}
		resp.Body.Close()
	}

	done, isArchived := a.use(id)
	if !isArchived {
		resp, err := a.engine.RoundTrip(c.Request)
		if err != nil || resp.StatusCode == http.StatusSwitchingProtocols {
			done()
			return resp, err
		}
		resp.Body = closing{resp.Body, done}
		return resp, nil
	}

	resp, err := a.serveMember(c, id)
	if err != nil && c.Context().Err() == nil {
		return respondWithError(c, err)
	}
	return resp, err
}

// errNeedsEngine makes a stand-in answer a request.
var errNeedsEngine = errors.New("only an engine can answer")

// serveMember answers a request about a member.
func (a *Archive) serveMember(c *call, id string) (resp *http.Response, err error) {
	if change := a.findChange(c.route); change != nil {
		return a.changeMember(c, id, change)
	}
	if c.member, err = a.read(id); err != nil {
		return nil, err
	}
	c.version = cmp.Or(c.version, c.member.API)

	if resp, err = respond(c, a.answer); errors.Is(err, errNeedsEngine) {
		resp, err = a.passToStandIn(c)
	}
	if action := readActions[c.route]; action != "" && err == nil && resp.StatusCode < http.StatusBadRequest {
		a.events.tell(c.member, action, nil)
	}
	return resp, err
}
