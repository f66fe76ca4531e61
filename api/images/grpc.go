package images

import (
	"encoding/json"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/images/rpc"
	"ddocker/api/wire"
)

// BuildKit knows no users, so the agent stands between it and its clients.

// The services of BuildKit.
const (
	serviceControl = "/moby.buildkit.v1.Control/"
	serviceGateway = "/moby.buildkit.v1.frontend.LLBBridge/"
	serviceContent = "/containerd.services.content.v1.Content/"
)

var (
	// buildKitPath matches the gRPC services of BuildKit that administrators may use. An engine may have others.
	buildKitPath = regexp.MustCompile(`^/(moby\.buildkit\.|opentelemetry\.proto\.collector\.trace\.|grpc\.health\.|containerd\.services\.content\.)`)

	// harmlessMethod matches the methods that tell nothing of any build, or only of the one in their header.
	harmlessMethod = regexp.MustCompile(`^/(moby\.buildkit\.v1\.Control/(Session|Info|ListWorkers)` +
		`|moby\.buildkit\.v1\.frontend\.LLBBridge/(Ping|Inputs|Evaluate|ReadFile|ReadDir|StatFile|Warn|Return)` +
		`|opentelemetry\.proto\.collector\.trace\.v1\.TraceService/Export|grpc\.health\.v1\.Health/(Check|Watch))$`)
)

// buildKitCall is a call whose request the agent has read.
type buildKitCall struct {
	*Images
	c       *fleet.Call
	engine  http.RoundTripper
	request rpc.Message
	reply   *rpc.Reply
}

// findMethod returns what serves a method whose messages must be read, or nil.
func findMethod(path string, isAdmin bool) func(*buildKitCall) error {
	switch path {
	case serviceControl + "Solve":
		return (*buildKitCall).solve
	case serviceGateway + "Solve":
		return (*buildKitCall).solvePart
	case serviceControl + "Prune":
		return (*buildKitCall).prune
	}
	if isAdmin {
		return nil
	}

	return map[string]func(*buildKitCall) error{
		serviceControl + "Status":             (*buildKitCall).passOwnRef,
		serviceControl + "UpdateBuildHistory": (*buildKitCall).passOwnRef,
		serviceControl + "ListenBuildHistory": (*buildKitCall).listHistory,
		serviceControl + "DiskUsage":          (*buildKitCall).listCache,
		serviceContent + "Info":               (*buildKitCall).readAttachment,
		serviceContent + "Read":               (*buildKitCall).readAttachment,
		serviceGateway + "ResolveImageConfig": (*buildKitCall).resolveImage,
		serviceGateway + "ResolveSourceMeta":  (*buildKitCall).resolveSource,
	}[path]
}

// grpc serves a gRPC call, or a connection for many calls, with this node's BuildKit.
func (a *Images) grpc(w http.ResponseWriter, c *fleet.Call) error {
	if wire.IsGRPC(c.Request) {
		c.Audit.On(strings.TrimPrefix(c.URL.Path, "/"))
		return a.callBuildKit(w, c, a.Local.GRPC)
	}
	if err := a.admitBuild(c); err != nil {
		return err
	}

	// The agent's limit counts this as one connection, so all its calls share one to the engine.
	engine := *a.Local.GRPC
	if each, ok := engine.Transport.(*http.Transport); ok {
		shared := each.Clone()
		shared.DisableKeepAlives, shared.MaxConnsPerHost, shared.IdleConnTimeout = false, 1, time.Minute
		defer shared.CloseIdleConnections()
		engine.Transport = shared
	}

	return rpc.ServeUpgraded(w, c.Request, func(w http.ResponseWriter, r *http.Request) {
		inner := *c
		inner.Request, w = r, &RPCWriter{ResponseWriter: w}
		if err := a.callBuildKit(w, &inner, &engine); err != nil {
			wire.FailWith(w, a.wordFor(c, err))
		}
	}, a.Log)
}

// wordFor returns a refusal in the words that the caller may read, for an answer that does not pass the call's own writer.
func (a *Images) wordFor(c *fleet.Call, err error) error {
	return &wire.StatusError{Status: wire.StatusFor(err), Message: a.Tell(c, wire.SentenceOf(err))}
}

// callBuildKit serves one call. Users may use only the methods that are known here.
func (a *Images) callBuildKit(w http.ResponseWriter, c *fleet.Call, engine *httputil.ReverseProxy) error {
	if err := a.admitBuild(c); err != nil {
		return err
	}

	path, isAdmin := c.URL.Path, a.Who(c).Admin()
	a.markSession(c)
	if id := c.Header.Get(headerBuild); id != "" {
		c.Header.Set(headerBuild, a.ownRef(c, id))
	}

	serve := findMethod(path, isAdmin)
	switch {
	case serve != nil:
	case !buildKitPath.MatchString(path):
		return &wire.StatusError{Status: http.StatusNotImplemented, Message: "unknown service " + path[min(1, len(path)):]}
	case isAdmin || harmlessMethod.MatchString(path):
		engine.ServeHTTP(w, c.Request)
		return nil
	default:
		return wire.Forbidden("BuildKit's method %s is not allowed for ordinary users: only admins may use it", path[1:])
	}

	request, err := rpc.Read(c.Body)
	if err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	k := &buildKitCall{Images: a, c: c, engine: engine.Transport, request: request, reply: &rpc.Reply{W: w}}
	return k.reply.End(serve(k))
}

// pass sends the request to BuildKit, and calls each for the messages of its answer.
func (k *buildKitCall) pass(each func(rpc.Message) error) error {
	return rpc.Call(k.c.Context(), k.engine, k.c.URL.Path, k.c.Header, k.request, each)
}

// ask is pass for a method that answers with one message.
func (k *buildKitCall) ask() (answer rpc.Message, err error) {
	err = k.pass(func(m rpc.Message) error {
		answer = m
		return nil
	})
	return answer, err
}

// RPCWriter turns refusals into the form that gRPC clients understand.
type RPCWriter struct {
	http.ResponseWriter
	status int  // the refusal's HTTP status; 0 if the answer is no refusal
	told   bool // the refusal was written
}

// Unwrap returns the writer for http.ResponseController.
func (w *RPCWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader passes on the status, unless it is a refusal.
func (w *RPCWriter) WriteHeader(status int) {
	if status < http.StatusBadRequest {
		w.ResponseWriter.WriteHeader(status)
		return
	}
	w.status = status
	h := w.Header()
	h.Del("Content-Length")
	h.Set("Content-Type", "application/grpc")
	h.Set("Grpc-Status", strconv.Itoa(rpcCode(status)))
}

// Write passes on the body. Of a refusal, it sends the message in a header.
func (w *RPCWriter) Write(p []byte) (int, error) {
	switch {
	case w.status == 0:
		return w.ResponseWriter.Write(p)
	case w.told:
		return len(p), nil
	}
	w.told = true
	var said struct{ Message string }
	if json.Unmarshal(p, &said) != nil {
		said.Message = string(p)
	}
	w.Header().Set("Grpc-Message", url.PathEscape(said.Message))
	w.ResponseWriter.WriteHeader(http.StatusOK)
	return len(p), nil
}

// rpcCode returns the gRPC status code for an HTTP status.
func rpcCode(status int) int {
	switch status {
	case http.StatusBadRequest:
		return 3
	case http.StatusNotFound:
		return 5
	case http.StatusForbidden:
		return 7
	case http.StatusNotImplemented:
		return 12
	case http.StatusBadGateway, http.StatusServiceUnavailable:
		return 14
	case http.StatusUnauthorized:
		return 16
	}
	return 2 // unknown
}
