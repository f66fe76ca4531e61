package job

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/pflag"

	"ddocker/cli/command"
	"ddocker/cli/command/job/batch"
)

// sweepFlags are the flags that give the members of a job their values.
type sweepFlags struct {
	each     []string
	runsFile string
	runs     []batch.Point // those of runsFile
	switches []string      // see [jobs.ListSwitches]
}

func (o *sweepFlags) addFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&o.each, "each", nil, "Run once for each value in `NAME=LIST`, such as lr=1e-3,3e-4 or seed=1..5")
	f.StringVar(&o.runsFile, "runs", "", "Run once for each row of a CSV or JSON lines `FILE`")
}

func (o *sweepFlags) isSweep() bool { return len(o.each) > 0 || o.runsFile != "" }

func (o *submitOptions) template() batch.Template {
	request := o.CreateRequest()
	return batch.Template{Config: *request.Config, HostConfig: *request.HostConfig, Secrets: o.secretNames(), Switches: o.switches}
}

// listPoints returns a point for each member, and warns of values that look like mistakes.
func listPoints(a *command.App, o *submitOptions) (points []batch.Point, err error) {
	var warnings []string
	if o.runsFile != "" {
		if o.runs, warnings, err = readRuns(a, o.runsFile, o.template().ListPlaceholders()); err != nil {
			return nil, fmt.Errorf("--runs %s: %w", o.runsFile, err)
		}
	}
	for i := range warnings {
		warnings[i] = "--runs " + o.runsFile + ": " + warnings[i]
	}
	if points, err = batch.Expand(o.runs, o.each); err != nil {
		return nil, err
	}
	for _, argument := range o.each {
		warnings = append(warnings, batch.DoubtEach(argument)...)
	}
	o.switches = batch.ListSwitches(points)
	for _, warning := range append(warnings, o.template().Doubt(points)...) {
		a.Warn(warning)
	}
	if o.nodes > 0 {
		points = make([]batch.Point, o.nodes)
		for rank := range points {
			points[rank].Index = rank + 1
		}
	}
	return points, nil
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
