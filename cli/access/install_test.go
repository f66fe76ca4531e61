package access

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/platform"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustInstall(t *testing.T, system platform.System, home string, command ...string) (aliases bool) {
	t.Helper()
	aliases, err := Install(t.Context(), system, home, command)
	must(t, err)
	return aliases
}

// runSSH returns what the real ssh prints with the settings in home.
func runSSH(home string, args ...string) string {
	cmd := exec.Command("ssh", append([]string{"-TF", home + "/.ssh/config"}, args...)...)
	cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}
	out, _ := cmd.CombinedOutput()
	return string(out)
}

func TestInstallChangesNothingForOtherHosts(t *testing.T) {
	for _, before := range []string{
		"",
		"User bob\nPort 2222",
		"Host work\r\n  User bob\r\n",
		"# Include ~/.ssh/ddocker/config\nHost *\n  User bob\n  ProxyJump gate\n  StrictHostKeyChecking yes\n",
		"Match host work\n  ProxyCommand false\n",
		"Host work\n  HostName gate.lab\nHost *\n  User bob\n",
		"Host work\n  HostName gate.lab\nHost *.lab\n  ProxyJump work\n",
		"Host * !work\n  ProxyJump work\nhost=work\r\n  hostname \"GATE\"\r\n",
		"Host work\n  HostName %h.lab\nHost work.lab\n  Port 2\n",
		"Host work\n  HostName gate\nHost gate\n  HostName gate\n  Port 2\n",
		"Match host gate\n  Port 2\nHost work\n  HostName gate\n",
	} {
		home := filepath.Join(t.TempDir(), "Ann Lee")
		file := filepath.Join(home, "dotfile")
		must(t, os.MkdirAll(home+"/.ssh", 0o700))
		must(t, os.WriteFile(file, []byte(before), 0o640))
		must(t, os.Symlink("../dotfile", home+"/.ssh/config"))
		other := runSSH(home, "-G", "work")
		for range 2 {
			mustInstall(t, platform.Linux, home, "false")
		}
		if text, _ := os.ReadFile(file); string(text) != include+before {
			t.Errorf("%q has become %q", before, text)
		}
		if runSSH(home, "-G", "work") != other {
			t.Errorf("%q: the settings of another host have changed", before)
		}
		if ours := runSSH(home, "-G", "nb.ddocker"); !strings.Contains(ours, "user default\n") || !strings.Contains(ours, "proxycommand false") {
			t.Errorf("%q: %s", before, ours)
		}
		for range 2 {
			must(t, Uninstall(home))
		}
		text, _ := os.ReadFile(file)
		left, _ := os.ReadDir(home + "/.ssh")
		if is, _ := os.Stat(file); string(text) != before || is.Mode() != 0o640 || len(left) != 1 {
			t.Errorf("%q: left are %q with the mode %v, and %v", before, text, is.Mode(), left)
		}
	}
}

func TestTheCommandGetsItsWordsAsTheyAre(t *testing.T) {
	home := t.TempDir()
	mustInstall(t, platform.Linux, home, "sh", "-c", "echo $0 $2 >&2", "it's 100%h $HOME")
	if out := runSSH(home, "My_Box.1.ddocker"); !strings.Contains(out, "it's 100%h $HOME My_Box.1.ddocker\n") {
		t.Error(out)
	}
}

func appendConfig(t *testing.T, home, text string) {
	t.Helper()
	must(t, os.MkdirAll(home+"/.ssh", 0o700))
	before, _ := os.ReadFile(home + "/.ssh/config")
	must(t, os.WriteFile(home+"/.ssh/config", append(before, text...), 0o600))
}

func TestAnAliasReachesItsContainer(t *testing.T) {
	for own, want := range map[string]bool{
		"": true,
		"Host work\n HostName gate.lab\nHost *\n Compression yes\n":    true,
		"Host work\n HostName gate.lab\nHost *.lab\n ProxyJump work\n": false,
		"Match final all\n Compression yes\n":                          false, // as on Fedora
	} {
		home := t.TempDir()
		appendConfig(t, home, own)
		if got := mustInstall(t, platform.Linux, home, "sh", "-c", "echo got $* >&2", "sh"); got != want {
			t.Errorf("%q: aliases work by themselves: %v", own, got)
		}
		appendConfig(t, home, "Host box\n HostName nb.ddocker\n User root\n")
		if !want && !strings.Contains(own, "final") {
			appendConfig(t, home, AliasInclude+"\n")
		}
		if all := runSSH(home, "-G", "box"); !strings.Contains(all, "\nproxycommand sh") || !strings.Contains(all, "user root\n") {
			t.Fatalf("%q: %s", own, all) // ssh would ask a name server
		}
		if out := runSSH(home, "box"); !strings.Contains(out, "got --any-case --stdio nb.ddocker\n") {
			t.Errorf("%q: %s", own, out)
		}
	}
}

func TestEverySSHInThePathCanReadTheSettings(t *testing.T) {
	for _, c := range []struct {
		versions     []string
		final, typed bool
	}{
		{[]string{"OpenSSH_10.0p2 Debian-7", "OpenSSH_for_Windows_8.1p1, LibreSSL 3.0.2"}, true, true},
		{[]string{"OpenSSH_9.9p1", "OpenSSH_for_Windows_7.7p1, LibreSSL 2.6.5"}, false, false},
		{[]string{"OpenSSH_7.4p1, OpenSSL 1.0.2k-fips"}, false, false},
		{[]string{"OpenSSH_8.0p1"}, false, false},
		{[]string{"OpenSSH_9.9p1", "Dropbear v2022.83"}, false, true},
		{nil, false, true},
	} {
		home, dirs := t.TempDir(), []string{t.TempDir()}
		for _, version := range c.versions {
			dir := t.TempDir()
			must(t, os.WriteFile(dir+"/ssh", []byte("#!/bin/sh\necho '"+version+"' >&2"), 0o700))
			dirs = append(dirs, dir)
		}
		t.Setenv("PATH", strings.Join(dirs, ":"))
		aliases := mustInstall(t, platform.Linux, home, "false")
		config, err := os.ReadFile(home + "/.ssh/ddocker/config")
		must(t, err)
		if text := string(config); aliases != c.final || strings.Contains(text, "Match final") != c.final || strings.Contains(text, "'%n'") != c.typed {
			t.Errorf("%q: aliases work by themselves: %v\n%s", c.versions, aliases, text)
		}
	}
}

func TestNamesThatAreNoWordGetNoCommand(t *testing.T) {
	home := t.TempDir()
	mustInstall(t, platform.Linux, home, "false")
	for i, name := range []string{"a'b.ddocker", "a b.ddocker"} {
		appendConfig(t, home, fmt.Sprintf("Host box%d\n HostName %q\n", i, name))
		for _, typed := range []string{name, fmt.Sprint("box", i)} {
			if out := runSSH(home, "-G", typed); strings.Contains(out, "proxycommand") {
				t.Errorf("%s: %s", name, out)
			}
		}
	}
}

func TestWindowsGetsACommandForBothKindsOfSSH(t *testing.T) {
	command := []string{`C:\Users\Ann O'Neil\100%\ddocker.exe`, "-H", `ssh://LAB\ann@gpu1`, "ssh"}
	config, _, err := settings{platform.Windows, command, `C:\Users\Ann O'Neil\.ssh\ddocker\known_hosts`, modernSSH, true}.format()
	must(t, err)
	for _, want := range []string{
		`ProxyCommand "C:/Users/Ann O'Neil/100%%/ddocker.exe" -H "ssh://LAB\ann@gpu1" ssh --stdio '%n'`,
		`UserKnownHostsFile "C:/Users/Ann O'Neil/.ssh/ddocker/known_hosts"`,
	} {
		if !strings.Contains(config, want+"\n") {
			t.Errorf("no %s in\n%s", want, config)
		}
	}
	out, err := exec.Command("sh", "-c", "printf '%s|' "+windowsWords(command)).Output() // as Git's ssh does
	if want := `C:/Users/Ann O'Neil/100%/ddocker.exe|-H|ssh://LAB\ann@gpu1|ssh|`; string(out) != want {
		t.Errorf("sh reads %s (%v)", out, err)
	}
	if _, err := Install(t.Context(), platform.Windows, t.TempDir(), []string{`C:\$a\ddocker.exe`}); err == nil {
		t.Error("sh would replace $a")
	}
}

func TestAByteOrderMarkStaysFirst(t *testing.T) {
	home := t.TempDir()
	appendConfig(t, home, byteOrderMark+"Host work\r\n")
	for range 2 {
		mustInstall(t, platform.Windows, home, "false")
	}
	if text, _ := os.ReadFile(home + "/.ssh/config"); string(text) != byteOrderMark+include+"Host work\r\n" {
		t.Errorf("%q", text)
	}
}
