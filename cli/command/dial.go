package command

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"ddocker/cli/platform"
)

// dialTimeout bounds the connection to one agent, including the TLS handshake.
const dialTimeout = 5 * time.Second

// dialer connects to the first of several agents that is up. A command dials more than once, so the
// result of one attempt is remembered for the next ones.
type dialer struct {
	hosts func() ([]Endpoint, error)
	tls   func() (*tls.Config, error) // called for tcp endpoints only

	mu    sync.Mutex        // guards the fields below
	up    Endpoint          // the endpoint that answered last; empty: none did
	down  *unreachableError // why no endpoint answered
	since time.Time         // time of the last attempt
}

// dial is a DialContext function for http.Transport. It ignores the address: the endpoints come
// from d.hosts. An error of the connection is an *unreachableError.
func (d *dialer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	endpoints, err := d.hosts()
	if err != nil {
		return nil, err
	}
	up, down := d.remembered()
	if down != nil {
		return nil, down
	}
	if at := slices.Index(endpoints, up); at > 0 {
		endpoints = append([]Endpoint{up}, slices.Delete(endpoints, at, at+1)...)
	}
	unreachable := &unreachableError{}
	for _, e := range endpoints {
		conn, err := d.dialOne(ctx, e)
		if err == nil {
			d.remember(e, nil)
			return conn, nil
		}
		unreachable.add(e, err)
	}
	if ctx.Err() == nil {
		d.remember(Endpoint{}, unreachable)
	}
	return nil, unreachable
}

// remembered returns the result of the last attempt. A failure is forgotten after dialTimeout.
func (d *dialer) remembered() (Endpoint, *unreachableError) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.since) > dialTimeout {
		d.down = nil
	}
	return d.up, d.down
}

func (d *dialer) remember(up Endpoint, down *unreachableError) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.up, d.down, d.since = up, down, time.Now()
}

func (d *dialer) dialOne(ctx context.Context, e Endpoint) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, e.timeout())
	defer cancel()
	switch e.Network {
	case "unix":
		return new(net.Dialer).DialContext(ctx, e.Network, e.address)
	case "ssh":
		return dialSSH(ctx, e)
	}
	config, err := d.tls()
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{Config: config}).DialContext(ctx, e.Network, e.address)
}

// timeout bounds the connection to e.
func (e Endpoint) timeout() time.Duration {
	if e.Network == "ssh" {
		return sshTimeout
	}
	return dialTimeout
}

// unreachableError reports that no agent could be reached, and why. Its text never contains the
// system's own dial errors: docker's client recognizes those and replaces them with its advice
// about the Docker daemon.
type unreachableError struct {
	reasons []string
	causes  []error
}

func (u *unreachableError) add(e Endpoint, err error) {
	u.reasons = append(u.reasons, e.explain(err))
	u.causes = append(u.causes, err)
}

// Error returns the reason for each address.
func (u *unreachableError) Error() string { return strings.Join(u.reasons, "; ") }

// Unwrap returns the causes. Docker's client would replace a lack of permission with its own sentence, too.
func (u *unreachableError) Unwrap() []error {
	return slices.DeleteFunc(slices.Clone(u.causes), isDenial)
}

func isDenial(err error) bool { return errors.Is(err, fs.ErrPermission) }

// IsSocketDenied reports whether err says that the caller may not use an agent's socket.
func IsSocketDenied(err error) bool {
	unreachable, is := errors.AsType[*unreachableError](err)
	return is && slices.ContainsFunc(unreachable.causes, isDenial)
}

// explain returns one sentence on why e could not be reached and what to do about it.
func (e Endpoint) explain(err error) string {
	sentence := fmt.Sprintf("cannot reach the ddocker agent at %v: ", e)
	var certificate *certificateError
	var errno syscall.Errno
	switch {
	case errors.As(err, &certificate):
		return sentence + certificate.Error()
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("no permission to use the ddocker agent at %v: join its group with "+
			`"sudo usermod -aG ddocker $USER" and log in again`, e)
	case errors.Is(err, fs.ErrNotExist): // on a new machine, a start founds a cluster
		return sentence + `is it running? If this machine is not one of the cluster's hosts, log in with "ddocker login ssh://HOST". ` +
			`On a host, start the agent with "sudo systemctl start ddocker". To create a cluster, use "ddocker agent" or "ddocker setup"`
	case errors.Is(err, platform.ErrRefused):
		return sentence + `is it running? Start it` + e.there() + ` with "sudo systemctl start ddocker"`
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return sentence + fmt.Sprintf("no answer within %v", e.timeout())
	case errors.As(err, &errno):
		return sentence + errno.Error()
	}
	return sentence + err.Error()
}

func (e Endpoint) there() string {
	if e.Network == "unix" {
		return ""
	}
	return " there"
}

// IsUnreachable reports whether err says that no agent could be reached.
func IsUnreachable(err error) bool {
	_, is := errors.AsType[*unreachableError](err)
	return is
}
