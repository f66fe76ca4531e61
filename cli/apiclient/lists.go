package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/docker/docker/api/types/image"

	"ddocker/protocol"
)

// ImageSummary is one element of /images/json, with the cluster's additions.
type ImageSummary struct {
	image.Summary
	Ddocker protocol.ImageExtra
}

// Images lists the images that the query selects.
func (c *Connection) Images(ctx context.Context, query url.Values) ([]ImageSummary, error) {
	const path = "/images/json"
	limit := ReadTimeout
	if query.Has(protocol.QueryArchivedCode) {
		limit = historyTimeout
	}

	var list []ImageSummary
	_, text, err := c.ask(ctx, limit, http.MethodGet, path, query, nil)
	if err == nil {
		err = Understand(path, text, &list)
	}
	return list, err
}

// Nodes lists the hosts.
func (c *Connection) Nodes(ctx context.Context) ([]protocol.Node, error) {
	var list []protocol.Node
	err := c.Get(ctx, protocol.PathNodes, nil, &list)
	return list, err
}

// GPUs lists the GPUs of all hosts.
func (c *Connection) GPUs(ctx context.Context) ([]protocol.GPU, error) {
	var list []protocol.GPU
	err := c.Get(ctx, protocol.PathGPUs, nil, &list)
	return list, err
}

// Users returns all who use the cluster.
func (c *Connection) Users(ctx context.Context) (users []protocol.User, err error) {
	err = c.Get(ctx, protocol.PathUsers, url.Values{protocol.QueryUse: {"1"}}, &users)
	return users, err
}
