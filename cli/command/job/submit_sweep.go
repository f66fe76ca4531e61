package job

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/cli/command/job/batch"
)

// sweepFlags are the flags that give the members of a job their values.
type sweepFlags struct {
	each     []string
	runsFile string
	runs     []batch.Point // those of runsFile, or of the job that is repeated
	array    batch.Array
	switches []string // see [jobs.ListSwitches]
}

func (o *sweepFlags) addFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&o.each, "each", nil, "Run once for each value in `NAME=LIST`, such as lr=1e-3,3e-4 or seed=1..5")
	f.StringVar(&o.runsFile, "runs", "", "Run once for each row of a CSV or JSON lines `FILE`")
}

func (o *sweepFlags) isSweep() bool { return len(o.each) > 0 || o.runsFile != "" || o.runs != nil }

func (o *submitOptions) template() batch.Template {
	request := o.CreateRequest()
	return batch.Template{Config: *request.Config, HostConfig: *request.HostConfig, Secrets: o.secretNames(), Switches: o.switches}
}

// listPoints returns a point for each member.
func listPoints(a *command.App, o *submitOptions) (points []batch.Point, err error) {
	var warnings []string
	if o.runsFile != "" {
		if o.runs, warnings, err = readRuns(a, o.runsFile, o.template().ListPlaceholders()); err != nil {
			return nil, fmt.Errorf("--runs %s: %w", o.runsFile, err)
		}
	}
	for _, warning := range warnings {
		a.Warn("--runs " + o.runsFile + ": " + warning)
	}

	for _, argument := range o.each {
		if err := batch.CheckEach(argument); err != nil {
			return nil, err
		}
	}
	if points, err = batch.Expand(o.runs, o.each); err != nil {
		return nil, err
	}
	o.switches, o.array = slices.Compact(slices.Sorted(slices.Values(append(o.switches, batch.ListSwitches(points)...)))), batch.NewArray(points)

	if o.nodes > 0 {
		points = make([]batch.Point, o.nodes)
		for rank := range points {
			points[rank].Index = rank + 1
		}
	}
	return points, nil
}

// checkValues refuses a job whose members would not get the values that its command is written for, and warns if they may not.
func checkValues(a *command.App, o *submitOptions, points []batch.Point, launch batch.Launch) error {
	warnings, err := o.template().CheckValues(points, launch)
	for _, warning := range warnings {
		a.Warn(warning)
	}
	return err
}

func readRuns(a *command.App, name string, wanted []string) (runs []batch.Point, warnings []string, err error) {
	var in io.Reader = a.Stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, nil, err
		}
		defer file.Close()
		in = file
	}
	text, err := io.ReadAll(io.LimitReader(in, batch.MaxRunsFile+1))
	if err != nil {
		return nil, nil, err
	}
	return batch.ReadRuns(text, wanted)
}
