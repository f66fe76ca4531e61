package web

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ddocker/cli/access"
	"ddocker/protocol"
)

//go:embed page
var embedded embed.FS

// policy lets the page use its own files and its own server, and never turn text into HTML.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// ticketLife is how long a browser may take to start, or to begin a download.
const ticketLife = 2 * time.Minute

// Config is what the command line gives to the server. All fields are required.
type Config struct {
	access.Cluster
	// Send sends a request without a body to the agent. A refusal is an error, whose status and kind Status and
	// Kind return.
	Send   func(ctx context.Context, method, path string, query url.Values) (*http.Response, error)
	Status func(error) int
	Kind   func(error) protocol.Kind
	// Plan returns what requests would do.
	Plan func(ctx context.Context, requests []protocol.PlannedRequest) (protocol.Plan, error)
	// Why and Create do what the commands of these names do. Create writes the progress of a pull to news,
	// and each warning to warnings.
	Why    func(ctx context.Context, f Form) (any, error)
	Create func(ctx context.Context, f Form, news, warnings io.Writer) error
	// Move begins a move, or only plans it. The cluster goes on with it.
	Move func(ctx context.Context, name string, f MoveForm) (protocol.MovePlan, error)
	// ChangeJob does to all members of a job what the commands of "ddocker jobs" do.
	ChangeJob func(ctx context.Context, name string, f JobForm) error
	// Records returns the records of the members of a job that was asked with [protocol.QueryRuns]. With an error, it
	// returns what is known.
	Records func(ctx context.Context, job *protocol.Job) ([]protocol.Record, error)
	// ExpandJobs replaces the patterns among some names by the jobs that they mean.
	ExpandJobs func(ctx context.Context, names []string) ([]string, error)
	// DismissedFile keeps the IDs of the notices that the user has dismissed.
	DismissedFile string
	// News takes sentences for the user's terminal.
	News io.Writer
}

// Server serves the page. Every request below /api/ needs its key.
//
// The key is never a cookie: browsers send cookies to all ports of an address, so also to every container
// whose port is forwarded. The page gets it in the fragment of its address and sends it in a header.
type Server struct {
	Config
	key string
	// ticket is exchanged for the key, once. It stands in the arguments of the browser, which other users of
	// the machine can read.
	ticket     string
	issued     time.Time
	redeemed   atomic.Bool
	creating   sync.RWMutex // each create holds it for reading
	downloads  sync.Map     // of *download, by their tickets
	dismissing sync.Mutex   // guards DismissedFile
	services   *access.Services
	routes     *http.ServeMux
}

// New returns a server with a new key. The ports that it forwards are closed when ctx ends.
func New(ctx context.Context, cfg Config) *Server {
	s := &Server{Config: cfg, key: rand.Text(), ticket: rand.Text(), issued: time.Now(), services: access.NewServices(ctx, cfg.Cluster, cfg.News), routes: http.NewServeMux()}
	page, _ := fs.Sub(embedded, "page") // fails only for an invalid name
	s.routes.Handle("GET /", http.FileServerFS(page))
	s.routes.HandleFunc("POST /key", s.redeem)
	s.routes.HandleFunc("GET /download/{ticket}", s.deliver)
	for pattern, serve := range s.api() {
		s.routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if !shows(r, s.key) {
				refuse(w, http.StatusUnauthorized, noKey)
				return
			}
			serve(w, r)
		})
	}
	return s
}

const noKey = `this page needs its key: open the whole address that "ddocker web" has printed`

// Addresses returns the page's address for the user, and one that works once, for starting a browser.
func (s *Server) Addresses(at net.Addr) (lasting, once string) {
	return "http://" + at.String() + "/#key=" + s.key, "http://" + at.String() + "/#ticket=" + s.ticket
}

// Serve answers on a listener of the loopback interface until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: s, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute, BaseContext: func(net.Listener) context.Context { return ctx }}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(&access.OwnListener{Listener: l, News: s.News}) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	server.Close()
	s.creating.Lock() // an interrupted create removes its container
	defer s.creating.Unlock()
	return ctx.Err()
}

// ServeHTTP refuses other sites: those whose names were pointed at this machine, and those on its other ports.
// The port in Host is not compared, because "ssh -L" may change it.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for name, value := range map[string]string{
		"Content-Security-Policy": policy, "X-Content-Type-Options": "nosniff", "Referrer-Policy": "no-referrer", "Cache-Control": "no-store",
		"Cross-Origin-Opener-Policy": "same-origin", "Cross-Origin-Resource-Policy": "same-origin",
	} {
		w.Header().Set(name, value)
	}
	host, origin := url.URL{Host: r.Host}, r.Header.Get("Origin")
	if !slices.Contains([]string{"127.0.0.1", "localhost", "::1"}, host.Hostname()) || origin != "" && origin != "http://"+r.Host {
		refuse(w, http.StatusForbidden, `this server answers only its own page: open the address that "ddocker web" has printed`)
		return
	}
	s.routes.ServeHTTP(w, r)
}

// shows reports whether a request has the secret. The only header that a page can set on a WebSocket is that
// of its protocol.
func shows(r *http.Request, secret string) bool {
	given, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		given = r.Header.Get("Sec-WebSocket-Protocol")
	}
	return subtle.ConstantTimeCompare([]byte(given), []byte(secret)) == 1
}

// redeem gives the key for the ticket, or for the key itself, which the page checks before it stores it.
func (s *Server) redeem(w http.ResponseWriter, r *http.Request) {
	if !shows(r, s.key) && (!shows(r, s.ticket) || time.Since(s.issued) > ticketLife || s.redeemed.Swap(true)) {
		refuse(w, http.StatusUnauthorized, noKey)
		return
	}
	reply(w, http.StatusOK, s.key)
}

func reply(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(value) // an error means that the page has gone
}

func refuse(w http.ResponseWriter, status int, message string) {
	reply(w, status, map[string]string{"message": message})
}
