package job

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/command/job/batch"
	"ddocker/cli/console"
	"ddocker/protocol"
)

// warnOfSentOutput warns of sent files that lie where the job writes its output, such as the checkpoint of a local trial. Members
// may resume from them, and the dataset has them as if the job had made them. The tree may be nil.
func warnOfSentOutput(a *command.App, o *submitOptions, points []batch.Point, tree *code.Tree) {
	if tree == nil || len(o.outputs) == 0 {
		return
	}

	outputs := map[string]bool{}
	for _, p := range points {
		config, _ := o.template().Fill(p)
		_, at, _ := protocol.ParseOutput(config.Labels[protocol.LabelJobOutput]) // the create refuses an invalid one
		if !path.IsAbs(at) {
			at = path.Join(config.WorkingDir, at)
		}
		// An output that has all of the code, such as ".", is meant to.
		if below, isInCode := strings.CutPrefix(path.Clean(at), code.Dir+"/"); isInCode {
			outputs[below] = true
		}
	}

	var sent, lines []string
	for _, file := range tree.Files {
		at := file.Path
		for at != "." && !outputs[at] {
			at = path.Dir(at)
		}
		isPlaceholder := slices.Contains([]string{".gitkeep", ".gitignore", ".keep"}, path.Base(file.Path)) // it only makes git keep the directory
		if at != "." && !isPlaceholder {
			sent, lines = append(sent, file.Path), append(lines, fmt.Sprintf("%q", "/"+at))
		}
	}
	if len(sent) == 0 {
		return
	}

	const mostLines = 3
	advice := "the line " + lines[0]
	if lines = slices.Compact(lines); len(lines) > mostLines {
		advice = "lines such as " + strings.Join(lines[:mostLines], ", ")
	} else if len(lines) > 1 {
		advice = "the lines " + strings.Join(lines, ", ")
	}
	_, typed, _ := protocol.ParseOutput(o.outputs[0]) // see checkOutput
	a.Warn(fmt.Sprintf("the --output path %q already has %s in this directory, such as %q. The job finds what is sent there, and its output will include it. "+
		"To send nothing there, add %s to .ddockerignore", typed, console.Count(len(sent), "file"), sent[0], advice))
}
