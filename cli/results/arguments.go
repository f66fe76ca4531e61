package results

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// option matches --lr and --lr=0.1, and hydra's lr=0.1 and +lr=0.1. The name is in one of the first two groups.
	option = regexp.MustCompile(`(?s)^(?:--?([A-Za-z][^=\s]*)(?:=(.*))?|\+*([A-Za-z_~][\w./@-]*)=(.*))$`)
	// scriptWord matches a word of a shell's script with its quotes, or the end of a command.
	scriptWord = regexp.MustCompile(`(?s)(?:"(?:[^"\\]|\\.)*"|'[^']*'|[^\s;])+|[;\n]`)
	// scriptFlag matches the -c or -ec before a shell's script.
	scriptFlag = regexp.MustCompile(`^-[a-z]*c$`)
)

const (
	switchCell = "yes"
	emptyCell  = `""`
)

// arguments is a command line, as far as it can be understood without the program.
type arguments struct {
	options    []setting // in their order
	positional []string  // with the program
}

// setting is an option's name and value. IsDetached says that the value was the next word.
type setting struct {
	name, value string
	isDetached  bool
	step        int // how many commands of a script come before its own
}

// splitCommand returns the words of a command, with those of "sh -c SCRIPT". It leaves out the swept values that are whole
// options, such as amp=--amp, because their own columns show them.
func splitCommand(command []string, values map[string]string) (words []string) {
	isShellsFlag := false
	for i, word := range command {
		if isShellsFlag && scriptFlag.MatchString(command[i-1]) {
			words[len(words)-1] = "--" // the script's first word is no value of that flag
			words = append(words, scriptWord.FindAllString(strings.ReplaceAll(strings.TrimSpace(word), "\\\n", ""), -1)...)
		} else {
			words = append(words, word)
		}
		isShell := slices.Contains([]string{"sh", "bash", "dash", "zsh"}, path.Base(word))
		isShellsFlag = isShell || isShellsFlag && strings.HasPrefix(word, "-")
	}

	for _, value := range values {
		swept := strings.Fields(value)
		if len(swept) == 0 || !option.MatchString(swept[0]) {
			continue
		}
		for at := range len(words) - len(swept) + 1 {
			if slices.Equal(words[at:at+len(swept)], swept) {
				words = slices.Delete(words, at, at+len(swept))
				break
			}
		}
	}
	return words
}

// parseArguments takes the word after an option for its value, unless the option is among the switches.
func parseArguments(words []string, switches map[string]bool) (a arguments) {
	isPlain := func(at int) bool {
		return at < len(words) && !option.MatchString(words[at]) && !slices.Contains([]string{"--", ";", "\n", "&&", "||", "|", ">"}, words[at])
	}

	for at, step := 0, 0; at < len(words); at++ {
		parts := option.FindStringSubmatch(words[at])
		if parts == nil {
			if slices.Contains([]string{";", "\n", "&&", "||", "|"}, words[at]) {
				step++
			}
			a.positional = append(a.positional, words[at])
			continue
		}

		s := setting{name: parts[1] + parts[3], value: parts[2] + parts[4], step: step}
		switch {
		case strings.Contains(words[at], "="):
		case switches[s.name] || !isPlain(at+1):
			s.value = switchCell
		default:
			at++
			s.value, s.isDetached = words[at], true
			for isNumber(words[at]) && isPlain(at+1) && isNumber(words[at+1]) { // --layers 64 64
				at++
				s.value += " " + words[at]
			}
		}
		a.options = append(a.options, s)
	}
	return a
}

// parseCommands reads several command lines. Whether "-u train.py" is an option with a value shows only beside the others: it is
// not if one of them has train.py by itself, and lacks the option.
func parseCommands(commands [][]string) []arguments {
	all := make([]arguments, len(commands))
	alone := map[string]*arguments{} // a command with each positional word
	for i, words := range commands {
		all[i] = parseArguments(words, nil)
		for _, word := range all[i].positional {
			alone[word] = &all[i]
		}
	}

	switches := map[string]bool{}
	for _, a := range all {
		for _, s := range a.options {
			other := alone[s.value]
			if s.isDetached && other != nil && !isNumber(s.value) && !other.has(s.name) {
				switches[s.name] = true
			}
		}
	}

	for i, words := range commands {
		all[i] = parseArguments(words, switches)
	}
	numberSteps(all)
	return all
}

// numberSteps tells apart the options of one name that different commands of a script have, as lr.1 and lr.2.
func numberSteps(all []arguments) {
	steps := map[string]map[int]bool{}
	for _, a := range all {
		for _, s := range a.options {
			if steps[s.name] == nil {
				steps[s.name] = map[int]bool{}
			}
			steps[s.name][s.step] = true
		}
	}

	for _, a := range all {
		for i, s := range a.options {
			if len(steps[s.name]) > 1 {
				a.options[i].name += "." + strconv.Itoa(s.step+1)
			}
		}
	}
}

func (a *arguments) has(name string) bool {
	return slices.ContainsFunc(a.options, func(s setting) bool { return s.name == name })
}

// trimShared removes the words with which all lists begin or end.
func trimShared(lists [][]string) {
	for range 2 {
		for len(lists[0]) > 0 && !slices.ContainsFunc(lists, func(words []string) bool { return len(words) == 0 || words[0] != lists[0][0] }) {
			for i := range lists {
				lists[i] = lists[i][1:]
			}
		}
		for _, words := range lists {
			slices.Reverse(words)
		}
	}
}
