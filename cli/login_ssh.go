package cli

import (
	"context"
	"crypto/tls"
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

	dockerssh "github.com/docker/cli/cli/connhelper/ssh"
	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"ddocker/cli/platform"
	"ddocker/cli/tunnel"
	"ddocker/protocol"
)

const (
	// sshLoginFile has an [sshLogin], and sparesFile the keys of its spares in the format of ssh's known_hosts.
	sshLoginFile = "login.json"
	sparesFile   = "known_hosts"
	// maxSpares is how many other hosts ssh tries. Each may take sshConnectTimeout, or ask for a password.
	maxSpares = 2
	// answerTimeout is how long a user may take for ssh's questions.
	answerTimeout = 5 * time.Minute
	// tunnelCommand is the hidden command that is the host's end of a tunnel. Clients of other releases run it.
	tunnelCommand = "login-tunnel"
)

// safeHost matches the names and addresses that ssh may get from the cluster. It may hand them to a shell.
var safeHost = regexp.MustCompile(`^[\w:][\w.:-]*$`)

// unfitForMachine matches what the cluster does not take in the name of a machine.
var unfitForMachine = regexp.MustCompile(`[^\w.-]`)

// sshLogin is what a login through ssh stores besides the files of any login.
type sshLogin struct {
	Key     string    `json:"key"` // its hash; an older client's login replaces the key and leaves this file
	SSH     string    `json:"ssh"` // the ssh:// that the user has logged in at
	Expires time.Time `json:"expires"`
	Spares  []spare   `json:"spares,omitempty"`
}

// spare is a host to which ssh can connect while the one of the login is down.
type spare struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// alias returns the name of the host in sparesFile.
func (s spare) alias() string { return "ddocker-" + s.Name }

// readSSHLogin returns the login through ssh whose certificate is in dir, or nil.
func readSSHLogin(dir string) *sshLogin {
	var login sshLogin
	text, err := os.ReadFile(filepath.Join(dir, sshLoginFile))
	if err != nil || json.Unmarshal(text, &login) != nil {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	if err != nil || hashKey(pair.Leaf.RawSubjectPublicKeyInfo) != login.Key {
		return nil
	}
	return &login
}

func newTunnel(a *app) *cobra.Command {
	return &cobra.Command{
		Use: tunnelCommand, Short: "Carry a client's connections over standard input and output", Hidden: true, Args: arguments(0, 0),
		RunE: func(c *cobra.Command, _ []string) error { return tunnel.Serve(c.Context(), a.Stdin, raw(a.Stdout)) },
	}
}

// loginThroughSSH makes a key, has a host vouch for it, and sets up docker and ssh. Only the key's hash leaves this
// machine.
func (a *app) loginThroughSSH(ctx context.Context, address string) error {
	e, err := parseHost(address)
	if err != nil {
		return err
	}
	own := a.ownDir()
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
	key, err := newUserKey()
	if err != nil {
		return err
	}
	machine, _ := os.Hostname() // it only helps to tell keys apart
	machine = unfitForMachine.ReplaceAllString(machine, "_")
	query := url.Values{"hash": {key.hash}, "name": {machine[:min(len(machine), 64)]}}
	if last := readSSHLogin(own); last != nil {
		query.Set("replaces", last.Key)
	}
	granted, err := a.askForLogin(ctx, e, query)
	if err != nil {
		return err
	}
	files, err := makeLoginFiles(e, key, granted)
	if err == nil {
		err = writeFiles(trial, files)
	}
	if err == nil {
		err = a.keepLogin(trial)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "ddocker now uses the cluster as %s, until %s; run the same command to renew the login\n", granted.User, granted.Expires.Local().Format(time.DateOnly))
	a.host, a.tried = a.loggedIn(), own
	if err := a.installContext(ctx); err != nil {
		return err
	}
	a.host = "" // ssh follows the login
	if err := a.installSSH(ctx, a.home()); err != nil {
		a.warn(fmt.Sprintf("\"ssh NAME.ddocker\" is not set up: %v", err))
	}
	a.warnOfOverride()
	return nil
}

// askForLogin sends the request through ssh to the host's socket, where the kernel tells who sends it.
func (a *app) askForLogin(ctx context.Context, e endpoint, query url.Values) (granted protocol.Login, err error) {
	host, err := dockerssh.ParseURL(e.String())
	if err != nil {
		return granted, err
	}
	socket := socketOf(host)
	if !plainWord.MatchString(socket) {
		return granted, fmt.Errorf("the host's shell would read the path %q: use only letters, digits and ._@+/:- in it", socket)
	}
	target := tunnel.Target{User: host.User, Host: host.Host, Port: host.Port}
	session, err := tunnel.Start(target, "ddocker -H "+socket+" system dial-stdio", raw(a.Stderr))
	if err != nil {
		return granted, err
	}
	defer session.Close()
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { session.Close() })()
	io.WriteString(session, pingRequest) // if ssh has ended, SkipTo says how
	if err = session.SkipTo(httpMark); err == nil {
		err = readPong(session)
	}
	if ctx.Err() != nil {
		return granted, fmt.Errorf("no answer from %v: %w", e, ctx.Err())
	} else if err != nil {
		return granted, fmt.Errorf("no agent has answered at %v (%v): after ssh to that host, \"ddocker ps\" must work there", e, err)
	}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return session.Conn(), nil }, DisableKeepAlives: true}
	cluster := &connection{http: &http.Client{Transport: transport}, name: userAgent(a.Version)}
	err = cluster.decode(ctx, http.MethodPost, protocol.PathLogin, query, &granted)
	if refusalKind(err) == protocol.KindNoRoute {
		err = fmt.Errorf("the ddocker at %v is too old for this: ask an administrator to upgrade it, or for a login file (\"ddocker user add\")", e)
	}
	return granted, err
}

// makeLoginFiles returns the files of a login by their names.
func makeLoginFiles(e endpoint, key *userKey, granted protocol.Login) (map[string][]byte, error) {
	if len(granted.Addresses) == 0 {
		return nil, errors.New("the cluster does not know the address of any host yet: try again in a moment")
	}
	cert, secret, err := key.selfSign(granted.User, granted.Expires)
	if err != nil {
		return nil, err
	}
	login, known := sshLogin{Key: key.hash, SSH: e.String(), Expires: granted.Expires}, []byte{}
	for _, h := range granted.Spares {
		if len(login.Spares) == maxSpares || !safeHost.MatchString(h.Name) || !safeHost.MatchString(h.Address) {
			continue
		}
		s := spare{h.Name, h.Address}
		login.Spares = append(login.Spares, s)
		for _, text := range h.Keys {
			if public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text)); err == nil {
				known = fmt.Appendf(known, "%s %s", s.alias(), ssh.MarshalAuthorizedKey(public))
			}
		}
	}
	text, err := json.Marshal(login)
	return map[string][]byte{
		"ca.pem": []byte(granted.CA), "cert.pem": cert, "key.pem": secret, sshLoginFile: text, sparesFile: known,
		hostsFile: []byte("tcp://" + strings.Join(granted.Addresses, ",tcp://") + "\n"),
	}, err
}
