package containers

import (
	"path"

	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// checkScratch refuses the scratch mounts of an order that has its job and its datasets, if some host would not understand them, or if
// they would throw the job's output away.
func (a *Containers) checkScratch(r *ledger.Reserve, workingDir string) error {
	for _, m := range r.Data {
		if !m.Scratch {
			continue
		}
		if err := a.CheckKeeps("datasets with :scratch", (*ledger.Ledger).KeepsResults); err != nil {
			return err
		}
		if r.Job == nil || r.Job.Output == nil {
			continue
		}

		output := r.Job.Output.Path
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
