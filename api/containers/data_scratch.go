package containers

import (
	"path"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// checkScratch refuses scratch mounts that would throw the output of a job away. The job may be nil.
func checkScratch(mounts []ledger.DataMount, job *ledger.Job, workingDir string) error {
	if job == nil || job.Output == nil {
		return nil
	}

	for _, m := range mounts {
		if !m.Scratch {
			continue
		}

		output := job.Output.Path
		if !path.IsAbs(output) { // it stays relative, and passes, if only the image has the directory
			output = path.Join(workingDir, output)
		}
		if request.BelowAny(output, []string{m.Target}) {
			return wire.Invalid("the output %q is in the scratch mount of dataset %s at %s, whose changes are thrown away when the job ends: "+
				"write the results to another directory, and name that in --output", output, m.Ref(), m.Target)
		}
	}
	return nil
}
