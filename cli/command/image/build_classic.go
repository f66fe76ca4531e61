package image

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/cli/opts"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
)

// Without BuildKit, a Dockerfile is built only if each of its steps is known to give the same with the classic builder.

var (
	// buildKitArgument matches the arguments that BuildKit sets or obeys by itself.
	buildKitArgument = regexp.MustCompile(`^((TARGET|BUILD)(PLATFORM|OS|OSVERSION|ARCH|VARIANT|STAGE)|BUILDKIT_\w+|SOURCE_DATE_EPOCH)$`)
	// stableFrontend matches the frontends whose plain steps are those of BuildKit's own.
	stableFrontend = regexp.MustCompile(`^(docker\.io/)?docker/dockerfile(:[\d.]+|:latest)?$`)
	// plainFlag matches the flags that both builders obey alike.
	plainFlag = regexp.MustCompile(`^(COPY --(from|chown)=|ADD --chown=|HEALTHCHECK --)`)
	// plainSource matches a source of COPY or ADD that is neither an address nor hidden in a variable.
	plainSource = regexp.MustCompile(`^[^:$]*$`)
)

// stage is what decides whether the next step of a stage is alike.
type stage struct {
	variables            []string // the names of those that ENV has set
	hasUser, hasVolume   bool     // the user is not root; a path is a volume
	hasArgs, hasTriggers bool     // what a stage that is built on this one would inherit
}

// isAlike reports whether both builders make the same of a step that is no FROM, and notes what the step changes.
func (s *stage) isAlike(instruction string, words []string, given []string) bool {
	switch instruction {
	case "CMD", "ENTRYPOINT", "EXPOSE", "HEALTHCHECK", "LABEL", "MAINTAINER", "SHELL", "STOPSIGNAL":
		return true
	case "RUN", "COPY":
		return !s.hasVolume
	case "ADD":
		return !s.hasVolume && !slices.ContainsFunc(words[:max(0, len(words)-1)], func(source string) bool { return !plainSource.MatchString(source) })
	case "WORKDIR":
		return !s.hasUser && !s.hasVolume
	case "ARG":
		s.hasArgs = true
		return !slices.ContainsFunc(words, func(word string) bool {
			name, _, _ := strings.Cut(word, "=")
			return slices.Contains(s.variables, name) || buildKitArgument.MatchString(name) && !slices.Contains(listNames(given), name)
		})

	case "ENV":
		for i := 0; i < len(words); i += 3 { // a name, its value, and the sign between them
			s.variables = append(s.variables, words[i])
		}
	case "USER":
		s.hasUser = !isRoot(strings.Join(words, ""))
	case "VOLUME":
		s.hasVolume = true
	case "ONBUILD":
		s.hasTriggers = true
	default:
		return false
	}
	return true
}

func isRoot(user string) bool {
	return slices.Contains([]string{"", "root", "0", "root:root", "0:0"}, user)
}

func listNames(variables []string) (names []string) {
	for _, variable := range variables {
		name, _, _ := strings.Cut(variable, "=")
		names = append(names, name)
	}
	return names
}

// findNewSyntax names the first thing in a Dockerfile that is not known to be alike, or returns "". Given are the build's arguments, as
// NAME=VALUE. Stages after the target do not count, and the builder reports a Dockerfile with an error.
func findNewSyntax(dockerfile []byte, given []string, target string, readBase func(ref string) (stage, error)) (string, error) {
	if frontend, _, _, isNamed := parser.DetectSyntax(dockerfile); isNamed && !stableFrontend.MatchString(frontend) {
		return "the frontend " + frontend, nil
	}
	for _, name := range listNames(given) {
		if isPlatform := strings.HasPrefix(name, "TARGET") || !strings.Contains(name, "_"); !isPlatform && buildKitArgument.MatchString(name) {
			return "the argument " + name, nil
		}
	}
	parsed, err := parser.Parse(bytes.NewReader(dockerfile))
	if err != nil {
		return "", nil
	}

	var global []string // the arguments before the first FROM
	expand := func(word string) (string, bool) {
		text, unset, err := shell.NewLex(parsed.EscapeToken).ProcessWord(word, shell.EnvsFromSlice(global))
		for name := range unset {
			if buildKitArgument.MatchString(name) {
				return "", false
			}
		}
		return text, err == nil
	}

	stages, now, isInTarget := map[string]*stage{}, new(stage), false
	for _, step := range parsed.AST.Children {
		instruction := strings.ToUpper(step.Value)
		if instruction == "FROM" && isInTarget {
			break
		}
		if len(step.Heredocs) > 0 {
			return fmt.Sprintf("the here-document in line %d of the Dockerfile", step.StartLine), nil
		}
		for _, flag := range step.Flags {
			if name, _, _ := strings.Cut(flag, "="); !plainFlag.MatchString(instruction + " " + flag) {
				return fmt.Sprintf("%s %s in line %d of the Dockerfile", instruction, name, step.StartLine), nil
			}
		}

		var words []string
		for word := step.Next; word != nil; word = word.Next {
			words = append(words, word.Value)
		}

		var isAlike bool
		switch {
		case instruction == "FROM" && len(words) > 0:
			ref, isKnown := expand(words[0])
			var base stage
			if earlier := stages[strings.ToLower(ref)]; earlier != nil {
				base = *earlier
			} else if isKnown && ref != "scratch" {
				if base, err = readBase(ref); err != nil {
					return "", err
				}
			}
			base.variables = slices.Clone(base.variables)
			now, isAlike = &base, isKnown && !base.hasArgs && !base.hasTriggers

			stages["#"+strconv.Itoa(len(stages))] = now
			if len(words) == 3 {
				stages[strings.ToLower(words[2])], isInTarget = now, strings.EqualFold(words[2], target)
			}

		case instruction == "ARG" && len(stages) == 0:
			isAlike = now.isAlike(instruction, words, given)
			for _, word := range words {
				name, value, hasValue := strings.Cut(word, "=")
				if at := slices.Index(listNames(given), name); at >= 0 {
					global = append(global, given[at])
				} else if text, isKnown := expand(value); hasValue {
					global, isAlike = append(global, name+"="+text), isAlike && isKnown
				}
			}

		default:
			isAlike = now.isAlike(instruction, words, given)
		}
		if !isAlike {
			return fmt.Sprintf("the step %.40q in line %d of the Dockerfile", step.Original, step.StartLine), nil
		}
	}
	return "", nil
}

// listArguments returns the arguments of a build as NAME=VALUE, the last one first. Buildx takes one from the environment.
func listArguments(a *command.App, flags *pflag.FlagSet) []string {
	given := slices.DeleteFunc(slices.Clone(flags.Lookup("build-arg").Value.(*opts.ListOpts).GetSlice()), func(word string) bool { return !strings.Contains(word, "=") })
	if epoch := a.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
		given = append(given, "SOURCE_DATE_EPOCH="+epoch)
	}
	slices.Reverse(given)
	return given
}

// readBase returns the state in which a stage begins. It pulls the image if the builder would.
func readBase(a *command.App, c *cobra.Command, cluster *apiclient.Connection, ref string) (base stage, err error) {
	terms := ReadPullTerms(c.Flags())
	if terms.Policy == "true" {
		terms.Policy = PullAlways
	}
	if err := PullIfAlways(c.Context(), a, cluster, ref, terms); err != nil {
		return base, err
	}

	err = WithImage(c.Context(), a, cluster, ref, terms, func() error {
		told, err := cluster.Docker.ImageInspect(c.Context(), ref)
		if config := told.Config; config != nil {
			base = stage{variables: listNames(config.Env), hasUser: !isRoot(config.User), hasVolume: len(config.Volumes) > 0, hasTriggers: len(config.OnBuild) > 0}
		}
		return err
	})
	return base, err
}
