package access

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"ddocker/cli/platform"
	"ddocker/protocol"
)

// Mapping is one argument of "ddocker forward".
type Mapping struct {
	Local, Port int
	Fixed       bool // the user has named Local; otherwise any port may stand in for it
}

// ParseMapping reads "[LOCAL:]PORT".
func ParseMapping(text string) (Mapping, error) {
	here, there, fixed := strings.Cut(text, ":")
	if !fixed {
		there = here
	}
	local, err := strconv.ParseUint(here, 10, 16)
	port, fault := strconv.ParseUint(there, 10, 16)
	if err != nil || fault != nil || port == 0 {
		return Mapping{}, fmt.Errorf("%q is not a port: write PORT or LOCAL:PORT, with numbers up to 65535, such as 8888 or 15432:5432", text)
	}
	return Mapping{int(local), int(port), fixed}, nil
}

// isForJupyter reports whether the port is one of the six by which a notebook's kernel talks with Jupyter.
func isForJupyter(p protocol.ListeningPort) bool {
	return strings.HasPrefix(p.Program, "ipykernel") && !p.Cell
}

// forwarded is a port of this machine that leads into the container.
type forwarded struct {
	Mapping        // with the local port that it got
	close   func() // ends its listeners, but not their connections
	shown   string // the address that was printed
	alive   int    // the number of the last list in which the container's port was
}

const (
	// retryEvery is the pause between two looks for a container that is away.
	retryEvery = 500 * time.Millisecond
	// repeatAfter is how long the same complaint is not repeated: browsers try often.
	repeatAfter = time.Minute
	// maxFound is how many ports are forwarded at once that the user has not named.
	maxFound = 64
	// firstRandomPort is the lowest port that Linux gives to a program that asks for any.
	firstRandomPort = 32768
)

// forwarder is one run of Forward.
type forwarder struct {
	Cluster
	name      string
	out, news io.Writer
	find      bool // forward whatever listens
	open      []*forwarded
	known     map[int]protocol.ListeningPort // what last listened on each of these
	lists     int                            // how many lists of ports have come
	serving   sync.WaitGroup

	mu   sync.Mutex // guards news and said
	said map[string]time.Time
}

// Forward makes ports of a container answer on this machine's localhost, until ctx ends or the user
// loses the right. Without mappings it forwards all that listen, now or later. Addresses go to out,
// sentences to news.
func Forward(ctx context.Context, c Cluster, name string, mappings []Mapping, out, news io.Writer) error {
	f := &forwarder{
		Cluster: c.withOwnerOf(ctx, name), name: name, out: out, news: news, find: len(mappings) == 0,
		known: map[int]protocol.ListeningPort{}, said: map[string]time.Time{},
	}
	ctx, cancel := context.WithCancel(ctx)
	defer f.serving.Wait()
	defer cancel()
	ports, err := f.way(ctx, name, protocol.PathPorts, nil)
	if err != nil {
		return err
	}
	for _, m := range mappings {
		if err := f.listen(ctx, m); err != nil {
			ports.Close()
			return err
		}
	}
	for {
		f.follow(ctx, ports)
		if ports, err = f.await(ctx); err != nil {
			return err
		}
		f.mu.Lock()
		clear(f.said)
		f.mu.Unlock()
		f.say("%s is back, on the same local ports.", name)
	}
}

// follow reports what listens, until the container or the connection ends.
func (f *forwarder) follow(ctx context.Context, stream Stream) {
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	for lists := json.NewDecoder(stream); ; {
		var ports []protocol.ListeningPort
		if lists.Decode(&ports) != nil {
			return
		}
		f.lists++
		for _, m := range f.open {
			if slices.ContainsFunc(ports, func(p protocol.ListeningPort) bool { return p.Port == m.Port }) {
				m.alive = f.lists
			}
		}
		for _, p := range ports {
			f.found(ctx, p)
		}
		if len(f.open) == 0 {
			f.say("Nothing listens in %s yet. Ports are forwarded as they appear; press Ctrl-C to stop.", f.name)
		}
		for _, m := range f.open {
			p, seen := f.known[m.Port]
			if at := formatAddress(p, m.Local); at != m.shown {
				if !seen {
					f.say("No program of %s listens on %d yet.", f.name, m.Port)
				}
				m.shown = at
				fmt.Fprintln(f.out, at)
			}
		}
	}
}

// found takes note of a port.
func (f *forwarder) found(ctx context.Context, p protocol.ListeningPort) {
	open := slices.ContainsFunc(f.open, func(m *forwarded) bool { return m.Port == p.Port })
	switch {
	case open:
	case !f.find || isForJupyter(p):
		return
	case len(f.open) >= maxFound && !f.makeRoom(p.Port):
		f.say("Only %d ports of %s are forwarded: name others with \"ddocker forward %[2]s PORT\".", maxFound, f.name)
		return
	}
	if before := f.known[p.Port]; before.Program != p.Program {
		f.say("%s listens on %d (%s).", f.name, p.Port, p.Program)
	} else if p.Page == "" {
		p = before // Jupyter has no page while it starts and stops
	}
	f.known[p.Port] = p
	if !open {
		if err := f.listen(ctx, Mapping{Local: p.Port, Port: p.Port}); err != nil {
			f.say("%s", err)
		}
	}
}

// makeRoom closes a local port for the sake of a new one, and reports whether it has found one. It takes the port
// that has been dead for longest: until then, a server that restarts keeps its address. If all are alive, a random
// port gives way to one that somebody has chosen.
func (f *forwarder) makeRoom(port int) bool {
	least := slices.MinFunc(f.open, func(a, b *forwarded) int { return cmp.Or(a.alive-b.alive, b.Port-a.Port) })
	if least.alive == f.lists && (least.Port < firstRandomPort || port >= firstRandomPort) {
		return false
	}
	least.close()
	delete(f.known, least.Port)
	f.open = slices.DeleteFunc(f.open, func(m *forwarded) bool { return m == least })
	return true
}

// notWeb matches well-known servers that a browser cannot use.
var notWeb = regexp.MustCompile(`^(postgres|mysqld|mariadbd|mongod|redis-server|valkey-server|memcached|sshd)$`)

// formatAddress returns what the user clicks or copies.
func formatAddress(p protocol.ListeningPort, local int) string {
	at := fmt.Sprint("127.0.0.1:", local)
	switch {
	case notWeb.MatchString(p.Program):
		return at
	case p.TLS:
		return "https://" + at + p.Page
	}
	return "http://" + at + "/" + strings.TrimPrefix(p.Page, "/")
}

// await returns the stream of ports as soon as a container of this name runs again, on any host.
func (f *forwarder) await(ctx context.Context) (Stream, error) {
	for last := ""; ; {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(retryEvery):
		}
		ports, err := f.reopen(ctx)
		if err == nil || ctx.Err() != nil || f.Lasting(err) {
			return ports, err
		}
		if why := f.Describe(err); why != last {
			last = why
			f.say("Waiting for %s: %s", f.name, why)
		}
	}
}

// reopen inspects the container first, so that a long wait does not fill the audit log.
func (f *forwarder) reopen(ctx context.Context) (Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	is, err := f.Docker.ContainerInspect(ctx, f.name)
	if err != nil {
		return nil, err
	}
	if is.State != nil && is.State.Restarting {
		return nil, errors.New("it is being moved or started again")
	}
	if is.State == nil || is.State.Status != "running" {
		return nil, errors.New(`it is not running: see "ddocker ps -a"`)
	}
	return f.way(ctx, f.name, protocol.PathPorts, nil)
}

// listen opens the local port of a mapping, and serves it until ctx ends.
func (f *forwarder) listen(ctx context.Context, m Mapping) error {
	listeners, err := listenLocal(m.Local)
	if err != nil && !m.Fixed {
		f.say("Port %d is not available on this machine, so another local port is used.", m.Local)
		listeners, err = listenLocal(0)
	}
	if err != nil {
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			err = errno
		}
		return fmt.Errorf("cannot use port %d of this machine (%w): \"ddocker forward %s 0:%d\" uses a free port", m.Local, err, f.name, m.Port)
	}
	m.Local = listeners[0].Addr().(*net.TCPAddr).Port
	closeAll := func() {
		for _, l := range listeners {
			l.Close()
		}
	}
	stop := context.AfterFunc(ctx, closeAll)
	f.open = append(f.open, &forwarded{Mapping: m, alive: f.lists, close: func() { stop(); closeAll() }})
	for _, l := range listeners {
		f.serving.Go(func() { f.serve(ctx, l, m.Port) })
	}
	return nil
}

// listenLocal listens on both addresses that "localhost" may mean, if this machine has IPv6.
func listenLocal(port int) ([]*net.TCPListener, error) {
	if port != 0 && platform.This.IsForeign() { // these would let the port be taken from a server on all addresses
		if other, err := net.DialTimeout("tcp", fmt.Sprint("127.0.0.1:", port), time.Second); err == nil {
			other.Close()
			return nil, platform.ErrInUse
		}
	}
	four, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return nil, err
	}
	six, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv6loopback, Port: four.Addr().(*net.TCPAddr).Port})
	switch {
	case err == nil:
		return []*net.TCPListener{four, six}, nil
	case port != 0 && errors.Is(err, platform.ErrInUse):
		four.Close()
		return nil, err
	}
	return []*net.TCPListener{four}, nil
}

// serve sends one request for each connection, so each finds the container where it is by then.
func (f *forwarder) serve(ctx context.Context, l *net.TCPListener, port int) {
	for {
		near, err := l.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			f.say("Cannot take a connection: %s", err)
			time.Sleep(retryEvery)
			continue
		}
		if uid, is := stranger(near); is {
			f.say("A connection of this machine's user %d was refused: the ports are only for you.", uid)
			near.Close()
			continue
		}
		f.serving.Go(func() {
			far, err := f.way(ctx, f.name, protocol.PathDial, url.Values{"port": {strconv.Itoa(port)}})
			if err == nil {
				join(ctx, near, far, make(chan struct{}))
				return
			}
			if ctx.Err() == nil {
				f.say("A connection to port %d failed: %s", port, f.Describe(err))
			}
			near.SetLinger(0) // an error for the client, not an empty answer
			near.Close()
		})
	}
}

// unprintable matches what could control the terminal: programs choose their own names.
var unprintable = regexp.MustCompile(`\pC`)

// say writes a sentence, unless it has just done so.
func (f *forwarder) say(format string, args ...any) {
	sentence := unprintable.ReplaceAllString(fmt.Sprintf(format, args...), "?")
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.said, func(_ string, at time.Time) bool { return time.Since(at) > repeatAfter })
	if _, said := f.said[sentence]; !said {
		f.said[sentence] = time.Now()
		fmt.Fprintln(f.news, sentence)
	}
}
