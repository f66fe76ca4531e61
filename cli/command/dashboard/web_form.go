package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/distribution/reference"
	containertypes "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/image"
	"ddocker/cli/command/job"
	"ddocker/cli/console"
	"ddocker/cli/table"
	"ddocker/cli/web"
	"ddocker/protocol"
	"ddocker/protocol/bytesize"
)

// formOptions returns the flags of create that a form stands for. It does without docker's flags, whose memory
// cobra never frees. Unlike those flags, it takes nothing from this machine's environment, files or directory.
func formOptions(f web.Form) (*container.CreateOptions, error) {
	o := &container.CreateOptions{Image: f.Image, Ports: cmp.Or(f.Ports, "0"), Name: f.Name, Sized: f.CPUs+f.Memory+f.GPUs != ""}
	o.ServiceType, o.Patience = f.Type, container.Patience{Wait: f.Wait, Detach: true, Time: f.Time}
	h := &containertypes.HostConfig{}
	o.Request.Config, o.Request.HostConfig = &containertypes.Config{Tty: true, OpenStdin: true, Labels: map[string]string{}}, h
	if f.Host != "" {
		o.Hosts = []string{f.Host}
	}
	if err := errors.Join(addVolumes(&o.Request, f.Volumes), addDatasets(o.Request.Config, f.Datasets), addVariables(o.Request.Config, f.Variables, f.Secrets)); err != nil {
		return nil, err
	}
	if _, err := console.NumberBelow(protocol.MaxPorts+1, 0)(o.Ports); err != nil {
		return nil, fmt.Errorf("invalid number of ports: %w", err)
	}
	if f.CPUs != "" {
		cpus, err := strconv.ParseFloat(f.CPUs, 64)
		if err != nil || !(cpus > 0 && cpus <= 1<<20) {
			return nil, fmt.Errorf("invalid number of cores %q: write a number such as 4 or 0.5", f.CPUs)
		}
		h.NanoCPUs = int64(math.Round(cpus * 1e9))
	}
	if f.Memory != "" {
		if h.Memory, _ = bytesize.ParseMemory(f.Memory); h.Memory <= 0 { // 0 after an error
			return nil, fmt.Errorf("invalid memory %q: write a size such as 512m or 64g", f.Memory)
		}
	}
	if f.GPUs != "" {
		requests, err := container.ParseGPUs(strings.ReplaceAll(f.GPUs, "'", "")) // why's advice has quotes for a shell
		if err != nil {
			return nil, fmt.Errorf("invalid GPUs: %w", err)
		}
		for _, one := range requests {
			if one.Count != 0 || len(one.Devices) > 0 || one.Options[protocol.OptionShare] != "" {
				h.DeviceRequests = append(h.DeviceRequests, one.Device())
			}
		}
	}
	return o, nil
}

// addVolumes does what a -v does for each volume. The cluster decides which paths the user may mount.
func addVolumes(request *client.ContainerCreateOptions, volumes []web.Volume) error {
	request.Config.Volumes = map[string]struct{}{}
	for _, v := range volumes {
		switch {
		case !path.IsAbs(v.Target):
			return fmt.Errorf("volume %q needs an absolute path in the container, such as /data", cmp.Or(v.Source, v.Target))
		case strings.HasPrefix(v.Source, "."), strings.HasPrefix(v.Source, "~"):
			return fmt.Errorf("cannot mount %s: write the name of a volume, or an absolute path on the hosts", v.Source)
		case v.Source == "" && v.ReadOnly:
			return fmt.Errorf("the read-only volume at %s needs a name, or a path on the hosts", v.Target)
		case v.Source == "":
			request.Config.Volumes[v.Target] = struct{}{}
		case v.ReadOnly:
			request.HostConfig.Binds = append(request.HostConfig.Binds, v.Source+":"+v.Target+":ro")
		default:
			request.HostConfig.Binds = append(request.HostConfig.Binds, v.Source+":"+v.Target)
		}
	}
	return nil
}

// addDatasets does what a --data does for each dataset.
func addDatasets(config *containertypes.Config, datasets []web.Dataset) error {
	var entries []string
	for i, d := range datasets {
		if d.Name == "" {
			return fmt.Errorf("the %s dataset has no name: choose a dataset, or remove its row", protocol.Ordinal(i+1))
		}
		name := d.Name
		if d.Version != "" {
			name += "@" + d.Version
		}
		ref, err := protocol.ParseDatasetRef(name)
		if err != nil {
			return err
		}
		if !path.IsAbs(d.Target) || strings.ContainsAny(d.Target, ",:\n") { // these separate the parts of the label
			return fmt.Errorf(`dataset %s needs an absolute path in the container without "," or ":", such as /data`, ref)
		}
		entries = append(entries, protocol.DataRequest{Ref: ref, Target: d.Target, Scratch: d.Scratch}.String())
	}

	if len(entries) > 0 {
		config.Labels[protocol.LabelData] = strings.Join(entries, ",")
	}
	return nil
}

// addVariables does what -e and --secret do. Of two values for one name the last counts, and a secret's comes last.
// An error repeats no part of a secret, whose value may have been typed as its name.
func addVariables(config *containertypes.Config, variables, secrets []web.Variable) error {
	values := map[string]string{}
	for i, v := range variables {
		if v.Name == "" || strings.Contains(v.Name, "=") {
			return fmt.Errorf(`the %s variable needs a name without "=", such as SEED`, protocol.Ordinal(i+1))
		}
		values[v.Name] = v.Value
	}
	var names []string
	for i, s := range secrets {
		switch {
		case !container.VariableName.MatchString(s.Name):
			return fmt.Errorf("the %s secret needs the name of a variable, such as HF_TOKEN", protocol.Ordinal(i+1))
		case s.Value == "":
			return fmt.Errorf("the %s secret has no value: type or paste the value beside its name", protocol.Ordinal(i+1))
		case strings.Contains(s.Value, "\x00"): // Docker's own refusal would quote the value
			return fmt.Errorf("the %s secret has a NUL character, which a variable cannot hold", protocol.Ordinal(i+1))
		}
		values[s.Name], names = s.Value, append(names, s.Name)
	}
	for _, name := range table.SortedKeys(values) {
		config.Env = append(config.Env, name+"="+values[name])
	}
	if slices.Sort(names); len(names) > 0 {
		config.Labels[protocol.LabelSecrets] = strings.Join(slices.Compact(names), ",")
	}
	return nil
}

// readMoveForm returns the request that a form stands for. What it leaves empty stays as it is.
func readMoveForm(f web.MoveForm) (protocol.MoveRequest, error) {
	r := protocol.MoveRequest{Host: f.Host, Type: f.Type, Start: f.Start, DryRun: f.DryRun}
	unlessZero := func(text string) string { // create takes no 0, which here means no limit
		if text == "0" {
			return ""
		}
		return text
	}
	o, err := formOptions(web.Form{CPUs: unlessZero(f.CPUs), Memory: unlessZero(f.Memory)})
	if err != nil {
		return r, err
	}
	if f.CPUs != "" {
		r.NanoCPUs = &o.Request.HostConfig.NanoCPUs
	}
	if f.Memory != "" {
		r.Memory = &o.Request.HostConfig.Memory
	}
	if f.GPUs != "" {
		if r.GPUs, err = container.ParseNewGPUs(f.GPUs); err != nil {
			return r, fmt.Errorf("invalid GPUs: %w", err)
		}
	}
	return r, nil
}

// whyByForm takes a copy of the connection, because WhyNew changes it.
func whyByForm(ctx context.Context, a *command.App, cluster apiclient.Connection, f web.Form) (*protocol.Explanation, error) {
	f.Secrets = nil // they change no answer
	o, err := formOptions(f)
	if err != nil {
		return nil, err
	}
	if err := a.RefuseLaptopPaths(o.Request.HostConfig); err != nil {
		return nil, err
	}
	o.Command = []string{"true"}
	x := &protocol.Explanation{}
	if o.Image != "" && container.WhyNew(ctx, a, new(cluster), new(*o), x) == nil {
		return x, nil
	}
	o.Image = container.AnyImage // the name may be half typed
	return x, container.WhyNew(ctx, a, &cluster, o, x)
}

func createByForm(ctx context.Context, a *command.App, cluster *apiclient.Connection, f web.Form, news, warnings io.Writer) error {
	o, err := formOptions(f)
	if err != nil {
		return err
	}
	if o.Image == "" || o.Name == "" {
		return errors.New("a container needs an image and a name")
	}
	if _, err := reference.ParseAnyReference(o.Image); err != nil {
		return fmt.Errorf("invalid image %q: pick one from the list, or write a name in lower case and without spaces, such as ubuntu:24.04", o.Image)
	}
	if o.Command, err = splitCommand(f.Command); err != nil {
		return err
	}

	page := *a
	page.Stdin, page.Stderr, page.Warnings = strings.NewReader(""), news, warnings // no questions on the terminal
	err = container.Launch(ctx, &page, cluster, o, io.Discard)
	if full, ok := errors.AsType[container.AdviseWait](err); ok {
		return errors.New(command.Describe(full.Refusal) + `. Tick "Wait in the queue" to start it when resources are free`)
	}
	if _, isMissing := errors.AsType[image.MissingError](err); isMissing {
		return fmt.Errorf("the cluster has no image %s, and could not pull it: check its spelling, or pick one from the list. The pull has said: %s", o.Image, command.Describe(err))
	}
	return err
}

func changeJobByForm(ctx context.Context, c *apiclient.Connection, name string, f web.JobForm) error {
	found, err := c.Job(ctx, name)
	switch {
	case err != nil:
		return err
	case f.Command == "retry":
		_, err = job.RetryMembers(ctx, c, &found, job.ListRetried(&found, f.Stopped))
		return err
	case f.Command != "stop" && f.Command != "rm":
		return fmt.Errorf("%q is not a command for jobs", f.Command)
	}

	if err := found.CheckShown(&f.Shown); err != nil {
		return err
	}
	if f.Command == "stop" {
		return c.StopJob(ctx, &found, nil, io.Discard)
	}
	return c.RemoveJob(ctx, &found, &apiclient.RmOptions{Force: f.Shown.NeedsForce()})
}
