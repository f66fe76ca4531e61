package images

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
)

// buildKitPath matches the gRPC services of BuildKit that clients may use. An engine may have others.
var buildKitPath = regexp.MustCompile(`^/(moby\.buildkit\.|opentelemetry\.proto\.collector\.trace\.|grpc\.health\.|containerd\.services\.content\.)`)

// grpc passes a gRPC call, or a connection for many calls, to this node's BuildKit. The cluster has
// the names of new images before the client learns that the build is done.
func (a *Images) grpc(w http.ResponseWriter, c *fleet.Call) error {
	if !wire.IsGRPC(c.Request) {
		return a.session(w, c)
	}
	method := strings.TrimPrefix(c.URL.Path, "/")
	c.Audit.On(method)
	err := a.admitBuild(c)
	if err == nil && !buildKitPath.MatchString(c.URL.Path) {
		err = &wire.StatusError{Status: http.StatusNotImplemented, Message: "unknown service " + method}
	}
	if owner := a.Who(c).Name; err == nil && !fleet.Aside(c.Request) {
		if err = a.openBuild(c.Context(), owner); err == nil {
			defer a.closeBuild(c.Context(), owner)
			a.noteBuilders()
		}
	}
	if err != nil {
		return err
	}
	a.Local.GRPC.ServeHTTP(w, c.Request)
	return nil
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
