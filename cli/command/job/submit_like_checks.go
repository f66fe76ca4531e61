package job

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// personalFlags would mean the caller's own files or rights, so they are not taken from a colleague's job.
var personalFlags = []string{"volume", "mount", "volumes-from", "device", "device-cgroup-rule", "privileged", "cap-add", "security-opt", "pid", "userns"}

// checkForeignFlags refuses what the caller must decide herself before she runs a colleague's job. Variables are checked later.
func (o *submitOptions) checkForeignFlags() error {
	run := o.like.run
	if !run.job.IsForeign() {
		return nil
	}

	var words []string
	hasSecret := func(text string) bool { return strings.Contains(text, strings.TrimSuffix(markSecret(""), "}")) }
	for _, f := range o.like.inherited {
		if f.Name != "env" && (f.IsHidden || hasSecret(f.Value) || slices.Contains(personalFlags, f.Name)) {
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
