package job

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/cli/command/job/batch"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// personalFlags would mean the caller's own files or rights, so they are not taken from a colleague's job.
var personalFlags = []string{"volume", "mount", "volumes-from", "device", "device-cgroup-rule", "privileged", "cap-add", "security-opt", "pid", "userns", "keep-credentials"}

// checkForeignFlags refuses what the caller must decide herself before she runs a colleague's job. Variables are checked later.
func (o *submitOptions) checkForeignFlags() error {
	run := o.like.run
	if !run.job.IsForeign() {
		return nil
	}

	var words []string
	hasSecret := func(text string) bool { return strings.Contains(text, strings.TrimSuffix(markSecret(""), "}")) }
	for _, f := range o.like.inherited {
		isPersonal := slices.Contains(personalFlags, f.Name) || f.Name == "label" && strings.HasPrefix(f.Value, "ddocker.")
		if f.Name != "env" && (f.IsHidden || hasSecret(f.Value) || isPersonal) {
			words = append(words, advice.Shell("--"+f.Name+"="+f.Value))
		}
	}
	if len(words) > 0 {
		return fmt.Errorf("job %s of %s has flags for mounts, rights or passwords, which are not taken from another user: %s. Give your own in their place",
			run.job.Name, run.job.User, strings.Join(words, " "))
	}

	if len(o.Command) == 0 && slices.ContainsFunc(run.submission.Command, hasSecret) {
		return fmt.Errorf("the command of job %s has a secret, and all users can read commands: give a command that reads it from its variable", run.job.Name)
	}
	return nil
}

// checkForeignOutput refuses a colleague's --output if it would become the latest version of one of the caller's datasets.
func (o *submitOptions) checkForeignOutput(ctx context.Context, cluster *apiclient.Connection) error {
	job, outputs := &o.like.run.job, listValues(o.like.inherited, "output")
	if !job.IsForeign() || len(outputs) == 0 {
		return nil
	}

	ref, path, err := protocol.ParseOutput(outputs[0])
	var me protocol.Account
	var versions []protocol.Dataset
	if err := cmp.Or(err, cluster.Get(ctx, protocol.PathAccount, nil, &me), cluster.Get(ctx, protocol.PathDatasets, nil, &versions)); err != nil {
		return err
	}
	if slices.ContainsFunc(versions, func(d protocol.Dataset) bool { return d.Owner == me.User && d.Name == ref.Name }) {
		return fmt.Errorf("job %s of %s has the output %s, and you have a dataset of that name: choose one with --output NAME:%s", job.Name, job.User, ref.Name, path)
	}
	return nil
}

// checkNewValues refuses a value that the job did not have, and that its command does not name. A submit looks for a reader of the
// value in the files that it sends, and this one has none.
func (o *submitOptions) checkNewValues(points []batch.Point) error {
	if o.Earlier == nil || !o.Earlier.KeepsCode {
		return nil
	}

	used := slices.Concat(o.like.run.listSweptNames(), o.template().ListPlaceholders())
	for _, name := range points[0].Names {
		variable := protocol.ValueVariable(name)
		isRead := slices.ContainsFunc(o.Command, func(word string) bool { return strings.Contains(word, variable) })
		if !slices.Contains(used, name) && !isRead && !batch.OnlyCounts(name) {
			return fmt.Errorf("the values of %s would not reach the program: the command of %s has no {%[1]s}. Add a command that has it. "+
				"If the program finds it by itself, add -e %[3]s={%[1]s}", name, o.like.run.name, variable)
		}
	}
	return nil
}

// checkRepeatable refuses a run whose members do not have one code.
func (r *pastRun) checkRepeatable() error {
	if slices.ContainsFunc(r.job.Members, func(m protocol.Member) bool { return m.State == protocol.JobWaits && m.Run.HasNextCode }) {
		return fmt.Errorf("%s has got new code that has not run yet: repeat this once it has started, or add --code", r.name)
	}
	return r.checkSameCode("name one of the members, or add --code")
}

// checkVolumes refuses a job whose named volumes have been removed. The engine would make empty ones.
func (o *submitOptions) checkVolumes(ctx context.Context, cluster *apiclient.Connection) error {
	var gone []string
	for _, f := range o.like.inherited {
		name := findVolume(f)
		if name == "" || strings.Contains(name, "{") { // each member makes its own
			continue
		}

		if err := cluster.Get(ctx, "/volumes/"+name, nil, &struct{}{}); errdefs.IsNotFound(err) {
			gone = append(gone, name)
		} else if err != nil {
			return fmt.Errorf("volume %s of job %s: %w", name, o.like.run.job.Name, err)
		}
	}

	if len(gone) > 0 {
		return fmt.Errorf("%s has used volumes that have been removed: %s. Mount others, or new ones, with -v NAME:PATH", o.like.run.name, strings.Join(gone, ", "))
	}
	return nil
}

// findVolume returns the name of the volume that a flag mounts, or "".
func findVolume(f protocol.Flag) (name string) {
	switch f.Name {
	case "volume":
		if source, _, hasSource := strings.Cut(f.Value, ":"); hasSource {
			name = source
		}
	case "mount":
		for field := range strings.SplitSeq(f.Value, ",") {
			switch key, value, _ := strings.Cut(field, "="); {
			case key == "type" && value != "volume":
				return ""
			case key == "source", key == "src":
				name = value
			}
		}
	}

	if strings.HasPrefix(name, "/") {
		return ""
	}
	return name
}
