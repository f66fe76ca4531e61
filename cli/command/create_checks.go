package command

import (
	"context"

	"github.com/moby/moby/client"
)

// checkedClient is the client through which all creates go. It refuses those that the cluster would misunderstand.
type checkedClient struct {
	client.APIClient
	a *App
}

// Check refuses a request with paths of a laptop.
func (c checkedClient) Check(request client.ContainerCreateOptions) error {
	return c.a.RefuseLaptopPaths(request.HostConfig)
}

// ContainerCreate checks the request, and sends it.
func (c checkedClient) ContainerCreate(ctx context.Context, request client.ContainerCreateOptions) (none client.ContainerCreateResult, err error) {
	if err := c.Check(request); err != nil {
		return none, err
	}
	var local []string
	if c.a.mayShareFiles() {
		request.HostConfig, local = requireLocalPaths(*request.HostConfig)
	}
	c.a.Lingers.Store(true) // the container may have to be removed, or get the signal
	created, err := c.APIClient.ContainerCreate(ctx, request)
	if err != nil {
		err = adviseOnLocalPaths(err, local)
	}
	return created, err
}
