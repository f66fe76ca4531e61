package inside

import (
	"path"
	"slices"
	"strings"
)

// A wrapper runs another program and ends with it, as "micromamba run" and "timeout" do. What it does with the stop signal
// cannot be seen: it may pass it on, drop it, or kill the program seconds later. So the program gets the signal instead.

// isWrapper reports whether p is a wrapper that handles the signal.
func (t tree) isWrapper(p *process) bool {
	if !p.handles(t.signal) || p.isShell() || p.launcher() != noLauncher {
		return false
	}
	// Names are needed only if the arguments do not show the program: for a task, or a script that ends with exec.
	known := []string{"conda", "pixi", "poetry", "pdm", "hatch", "uv", "timeout"}
	return p.isMamba() || slices.Contains(known, p.name()) || t.runsArgumentsOf(p, p)
}

// isMamba reports whether the program is the wrapper that always kills its child three seconds after the signal.
func (p *process) isMamba() bool { return p.name() == "micromamba" || p.name() == "mamba" }

// wouldSignalMamba reports whether p is a shell whose trap is likely to pass the signal on to mamba.
func (t tree) wouldSignalMamba(p *process) bool {
	return p.isShell() && slices.ContainsFunc(t.children[p.pid], func(child *process) bool { return child.isMamba() && child.isInBackground() })
}

// runsArgumentsOf reports whether the arguments of a wrapper end with the command of a child of p. Shells may be between them.
func (t tree) runsArgumentsOf(wrapper, p *process) bool {
	return slices.ContainsFunc(t.children[p.pid], func(child *process) bool {
		command := child.words()
		// A training in Python may start its own script again for other ranks, and is no wrapper.
		if !wrapper.isPython() && (child.isPython() || child.isShell()) {
			command = child.script()
		}
		words := wrapper.words()
		start := len(words) - len(command)
		if len(command) > 0 && start > 0 && slices.Equal(words[start:], command) {
			return true
		}
		return child.isShell() && t.runsArgumentsOf(wrapper, child)
	})
}

// endsWithAny reports whether p is above a signalled process, with no server between them that would go on.
func (t tree) endsWithAny(p *process, signalled []*process) bool {
	return slices.ContainsFunc(t.children[p.pid], func(child *process) bool {
		goesOn := child.handles(t.signal) && !child.isShell() && child.launcher() == noLauncher && !t.isWrapper(child)
		return slices.Contains(signalled, child) || !goesOn && t.endsWithAny(child, signalled)
	})
}

func (p *process) isPython() bool { return strings.HasPrefix(p.program, "python") }

// words returns the words of the command, without directories.
func (p *process) words() []string {
	words := strings.Fields(p.command)
	for i, word := range words {
		words[i] = path.Base(word)
	}
	return words
}

// script returns the words of an interpreter's command from its script or module on.
func (p *process) script() []string {
	words := p.words()
	for i := 1; i < len(words); i++ {
		if !strings.HasPrefix(words[i], "-") {
			return words[i:]
		}
	}
	return nil
}

// name returns the program, or for Python its script or module.
func (p *process) name() string {
	if script := p.script(); p.isPython() && script != nil {
		return script[0]
	}
	return p.program
}
