package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	_ "unsafe" // for go:linkname

	dockercli "github.com/docker/cli/cli"
	dockercommand "github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/config/configfile"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/command"
)

// newDockerCreate returns docker's own create. It is linked by name because [registered] cannot tell one command
// from the others without constructing them all.
//
//go:linkname newDockerCreate github.com/docker/cli/cli/command/container.newCreateCommand
func newDockerCreate(dockercommand.Cli) *cobra.Command

// dockerFlags are the flags of docker's create in a command of this program. Docker's code turns them into a
// request: its create runs with dockerFlags as its environment, which keeps the request instead of sending it.
type dockerFlags struct {
	dockercommand.Cli
	a       *command.App
	create  *cobra.Command
	request *client.ContainerCreateOptions
}

// addDockerFlags adds docker's flags to c.
func addDockerFlags(a *command.App, c *cobra.Command) *dockerFlags {
	docker, _ := DockerCLI(a)
	d := &dockerFlags{Cli: docker, a: a}
	d.create = newDockerCreate(d)
	ExtendGPUs(d.create)
	d.create.Flags().VisitAll(func(f *pflag.Flag) {
		switch f.Name {
		case "attach", "use-api-socket": // they need docker's own command after the create
			return
		case "cpus", "memory":
			f.Value = amountFlag{f.Value}
		}
		if f.Name != "help" {
			c.Flags().AddFlag(f)
		}
	})
	return d
}

// Given reports whether a flag is on the command line.
func (d *dockerFlags) Given(name string) bool { return d.create.Flag(name).Changed }

// read returns the request that the flags stand for, without image and command, and with no stream attached. It
// does not ask the cluster. It can be called once.
func (d *dockerFlags) read(ctx context.Context) (client.ContainerCreateOptions, error) {
	d.create.SetContext(ctx)
	if err := d.create.RunE(d.create, []string{AnyImage}); d.request == nil {
		if status, ok := errors.AsType[dockercli.StatusError](err); ok { // its last lines point to docker's help
			first, _, _ := strings.Cut(status.Status, "\n\n")
			err = errors.New(first)
		}
		return client.ContainerCreateOptions{}, err
	}
	c, h := d.request.Config, d.request.HostConfig
	if h.NanoCPUs < 0 {
		return *d.request, fmt.Errorf(`invalid --cpus "%g": write a number such as 4 or 0.5`, float64(h.NanoCPUs)/1e9)
	}
	c.AttachStdin, c.AttachStdout, c.AttachStderr, c.StdinOnce = false, false, false, false
	h.ConsoleSize = [2]uint{}
	h.DeviceRequests = slices.DeleteFunc(h.DeviceRequests, func(r container.DeviceRequest) bool { return r.Count == 0 && len(r.DeviceIDs) == 0 })
	slices.Sort(h.Binds) // docker has them in a map, like the variables
	slices.SortStableFunc(c.Env, func(x, y string) int {
		x, _, _ = strings.Cut(x, "=")
		y, _, _ = strings.Cut(y, "=")
		return strings.Compare(x, y)
	})
	return *d.request, nil
}

// ConfigFile returns docker's config.json, whose proxies become variables.
func (d *dockerFlags) ConfigFile() *configfile.ConfigFile {
	file, err := config.Load(d.a.DockerDir())
	if err != nil && d.request == nil {
		d.a.Warn(err.Error())
	}
	return file
}

// Client returns a client that keeps a create. Completion uses it to list names.
func (d *dockerFlags) Client() client.APIClient {
	lists, _ := d.a.DockerClientOver(d.a.Transport()) // only options can make it fail
	return requestRecorder{lists, d}
}

// requestRecorder answers all that docker's create asks of a cluster.
type requestRecorder struct {
	client.APIClient
	flags *dockerFlags
}

// Ping returns the system for which paths are checked.
func (requestRecorder) Ping(context.Context, client.PingOptions) (client.PingResult, error) {
	return client.PingResult{OSType: "linux"}, nil
}

// ContainerCreate keeps the request, and ends docker's create with an error.
func (k requestRecorder) ContainerCreate(_ context.Context, request client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	k.flags.request = &request
	return client.ContainerCreateResult{}, os.ErrClosed
}

// amountFlag is --cpus or --memory. It also takes what scripts compute: an empty value, and more than nine
// decimal places.
type amountFlag struct{ pflag.Value }

// Set passes the amount on to docker's flag.
func (f amountFlag) Set(text string) error {
	if text == "" {
		return nil
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && f.Type() == "decimal" {
		text = strconv.FormatFloat(n, 'f', 9, 64)
	}
	return f.Value.Set(text)
}
