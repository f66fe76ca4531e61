package inside

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The launchers of distributed programs pass the stop signal on, and kill their workers soon after: Open MPI within a second,
// torchrun and DeepSpeed after 30 seconds. So the workers get the signal, and their launcher ends by itself when they have
// ended on all hosts.

// launcher is a kind of launcher.
type launcher int

const (
	noLauncher launcher = iota
	// pollingLauncher looks at its workers now and then, and stops all when one has failed. They can save without it.
	pollingLauncher
	// mpiLauncher does so at once. Its workers need it for their output and for MPI_Finalize.
	mpiLauncher
	// remoteLauncher works for the mpiLauncher of another host, which kills all workers if it loses this one.
	remoteLauncher
)

func (p *process) launcher() launcher {
	switch p.name() {
	case "torchrun", "torch.distributed.run", "torch.distributed.launch", "accelerate", "accelerate-launch", "accelerate.commands.launch",
		"deepspeed", "deepspeed.launcher.launch":
		return pollingLauncher
	}
	switch name, _, _ := strings.Cut(p.program, "."); name { // as in mpirun.openmpi
	case "mpirun", "mpiexec", "orterun", "prterun", "prte":
		return mpiLauncher
	case "orted", "prted", "hydra_pmi_proxy":
		return remoteLauncher
	}
	return noLauncher
}

// findLaunchers returns the launchers that must end by themselves: those with a worker that gets the signal, and those that work
// for another host, where a worker may get it. The wrapper of a signalled program counts as its launcher.
func findLaunchers(all, signalled []*process, signal unix.Signal) (found []*process) {
	t := newTree(all, signal)
	for _, p := range all {
		if t.isWrapper(p) && t.endsWithAny(p, signalled) {
			found = append(found, p)
		}
		kind := p.launcher()
		if kind == noLauncher {
			continue
		}
		isLocal := slices.ContainsFunc(all, func(parent *process) bool { return parent.pid == p.parent && parent.launcher() == mpiLauncher })
		if kind == remoteLauncher && !isLocal || t.isAbove(p, signalled) {
			found = append(found, p)
		}
	}
	return found
}

// isAbove reports whether p is an ancestor of any of the others.
func (t tree) isAbove(p *process, others []*process) bool {
	return slices.ContainsFunc(t.children[p.pid], func(child *process) bool {
		return slices.Contains(others, child) || t.isAbove(child, others)
	})
}
