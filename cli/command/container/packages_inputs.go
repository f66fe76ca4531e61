package container

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	apiversions "github.com/moby/moby/client/pkg/versions"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/packages"
	"ddocker/protocol"
)

// condaCUDA tells conda which CUDA the driver supports. The installer has no GPU, so conda would choose builds for the CPU.
const condaCUDA = "CONDA_OVERRIDE_CUDA"

// sweepValue matches the place of a sweep's value.
var sweepValue = regexp.MustCompile(`(^|[^$])\{\w+\}`)

// wanted is all that decides the environment of a new container.
type wanted struct {
	*CreateOptions
	a       *command.App
	cluster *apiclient.Connection
	spec    *packages.Spec

	variables packages.Variables
	commits   []string // of the spec's branches
	cuda      string   // for conda, unless the user has set condaCUDA or no host has a driver
	cudaHost  string   // whose driver that is
	prospect  *prospect
}

// prospect is what the cluster says of the user's container.
type prospect struct {
	hosts     []string // that could ever run it; empty if that is unknown
	wantsGPUs bool
}

func (o *CreateOptions) wantEnvironment(a *command.App, cluster *apiclient.Connection) *wanted {
	config, spec := o.Request.Config, o.Packages.spec

	var mounted []string
	for _, m := range slices.Concat(listMounts(o.Request.HostConfig), o.Code.lab.mounts) {
		mounted = append(mounted, m.Target)
	}
	datasets, _ := protocol.ParseDataLabel(config.Labels[protocol.LabelData]) // the create refuses a wrong label
	for _, dataset := range datasets {
		mounted = append(mounted, dataset.Target)
	}

	variables := spec.SortVariables(config.Env, strings.Split(config.Labels[protocol.LabelSecrets], ","), mounted)
	return &wanted{CreateOptions: o, a: a, cluster: cluster, spec: spec, variables: variables}
}

// listInputs returns what decides the environment beside the spec, if its builds read these variables.
func (w *wanted) listInputs(reads []string) []string {
	return slices.Concat(w.variables.ListDeciding(reads), w.commits, []string{w.cuda})
}

// listVariables returns the installer's variables.
func (w *wanted) listVariables() []string {
	all := slices.Concat(w.variables.Settings, w.variables.Others, w.variables.Access)
	if w.cuda != "" {
		all = append(all, condaCUDA+"="+w.cuda)
	}
	return all
}

// checkSweep refuses a variable that decides the environment and differs between members.
func (w *wanted) checkSweep(reads []string) error {
	for _, variable := range w.variables.ListDeciding(reads) {
		if name, value, _ := strings.Cut(variable, "="); sweepValue.MatchString(value) {
			return fmt.Errorf("%s decides what is installed, and all members of a job have the same packages: submit a job for each value", name)
		}
	}
	return nil
}

// explain asks the cluster about the user's container, once. A refusal is left for the create to report.
func (w *wanted) explain(ctx context.Context) prospect {
	if w.prospect != nil {
		return *w.prospect
	}

	// Mounts and labels may have the places of a sweep's values, for which the second question has no need.
	whole, plain := *w.CreateOptions, CreateOptions{Image: w.Image, Hosts: w.Hosts, ServiceType: w.ServiceType}
	plain.Request.Config, plain.Request.HostConfig = &container.Config{}, &container.HostConfig{Resources: w.Request.HostConfig.Resources}
	w.prospect = &prospect{hosts: w.Hosts, wantsGPUs: len(w.Request.HostConfig.DeviceRequests) > 0}
	for _, trial := range []*CreateOptions{&whole, &plain} {
		var x protocol.Explanation
		trial.Name, trial.Command, trial.Ports = "", []string{"true"}, "0"
		if WhyNew(ctx, w.a, new(*w.cluster), trial, &x) != nil || x.Size == nil {
			continue
		}

		w.prospect.wantsGPUs = x.Size.GPUs > 0 || x.Size.GPUShare > 0
		if able := slices.DeleteFunc(x.Hosts, func(h protocol.HostReason) bool { return h.Never }); len(able) > 0 {
			w.prospect.hosts = nil
			for _, h := range able {
				w.prospect.hosts = append(w.prospect.hosts, h.Host)
			}
		}
		break
	}
	return *w.prospect
}

// findCUDA finds the newest CUDA that all hosts support which can run the container.
func (w *wanted) findCUDA(ctx context.Context) error {
	isSet := slices.ContainsFunc(w.variables.Settings, func(variable string) bool { return strings.HasPrefix(variable, condaCUDA+"=") })
	if w.spec.Installer != packages.Conda || isSet {
		return nil
	}

	nodes, err := w.cluster.Nodes(ctx)
	nodes = slices.DeleteFunc(nodes, func(n protocol.Node) bool { return n.CUDA == "" })
	if err != nil || len(nodes) == 0 {
		return err
	}

	// A container for hosts without a driver shares the environment of the others.
	if slices.ContainsFunc(nodes, func(n protocol.Node) bool { return n.CUDA != nodes[0].CUDA }) {
		w.prospect = nil // the image, which rules out hosts, may have been pulled since
		hosts := w.explain(ctx).hosts
		if able := slices.DeleteFunc(slices.Clone(nodes), func(n protocol.Node) bool { return !slices.Contains(hosts, n.Name) }); len(able) > 0 {
			nodes = able
		}
	}
	for _, n := range nodes {
		if w.cuda == "" || apiversions.LessThan(n.CUDA, w.cuda) {
			w.cuda, w.cudaHost = n.CUDA, n.Name
		}
	}
	return nil
}

// checkCPUBuilds refuses an environment with which a container would hold a GPU and compute without it.
func (w *wanted) checkCPUBuilds(ctx context.Context, e keyedEnvironment) error {
	if w.cuda == "" || len(e.facts.CPUBuilds) == 0 || !w.explain(ctx).wantsGPUs {
		return nil
	}
	return fmt.Errorf("--packages: the driver of host %s supports only CUDA %s, for which conda has chosen the CPU's build of %s: "+
		`name hosts with a newer driver with --node (see "ddocker nodes --verbose"), or take that build with -e %s=%[2]s`,
		w.cudaHost, w.cuda, strings.Join(e.facts.CPUBuilds, ", "), condaCUDA)
}

// findCommits asks at which commits the spec's branches are. If this machine has no git or cannot reach a repository, a container
// may ask.
func (w *wanted) findCommits(ctx context.Context, mayCreate bool) error {
	asker, env := &installation{wanted: w, progress: io.Discard}, w.listVariables()
	lookUp := func(name string) string { return findVariable(env, name) }

	for _, branch := range w.spec.ListBranches() {
		output, err := branch.Fill(lookUp).AskHere(ctx)
		if err != nil && !mayCreate {
			return fmt.Errorf("this machine cannot ask git for %s", branch)
		}

		if err != nil && asker.id == "" {
			end, err := asker.start(ctx)
			if err != nil {
				return fmt.Errorf("--packages: %w", err)
			}
			defer end()
			config, err := w.cluster.ContainerConfig(ctx, asker.id)
			if err = cmp.Or(err, asker.checkPlaceholders(ctx)); err != nil {
				return fmt.Errorf("--packages: %w", err)
			}
			env = slices.Concat(config.Env, env)
		}
		if err != nil {
			var code int
			output, code, err = asker.execute(ctx, branch.Fill(lookUp).Command())

			// Without an answer, an installation that needs the branch fails, and says how to add git. Only conda can install its own.
			isRefused := code != 0 && branch.IsNeeded
			if lacksGit := code == 126 || code == 127; lacksGit {
				isRefused = w.spec.InstallsGit()
			}
			if err != nil || isRefused {
				return fmt.Errorf("--packages: neither this machine nor a container of %s can ask git for the commit of %s: "+
					"check the address and its token, and that the image has git. A commit after the @ needs no question", w.Image, branch)
			}
		}
		w.commits = append(w.commits, packages.ReadCommits(output))
	}
	return nil
}
