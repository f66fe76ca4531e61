package local

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"sync"
	"time"
	"unicode/utf8"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// A user who types in a container or moves files keeps it active. A connection that is only open does not, and
// neither do the messages with which programs keep it so.

const (
	// A stream is a transfer while it carries transferBytes within transferTime.
	transferBytes = 128 << 10
	transferTime  = 10 * time.Second
	// lookupTimeout is how long a stream waits to hear which container its exec session is in.
	lookupTimeout = 2 * time.Second
)

// socketPath matches the route that attaches to a container by a WebSocket.
var socketPath = regexp.MustCompile(`^/containers/([^/]+)/attach/ws$`)

// presence finds a user's work in one stream. Its methods may be called concurrently.
type presence struct {
	local *Local
	exec  string // empty unless the stream is that of an exec session

	mu        sync.Mutex // guards what follows
	container string     // whole ID; for an exec session, empty until it is needed
	piped     bool       // it is an exec session without a terminal
	asked     time.Time  // when the engine was asked for these two
	bytes     int        // that were carried since began
	began     time.Time
}

// presenceIn returns a presence for a stream of the container with this name or ID.
func (l *Local) presenceIn(container string) *presence {
	p := &presence{local: l}
	l.Cfg.Log.View(func(state *ledger.Ledger) {
		if t, _ := state.Resolve(container); t.Placement != nil {
			p.container = t.Placement.Container
		}
	})
	return p
}

// noteInput takes a piece of a program's input.
func (p *presence) noteInput(input []byte) {
	if !isText(input) {
		p.noteBytes(len(input))
		return
	}
	if container, piped := p.find(); !piped || len(bytes.TrimSpace(input)) > 0 {
		p.local.Cfg.Usage.Touch(container)
	}
}

// isText reports whether a piece of input may come from a keyboard. The frames of protocols, such as that of an
// editor's server, have zeros or are no UTF-8.
func isText(input []byte) bool {
	const most = 4 << 10 // a longer piece is judged by its size
	return len(input) > 0 && len(input) <= most && bytes.IndexByte(input, 0) < 0 && utf8.Valid(input)
}

// noteOutput takes the size of a piece of a program's output. What a terminal shows or a container logs is no
// transfer: it goes on without its user.
func (p *presence) noteOutput(n int) {
	if p.exec != "" && p.isTransfer(n) {
		if container, piped := p.find(); piped {
			p.local.Cfg.Usage.Touch(container)
		}
	}
}

// noteBytes takes the size of a piece that may belong to a transfer.
func (p *presence) noteBytes(n int) {
	if p.isTransfer(n) {
		p.touch()
	}
}

func (p *presence) touch() {
	if container, _ := p.find(); container != "" {
		p.local.Cfg.Usage.Touch(container)
	}
}

// isTransfer adds a piece, and reports whether that completes the bytes of a transfer.
func (p *presence) isTransfer(n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes == 0 || time.Since(p.began) > transferTime {
		p.bytes, p.began = 0, time.Now()
	}
	if p.bytes += n; p.bytes < transferBytes {
		return false
	}
	p.bytes = 0
	return true
}

// find returns the stream's container, or "" if the engine does not tell.
func (p *presence) find() (container string, piped bool) {
	p.mu.Lock()
	container, piped = p.container, p.piped
	ask := container == "" && p.exec != "" && time.Since(p.asked) > transferTime
	if ask {
		p.asked = time.Now()
	}
	if p.mu.Unlock(); !ask {
		return container, piped
	}
	container, piped = p.local.inspectExec(p.exec) // without the lock, which the stream's other direction needs
	p.mu.Lock()
	defer p.mu.Unlock()
	p.container, p.piped = container, piped
	return container, piped
}

// inspectExec returns the container of an exec session, or "".
func (l *Local) inspectExec(exec string) (container string, piped bool) {
	ctx, cancel := context.WithTimeout(l.life, lookupTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, wire.Get, "http://docker/exec/"+exec+"/json", nil)
	if err != nil {
		return "", false
	}
	answer, err := l.Engine.RoundTrip(r)
	if err != nil {
		return "", false
	}
	defer answer.Body.Close()
	var session struct {
		ContainerID   string
		ProcessConfig struct{ Tty bool }
	}
	json.NewDecoder(io.LimitReader(answer.Body, wire.MaxBody)).Decode(&session) // an error leaves it empty
	return session.ContainerID, !session.ProcessConfig.Tty
}

// watchPresence wraps the body of an engine's answer, if it is an archive of a container or a WebSocket.
func (l *Local) watchPresence(r *http.Response) {
	_, path := wire.SplitVersion(r.Request.URL.Path)
	if names := archivePath.FindStringSubmatch(path); names != nil && r.Request.Method == http.MethodGet {
		r.Body = transferBody{r.Body, l.presenceIn(names[1])}
	}
	if way, taken := r.Body.(io.ReadWriteCloser); taken && socketPath.MatchString(path) {
		r.Body = typedSocket{way, l.presenceIn(socketPath.FindStringSubmatch(path)[1])}
	}
}

// watchUpload wraps the body of a request that copies files into a container.
func (l *Local) watchUpload(r *http.Request, container string) {
	if r.Method == http.MethodPut && r.Body != nil && r.Body != http.NoBody {
		p := l.presenceIn(container)
		p.touch()
		r.Body = transferBody{r.Body, p}
	}
}

// transferBody is an archive on its way into or out of a container.
type transferBody struct {
	io.ReadCloser
	presence *presence
}

// Read reads a piece of the archive.
func (b transferBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.presence.noteBytes(n)
	return n, err
}

// transferConn is the agent's end of an SFTP session.
type transferConn struct {
	io.ReadWriteCloser
	presence *presence
}

// Read reads requests.
func (c transferConn) Read(p []byte) (int, error) {
	n, err := c.ReadWriteCloser.Read(p)
	c.presence.noteBytes(n)
	return n, err
}

// Write sends answers.
func (c transferConn) Write(p []byte) (int, error) {
	c.presence.noteBytes(len(p))
	return c.ReadWriteCloser.Write(p)
}

// typedSocket is a WebSocket to the input of a container.
type typedSocket struct {
	io.ReadWriteCloser
	presence *presence
}

// Write sends frames. All but those that control the connection, such as pings, have input: see RFC 6455, 5.2.
func (s typedSocket) Write(p []byte) (int, error) {
	const control = 0x08
	if len(p) > 0 && p[0]&control == 0 {
		s.presence.touch()
	}
	return s.ReadWriteCloser.Write(p)
}

// CloseWrite passes the end of the client's half on.
func (s typedSocket) CloseWrite() error {
	if half, ok := s.ReadWriteCloser.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
