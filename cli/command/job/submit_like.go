package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// --like sets the flags that an earlier job was submitted with, unless the command line has them. From there on, it is an
// ordinary submit, on the earlier job's image and with its versions of datasets.

// likeFlag is --like.
type likeFlag struct {
	name string
	run  *pastRun // nil without the flag
	// inherited are the job's flags that the command line does not replace.
	inherited []protocol.Flag
	// sources has the mounts that the members had, by the values of --data with which they asked for them.
	sources map[string]string
	// given has the names of the command line's --each.
	given []string
}

// takeLike completes the command line from the job of --like. The arguments are a command.
func (o *submitOptions) takeLike(ctx context.Context, a *command.App, c *cobra.Command, args []string) error {
	if o.like.name == "" { // mostly from a variable that was not set
		return errors.New(`--like is empty: name a job, as "ddocker jobs" lists them`)
	}
	cluster, err := a.Connect()
	if err != nil {
		return err
	}
	run, err := findRun(ctx, cluster, o.like.name, askRuns())
	if err == nil && run.job.Nodes > 0 && run.name != run.job.Name { // a rank cannot run alone
		run, err = findRun(ctx, cluster, run.job.Name, askRuns())
	}
	if err != nil {
		return err
	}

	if err := run.checkRepeatable(); err != nil && !c.Flags().Changed("code") {
		return err
	}
	if image := protocol.NewRecord(&run.job, run.member, &run.config).Image; len(args) > 0 && args[0] == image {
		return fmt.Errorf("with --like, the arguments are only the command: leave out %s, or choose an image with --image", image)
	}
	if o.rerun && !c.Flags().Changed("name") {
		if run.name != run.job.Name {
			return fmt.Errorf("--rerun replaces a whole job, and %s is one member: add --name, or leave out --rerun", run.name)
		}
		if err := c.Flags().Set("name", run.job.Name); err != nil {
			return err
		}
	}

	o.Command = args
	if err := o.inheritFlags(a, c, run); err != nil {
		return err
	}
	if err := errors.Join(o.inheritValues(c), o.inheritData(ctx, cluster), o.checkVolumes(ctx, cluster), o.checkForeignOutput(ctx, cluster)); err != nil {
		return err
	}
	o.tellInherited(a)
	return nil
}

// inheritFlags sets the flags and the command of a run that the command line lacks. Variables and labels follow in inheritInRequest.
func (o *submitOptions) inheritFlags(a *command.App, c *cobra.Command, run *pastRun) error {
	if run.submission == nil {
		return fmt.Errorf(`the flags of job %[1]s are unknown, because a script or an earlier release has submitted it: repeat its submit by hand, as "ddocker jobs inspect %[1]s" describes it`, run.job.Name)
	}
	o.like.run, o.like.inherited = run, o.listInherited(run)
	if err := o.checkForeignFlags(); err != nil {
		return err
	}

	secrets, err := container.ReadSecrets(a, listValues(o.like.inherited, "secret"))
	if err != nil {
		return fmt.Errorf("job %s has secrets, and a new job gets yours: %w", run.job.Name, err)
	}
	fill := func(text string) string {
		for name, value := range secrets {
			text = strings.ReplaceAll(text, markSecret(name), value)
		}
		return text
	}

	if len(o.Command) == 0 {
		o.Command = nil
		for _, word := range run.submission.Command {
			o.Command = append(o.Command, fill(word))
		}
	}
	for i, f := range o.like.inherited {
		switch f.Name {
		case "each":
		case "env", "label":
			o.like.inherited[i].Value = fill(f.Value)
		default:
			if err := c.Flags().Set(f.Name, fill(f.Value)); err != nil {
				return fmt.Errorf("take the flags of job %s: %w", run.job.Name, err)
			}
			o.typed = append(o.typed, f)
		}
	}

	given := c.Flags().Changed
	o.ImportDirs, o.switches = run.submission.ImportDirs, run.submission.Switches
	o.TakeEarlier(&container.Earlier{Member: run.member, Labels: run.config.Labels, KeepsCode: !given("code") && !given("no-code"), KeepsImage: !given("image")})
	return nil
}

// listInherited returns those of a run's flags that the command line does not replace.
func (o *submitOptions) listInherited(run *pastRun) []protocol.Flag {
	hasRun := slices.ContainsFunc(run.job.Members, func(m protocol.Member) bool { return m.HasRun })
	return slices.DeleteFunc(run.listFlags(), func(f protocol.Flag) bool {
		isGiven := slices.ContainsFunc(o.typed, func(given protocol.Flag) bool { return keyOf(given) == keyOf(f) })
		isMet := hasRun && (f.Name == "after" || f.Name == "after-any") // the new job has the versions that those jobs have made
		return isGiven || isMet || slices.Contains(unkeptFlags, f.Name)
	})
}

// listFlags returns the submitted flags, with the size and the time limit that "jobs update" may have given to the members.
func (r *pastRun) listFlags() []protocol.Flag {
	flags := slices.Clone(r.submission.Flags)
	drop := func(names ...string) {
		flags = slices.DeleteFunc(flags, func(f protocol.Flag) bool { return slices.Contains(names, f.Name) })
	}

	// Of members that differ, the most generous limit and the last changed size count.
	var limits []int64
	var size []protocol.Flag
	for _, m := range r.job.Members {
		limits = append(limits, m.Run.TimeLimit)
		if m.Run.Resized != nil {
			size = m.Run.Resized
		}
	}

	submitted, _ := protocol.ParseTimeLimit(r.config.Labels[protocol.LabelJobTimeLimit]) // zero without a limit
	if limit := time.Duration(slices.Max(limits)) * time.Second; slices.Contains(limits, 0) {
		drop("time-limit")
	} else if limit != submitted {
		drop("time-limit")
		flags = append(flags, protocol.Flag{Name: "time-limit", Value: limit.String()})
	}
	if size != nil {
		drop("type", "gpus", "cpus", "cpuset-cpus", "cpu-quota", "cpu-period", "memory", "memory-swap")
	}
	return append(flags, size...)
}

// inheritInRequest adds the job's variables and labels to the request, where files may have set them, too.
func (o *submitOptions) inheritInRequest() error {
	config, job := o.Request.Config, &o.like.run.job
	var hidden []string
	for _, f := range o.like.inherited {
		name, value, _ := strings.Cut(f.Value, "=")
		_, hasLabel := config.Labels[name]
		switch {
		case f.Name == "label" && !hasLabel:
			config.Labels[name] = value
		case f.Name != "env", setsVariable(config.Env, name):
		case f.IsHidden && name == protocol.HiddenValue: // the owner has given a value as a name, which sets nothing
		case f.IsHidden, job.IsForeign() && value != "" && protocol.MayHoldSecret(f.Value): // an administrator can read it, but must not use it unasked
			hidden = append(hidden, name)
		default:
			config.Env = append(config.Env, f.Value)
		}
	}

	if len(hidden) > 0 {
		return fmt.Errorf("job %s sets variables whose values are private to %s: %s. Ask for them, and give each with -e NAME=VALUE", job.Name, job.User, strings.Join(hidden, ", "))
	}
	return nil
}

func setsVariable(env []string, name string) bool {
	return slices.ContainsFunc(env, func(variable string) bool { return variable == name || strings.HasPrefix(variable, name+"=") })
}

// inheritValues gives the new job the values of the members, but for those that the command line replaces.
func (o *submitOptions) inheritValues(c *cobra.Command) error {
	run := o.like.run
	job, given := &run.job, o.each
	for _, each := range given {
		name, _, _ := strings.Cut(each, "=")
		o.like.given = append(o.like.given, name)
	}
	if c.Flags().Changed("runs") || job.Nodes > 0 {
		return nil
	}

	isOne := run.isOneMember()
	if !isOne && len(run.submission.Columns) == 0 {
		// The order of the flags is that of the members.
		o.each = nil
		for _, old := range listValues(run.submission.Flags, "each") {
			name, _, _ := strings.Cut(old, "=")
			if at := slices.IndexFunc(given, func(each string) bool { return strings.HasPrefix(each, name+"=") }); at >= 0 {
				old, given = given[at], slices.Delete(slices.Clone(given), at, at+1)
			}
			o.each = append(o.each, old)
		}
		o.each = append(o.each, given...)
		return nil
	}

	if lacking := job.Size() - len(job.Members); !isOne && lacking > 0 {
		return fmt.Errorf("job %s lacks %s, whose values are not recorded: give all values again with --runs FILE", job.Name, console.Count(lacking, "member"))
	}
	for _, m := range job.Members {
		row := batch.Point{Index: len(o.runs) + 1}
		for name, value := range protocol.ParseValues(m.Values) {
			if !slices.Contains(o.like.given, name) {
				row.Names, row.Values = append(row.Names, name), append(row.Values, value)
			}
		}
		isRepeated := len(given) > 0 && slices.ContainsFunc(o.runs, func(other batch.Point) bool { return slices.Equal(other.Values, row.Values) })
		if len(row.Names) > 0 && !isRepeated {
			o.runs = append(o.runs, row)
		}
	}
	return nil
}

func (r *pastRun) isOneMember() bool { return r.name != r.job.Name || r.job.Size() == 1 }

// listSweptNames returns the names of the values that the run's members have.
func (r *pastRun) listSweptNames() []string {
	return slices.Sorted(maps.Keys(parseSweptValues(r.member.Values)))
}

// inheritPlace gives the repetitions of one member its place in the sweep, unless they get other values in place of its own.
func (o *submitOptions) inheritPlace() {
	run, config := o.like.run, o.Request.Config
	place := run.submission.Place
	if place == nil && run.isOneMember() && run.member.Values != "" {
		place = &protocol.Place{Variables: map[string]string{}, Names: run.listSweptNames()}
		for _, variable := range run.config.Env {
			if name, value, _ := strings.Cut(variable, "="); slices.Contains(protocol.PlaceVariables(), name) {
				place.Variables[name] = value
			}
		}
	}
	if place == nil || o.runsFile != "" || slices.ContainsFunc(place.Names, func(name string) bool { return slices.Contains(o.like.given, name) }) {
		return
	}

	o.submission.Place = place
	for _, name := range protocol.PlaceVariables() {
		if value, has := place.Variables[name]; has && !setsVariable(config.Env, name) {
			config.Env = append(config.Env, name+"="+value)
		}
	}
}

// tellInherited names the flags that the job gets without the user having typed them.
func (o *submitOptions) tellInherited(a *command.App) {
	var words []string
	for _, f := range o.like.inherited {
		switch f.Name {
		case "each":
		case "env", "label": // their values may be long, or private
			words = append(words, keyOf(f))
		case "data":
			words = append(words, advice.Shell("--data="+cmp.Or(o.like.sources[f.Value], f.Value)))
		default:
			words = append(words, advice.Shell("--"+f.Name+"="+f.Value))
		}
	}
	if len(words) > 0 {
		fmt.Fprintf(a.Stderr, "Flags from %s: %s\n", o.like.run.name, console.OneLine(strings.Join(words, " ")))
	}
}
