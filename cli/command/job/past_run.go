package job

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"ddocker/cli/apiclient"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// fewNames is how many members or other things a refusal names.
const fewNames = 5

// pastRun is a job, or one of its members, that is repeated or compared.
type pastRun struct {
	name string // as it was typed
	job  protocol.Job
	// member is the one that was inspected. Submission is nil if a script or an earlier release has made it.
	member     *protocol.Member
	config     protocol.MemberConfig
	submission *protocol.Submission
}

// findRun reads the job or the member with a name. The query may ask for more about the members.
func findRun(ctx context.Context, cluster *apiclient.Connection, name string, query url.Values) (*pastRun, error) {
	job, err := askJobOrMember(ctx, cluster, name, query)
	if err != nil {
		return nil, err
	}
	r := &pastRun{name: name, job: job}
	return r, r.inspect(ctx, cluster)
}

// inspect asks each of the members' hosts until one answers.
func (r *pastRun) inspect(ctx context.Context, cluster *apiclient.Connection) error {
	member, found, err := inspectAny(ctx, cluster, &r.job)
	if err != nil {
		return err
	}

	c := found.Config
	r.member, r.submission = member, protocol.FindSubmission(c.Env)
	r.config = protocol.MemberConfig{Image: c.Image, WorkingDir: c.WorkingDir, Entrypoint: c.Entrypoint, Cmd: c.Cmd, Env: c.Env, Labels: c.Labels}
	return nil
}

// checkSame refuses a job whose members differ in what describe says, as after a retry with new code. Advice ends the refusal.
func (r *pastRun) checkSame(what, advice string, describe func(*protocol.Member) string) error {
	var kinds, names []string
	for _, m := range r.job.Members {
		if kind := describe(&m); kind != "" && !slices.Contains(kinds, kind) {
			kinds, names = append(kinds, kind), append(names, m.Name)
		}
	}
	if len(kinds) < 2 {
		return nil
	}
	return fmt.Errorf("the members of job %s have run with different %s, as %s show: %s", r.job.Name, what, console.JoinFew(fewNames, names), advice)
}

func (r *pastRun) checkSameCode(advice string) error {
	return r.checkSame("code or packages", advice, func(m *protocol.Member) string { return m.Run.ImageID })
}

// listValues returns the values of the flags with a name.
func listValues(flags []protocol.Flag, name string) (values []string) {
	for _, f := range flags {
		if f.Name == name {
			values = append(values, f.Value)
		}
	}
	return values
}

// keyOf returns what a use of a flag sets. Most flags set one thing, but these have a use for each name or each path in the container.
func keyOf(f protocol.Flag) string {
	switch f.Name {
	case "env", "label", "each", "secret":
		name, _, _ := strings.Cut(f.Value, "=")
		return "--" + f.Name + " " + name
	case "data", "volume":
		parts := strings.Split(f.Value, ":")
		return "mount " + strings.TrimSuffix(parts[min(1, len(parts)-1)], "/")
	case "mount":
		for field := range strings.SplitSeq(f.Value, ",") {
			if key, path, _ := strings.Cut(field, "="); slices.Contains([]string{"target", "destination", "dst"}, key) {
				return "mount " + strings.TrimSuffix(path, "/")
			}
		}
	}
	return "--" + f.Name
}
