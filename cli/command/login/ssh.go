package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	dockerssh "github.com/docker/cli/cli/connhelper/ssh"
	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"ddocker/cli/apiclient"
	"ddocker/cli/command"
	"ddocker/cli/command/container"
	"ddocker/cli/console"
	"ddocker/cli/platform"
	"ddocker/cli/syntax"
	"ddocker/cli/tunnel"
	"ddocker/protocol"
)

const (
	// maxSpares is how many other hosts ssh tries. Each may take sshConnectTimeout, or ask for a password.
	maxSpares = 2
)

// safeHost matches the names and addresses that ssh may get from the cluster. It may hand them to a shell.
var safeHost = regexp.MustCompile(`^[\w:][\w.:-]*$`)

// unfitForMachine matches what the cluster does not take in the name of a machine.
var unfitForMachine = regexp.MustCompile(`[^\w.-]`)

// NewTunnel returns the hidden command that is the host's end of a login's tunnel.
func NewTunnel(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use: command.TunnelCommand, Short: "Carry a client's connections over standard input and output", Hidden: true, Args: syntax.Arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error {
			return tunnel.Serve(c.Context(), a.Stdin, console.Raw(a.Stdout))
		},
	}
}

// loginThroughSSH makes a key, has a host vouch for it, and sets up docker and ssh. Only the key's hash leaves this
// machine.
func loginThroughSSH(ctx context.Context, a *command.App, address string) error {
	e, err := command.ParseHost(address)
	if err != nil {
		return err
	}
	own := a.OwnDir()
	if !filepath.IsAbs(own) {
		return fmt.Errorf("cannot find ~/.ddocker: set %s to your home directory", a.System.HomeVariable())
	}
	if err := platform.MakePrivateDir(own); err != nil {
		return err
	}
	trial, err := os.MkdirTemp(own, ".login-") // first, because a key that cannot be stored would end the last one in vain
	if err != nil {
		return err
	}
	defer os.RemoveAll(trial)
	key, err := NewUserKey()
	if err != nil {
		return err
	}
	machine, _ := os.Hostname() // it only helps to tell keys apart
	machine = unfitForMachine.ReplaceAllString(machine, "_")
	query := url.Values{"hash": {key.Hash}, "name": {machine[:min(len(machine), 64)]}}
	if last := command.ReadSSHLogin(own); last != nil {
		query.Set("replaces", last.Key)
	}
	granted, err := askForLogin(ctx, a, e, query)
	if err != nil {
		return err
	}
	files, err := makeLoginFiles(e, key, granted)
	if err == nil {
		err = writeFiles(trial, files)
	}
	if err == nil {
		err = keepLogin(a, trial)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "ddocker now uses the cluster as %s, until %s; run the same command to renew the login\n", granted.User, granted.Expires.Local().Format(time.DateOnly))
	a.Host, a.Tried = a.LoggedIn(), own
	if err := installContext(ctx, a); err != nil {
		return err
	}
	a.Host = "" // ssh follows the login
	if err := container.InstallSSH(ctx, a, a.Home()); err != nil {
		a.Warn(fmt.Sprintf("\"ssh NAME.ddocker\" is not set up: %v", err))
	}
	warnOfOverride(a)
	return nil
}

// askForLogin sends the request through ssh to the host's socket, where the kernel tells who sends it.
func askForLogin(ctx context.Context, a *command.App, e command.Endpoint, query url.Values) (granted protocol.Login, err error) {
	host, err := dockerssh.ParseURL(e.String())
	if err != nil {
		return granted, err
	}
	socket := command.SocketOf(host)
	if !console.PlainWord.MatchString(socket) {
		return granted, fmt.Errorf("the host's shell would read the path %q: use only letters, digits and ._@+/:- in it", socket)
	}
	target := tunnel.Target{User: host.User, Host: host.Host, Port: host.Port}
	session, err := tunnel.Start(target, "ddocker -H "+socket+" system dial-stdio", console.Raw(a.Stderr))
	if err != nil {
		return granted, err
	}
	defer session.Close()
	ctx, cancel := context.WithTimeout(ctx, command.AnswerTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { session.Close() })()
	io.WriteString(session, command.PingRequest) // if ssh has ended, SkipTo says how
	var pong *http.Response
	if err = session.SkipTo(command.HTTPMark); err == nil {
		pong, err = command.ReadPong(session)
	}
	if ctx.Err() != nil {
		return granted, fmt.Errorf("no answer from %v: %w", e, ctx.Err())
	} else if err != nil {
		return granted, fmt.Errorf("no agent has answered at %v (%v): after ssh to that host, \"ddocker ps\" must work there", e, err)
	}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return session.Conn(), nil }, DisableKeepAlives: true}
	cluster := &apiclient.Connection{HTTP: &http.Client{Transport: transport}, UserAgent: a.Level.UserAgent}
	err = cluster.Decode(ctx, http.MethodPost, protocol.PathLogin, query, &granted)
	if errdefs.IsNotFound(err) { // the route serves any level, and this connection allows no second request
		err = cmp.Or(apiclient.CompareLevel(e.String(), pong.Header), err)
	}
	return granted, err
}

// makeLoginFiles returns the files of a login by their names.
func makeLoginFiles(e command.Endpoint, key *UserKey, granted protocol.Login) (map[string][]byte, error) {
	if len(granted.Addresses) == 0 {
		return nil, errors.New("the cluster does not know the address of any host yet: try again in a moment")
	}
	cert, secret, err := key.SelfSign(granted.User, granted.Expires)
	if err != nil {
		return nil, err
	}
	login, known := command.SSHLogin{Key: key.Hash, SSH: e.String(), Expires: granted.Expires}, []byte{}
	for _, h := range granted.Spares {
		if len(login.Spares) == maxSpares || !safeHost.MatchString(h.Name) || !safeHost.MatchString(h.Address) {
			continue
		}
		s := command.Spare{Name: h.Name, Address: h.Address}
		login.Spares = append(login.Spares, s)
		for _, text := range h.Keys {
			if public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text)); err == nil {
				known = fmt.Appendf(known, "%s %s", s.Alias(), ssh.MarshalAuthorizedKey(public))
			}
		}
	}
	text, err := json.Marshal(login)
	return map[string][]byte{
		"ca.pem": []byte(granted.CA), "cert.pem": cert, "key.pem": secret, command.SSHLoginFile: text, command.SparesFile: known,
		command.HostsFile: []byte("tcp://" + strings.Join(granted.Addresses, ",tcp://") + "\n"),
	}, err
}
