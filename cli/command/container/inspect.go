package container

import (
	"context"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/completion"
	"ddocker/cli/syntax"
	"ddocker/cli/table"
)

// NewInspect returns the command "ddocker inspect".
func NewInspect(a *command.App) *cobra.Command {
	return table.AddInspect(a, table.FindOne(inspectAny), &cobra.Command{
		Use:   "inspect [OPTIONS] NAME [NAME...]",
		Short: "Show all details of containers and images",
		Example: "  ddocker inspect abc\n" +
			"  ddocker inspect --format '{{.State.Status}}' abc def",
		Args:              syntax.Named(1, -1, -1),
		ValidArgsFunction: completion.Names(a, 0, completion.ContainerNames),
	})
}

// inspectAny looks for a container with that name, then for an image.
func inspectAny(ctx context.Context, c *apiclient.Connection, name string) (apiclient.Object, error) {
	found, missing := c.Object(ctx, "/containers/"+name+"/json", apiclient.AcceptUnreachable(), &container.InspectResponse{})
	if !errdefs.IsNotFound(missing) {
		return found, missing
	}
	found, err := inspectImage(ctx, c, name)
	if !errdefs.IsNotFound(err) {
		return found, err
	}
	if lost := strings.TrimPrefix(missing.Error(), "No such container: "+name+": "); lost != missing.Error() {
		return apiclient.Object{}, fmt.Errorf("%s: %s: %s", apiclient.NoSuchObject, name, lost)
	}
	return apiclient.Object{}, fmt.Errorf("%s: %s", apiclient.NoSuchObject, name)
}

func inspectImage(ctx context.Context, c *apiclient.Connection, name string) (apiclient.Object, error) {
	return c.Object(ctx, "/images/"+name+"/json", nil, &image.InspectResponse{})
}
