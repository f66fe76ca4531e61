package access

import (
	"encoding/binary"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/shlex"

	"ddocker/protocol"
)

// programOptions is what a client has asked for before it names its command.
type programOptions struct {
	env     []string
	locales []string // LANG and the LC_ variables that name a locale
	size    *[2]uint // rows and columns; nil without a terminal
	stty    []string // how the terminal differs from a new one
}

// localeVariable matches the variables that name a locale. Others, such as iTerm's LC_TERMINAL, only use the prefix.
var localeVariable = regexp.MustCompile(`^(LANG|LC_(ALL|CTYPE|NUMERIC|TIME|COLLATE|MONETARY|MESSAGES|PAPER|NAME|ADDRESS|TELEPHONE|MEASUREMENT|IDENTIFICATION))$`)

func (w *programOptions) setVariable(name, value string) {
	if localeVariable.MatchString(name) {
		w.locales = append(w.locales, name+"="+value)
	} else {
		w.env = append(w.env, name+"="+value)
	}
}

var utf8Locale = regexp.MustCompile(`(?i)utf-?8`)

// wantsUTF8 reports whether the client's text is UTF-8. So is that of a terminal that names no locale, as on Windows.
func (w *programOptions) wantsUTF8() bool {
	return slices.ContainsFunc(w.locales, utf8Locale.MatchString) || len(w.locales) == 0 && w.size != nil
}

// prelude sets up what a login has and an exec session lacks. Its arguments are those
// of stty, the locale to fall back on, the client's locales, "--" and the program. Of the locales it takes only those
// that the image has: programs would complain about others.
const prelude = `unset POSIXLY_CORRECT; umask 022
export DDOCKER_PATH="$PATH" SSH_CLIENT='127.0.0.1 0 22' SSH_CONNECTION='127.0.0.1 0 127.0.0.1 22'
if [ -t 0 ] && SSH_TTY=$(tty 2>/dev/null); then export SSH_TTY; fi
[ -z "$1" ] || (set -f; stty $1) 2>/dev/null
ddocker_lang=$2; shift 2
while [ "$1" != -- ]; do [ -n "$(exec 2>&1; LC_ALL=${1#*=} locale >/dev/null)" ] || export "$1"; shift; done; shift
[ -n "$LANG$LC_CTYPE$LC_ALL" ] || [ -z "$ddocker_lang" ] || export LANG="$ddocker_lang"
`

// One of these follows the prelude, and becomes the program. The second takes a shell, -c and the result of escapeBytes.
const (
	execPlain   = `exec "$@"`
	execEscaped = `exec "$1" "$2" "$(printf %b "$3")"`
)

// escapeBytes prepares text for printf's %b. An engine takes JSON, which would replace the bytes that are not UTF-8.
func escapeBytes(text string) string {
	var escaped strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if r == '\\' || r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&escaped, `\0%03o`, text[0])
		} else {
			escaped.WriteString(text[:size])
		}
		text = text[size:]
	}
	return escaped.String()
}

// planProgram returns the arguments and the added variables of the exec session for a command, or for the shell if
// that is empty. Agent is the socket of the user's ssh agent, or "".
func (w *programOptions) planProgram(container string, l protocol.SessionLogin, agent, command string) (args, env []string, err error) {
	// By DDOCKER_SSH, a new agent finds the sessions that the previous one has left.
	own := map[string]string{"DDOCKER_SSH": container, "SHELL": l.Shell, "USER": l.Name, "LOGNAME": l.Name, "SSH_AUTH_SOCK": agent}
	env = slices.Clone(l.Env) // of two settings, the later one counts
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if own[name] != "" {
			env = append(env, name+"="+own[name])
		}
	}
	env = append(env, w.env...)
	if l.Shell == "" {
		args, err = splitCommand(container, command)
		return args, env, err
	}
	script, program := prelude+execPlain, []string{l.Shell}
	switch {
	case !utf8.ValidString(command):
		script, program = prelude+execEscaped, append(program, "-c", escapeBytes(command))
	case command != "":
		program = append(program, "-c", command)
	case l.KeepsPath:
		program = append(program, "-l")
	}
	sh, fallback := "/bin/sh", ""
	if slices.Contains([]string{"bash", "sh", "dash", "ash"}, path.Base(l.Shell)) {
		sh = l.Shell // dash would drop bash's exported functions, and variables with dots in their names
	}
	if w.wantsUTF8() {
		fallback = "C.UTF-8"
	}
	args = slices.Concat([]string{sh, "-c", script, "ddocker", strings.Join(w.stty, " "), fallback}, w.locales, []string{"--"}, program)
	return args, append(env, "POSIXLY_CORRECT=1"), nil // bash then leaves BASH_ENV to the user's shell
}

// Outside of quoted text, needsShell matches what must not become an argument by mistake.
var (
	quoted     = regexp.MustCompile(`\\.|'[^']*'|"(\\.|[^"\\])*"`)
	needsShell = regexp.MustCompile("[|&;<>$`\n]")
)

// splitCommand returns the arguments of a command in a container without a shell.
func splitCommand(container, command string) ([]string, error) {
	if !utf8.ValidString(command) {
		return nil, fmt.Errorf("container %s has no shell, so its commands must be UTF-8: use sftp or scp for files with other names", container)
	}
	words, err := shlex.Split(command)
	if err != nil || len(words) == 0 || needsShell.MatchString(quoted.ReplaceAllString(command, "")) {
		return nil, fmt.Errorf("container %s has no shell: run one program with \"ssh %[1]s.ddocker PROGRAM ARGUMENT...\", or use sftp, scp or forwarded ports", container)
	}
	return words, nil
}

// terminalMode is a setting of a terminal, with its name for stty and its value in a new terminal of Linux.
type terminalMode struct {
	name  string
	usual uint32
}

// terminalModes has the modes that every stty knows, by their numbers in RFC 4254. Those below firstFlag are keys.
var terminalModes = map[byte]terminalMode{
	1: {"intr", 3}, 2: {"quit", 28}, 3: {"erase", 127}, 4: {"kill", 21}, 5: {"eof", 4}, 10: {"susp", 26}, 13: {"werase", 23},
	36: {"icrnl", 1}, 38: {"ixon", 1}, 39: {"ixany", 0}, 42: {"iutf8", 0},
	50: {"isig", 1}, 51: {"icanon", 1}, 53: {"echo", 1}, 70: {"opost", 1}, 72: {"onlcr", 1},
}

const firstFlag = 30

// parseModes returns the arguments of stty that give a new terminal the client's modes.
func parseModes(modes []byte) (stty []string) {
	for ; len(modes) >= 5 && modes[0] != 0 && modes[0] < 160; modes = modes[5:] {
		mode, value := terminalModes[modes[0]], binary.BigEndian.Uint32(modes[1:])
		switch isKey := modes[0] < firstFlag; {
		case mode.name == "" || value == mode.usual:
		case !isKey && value == 0:
			stty = append(stty, "-"+mode.name)
		case !isKey:
			stty = append(stty, mode.name)
		case value == 255:
			stty = append(stty, mode.name, "undef")
		case value < ' ' || value == 127: // busybox and GNU read numbers differently
			stty = append(stty, mode.name, fmt.Sprintf("^%c", value^64))
		}
	}
	return stty
}
