package fleet

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"time"

	"ddocker/api/wire"
	"ddocker/protocol"
)

const (
	// tellAfter is how long a request may take before the audit log gets an entry for a running
	// request.
	tellAfter = time.Second
	// maxWords bounds the part of an answer that is kept, to read the ID or the error in it, in
	// bytes.
	maxWords = 4 << 10
)

// witness is a ResponseWriter that notes the result of a request for the audit log.
type witness struct {
	http.ResponseWriter
	api  *Fleet
	kept bool
	late *time.Timer

	mu    sync.Mutex // guards the fields below
	entry protocol.AuditEntry
	words bytes.Buffer // the start of an answer that says what was made, or why not
}

// Witness starts an entry in the audit log. The caller must call End. A request that another node has
// handed over has its entry there.
func (a *Fleet) Witness(w http.ResponseWriter, r *http.Request, row *Route, ref string, handedOver bool) *witness {
	query := r.URL.Query()
	s := &witness{ResponseWriter: w, api: a, kept: row.Audited() && !Aside(r) && !handedOver, entry: protocol.AuditEntry{
		Time: time.Now().UTC(), Node: a.Cfg.Name, From: r.RemoteAddr, Method: row.Method, Route: row.Path,
		Object: cmp.Or(ref, query.Get("container"), query.Get("name"), query.Get("fromImage"), query.Get("t")),
		Args:   Loggable(query),
	}}
	if s.kept {
		s.late = time.AfterFunc(tellAfter, s.writeRunning)
	}
	return s
}

// Loggable returns the part of a query that may be written to the log. The arguments of a build, for
// example, may be secrets.
func Loggable(query url.Values) string {
	safe := url.Values{}
	for _, key := range []string{
		"container", "force", "fromImage", "fromSrc", "link", "name", "names", "noprune", "path", "platform", "repo", "signal", "t", "tag", "to", "uses", "v",
		"life", "role", "filters", "host", "port", "user", "from", "kind", "rename", "private", "digest", "commit", "for", "every", "now", "copy", "by",
		"older", "keep", "all-users", protocol.QueryGPU, protocol.QueryReason,
	} {
		if query.Has(key) {
			safe[key] = query[key]
		}
	}
	return safe.Encode()
}

// By notes the user who sent the request.
func (s *witness) By(user, role, from string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entry.User, s.entry.Role, s.entry.From = user, role, cmp.Or(from, s.entry.From)
}

// On notes the thing that the request is about, by the name that people use. It does nothing on a
// nil witness.
func (s *witness) On(object string) {
	if s == nil || object == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entry.Object = object
}

// With notes the arguments of a request that has them in its body. It does nothing on a nil witness.
func (s *witness) With(args url.Values) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entry.Args = args.Encode()
}

// Conclude notes the result of a request whose answer began before the result was known.
func (s *witness) Conclude(status int, made, failure string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entry.Status = status
	s.words.Reset()
	s.words.Write(wire.Raw(map[string]string{"name": made, "message": failure}))
}

// Status returns the status of the answer, or 0 before there is one.
func (s *witness) Status() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entry.Status
}

// writeRunning writes an entry for a request that is still running. So the log has it even if this
// agent dies before the end.
func (s *witness) writeRunning() {
	s.mu.Lock()
	e := s.entry
	s.mu.Unlock()
	e.Open, e.Millis = true, time.Since(e.Time).Milliseconds()
	s.write(e)
}

// End writes the entry, unless the log leaves out such requests.
func (s *witness) End() {
	if s.late != nil {
		s.late.Stop()
	}
	s.mu.Lock()
	e := s.entry
	s.mu.Unlock()
	e.Millis = time.Since(e.Time).Milliseconds()
	if !s.kept && e.Status != http.StatusUnauthorized && e.Status != http.StatusForbidden {
		return
	}
	var answer struct{ ID, Name, Message string }
	if json.Unmarshal(s.words.Bytes(), &answer); e.Status == http.StatusCreated {
		e.Made = cmp.Or(answer.ID, answer.Name)
	} else {
		e.Error = answer.Message
	}
	s.write(e)
}

func (s *witness) write(e protocol.AuditEntry) {
	if err := s.api.Cfg.Audit.Append(e); err != nil {
		s.api.Log.Error("cannot write to the audit log", "user", e.User, "method", e.Method, "route", e.Route, "object", e.Object, "err", err)
	}
}

// WriteHeader notes the status.
func (s *witness) WriteHeader(status int) {
	s.note(status)
	s.ResponseWriter.WriteHeader(status)
}

func (s *witness) note(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entry.Status == 0 && (status >= http.StatusOK || status == http.StatusSwitchingProtocols) {
		s.entry.Status = status
	}
}

// Write keeps the start of an answer that says what was made, or why nothing was done.
func (s *witness) Write(p []byte) (int, error) {
	s.note(http.StatusOK)
	if status := s.entry.Status; status == http.StatusCreated || status >= http.StatusBadRequest {
		s.words.Write(p[:min(len(p), maxWords-s.words.Len())])
	}
	return s.ResponseWriter.Write(p)
}

// Hijack returns the connection, which from then on is not HTTP.
func (s *witness) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, way, err := http.NewResponseController(s.ResponseWriter).Hijack()
	if err == nil {
		s.note(http.StatusSwitchingProtocols)
	}
	return conn, way, err
}

// Unwrap lets an http.ResponseController use the methods of the wrapped writer.
func (s *witness) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// asides matches gRPC calls that only report something, or that are a part of another call.
var asides = regexp.MustCompile(`^/(moby\.buildkit\.v1\.Control/(Status|Info|ListWorkers|DiskUsage|ListenBuildHistory)|moby\.buildkit\.v1\.frontend\.|opentelemetry\.|grpc\.health\.|containerd\.)`)

// Aside reports whether the request is such a call. The audit log leaves it out.
func Aside(r *http.Request) bool { return wire.IsGRPC(r) && asides.MatchString(r.URL.Path) }
