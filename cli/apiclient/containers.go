package apiclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

// ContainerSummary is one element of /containers/json, with the cluster's additions.
type ContainerSummary struct {
	container.Summary
	Ddocker protocol.ContainerExtra
}

// Host returns the name of the container's host.
func (c *ContainerSummary) Host() string {
	return cmp.Or(c.Ddocker.Node, c.Labels[protocol.LabelNode])
}

// Owners counts the different owners. Containers from outside the cluster have none.
func (l *ContainerList) Owners() int {
	owners := map[string]bool{}
	for _, r := range l.Rows {
		owners[r.Ddocker.Owner] = true
	}
	delete(owners, "")
	return len(owners)
}

// ContainerList is a list of containers, and the number of GPUs in the cluster.
type ContainerList struct {
	Rows []ContainerSummary
	GPUs int
}

// Containers lists the containers that the query selects.
func (c *Connection) Containers(ctx context.Context, query url.Values) (ContainerList, error) {
	const path = "/containers/json"
	limit := ReadTimeout
	if query.Has("all") || query.Has("limit") || query.Has("filters") { // each of these can include ended containers
		limit = historyTimeout
	}

	var list ContainerList
	header, text, err := c.ask(ctx, limit, http.MethodGet, path, query, nil)
	if err == nil {
		err = Understand(path, text, &list.Rows)
	}
	list.GPUs, _ = strconv.Atoi(header.Get(protocol.HeaderGPUs)) // the header is missing without GPUs: 0
	return list, err
}

// Object is a container, an image or a node: as a struct for templates, and as the JSON that the
// agent sent, with all its fields.
type Object struct {
	Typed any
	Raw   []byte
}

// NoSuchObject is docker's own text.
const NoSuchObject = "No such object"

// AcceptUnreachable returns the query of an inspection that is only shown, so that the cluster may answer for a silent host.
func AcceptUnreachable() url.Values { return url.Values{protocol.QueryUnreachable: {"1"}} }

// Object reads the JSON at path, and decodes it into typed as well.
func (c *Connection) Object(ctx context.Context, path string, query url.Values, typed any) (Object, error) {
	raw, err := c.Read(ctx, http.MethodGet, path, query, nil)
	if err != nil {
		return Object{}, err
	}
	if err := json.Unmarshal(raw, typed); err != nil {
		return Object{}, fmt.Errorf("understand the answer of %s: %w", path, err)
	}
	return Object{typed, raw}, nil
}

// Stop returns when the container has stopped, or if it was not running. A nil grace means the
// container's own stop timeout. There is no other time limit: that timeout may be as long as its
// owner likes.
func (c *Connection) Stop(ctx context.Context, name string, grace *int) error {
	return c.Docker.ContainerStop(ctx, name, container.StopOptions{Timeout: grace})
}

// RmOptions are the flags --force and --volumes of a removal.
type RmOptions struct{ Force, Volumes bool }

// Remove removes a container.
func (c *Connection) Remove(ctx context.Context, name string, o *RmOptions) error {
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	return c.Docker.ContainerRemove(ctx, name, container.RemoveOptions{Force: o.Force, RemoveVolumes: o.Volumes})
}

// ContainerConfig returns the configuration of a container.
func (c *Connection) ContainerConfig(ctx context.Context, name string) (*container.Config, error) {
	ctx, cancel := context.WithTimeout(ctx, ReadTimeout)
	defer cancel()
	found, err := c.Docker.ContainerInspect(ctx, name)
	if err == nil && found.Config == nil {
		err = fmt.Errorf("the cluster does not say how container %s was created", name)
	}
	return found.Config, err
}

// AwaitsVolumes reports whether a volume is moving to a container's host, or has arrived a moment ago.
func (c *Connection) AwaitsVolumes(ctx context.Context, name string) bool {
	var now protocol.Move
	c.Get(ctx, protocol.FillPath(protocol.PathMove, name), nil, &now) // false after an error
	return now.Fetches
}

// ExitCode returns that of a container that has exited, or nil. Lists have it only in the status.
func (c *ContainerSummary) ExitCode() *int {
	var code int
	if n, _ := fmt.Sscanf(c.Status, "Exited (%d)", &code); n == 0 {
		return nil
	}
	return &code
}
