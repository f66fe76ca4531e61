package container

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/image"
	"ddocker/protocol"
)

// CreateOptions say which container run, create, submit or why mean.
type CreateOptions struct {
	Patience
	ServiceType, backup string
	Failover, keep      string
	Hosts, secrets      []string // arguments of --node and --secret
	data                []string // arguments of --data
	Ports, Image, Name  string
	Code                CodeFlags
	Packages            PackagesFlag
	Command             []string
	inspected           inspectedImage
	defaultName         bool         // nobody has chosen the name
	Docker              *dockerFlags // nil for run, and for a form of the page

	// The fields below are set by ReadFlags.
	Request client.ContainerCreateOptions // what docker's flags say
	Sized   bool                          // it asks for cores, memory or GPUs, and so needs no type
	Pull    image.PullTerms

	// Earlier is the member of a job whose code or packages the container gets, or nil.
	Earlier *Earlier
	// ImportDirs are the directories of the code that PrepareImage has put into PYTHONPATH.
	ImportDirs []string
}

// AddCreateFlags adds docker's flags and this program's, which set o.
func AddCreateFlags(a *command.App, c *cobra.Command, o *CreateOptions) {
	o.Docker = addDockerFlags(a, c)
	addClusterFlags(a, c, o)
}

// ReadFlags completes o from docker's flags. It does not ask the cluster.
func ReadFlags(ctx context.Context, a *command.App, o *CreateOptions) (err error) {
	d := o.Docker
	if err := a.ExpandFlags(d.create.Flags()); err != nil {
		return err
	}
	if err := errors.Join(o.checkPorts(), setData(d.create.Flags(), o.data), setSecrets(a, d.create.Flags(), o.secrets)); err != nil {
		return err
	}
	o.Pull = image.ReadPullTerms(d.create.Flags())
	if o.Pull.Policy == image.PullAlways {
		d.create.Flag("pull").Value.Set(image.PullNever) // docker's create does not get the image's name
	}
	if o.Request, err = d.read(ctx); err != nil {
		return err
	}
	if err := a.RefuseLaptopPaths(o.Request.HostConfig); err != nil {
		return err
	}
	a.NoteRelativePaths(d.create.Flags())
	labels, h := o.Request.Config.Labels, o.Request.HostConfig
	o.Name, o.ServiceType, o.Ports = o.Request.Name, cmp.Or(o.ServiceType, labels[protocol.LabelType]), cmp.Or(o.Ports, labels[protocol.LabelPorts])
	o.Sized = h.NanoCPUs > 0 || h.CPUQuota > 0 || h.CpusetCpus != "" || h.Memory > 0 || len(h.DeviceRequests) > 0 || d.Given("gpus")
	return nil
}

// ListTypedVariables returns the request's variables that flags have named, without secrets. It needs ReadFlags.
func (o *CreateOptions) ListTypedVariables() []string {
	config := o.Request.Config
	proxies := o.Docker.ConfigFile().ParseProxyConfig(o.Docker.Client().DaemonHost(), nil)
	secrets := strings.Split(config.Labels[protocol.LabelSecrets], ",")

	return slices.DeleteFunc(slices.Clone(config.Env), func(variable string) bool {
		name, value, _ := strings.Cut(variable, "=")
		isOfSettings := proxies[name] != nil && *proxies[name] == value
		return isOfSettings || slices.Contains(secrets, name)
	})
}

// CheckVersion refuses flags that the cluster's engines are too old for.
func CheckVersion(ctx context.Context, c *apiclient.Connection, o *CreateOptions) error {
	ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
	defer cancel()
	if _, err := c.Creator.Ping(ctx, client.PingOptions{NegotiateAPIVersion: true}); err != nil {
		return err
	}
	return Supported(o.Docker.create, c.Creator.ClientVersion)
}

// CreateRequest returns the request for o. Its Config and labels are new; the rest is shared with o.
func (o *CreateOptions) CreateRequest() client.ContainerCreateOptions {
	request, config := o.Request, *o.Request.Config
	config.Image, config.Cmd, config.Labels = o.Image, o.Command, map[string]string{}
	maps.Copy(config.Labels, o.Request.Config.Labels)
	maps.Copy(config.Labels, o.allLabels())
	config.Labels[protocol.LabelPorts] = o.Ports
	request.Name, request.Config = o.Name, &config
	return request
}

// chooseCommand makes a shell the command if neither o nor the image names one.
func chooseCommand(ctx context.Context, a *command.App, cluster *apiclient.Connection, o *CreateOptions) error {
	if len(o.Command)+len(o.Request.Config.Entrypoint) > 0 {
		return nil
	}
	o.Command = nil
	return image.WithImage(ctx, a, cluster, o.Image, o.Pull, func() error {
		ctx, cancel := context.WithTimeout(ctx, apiclient.ReadTimeout)
		defer cancel()
		image, err := cluster.Docker.ImageInspect(ctx, o.Image)
		if err == nil && (image.Config == nil || len(image.Config.Cmd)+len(image.Config.Entrypoint) == 0) {
			o.Command = []string{"/bin/bash"}
		}
		return err
	})
}
