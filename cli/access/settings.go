package access

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"

	"ddocker/cli/platform"
	"ddocker/protocol/advice"
)

// hostSettings are ssh's settings for a container. ssh hands the name to a shell or to Windows, so the patterns below
// leave out names that could end the quotes or become two words. ssh's own first cipher, ChaCha20, is slow in Go.
const hostSettings = `    ProxyCommand %s
    User ` + defaultUser + `
    CanonicalizeHostname no
    CheckHostIP no
    HostKeyAlias ddocker
    HostKeyAlgorithms ssh-ed25519
    Ciphers aes128-gcm@openssh.com
    UserKnownHostsFile "%s"
    ForwardX11 no
`

const (
	writtenBy  = "# Written by \"ddocker ssh --install\".\n"
	byName     = `Host *.ddocker "!*'*" "!* *"` + "\n"
	byHostName = `host "*.ddocker,!*'*,!* *"` + "\n"
)

// settings is what the files for ssh are made of.
type settings struct {
	system     platform.System
	command    []string // this program's "ssh"
	knownHosts string
	version    sshVersion // the oldest that reads them
	// secondPass makes ssh read its settings twice. Only then does a file at the top see the HostName of an alias.
	secondPass bool
}

// format returns the file that the user's own includes, and one for single aliases and for libraries that know
// neither Include nor %n. %n is the name as it was typed; %h is the HostName, which ssh has in lower case.
func (s settings) format() (config, alias string, err error) {
	if strings.ContainsAny(s.knownHosts+strings.Join(s.command, ""), "\"\r\n") {
		return "", "", errors.New("ssh cannot use a path or a host with a double quote or a line break in it")
	}
	command, known := advice.Shell(s.command...), s.knownHosts
	if s.system == platform.Windows {
		if strings.ContainsAny(strings.Join(s.command, ""), "$`") {
			return "", "", fmt.Errorf("ssh cannot run %s, because of a $ or ` in it: move ddocker to another folder", s.command[0])
		}
		command, known = windowsWords(s.command), strings.ReplaceAll(known, `\`, "/")
	}
	literal := strings.NewReplacer("%", "%%").Replace
	typed := fmt.Sprintf(hostSettings, literal(command)+" --stdio '%n'", literal(known))
	aliased := fmt.Sprintf(hostSettings, literal(command)+" --any-case --stdio '%h'", literal(known))
	if s.version != unknownSSH && s.version < modernSSH {
		typed = aliased
	}
	pass := "canonical" // holds in a second pass, but does not ask for one
	if s.secondPass {
		pass = "final"
	}
	return writtenBy + "Match " + pass + " " + byHostName + aliased + byName + typed, writtenBy + "Match " + byHostName + aliased, nil
}

// plainWord matches what needs no quotes on Windows.
var plainWord = regexp.MustCompile(`^[\w/.:,@+-]+$`)

// windowsWords returns a command that means the same to Windows' ssh, which gives it to CreateProcess, and to Git's,
// which gives it to sh: with double quotes, and with slashes in the program's path.
func windowsWords(words []string) string {
	line := `"` + strings.ReplaceAll(words[0], `\`, "/") + `"`
	for _, word := range words[1:] {
		if !plainWord.MatchString(word) {
			word = `"` + word + `"`
		}
		line += " " + word
	}
	return line
}

// settingLine matches a line of ssh's settings, with its keyword and its arguments.
var settingLine = regexp.MustCompile(`(?m)^[ \t]*(\w+)[ \t=]+(.*)`)

// bearsSecondPass reports whether the user's other hosts surely keep their settings if ssh reads this text twice. The
// second time, Host lines are compared with the HostName: a jump host could get the ProxyJump of its own domain.
func bearsSecondPass(own string) bool {
	var hosts [][]string          // the patterns of each Host line
	hostNames := map[string]int{} // with the number of Host lines above, or -1 if the name comes twice
	for _, line := range settingLine.FindAllStringSubmatch(strings.ToLower(included.ReplaceAllString(own, "")), -1) {
		switch words := strings.Fields(strings.ReplaceAll(line[2], `"`, "")); {
		case len(words) == 0:
		case line[1] == "match", line[1] == "include", line[1] == "hostname" && strings.Contains(words[0], "%"):
			return false
		case line[1] == "host":
			hosts = append(hosts, words)
		case line[1] == "hostname" && !strings.HasSuffix(words[0], ".ddocker"):
			if _, again := hostNames[words[0]]; again {
				hostNames[words[0]] = -1
			} else {
				hostNames[words[0]] = len(hosts)
			}
		}
	}
	for name, block := range hostNames {
		for i, patterns := range hosts {
			for _, pattern := range patterns {
				if matches, _ := path.Match(pattern, name); matches && i+1 != block && (pattern != "*" || len(patterns) > 1) {
					return false
				}
			}
		}
	}
	return true
}
