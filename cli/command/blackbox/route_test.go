package blackbox

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/protocol"
)

// admitsSSH is called by the imitation of ssh. In the directory SSH_NOTES, it adds its arguments to the file "calls".
// While there is a file "down", only spares answer.
func admitsSSH(args []string) bool {
	dir, line := os.Getenv("SSH_NOTES"), strings.Join(args, " ")
	if dir == "" {
		return true
	}
	calls, _ := os.ReadFile(dir + "/calls")
	os.WriteFile(dir+"/calls", append(calls, line+"\n"...), 0o600)
	_, err := os.Stat(dir + "/down")
	return err != nil || strings.Contains(line, "HostName=")
}

// site is a cluster that grants logins at its socket, and a laptop.
type site struct {
	*clitest.Agent
	t           *testing.T
	home, notes string
	hash        atomic.Value // of the last login
	expires     atomic.Value
	walled      atomic.Bool // the agent's port answers only once ssh has run
	stop        func()      // closes that port
}

func newSite(t *testing.T) *site {
	imitateSSH(t)
	s := &site{Agent: clitest.NewAgent(t), t: t, home: t.TempDir(), notes: t.TempDir()}
	t.Setenv("SSH_NOTES", s.notes)
	s.expires.Store(time.Now().Add(time.Hour))
	a := clitest.NewAuthority(t)
	cert, key := a.Sign(&x509.Certificate{URIs: []*url.URL{{Scheme: "ddocker", Host: "c", Path: "/node/n1"}}})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if command.HashKey(r.TLS.PeerCertificates[0].RawSubjectPublicKeyInfo) != s.hash.Load() {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		s.ServeHTTP(w, r)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, Certificates: []tls.Certificate{{Certificate: [][]byte{cert.Raw}, PrivateKey: key}},
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			if s.walled.Load() && !strings.Contains(s.calls(), command.TunnelCommand) {
				return nil, os.ErrPermission
			}
			return nil, nil
		}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	s.stop = server.Close
	t.Cleanup(s.stop)
	closed := httptest.NewServer(nil)
	closed.Close()
	s.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"h1"}]`)
	s.HandleFunc("POST "+protocol.PathLogin, func(w http.ResponseWriter, r *http.Request) {
		s.hash.Store(r.FormValue("hash"))
		json.NewEncoder(w).Encode(protocol.Login{
			User: "alice", Expires: s.expires.Load().(time.Time), CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Cert.Raw})),
			Addresses: []string{closed.Listener.Addr().String(), server.Listener.Addr().String()},
			Spares:    []protocol.SSHHost{{Name: "odd", Address: "$(id)"}, {Name: "gpu2", Address: "10.0.0.2"}},
		})
	})
	return s
}

func (s *site) calls() string {
	text, _ := os.ReadFile(s.notes + "/calls")
	return string(text)
}

// want runs a command on the laptop, which must print the words and start ssh so many times.
func (s *site) want(code, sshs int, words string, args ...string) {
	s.t.Helper()
	os.Remove(s.notes + "/calls")
	got := clitest.Execute(s.t, clitest.Unread{T: s.t}, map[string]string{"HOME": s.home}, args...)
	if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, words) || strings.Count(s.calls(), "\n") != sshs {
		s.t.Fatalf("%q: exit code %d, want %d and %q:\n%s%s\nwant %d of ssh:\n%s", args, got.Code, code, words, got.Stdout, got.Stderr, sshs, s.calls())
	}
}

// wantOneSearch makes several first connections at once. A second search would find the wall open, and go direct.
func (s *site) wantOneSearch() {
	os.Remove(s.notes + "/calls")
	a := command.NewApp(command.Env{Getenv: url.Values{"HOME": {s.home}}.Get})
	defer a.Close()
	var dialing sync.WaitGroup
	for range 4 {
		dialing.Go(func() {
			conn, err := a.Transport().DialContext(s.t.Context(), "tcp", "")
			if err != nil {
				s.t.Error(err)
				return
			}
			if strings.HasPrefix(conn.LocalAddr().String(), "127.0.0.1:") {
				s.t.Error("a connection went direct")
			}
			conn.Close()
		})
	}
	if dialing.Wait(); s.t.Failed() {
		s.t.Fatal("the connections have not all taken the route of the first")
	}
}

func TestALoginThroughSSHNeedsSSHOnce(t *testing.T) {
	s := newSite(t)
	at := "ssh://alice@gpu1:2222" + s.Socket
	s.want(0, 1, "docker now uses the cluster at tcp://", "login", at)
	if !strings.Contains(s.calls(), "-l alice -p 2222 -- gpu1 ddocker -H") {
		t.Errorf("ssh got %s", s.calls())
	}
	if _, err := os.Stat(filepath.Join(s.home, ".ssh/ddocker/config")); err != nil {
		t.Error(err)
	}
	first := s.hash.Load().(string)
	s.Answers("GET "+protocol.PathUserKeys, http.StatusOK, `[{"ID":"`+first[:12]+`","User":"alice","Host":"gpu1","Machine":"mac"},{"ID":"f","User":"alice"}]`)
	s.want(0, 0, "mac (this one)\n(a file)\n", "user", "keys", "--format", "{{.Machine}}")
	s.want(1, 0, "Could not resolve hostname gpu9", "login", "ssh://gpu9")
	s.want(1, 0, "shell would read", "login", "ssh://gpu1/a;b")
	s.want(1, 1, "the agent is older", "login", "ssh://gpu1"+oldAgent(t).Socket)
	s.want(0, 0, "h1\n", "nodes", "-q")

	s.expires.Store(time.Now().Add(-time.Minute))
	s.want(1, 1, "your login has expired", "login", at)
	if asked := s.Changes(); len(asked) != 2 || !strings.HasSuffix(asked[1], "&replaces="+first) {
		t.Errorf("it did %q", asked)
	}
	s.want(1, 0, `Error: your login has expired: run "ddocker login `+at+`"`, "nodes")
	s.want(0, 0, "", "context", "uninstall")
	if left, _ := os.ReadDir(filepath.Join(s.home, ".ddocker")); len(left) > 0 {
		t.Errorf("files were left behind: %v", left)
	}
}

func TestALogoutNamesTheKeyThatStays(t *testing.T) {
	s := newSite(t)
	at := "ssh://gpu1" + s.Socket
	s.want(0, 1, "", "login", at)
	s.want(0, 0, "ddocker user keys revoke "+s.hash.Load().(string)[:12]+"\n", "context", "uninstall")
}

func oldAgent(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Level = ""
	return g
}

func TestBehindAJumpHostEachCommandHasOneSSH(t *testing.T) {
	s := newSite(t)
	s.walled.Store(true)
	s.Answers("DELETE "+protocol.PathUserKeys+"/{id}", http.StatusNoContent, "")
	s.want(0, 2, "docker now uses the cluster at ssh://gpu1/", "login", "ssh://gpu1"+s.Socket)
	s.want(0, 1, "a\nb\n", "user", "keys", "revoke", "a", "b")
	s.wantOneSearch()
	if err := os.WriteFile(s.notes+"/down", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.want(0, 2, "h1\n", "nodes", "-q")
	s.want(0, 1, "h1\n", "nodes", "-q")
	if !strings.Contains(s.calls(), "HostName=10.0.0.2 -o HostKeyAlias=ddocker-gpu2") {
		t.Errorf("ssh got %s", s.calls())
	}
	s.stop()
	s.want(1, 2, `"sudo systemctl start ddocker"; cannot reach gpu1`, "rm", "a") // not docker's advice about its daemon
}

func TestNoticesNeedNoSecondLogin(t *testing.T) {
	s := newSite(t)
	g := clitest.NewAgentWithNotice(t)
	g.HandleFunc("GET "+protocol.PathSettings, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") })
	environment := map[string]string{"DDOCKER_HOST": "ssh://gpu1" + g.Socket}
	_, open := clitest.TypeCommand(t, environment, nil, "nodes", "-q")
	_, closed := clitest.TypeCommand(t, environment, nil, "config", "show")
	if calls := s.calls(); !strings.Contains(open, "! job") || closed != "" || strings.Count(calls, "dial-stdio") != 2 {
		t.Errorf("%q, then %q, with:\n%s", open, closed, calls)
	}
}
