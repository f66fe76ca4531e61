package cli

import (
	"context"
	"errors"
	"maps"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"ddocker/protocol"
)

// createOptions say which container run, create, submit or why mean.
type createOptions struct {
	patience
	serviceType, backup string
	failover            string
	pause               string   // "true", "false", or empty for the default
	hosts, secrets      []string // arguments of --node and --secret
	ports, image, name  string
	code                codeFlags
	command             []string
	defaultName         bool         // nobody has chosen the name
	docker              *dockerFlags // nil for run, and for a form of the page

	// The fields below are set by readFlags.
	request client.ContainerCreateOptions // what docker's flags say
	sized   bool                          // it asks for cores, memory or GPUs, and so needs no type
	pull    pullTerms
}

// addCreateFlags adds docker's flags and this program's, which set o.
func (a *app) addCreateFlags(c *cobra.Command, o *createOptions) {
	o.docker = a.addDockerFlags(c)
	a.addClusterFlags(c, o)
}

// readFlags completes o from docker's flags. It does not ask the cluster.
func (a *app) readFlags(ctx context.Context, o *createOptions) (err error) {
	d := o.docker
	if err := checkExpansions(d.create.Flags()); err != nil {
		return err
	}
	if err := errors.Join(o.checkPorts(), a.setSecrets(d.create.Flags(), o.secrets)); err != nil {
		return err
	}
	o.pull = readPullTerms(d.create.Flags())
	if o.pull.policy == pullAlways {
		d.create.Flag("pull").Value.Set(pullNever) // docker's create does not get the image's name
	}
	if o.request, err = d.read(ctx); err != nil {
		return err
	}
	if err := a.refuseLaptopPaths(o.request.HostConfig); err != nil {
		return err
	}
	a.warnOfNewPaths(d.create.Flags())
	labels, h := o.request.Config.Labels, o.request.HostConfig
	o.name, o.serviceType, o.ports = o.request.Name, firstOf(o.serviceType, labels[protocol.LabelType]), firstOf(o.ports, labels[protocol.LabelPorts])
	o.sized = h.NanoCPUs > 0 || h.CPUQuota > 0 || h.CpusetCpus != "" || h.Memory > 0 || len(h.DeviceRequests) > 0 || d.given("gpus")
	return nil
}

// checkVersion refuses flags that the cluster's engines are too old for.
func (c *connection) checkVersion(ctx context.Context, o *createOptions) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if _, err := c.creator.Ping(ctx, client.PingOptions{NegotiateAPIVersion: true}); err != nil {
		return err
	}
	return supported(o.docker.create, c.creator.ClientVersion)
}

// createRequest returns the request for o. Its Config and labels are new; the rest is shared with o.
func (o *createOptions) createRequest() client.ContainerCreateOptions {
	request, config := o.request, *o.request.Config
	config.Image, config.Cmd, config.Labels = o.image, o.command, map[string]string{}
	maps.Copy(config.Labels, o.request.Config.Labels)
	maps.Copy(config.Labels, o.allLabels())
	config.Labels[protocol.LabelPorts] = o.ports
	request.Name, request.Config = o.name, &config
	return request
}

// chooseCommand makes a shell the command if neither o nor the image names one.
func (a *app) chooseCommand(ctx context.Context, cluster *connection, o *createOptions) error {
	if len(o.command)+len(o.request.Config.Entrypoint) > 0 {
		return nil
	}
	o.command = nil
	return a.withImage(ctx, cluster, o.image, o.pull, func() error {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		image, err := cluster.docker.ImageInspect(ctx, o.image)
		if err == nil && (image.Config == nil || len(image.Config.Cmd)+len(image.Config.Entrypoint) == 0) {
			o.command = []string{"/bin/bash"}
		}
		return err
	})
}
