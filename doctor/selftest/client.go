package selftest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ddocker/api/wire"
	"ddocker/machine/engine"
	"ddocker/machine/gpu/cuda"
	"ddocker/protocol"
)

const requestTime = 2 * time.Minute

// client is the [cluster] behind an API.
type client struct {
	api   http.Handler
	host  string
	image func() (id string, err error)
}

// send returns a [skip] as its error if the cluster has no capacity for the request.
func (c *client) send(ctx context.Context, method, target string, body []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// A request that has begun is finished, so that the cleanup finds its result. It must not have the values of the
	// client's request either: with those, a proxy panics when an answer breaks off.
	ctx, cancel := context.WithTimeout(context.Background(), requestTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://ddocker"+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", wire.TypeJSON)
	request.Header.Set("User-Agent", protocol.UserAgent("doctor")) // for ddocker itself, the cluster pulls nothing and lists conditions
	answer := &wire.Recorder{Headers: http.Header{}}
	c.api.ServeHTTP(answer, request)
	if answer.Status < http.StatusBadRequest {
		return answer.Body.Bytes(), ctx.Err()
	}
	var refusal struct{ Message string }
	json.Unmarshal(answer.Body.Bytes(), &refusal) // otherwise the status stands in
	if kind := protocol.Kind(answer.Headers.Get(protocol.HeaderRefusal)); kind == protocol.KindFull || kind == protocol.KindUnfit {
		return nil, skip(refusal.Message)
	}
	return nil, &wire.StatusError{Status: answer.Status, Message: cmp.Or(refusal.Message, http.StatusText(answer.Status))}
}

func (c *client) get(ctx context.Context, target string, value any) error {
	text, err := c.send(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}

func (c *client) node(ctx context.Context) (protocol.Node, error) {
	var nodes []protocol.Node
	err := c.get(ctx, protocol.PathNodes, &nodes)
	if at := slices.IndexFunc(nodes, func(n protocol.Node) bool { return n.Name == c.host }); at >= 0 {
		return nodes[at], err
	}
	return protocol.Node{}, cmp.Or(err, error(skip("the host is not registered in the cluster yet")))
}

// createBody is the part of Docker's create that the test sets.
type createBody struct {
	Image      string
	Cmd        []string
	Tty        bool // so that the log is plain text
	Labels     map[string]string
	HostConfig struct {
		NetworkMode    string
		LogConfig      struct{ Type string }
		DeviceRequests []engine.DeviceRequest
	}
}

// create asks for a spare container that is not queued. Such a container preempts nobody, and counts in no quota.
func (c *client) create(ctx context.Context, task cuda.Task, share int64) (id string, err error) {
	image, err := c.image()
	if err != nil {
		return "", fmt.Errorf("make the test's image: %w", err)
	}
	body := createBody{
		Image: image, Cmd: []string{imageProgram, cuda.Command, string(wire.Raw(task))}, Tty: true,
		Labels: map[string]string{protocol.LabelNode: c.host, protocol.LabelSpare: "true"},
	}
	body.HostConfig.NetworkMode, body.HostConfig.LogConfig.Type = "none", "json-file"
	if task.UUID != "" {
		request := engine.DeviceRequest{DeviceIDs: []string{task.UUID}, Capabilities: [][]string{{"gpu"}}}
		if share > 0 {
			request.Options = map[string]string{protocol.OptionShare: protocol.FormatShare(share)}
		}
		body.HostConfig.DeviceRequests = []engine.DeviceRequest{request}
	}
	name := namePrefix + strings.ToLower(rand.Text()[:8])
	text, err := c.send(ctx, http.MethodPost, "/containers/create?name="+name, wire.Raw(body))
	if err != nil {
		return "", err
	}
	var created struct{ ID string }
	err = json.Unmarshal(text, &created)
	return created.ID, err
}

func (c *client) start(ctx context.Context, id string) error {
	_, err := c.send(ctx, http.MethodPost, "/containers/"+id+"/start", nil)
	return err
}

func (c *client) remove(ctx context.Context, id string) error {
	_, err := c.send(context.WithoutCancel(ctx), http.MethodDelete, "/containers/"+id+"?force=1", nil)
	return err
}

// observe reads the state before the log, so the log of a container that has ended is complete.
func (c *client) observe(ctx context.Context, id string) (o observation, err error) {
	var inspection struct{ State *processState }
	inspection.State = &o.processState
	if err := c.get(ctx, "/containers/"+id+"/json", &inspection); err != nil {
		return o, err
	}
	log, err := c.send(ctx, http.MethodGet, "/containers/"+id+"/logs?stdout=1&stderr=1&tail=1000", nil)
	for line := range bytes.Lines(log) {
		if json.Unmarshal(line, &o.Status) != nil {
			o.output = cmp.Or(o.output, string(bytes.TrimSpace(line)))
		}
	}
	if err != nil || o.Running {
		return o, err
	}
	var rows []struct{ Ddocker protocol.ContainerExtra }
	err = c.get(ctx, "/containers/json?all=1&filters="+url.QueryEscape(`{"id":["`+id+`"]}`), &rows)
	for _, row := range rows {
		o.preempted = row.Ddocker.Standing != nil && row.Ddocker.Standing.Stop != nil
		o.outgrown = slices.ContainsFunc(row.Ddocker.Conditions, func(c protocol.Condition) bool { return c.Code == protocol.ConditionOutgrown })
	}
	return o, err
}
