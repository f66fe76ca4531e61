package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/google/shlex"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"ddocker/cli/web"
	"ddocker/protocol"
)

// formOptions returns the flags of create that a form stands for. It does without docker's flags, whose memory
// cobra never frees. Unlike those flags, it takes nothing from this machine's environment, files or directory.
func formOptions(f web.Form) (*createOptions, error) {
	o := &createOptions{image: f.Image, ports: firstOf(f.Ports, "0"), name: f.Name, sized: f.CPUs+f.Memory+f.GPUs != ""}
	o.serviceType, o.patience = f.Type, patience{wait: f.Wait, detach: true, time: f.Time}
	h := &container.HostConfig{}
	o.request.Config, o.request.HostConfig = &container.Config{Tty: true, OpenStdin: true}, h
	if f.Host != "" {
		o.hosts = []string{f.Host}
	}
	if err := errors.Join(addVolumes(&o.request, f.Volumes), addVariables(o.request.Config, f.Variables, f.Secrets)); err != nil {
		return nil, err
	}
	if _, err := numberBelow(protocol.MaxPorts+1, 0)(o.ports); err != nil {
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
		if h.Memory, _ = units.RAMInBytes(f.Memory); h.Memory <= 0 { // -1 after an error
			return nil, fmt.Errorf("invalid memory %q: write a size such as 512m or 64g", f.Memory)
		}
	}
	if f.GPUs != "" {
		requests, err := parseGPUs(strings.ReplaceAll(f.GPUs, "'", "")) // why's advice has quotes for a shell
		if err != nil {
			return nil, fmt.Errorf("invalid GPUs: %w", err)
		}
		for _, one := range requests {
			if one.count != 0 || len(one.devices) > 0 || one.options[protocol.OptionShare] != "" {
				h.DeviceRequests = append(h.DeviceRequests, one.device())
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
			return fmt.Errorf("volume %q needs an absolute path in the container, such as /data", firstOf(v.Source, v.Target))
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

// addVariables does what -e and --secret do. Of two values for one name the last counts, and a secret's comes last.
// An error repeats no part of a secret, whose value may have been typed as its name.
func addVariables(config *container.Config, variables, secrets []web.Variable) error {
	values := map[string]string{}
	for i, v := range variables {
		if v.Name == "" || strings.Contains(v.Name, "=") {
			return fmt.Errorf(`the %s variable needs a name without "=", such as SEED`, ordinal(i+1))
		}
		values[v.Name] = v.Value
	}
	var names []string
	for i, s := range secrets {
		switch {
		case !variableName.MatchString(s.Name):
			return fmt.Errorf("the %s secret needs the name of a variable, such as HF_TOKEN", ordinal(i+1))
		case s.Value == "":
			return fmt.Errorf("the %s secret has no value: type or paste the value beside its name", ordinal(i+1))
		case strings.Contains(s.Value, "\x00"): // Docker's own refusal would quote the value
			return fmt.Errorf("the %s secret has a NUL character, which a variable cannot hold", ordinal(i+1))
		}
		values[s.Name], names = s.Value, append(names, s.Name)
	}
	for _, name := range sortedKeys(values) {
		config.Env = append(config.Env, name+"="+values[name])
	}
	if slices.Sort(names); len(names) > 0 {
		config.Labels = map[string]string{protocol.LabelSecrets: strings.Join(slices.Compact(names), ",")}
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
		r.NanoCPUs = &o.request.HostConfig.NanoCPUs
	}
	if f.Memory != "" {
		r.Memory = &o.request.HostConfig.Memory
	}
	if f.GPUs != "" {
		if r.GPUs, err = parseNewGPUs(f.GPUs); err != nil {
			return r, fmt.Errorf("invalid GPUs: %w", err)
		}
	}
	return r, nil
}

// whyByForm takes a copy of the connection, because whyNew changes it.
func (a *app) whyByForm(ctx context.Context, cluster connection, f web.Form) (*protocol.Explanation, error) {
	f.Secrets = nil // they change no answer
	o, err := formOptions(f)
	if err != nil {
		return nil, err
	}
	if err := a.refuseLaptopPaths(o.request.HostConfig); err != nil {
		return nil, err
	}
	o.command = []string{"true"}
	x := &protocol.Explanation{}
	if o.image != "" && a.whyNew(ctx, new(cluster), new(*o), x) == nil {
		return x, nil
	}
	o.image = anyImage // the name may be half typed
	return x, a.whyNew(ctx, &cluster, o, x)
}

func (a *app) createByForm(ctx context.Context, cluster *connection, f web.Form, news, warnings io.Writer) error {
	o, err := formOptions(f)
	if err != nil {
		return err
	}
	if o.image == "" || o.name == "" {
		return errors.New("a container needs an image and a name")
	}
	if o.command, err = shlex.Split(f.Command); err != nil {
		return errors.New("the command has a quote that is not closed, or ends with a backslash")
	}
	page := *a
	page.Stdin, page.Stderr, page.warnings = strings.NewReader(""), news, warnings // no questions on the terminal
	err = page.launch(ctx, cluster, o, io.Discard)
	if full, ok := errors.AsType[adviseWait](err); ok {
		return errors.New(describe(full.refusal) + `. Tick "Wait in the queue" to start it when resources are free`)
	}
	return err
}

func (c *connection) changeJobByForm(ctx context.Context, name string, f web.JobForm) error {
	job, err := c.job(ctx, name)
	switch {
	case err != nil:
	case f.Command == "stop":
		err = c.stopJob(ctx, &job, nil)
	case f.Command == "retry":
		_, err = c.retryMembers(ctx, &job, listRetried(&job, f.Stopped))
	case f.Command != "rm":
		err = fmt.Errorf("%q is not a command for jobs", f.Command)
	case !f.Force && !job.HasEnded():
		err = fmt.Errorf("job %s was not removed, because it has been retried meanwhile", name)
	default:
		err = c.removeJob(ctx, &job, &rmOptions{force: f.Force})
	}
	return err
}
