package blackbox

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/platform"
)

// TestMain lets this binary imitate ssh when it is called by that name: it runs the remote command
// in its own process. Only the host gpu1 exists, whose login scripts are noisy.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "ssh" {
		os.Exit(m.Run())
	}
	remote := strings.Fields(os.Args[len(os.Args)-1])
	if host := os.Args[len(os.Args)-2]; host != "gpu1" || remote[0] != "ddocker" {
		fmt.Fprintf(os.Stderr, "ssh: Could not resolve hostname %s\n", host)
		os.Exit(255)
	}
	if !admitsSSH(os.Args[1:]) {
		fmt.Fprintln(os.Stderr, "ssh: connect to host gpu1 port 22: No route to host")
		os.Exit(255)
	}
	fmt.Print("Welcome!\nSSH-2.0-is what we speak, or HTTP/1.1")
	os.Exit(cli.Execute(context.Background(), command.Env{
		Args: remote[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: func(string) string { return "" },
	}))
}

// imitateSSH puts this binary into the PATH as ssh.
func imitateSSH(t *testing.T) {
	dir := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(self, filepath.Join(dir, "ssh")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestAnAgentIsReachedThroughSSH(t *testing.T) {
	imitateSSH(t)
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
	g.Answers("GET /containers/a/top", http.StatusOK, `{"Titles":["PID"],"Processes":[["1"]]}`)
	through := "ssh://alice@gpu1" + g.Socket
	g.Runs(t, "", "-H", through, "nodes", "-q").Wants(t, 0, "h1\n")
	g.Runs(t, "", "-H", "ssh://gpu2,"+through, "top", "a").Wants(t, 0, "PID\n1\n")
	g.Runs(t, "", "-H", "ssh://gpu2", "top", "a").Wants(t, 1, "",
		"Error: cannot reach the ddocker agent at ssh://gpu2: ssh: Could not resolve hostname gpu2\n")
	g.Runs(t, "", "-H", "ssh://gpu1/nosuch", "nodes").Wants(t, 1, "",
		"Error: cannot reach the ddocker agent at ssh://gpu1/nosuch: cannot reach the ddocker agent at unix:///nosuch: is it running?")
}

func TestConnectionsThroughSSHLeaveForwardedPortsAlone(t *testing.T) {
	s := newSite(t)
	s.want(0, 1, "h1\n", "-H", "ssh://gpu1"+s.Socket, "nodes", "-q")
	if !strings.Contains(s.calls(), "-o ClearAllForwardings=yes ") {
		t.Error(s.calls())
	}
}

func TestNoChildInheritsTheStateOfWindowsSSH(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/ssh", []byte("#!/bin/sh\nenv >"+dir+"/env\nexit 255\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for _, args := range []string{"login ssh://gpu1", "-H ssh://gpu1 ps"} {
		t.Setenv("c28fc6f98a2c44abbbd89d6a3037d0d9_POSIX_FD_STATE", "AAAAAAICAwA=")
		os.Remove(dir + "/env")
		clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"HOME": dir}, strings.Fields(args)...)
		if env, err := os.ReadFile(dir + "/env"); err != nil || strings.Contains(string(env), "POSIX_FD_STATE") {
			t.Errorf("%s: ssh has inherited it, or has not run (%v)", args, err)
		}
	}
}

func TestWindowsSSHFindsTheContainersWhereverHOMEIs(t *testing.T) {
	profile := filepath.Join(t.TempDir(), "Ann Lee")
	if err := os.Mkdir(profile, 0o700); err != nil {
		t.Fatal(err)
	}
	for home, warns := range map[string]bool{profile + "/.": false, t.TempDir(): true} {
		var said strings.Builder
		run := func(flag string) {
			getenv := url.Values{"USERPROFILE": {profile}, "HOME": {home}}.Get
			if cli.Execute(t.Context(), command.Env{Args: []string{"ssh", flag}, Stdout: &said, Stderr: &said, Getenv: getenv, System: platform.Windows}) != 0 {
				t.Fatal(&said)
			}
		}
		run("--install")
		run("--install")
		ssh := exec.Command("ssh", "-GTF", profile+"/.ssh/config", "nb.ddocker") // like Windows' ssh, it takes ~ from HOME
		ssh.Env = []string{"HOME=" + home}
		if out, err := ssh.Output(); !strings.Contains(string(out), "\nproxycommand ") || strings.Contains(said.String(), "WARNING: HOME") != warns {
			t.Errorf("HOME=%s: %s%s (%v)", home, &said, out, err)
		}
		run("--uninstall")
		if left, _ := os.ReadFile(profile + "/.ssh/config"); len(left) > 0 {
			t.Errorf("HOME=%s: left is %q", home, left)
		}
	}
}
