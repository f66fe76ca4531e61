package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"
	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/cli/syntax"
)

// exit prints err unless it has been reported already, and returns the exit code for the process.
func exit(ctx context.Context, a *command.App, err error) int {
	if err == nil {
		return 0
	}
	var own command.ExitError
	isOwn := errors.As(err, &own)
	var docker dockercli.StatusError // from one of docker's commands
	isDocker := errors.As(err, &docker)
	if ctx.Err() != nil && (!isOwn && !isDocker || errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
		return cmp.Or(interrupted(ctx), 130)
	}
	if errdefs.IsCanceled(err) && !errors.Is(err, context.Canceled) {
		return 0 // the user answered one of docker's questions with no
	}
	if isDocker && docker.Error() == "" {
		return docker.StatusCode
	}
	if !isOwn || own.Err != nil {
		a.Complain(err)
	}
	var usage syntax.UsageError
	var unknown *pflag.NotExistError // a flag before the command's name
	switch {
	case isOwn:
		return own.Code
	case isDocker:
		return cmp.Or(docker.StatusCode, 1)
	case errors.As(err, &usage):
		return usage.Code
	case errors.As(err, &unknown):
		return 125
	}
	return 1
}
