//go:build linux

package access

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ddocker/protocol"
)

// runProgram starts a planned program on this machine as an engine would, and returns its output.
func runProgram(t *testing.T, w programOptions, l protocol.SessionLogin, command string, image ...string) string {
	t.Helper()
	args, env, err := w.planProgram("nb", l, "", command)
	must(t, err)
	sent, err := json.Marshal(args)
	must(t, err)
	must(t, json.Unmarshal(sent, &args))
	cmd := exec.Command("sh", append([]string{"-c", `umask 0; exec "$@"`, "engine"}, args...)...)
	cmd.Env = slices.Concat([]string{"PATH=/usr/bin:/bin", "HOME=" + t.TempDir()}, image, env)
	out, err := cmd.CombinedOutput()
	must(t, err)
	return strings.TrimSpace(string(out))
}

func TestASessionHasWhatALoginSetsUp(t *testing.T) {
	for _, shell := range []string{"/bin/sh", "/bin/bash"} {
		l := protocol.SessionLogin{Shell: shell, Name: "ann", Env: []string{"A=file", "USER=stale"}}
		got := runProgram(t, programOptions{}, l, `umask; echo $A $USER $DDOCKER_PATH $SSH_CLIENT ${POSIXLY_CORRECT-} ${SSH_TTY-} '$1  "'`)
		if got != "0022\nfile ann /usr/bin:/bin 127.0.0.1 0 22 $1  \"" {
			t.Errorf("%s: %q", shell, got)
		}
	}
}

func TestACommandKeepsBytesThatAreNotUTF8(t *testing.T) {
	const name = "caf\xe91 \xb0\xa1 é \ufffd \\0351 \\c %s\n$HOME"
	for _, shell := range []string{"/bin/sh", "/bin/bash"} {
		if got := runProgram(t, programOptions{}, protocol.SessionLogin{Shell: shell}, "printf %s '"+name+"'", "LANG=C.UTF-8"); got != name {
			t.Errorf("%s: %q", shell, got)
		}
	}
	if args, err := splitCommand("nb", "rm caf\xe9"); err == nil {
		t.Errorf("without a shell, %q would name another file", args)
	}
}

func TestTheImagesStartUpFileIsReadOnce(t *testing.T) {
	file := t.TempDir() + "/env"
	must(t, os.WriteFile(file, []byte("echo read"), 0o600))
	if got := runProgram(t, programOptions{}, protocol.SessionLogin{Shell: "/bin/bash"}, "true", "SHLVL=5", "BASH_ENV="+file); got != "read" {
		t.Errorf("%q", got)
	}
}

func TestALoginShellOnlyWhereThePathStays(t *testing.T) {
	for keeps, want := range map[bool]string{true: "-l", false: "/bin/zsh"} {
		args, _, err := new(programOptions).planProgram("nb", protocol.SessionLogin{Shell: "/bin/zsh", KeepsPath: keeps}, "", "")
		if err != nil || args[0] != "/bin/sh" || args[len(args)-1] != want {
			t.Errorf("%q, %v", args, err)
		}
	}
}

func TestASessionGetsALocaleThatTheImageHas(t *testing.T) {
	for _, c := range []struct {
		client, image string
		terminal      bool
		want          string
	}{
		{"LANG=xx_YY.UTF-8 LC_TIME=xx_YY.UTF-8 LC_TERMINAL=iTerm2", "", false, "LANG=C.UTF-8 LC_TERMINAL=iTerm2"},
		{"LC_CTYPE=UTF-8", "", false, "LANG=C.UTF-8"}, // macOS
		{"LANG=xx_YY.UTF-8", "LANG=C.utf8", false, "LANG=C.utf8"},
		{"LANG=xx_YY.UTF-8 LC_TIME=POSIX", "", false, "LANG=C.UTF-8 LC_TIME=POSIX"},
		{"LANG=xx_YY", "", true, ""},
		{"LANG=$(exit)*", "", false, ""},
		{"", "", true, "LANG=C.UTF-8"},
		{"", "", false, ""},
	} {
		for _, shell := range []string{"/bin/sh", "/bin/bash"} {
			var w programOptions
			for setting := range strings.FieldsSeq(c.client) {
				name, value, _ := strings.Cut(setting, "=")
				w.setVariable(name, value)
			}
			if c.terminal {
				w.size = new([2]uint)
			}
			if got := runProgram(t, w, protocol.SessionLogin{Shell: shell}, `echo $(env | grep -E '^(LANG|LC_)' | sort)`, strings.Fields(c.image)...); got != c.want {
				t.Errorf("%s, %+v: %q", shell, c, got)
			}
		}
	}
}

func TestModesThatDifferGoToStty(t *testing.T) {
	const modes = "\x01\x00\x00\x00\x03" + "\x03\x00\x00\x00\x08" + "\x0a\x00\x00\x00\xff" + "\x80\x00\x00\x96\x00" +
		"\x2a\x00\x00\x00\x01" + "\x35\x00\x00\x00\x00" + "\x00" + "\x26\x00\x00\x00\x00"
	if got := strings.Join(parseModes([]byte(modes)), " "); got != "erase ^H susp undef iutf8 -echo" {
		t.Error(got)
	}
}

// The prelude splits these words again, and stty must take none for an option or a file.
func FuzzParseModes(f *testing.F) {
	for _, modes := range []string{"\x01\x00\x00\x00\x20\x02\x00\x00\x00\x1c\x03\x00\x00\x00\x00", "\x35\xff\xff\xff\xff\x04\x00\x00\x00\x7f\x01"} {
		f.Add([]byte(modes))
	}
	word := regexp.MustCompile(`^(-?[a-z][a-z8]+|\^[?-_])$`)
	f.Fuzz(func(t *testing.T, modes []byte) {
		for _, arg := range parseModes(modes) {
			if !word.MatchString(arg) {
				t.Errorf("%q", arg)
			}
		}
	})
}
