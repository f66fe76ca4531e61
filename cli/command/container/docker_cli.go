package container

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	apiversions "github.com/moby/moby/client/pkg/versions"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/protocol"
)

// DockerCLI returns the environment in which docker's commands run. The caller must call prepare
// before the first of them: it reads docker's config.json and sets up the connection. The agent
// comes from a.hosts; docker's own contexts are ignored.
func DockerCLI(a *command.App) (docker *dockercommand.DockerCli, prepare func() error) {
	input, ok := a.Stdin.(io.ReadCloser)
	if !ok {
		input = io.NopCloser(a.Stdin)
	}
	docker, err := dockercommand.NewDockerCli(
		dockercommand.WithInputStream(input), dockercommand.WithOutputStream(a.Stdout), dockercommand.WithErrorStream(a.Stderr),
	)
	return docker, func() error {
		if err != nil {
			return fmt.Errorf("prepare docker's commands: %w", err)
		}
		o := flags.NewClientOptions()
		o.Hosts = []string{"tcp://" + apiclient.AgentName}
		o.ConfigDir = a.DockerDir()
		return docker.Initialize(o, dockercommand.WithInitializeClient(func(*dockercommand.DockerCli) (client.APIClient, error) {
			return dockerClient(a)
		}))
	}
}

func dockerClient(a *command.App) (client.APIClient, error) {
	docker, err := a.DockerClientOver(a.Transport(), client.WithAPIVersion(a.Getenv("DOCKER_API_VERSION")),
		client.WithHTTPRequestHook(func(r *http.Request) error {
			if command.IsCreate(r) {
				r.Header.Set(protocol.HeaderStarts, strconv.FormatBool(!a.LeavesInQueue))
			}
			if a.OnlyShows && strings.Contains(r.URL.Path, "/containers/") && r.URL.RawQuery == "" {
				r.URL.RawQuery = apiclient.AcceptUnreachable().Encode()
			}
			redirectToBackup(r)
			return nil
		}))
	return &lineClient{APIClient: docker, a: a}, err
}

// Supported returns an error if the cluster's engines are too old for the command or one of its
// flags, like docker's main does. It contacts the cluster only if the command or a flag needs a
// minimum version.
func Supported(c *cobra.Command, spoken func() string) (err error) {
	require := func(what, version string) {
		if err == nil && version != "" && apiversions.LessThan(spoken(), version) {
			err = fmt.Errorf("%s requires API version %s, but the cluster's Docker Engines support only %s", what, version, spoken())
		}
	}
	for at := c; at != nil; at = at.Parent() {
		require(c.CommandPath(), at.Annotations["version"])
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			require(`"--`+f.Name+`"`, strings.Join(f.Annotations["version"], ""))
		}
	})
	return err
}
