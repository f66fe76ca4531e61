package doctor

import (
	"fmt"
	"strings"
	"unicode"

	"ddocker/machine/engine/survey"
)

// maxProblem bounds a problem's text, in characters. It may quote another program.
const maxProblem = 600

func one(problem, command, advice string) []complaint {
	return []complaint{{Problem: problem, Command: command, Advice: advice}}
}

// plain makes each text one line that cannot control a terminal. A command that this would change is
// left out, because it would act on something else.
func plain(c complaint) complaint {
	printable := func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}
	c.Problem, c.Advice = strings.Map(printable, c.Problem), strings.Map(printable, c.Advice)
	if text := []rune(c.Problem); len(text) > maxProblem {
		c.Problem = string(text[:maxProblem]) + "..."
	}
	if strings.Map(printable, c.Command) != c.Command {
		c.Command, c.Advice = "", "fix it by hand: a name has characters that cannot be printed"
	}
	return c
}

// some lists the first few names, and counts the others.
func some(names []string) string {
	const most = 3
	if len(names) <= most+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}

// owned returns a container's name with its owner.
func owned(c survey.Container) string { return withOwner(c.Name, c.Owner) }

// client returns the program that finds a container by its name. The name of one that was made outside
// the cluster may mean another container there.
func client(c survey.Container) string {
	if c.Placed {
		return "ddocker"
	}
	return "docker"
}

// commonest returns the key that most hosts have, and their names. Of equally common keys it returns
// the one that reaches that number first.
func commonest[K comparable](hosts []*Host, key func(*Host) K) (best K, names []string) {
	have := map[K][]string{}
	for _, h := range hosts {
		k := key(h)
		if have[k] = append(have[k], h.Name); len(have[k]) > len(names) {
			best, names = k, have[k]
		}
	}
	return best, names
}
