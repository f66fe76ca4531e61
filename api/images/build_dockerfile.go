package images

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
)

var (
	// sourceFlag matches where --from and --mount name a stage or an image.
	sourceFlag = regexp.MustCompile(`(?i)(?:^--|[=,]"?)from=([^,"]*)`)
	// platformArgument matches the arguments that BuildKit sets by itself.
	platformArgument = regexp.MustCompile(`\$\{?(TARGET|BUILD)(PLATFORM|OS|ARCH|VARIANT|STAGE)`)
)

// arguments are the variables that a FROM can use.
type arguments map[string]string

// Get returns the value of one.
func (a arguments) Get(name string) (string, bool) {
	value, isSet := a[name]
	return value, isSet
}

// Keys returns their names.
func (a arguments) Keys() []string { return slices.Collect(maps.Keys(a)) }

// BaseImages returns the images that a Dockerfile names, after it has inserted the build's arguments. Doubt says why the builder may
// read others, or is empty.
func BaseImages(dockerfile string, given map[string]*string, isBuildKit bool) (refs []string, doubt string) {
	if frontend, _, _, isNamed := parser.DetectSyntax([]byte(dockerfile)); isBuildKit && (isNamed || given["BUILDKIT_SYNTAX"] != nil) {
		refs, doubt = strings.Fields(frontend), "the Dockerfile has a frontend of its own"
	}
	parsed, err := parser.Parse(strings.NewReader(dockerfile))
	if err != nil {
		return refs, "the Dockerfile has an error (" + err.Error() + ")"
	}

	known, lexer := arguments{}, shell.NewLex(parsed.EscapeToken)
	expand := func(word string) string {
		text, _, err := lexer.ProcessWord(word, known)
		if err != nil || isBuildKit && platformArgument.MatchString(word) {
			doubt = "the value of " + word + " is unknown"
		}
		return text
	}

	// Only an earlier stage hides an image of its name from every builder.
	var stages []string
	add := func(ref string) {
		if ref != "" && ref != "scratch" && !slices.Contains(stages[:max(0, len(stages)-1)], strings.ToLower(ref)) && !slices.Contains(refs, ref) {
			refs = append(refs, ref)
		}
	}

	for _, step := range parsed.AST.Children {
		instruction := strings.ToUpper(step.Value)
		var words []string
		for word := step.Next; word != nil; word = word.Next {
			words = append(words, word.Value)
		}

		switch {
		case len(step.Heredocs) > 0 && !isBuildKit:
			doubt = "only BuildKit knows here-documents" // older engines take their lines for steps

		case instruction == "ARG" && len(stages) == 0:
			for _, word := range words {
				name, value, hasValue := strings.Cut(word, "=")
				if name = expand(name); given[name] != nil {
					known[name] = *given[name]
				} else if hasValue {
					known[name] = expand(value)
				}
			}

		case instruction == "FROM" && len(words) > 0:
			stages = append(stages, "")
			if len(words) == 3 {
				stages[len(stages)-1] = strings.ToLower(words[2])
			}
			add(expand(words[0]))

		case instruction == "ONBUILD" && step.Next != nil && len(step.Next.Children) > 0:
			step = step.Next.Children[0]
		}

		for _, flag := range step.Flags {
			for _, source := range sourceFlag.FindAllStringSubmatch(flag, -1) {
				if number, err := strconv.Atoi(source[1]); err != nil || number >= len(stages) {
					add(source[1])
					add(expand(source[1]))
				}
			}
		}
	}
	return refs, doubt
}
