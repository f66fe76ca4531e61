package container

import (
	"context"
	"fmt"
	"net/http"

	"ddocker/cli/command"
	"ddocker/protocol"
)

// failOver asks the standby hosts of containers to take them over.
func failOver(ctx context.Context, a *command.App, names []string) error {
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	return a.Each(ctx, names, func(name string) error {
		answer, err := cluster.Send(ctx, http.MethodPost, protocol.FillPath(protocol.PathFailOver, name), nil, nil)
		if err != nil {
			return err
		}
		a.PassWarning(answer.Header)
		fmt.Fprintln(a.Stdout, name)
		return answer.Body.Close()
	})
}
