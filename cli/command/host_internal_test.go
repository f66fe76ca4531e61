package command

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"

	"ddocker/cli/platform"
)

func TestADialHoldsForTheNextOnes(t *testing.T) {
	t.Chdir(t.TempDir()) // the whole path is too long for a socket
	listener, err := net.Listen("unix", "agent.sock")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	asked := 0
	missing := Endpoint{"tcp", "nosuch.invalid:1"} // the dialer asks for a certificate each time it tries this endpoint
	d := &dialer{
		hosts: func() ([]Endpoint, error) { return []Endpoint{missing, {"unix", "agent.sock"}}, nil },
		tls:   func() (*tls.Config, error) { asked++; return nil, errors.New("none") },
	}
	for range 3 {
		conn, err := d.dial(t.Context(), "", "")
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	}
	if asked != 1 {
		t.Errorf("the host that is down was tried %d times", asked)
	}
	d = &dialer{hosts: func() ([]Endpoint, error) { return []Endpoint{missing}, nil }, tls: d.tls}
	for range 3 {
		if _, err := d.dial(t.Context(), "", ""); err == nil || !strings.Contains(err.Error(), "cannot reach the ddocker agent at tcp://nosuch.invalid:1: none") {
			t.Errorf("it says %v", err)
		}
	}
	if asked != 2 {
		t.Errorf("the host that is down was tried %d times", asked-1)
	}
}

func TestAFailedConnectionSaysWhatToDo(t *testing.T) {
	local, remote := Endpoint{"unix", "/s"}, Endpoint{"tcp", "h1:7722"}
	for _, c := range []struct {
		at   Endpoint
		err  error
		want string
	}{
		{local, syscall.EACCES, `no permission to use the ddocker agent at unix:///s: join its group with "sudo usermod -aG ddocker $USER" and log in again`},
		{local, syscall.ECONNREFUSED, `cannot reach the ddocker agent at unix:///s: is it running? Start it with "sudo systemctl start ddocker"`},
		{remote, syscall.ECONNREFUSED, `cannot reach the ddocker agent at tcp://h1:7722: is it running? Start it there with "sudo systemctl start ddocker"`},
		{remote, context.DeadlineExceeded, "cannot reach the ddocker agent at tcp://h1:7722: no answer within 5s"},
		{remote, os.NewSyscallError("connect", syscall.EHOSTUNREACH), "cannot reach the ddocker agent at tcp://h1:7722: no route to host"},
		{remote, &certificateError{syscall.ENOENT}, "cannot reach the ddocker agent at tcp://h1:7722: no such file or directory"},
	} {
		if got := c.at.explain(c.err); got != c.want {
			t.Errorf("%v: %s\nwant: %s", c.err, got, c.want)
		}
	}
}

func TestALaptopsOwnEngineIsNoAgent(t *testing.T) {
	for _, c := range []struct {
		system     platform.System
		host, want string
	}{
		{platform.Windows, "npipe:////./pipe/docker_engine", "unix://" + defaultSocket},
		{platform.MacOS, "unix:///Users/ann/.colima/docker.sock", "unix://" + defaultSocket},
		{platform.MacOS, "tcp://gpu1:7722", "tcp://gpu1:7722"},
		{platform.Linux, "unix:///agent.sock", "unix:///agent.sock"},
	} {
		a := &App{Env: Env{System: c.system, Getenv: url.Values{"DOCKER_HOST": {c.host}}.Get}}
		if got, err := a.Hosts(); err != nil || got[0].String() != c.want {
			t.Errorf("%s with %s: %v (%v)", c.system, c.host, got, err)
		}
	}
}

func TestSSHTakesTheNamesOfADomain(t *testing.T) {
	for text, want := range map[string]string{
		`ssh://LAB\lee@gpu1`: "LAB%5Clee@gpu1", "ssh://LAB%5Clee@gpu1": "LAB%5Clee@gpu1", "ssh://kim@lab.example@gpu1:22": "kim%40lab.example@gpu1:22", "ssh://bob@gpu1/a@b": "bob@gpu1/a@b",
	} {
		if e, err := ParseHost(text); err != nil || e.address != want {
			t.Errorf("%s: %v, %v, want %s", text, e, err, want)
		}
	}
}
