package cli

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	apiversions "github.com/moby/moby/client/pkg/versions"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/protocol"
)

// dockerCLI returns the environment in which docker's commands run. The caller must call prepare
// before the first of them: it reads docker's config.json and sets up the connection. The agent
// comes from a.hosts; docker's own contexts are ignored.
func (a *app) dockerCLI() (docker *command.DockerCli, prepare func() error) {
	input, ok := a.Stdin.(io.ReadCloser)
	if !ok {
		input = io.NopCloser(a.Stdin)
	}
	docker, err := command.NewDockerCli(
		command.WithInputStream(input), command.WithOutputStream(a.Stdout), command.WithErrorStream(a.Stderr),
	)
	return docker, func() error {
		if err != nil {
			return fmt.Errorf("prepare docker's commands: %w", err)
		}
		o := flags.NewClientOptions()
		o.Hosts = []string{"tcp://" + agentName}
		o.ConfigDir = a.dockerDir()
		return docker.Initialize(o, command.WithInitializeClient(a.dockerClient))
	}
}

// home returns the user's home directory.
func (a *app) home() string { return a.Getenv(a.System.HomeVariable()) }

// dockerDir returns the directory of docker's configuration.
func (a *app) dockerDir() string {
	return firstOf(a.Getenv("DOCKER_CONFIG"), filepath.Join(a.home(), ".docker"))
}

func (a *app) dockerClient(*command.DockerCli) (client.APIClient, error) {
	docker, err := a.dockerClientOver(a.transport(), client.WithAPIVersion(a.Getenv("DOCKER_API_VERSION")),
		client.WithHTTPRequestHook(func(r *http.Request) error {
			if isCreate(r) {
				r.Header.Set(protocol.HeaderStarts, strconv.FormatBool(!a.leavesInLine))
			}
			if a.onlyShows && strings.Contains(r.URL.Path, "/containers/") && r.URL.RawQuery == "" {
				r.URL.RawQuery = acceptUnreachable().Encode()
			}
			redirectToBackup(r)
			return nil
		}))
	return &lineClient{APIClient: docker, a: a}, err
}

func (a *app) dockerClientOver(transport http.RoundTripper, more ...client.Opt) (checkedClient, error) {
	var created atomic.Value // the warning of the last create, which its body has, too, and its start repeats
	docker, err := client.New(append(more,
		client.WithHost("tcp://"+agentName),
		client.WithHTTPClient(&http.Client{Transport: transport, CheckRedirect: client.CheckRedirect}),
		client.WithUserAgent(userAgent(a.Version)),
		client.WithHTTPRequestHook(func(r *http.Request) error {
			if isCreate(r) {
				r.Header.Set(protocol.HeaderVariables, a.variables().Encode())
			}
			return nil
		}),
		client.WithHTTPResponseHook(func(r *http.Response) {
			if warning := r.Header.Get(protocol.HeaderWarning); isCreate(r.Request) {
				created.Store(warning)
			} else if created.Load() != warning {
				a.passWarning(r.Header)
			}
			recordHead(r)
		}),
	)...)
	return checkedClient{docker, a}, err
}

func isCreate(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/containers/create") }

// supported returns an error if the cluster's engines are too old for the command or one of its
// flags, like docker's main does. It contacts the cluster only if the command or a flag needs a
// minimum version.
func supported(c *cobra.Command, spoken func() string) (err error) {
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
