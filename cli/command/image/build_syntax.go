package image

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/spf13/pflag"
)

// classicFlags are the flags of RUN, COPY and ADD with which the classic builder makes the right image. --link only changes caching.
var classicFlags = []string{"--from", "--chown", "--link"}

// platformArgument matches the arguments that BuildKit sets by itself.
var platformArgument = regexp.MustCompile(`^(TARGET|BUILD)(PLATFORM|OS|ARCH)$`)

// parseSteps returns no steps for a Dockerfile with an error, which the builder reports.
func parseSteps(dockerfile []byte) []*parser.Node {
	parsed, err := parser.Parse(bytes.NewReader(dockerfile))
	if err != nil {
		return nil
	}
	return parsed.AST.Children
}

// findBuildKitSyntax names the first thing in a Dockerfile that needs BuildKit, or returns "". Stages after the target do not count.
func findBuildKitSyntax(dockerfile []byte, target string) string {
	isInTarget := false
	for _, step := range parseSteps(dockerfile) {
		instruction := strings.ToUpper(step.Value)
		if instruction == "FROM" {
			if isInTarget {
				break
			}
			words := strings.Fields(step.Original)
			isInTarget = len(words) > 3 && strings.EqualFold(words[len(words)-1], target)
		}

		if len(step.Heredocs) > 0 {
			return fmt.Sprintf("the here-document in line %d of the Dockerfile", step.StartLine)
		}
		for _, flag := range step.Flags {
			name, _, _ := strings.Cut(flag, "=")
			if slices.Contains([]string{"RUN", "COPY", "ADD"}, instruction) && !slices.Contains(classicFlags, name) {
				return fmt.Sprintf("%s %s in line %d of the Dockerfile", instruction, name, step.StartLine)
			}
		}
	}
	return ""
}

// findBuildKitFlag returns a flag of the command line that needs BuildKit, or "".
func findBuildKitFlag(flags *pflag.FlagSet) string {
	for _, name := range []string{"secret", "ssh", "build-context", "progress"} {
		if flags.Changed(name) {
			return "--" + name
		}
	}
	return ""
}

// findUnsetPlatform returns an argument that a Dockerfile expects from BuildKit and that is not among the given ones, or "".
// The classic builder has always built such files, so they only get a warning.
func findUnsetPlatform(dockerfile []byte, given string) string {
	for _, step := range parseSteps(dockerfile) {
		for word := step.Next; word != nil && strings.EqualFold(step.Value, "ARG"); word = word.Next {
			if platformArgument.MatchString(word.Value) && !strings.Contains(given, word.Value+"=") {
				return word.Value
			}
		}
	}
	return ""
}
