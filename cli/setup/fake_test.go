package setup

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/protocol"
)

// site is a set of fake hosts. Each speaks the protocol of host.sh over pipes, and keeps in memory what
// the steps would do to a machine. It must be used in virtual time. test/systemd runs host.sh itself.
type site struct {
	doctorSays string // the output of the step doctor
	caller     caller
	clients    []string // the kinds of clients that setup has at hand

	t       *testing.T
	hosts   []*fakeHost
	serving sync.WaitGroup

	mu       sync.Mutex // guards the rest, and the hosts
	founded  int        // clusters
	entered  int        // hosts
	members  []*fakeHost
	admins   []string        // as "ACCOUNT on HOST"
	tokens   map[string]bool // unused ones
	log      []string        // the steps of the last run, as "HOST STEP"
	mishap   mishap
	mishapAt string // the step at which it happens, once
	cancel   func() // interrupts the run
}

// mishap is what goes wrong at a step.
type mishap string

const (
	interrupted mishap = "interrupted" // the user presses Ctrl-C, and the host finishes the step
	cutOff      mishap = "cut off"     // the connection ends, and the host finishes the step
	fails       mishap = "fails"       // the step does nothing
	hangs       mishap = "hangs"       // the same, and it does not answer
)

type fakeHost struct {
	name        string
	password    string // for sudo, if it asks
	off         bool
	firewalled  bool
	broken      bool // a new agent does not come up
	containers  bool
	more        []string  // facts that overrule the usual ones
	lockedUntil time.Time // its package manager is in use
	unseenUntil time.Time // its agent answers, but is listed as down

	staged, installed, running string // versions; running is empty without an agent
	clients, clientKind        string // their version, and how they came
	id, certificate            string
	config                     string
	variables                  []string
	enabled, parted, paused    bool
	warnings                   []string
	moving                     int
	handedBack                 bool
	knocked                    string
}

func newSite(t *testing.T, names ...string) *site {
	s := &site{t: t, tokens: map[string]bool{}}
	for _, name := range names {
		s.hosts = append(s.hosts, &fakeHost{name: name})
	}
	return s
}

func (s *site) host(name string) *fakeHost {
	return s.hosts[slices.IndexFunc(s.hosts, func(h *fakeHost) bool { return h.name == name })]
}

const infoJSON = `{"master":{"host":"a"}}`

// setup runs setup for all hosts, and returns what it has printed.
func (s *site) setup(o Options) (string, error) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	s.cancel, s.log = cancel, nil
	var out strings.Builder
	o.File, o.Text, o.Tables, o.Progress = "info.json", []byte(infoJSON), &out, &out
	for _, h := range s.hosts {
		o.Hosts = append(o.Hosts, Host{Host: h.name})
	}
	if o.Confirm == nil {
		o.Confirm = func(context.Context, bool) (bool, error) { return true, nil }
	}
	r, err := newRun(o, s.login)
	if err != nil {
		s.t.Fatal(err)
	}
	r.findCaller = func() caller { return s.caller }
	r.release = &release{version: o.Version, arch: "amd64", sum: "sum of " + o.Version, units: "the units", archives: map[string]func() ([]byte, error){
		"amd64." + bareProgram: func() ([]byte, error) { return []byte(o.Version), nil },
	}}
	r.release.clients.archives = map[string]func() ([]byte, error){}
	for _, kind := range s.clients {
		r.release.clients.archives[kind] = func() ([]byte, error) { return []byte("clients " + o.Version), nil }
	}
	err = r.perform(ctx)
	s.serving.Wait()
	return out.String(), err
}

// stdin is the writing end of a pipe that, like the kernel's, does not wait for a reader of nothing.
type stdin struct{ *io.PipeWriter }

func (w stdin) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	return w.PipeWriter.Write(p)
}

// login stands in for ssh.
func (s *site) login(to Host, _ bool) (*session, error) {
	h := s.host(to.Host)
	requests, in := io.Pipe()
	out, answers := io.Pipe()
	opened := &session{in: stdin{in}, pipe: out, out: bufio.NewReader(out), wait: func() {}}
	if h.off {
		opened.complaints = lastBytes("No route to host")
	}
	s.serving.Go(func() {
		defer requests.Close()
		defer answers.Close()
		if !h.off {
			s.serve(h, bufio.NewReader(requests), answers)
		}
	})
	return opened, nil
}

func (s *site) serve(h *fakeHost, in *bufio.Reader, out io.Writer) {
	for typed := "\n"; typed != h.password+"\n"; {
		io.WriteString(out, passwordMark)
		var err error
		if typed, err = in.ReadString('\n'); err != nil {
			return
		}
	}
	io.WriteString(out, readyMark)
	defer s.locked(func() { h.paused = false }) // the trap of host.sh
	ended := false
	word := func() string {
		text, err := in.ReadString(0)
		ended = ended || err != nil
		return strings.TrimSuffix(text, "\x00")
	}
	for script := word(); ; {
		count, _ := strconv.Atoi(word())
		words := make([]string, count)
		for i := range words {
			words[i] = word()
		}
		if ended {
			return
		}
		if !strings.Contains(script, "\nstep_"+words[0]+"() {") {
			s.t.Errorf("host.sh has no step %q", words[0])
		}
		if words[0] == "receive" {
			size, _ := strconv.Atoi(words[1])
			data := make([]byte, size)
			io.ReadFull(in, data) // a part is no version
			words[1] = string(data)
		}
		if words[0] == "ddocker" {
			words = words[1:]
		}
		said, code := "", 0
		switch happens := s.begin(h, words[0]); happens {
		case hangs:
			io.Copy(io.Discard, in)
			return
		case fails:
			said, code = "No space left on device", 1
		default:
			if words[0] == "listen" {
				time.Sleep(time.Second)
			}
			var err error
			if s.locked(func() { said, err = s.step(h, words[0], words[1:]) }); err != nil {
				said, code = "Error: "+err.Error(), 1
			}
			if happens == interrupted {
				s.cancel()
			}
			if happens == interrupted || happens == cutOff {
				return
			}
		}
		fmt.Fprintf(out, "%s%s%d\n", said, doneMark, code)
	}
}

func (s *site) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// begin logs a step, and returns what goes wrong at it.
func (s *site) begin(h *fakeHost, step string) mishap {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = append(s.log, h.name+" "+step)
	if s.mishapAt != h.name+" "+step {
		return ""
	}
	s.mishapAt = ""
	return s.mishap
}

func (s *site) step(h *fakeHost, step string, args []string) (said string, err error) {
	if h.running == "" && slices.Contains([]string{"admin", "nodes", "token", "leave", "forget"}, step) {
		return "", errors.New("the agent does not answer")
	}
	switch step {
	case "look":
		return s.facts(h), nil
	case "receive":
		h.staged = args[0]
	case "install":
		if time.Now().Before(h.lockedUntil) {
			return lockedMark + "dpkg frontend lock was locked by another process with pid 7", nil
		}
		if version, ok := strings.CutPrefix(h.staged, "clients "); ok {
			h.clients, h.clientKind = version, args[0]
		} else {
			h.installed = h.staged
		}
		h.staged = ""
	case "doctor":
		return s.doctorSays, nil
	case "source":
		return h.name, nil
	case "dial":
		if to := s.host(args[0]); to.firewalled || to.running == "" {
			return "", errors.New("Connection refused")
		}
	case "knock":
		if to := s.host(args[0]); !to.firewalled {
			to.knocked = args[2]
		}
	case "listen":
		if h.knocked != args[1] {
			return "TCP and UDP", nil
		}
	case "token":
		token := "ddt1-" + rand.Text()
		s.tokens[token] = true
		return "Run on the new host:\n  ddocker agent --token " + token + "\n", nil
	case "nodes":
		return s.nodes(), nil
	case "enter":
		return "", s.enter(h, args[0], args[1], args[2:])
	case "start":
		if h.enabled = true; h.running == "" || args[0] == "restart" {
			h.running = h.installed
		}
	case "admin":
		s.admins = append(s.admins, args[0]+" on "+h.name)
	case "streams":
	case "pause", "pause_level", "resume":
		h.paused = step != "resume"
	case "restart":
		if h.running = h.installed; h.broken {
			h.running = ""
		}
	case "leave":
		if h.containers && args[0] != "--force=true" {
			return "", errors.New("it still has containers")
		}
		s.members = slices.DeleteFunc(s.members, func(m *fakeHost) bool { return m == h })
		h.id, h.certificate, h.running, h.enabled, h.parted = "", "", "", false, true
	case "preview":
		text, err := json.Marshal(protocol.Departure{Warnings: h.warnings, Moving: h.moving})
		return string(text), err
	case "stop":
		h.running, h.enabled = "", false
	case "dismantle":
		h.handedBack = h.running == ""
	case "uninstall":
		if slices.ContainsFunc(s.hosts, func(o *fakeHost) bool { return !o.off && !o.handedBack }) {
			s.t.Errorf("%s loses its program before all containers are handed back", h.name)
		}
		h.installed = ""
	case "forget":
		s.members = slices.DeleteFunc(s.members, func(m *fakeHost) bool { return m.id == args[2] })
	default:
		s.t.Errorf("the fake host has no step %q", step)
	}
	return "", nil
}

// enter starts an agent for the first time. Like a real one, it founds a cluster unless it is to join one.
func (s *site) enter(h *fakeHost, config, token string, variables []string) error {
	joins := slices.ContainsFunc(variables, func(v string) bool { return strings.HasPrefix(v, "DDOCKER_JOIN=") })
	switch {
	case h.installed == "" || h.id != "":
		s.t.Errorf("%s enters with the program %q and the ID %q", h.name, h.installed, h.id)
	case !joins:
		s.founded++
	case !s.tokens[token]:
		return errors.New("the token is not valid")
	}
	delete(s.tokens, token)
	text, err := base64.StdEncoding.DecodeString(config)
	if err != nil {
		return err
	}
	s.entered++
	h.id, h.config, h.variables, h.running, h.enabled = fmt.Sprint("id", s.entered), string(text), variables, h.installed, true
	s.members = append(s.members, h)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert := &x509.Certificate{SerialNumber: big.NewInt(1), URIs: []*url.URL{{Scheme: "ddocker", Host: "cluster", Path: "/node/" + h.id}}}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	h.certificate = base64.StdEncoding.EncodeToString(der)
	return err
}

func (s *site) facts(h *fakeHost) string {
	facts := []string{
		"system=Debian 12", "arch=x86_64", "glibc=2.36", "systemd=yes", "docker=20.10.24", "firewall=ufw", "port=" + defaultPort,
		"program=/usr/local/bin/ddocker", "mark=" + h.name, "name=" + h.name, "address=" + h.name, "certificate=" + h.certificate,
	}
	add := func(has bool, more ...string) {
		if has {
			facts = append(facts, more...)
		}
	}
	add(h.enabled, "enabled=yes")
	add(h.clients != "", "clients-version="+h.clients)
	add(h.clientKind == "deb", "clients-package=deb")
	add(h.parted, "parted={}")
	add(h.installed != "", "version="+h.installed, "installed=sum of "+h.installed, "hands-back=yes")
	add(h.running != "", "listening=yes", "running=sum of "+h.running, "nodes="+s.nodes())
	add(h.running != "", "held=yes", "socket=yes", "units=the units")
	return strings.Join(append(facts, h.more...), "\n")
}

func (s *site) nodes() string {
	// The fake release v0 has an earlier level.
	level := protocol.Level
	if slices.ContainsFunc(s.members, func(m *fakeHost) bool { return m.running == "v0" && !m.off }) {
		level--
	}

	var lines []string
	for _, m := range s.members {
		n := node{ClusterLevel: level, ID: m.id, Name: m.name, Address: m.name + ":" + defaultPort, State: "alive", Role: "voter", Version: m.running}
		if m.off || m.running == "" || time.Now().Before(m.unseenUntil) {
			n.State = "down"
		}
		line, _ := json.Marshal(n) // only strings and a number
		lines = append(lines, string(line))
	}
	return strings.Join(lines, " ")
}
