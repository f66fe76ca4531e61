package local

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"ddocker/api/wire"
)

// PathProgress answers with the [Progress] of a placement that is moving to a node.
const PathProgress = "/ddocker/local/progress"

// Progress has the bytes of files that a node has received, and those that it expects.
type Progress struct{ Received, Bytes int64 }

func (l *Local) progress(w http.ResponseWriter, r *http.Request) {
	var p Progress
	p.Received, p.Bytes = l.Cfg.Node.MigrationProgress(r.URL.Query().Get(QueryPlacement))
	wire.Reply(w, http.StatusOK, p)
}

// changePath matches the method and path of the requests that change a container or its files, without starts and stops.
var changePath = regexp.MustCompile(`^(?:PUT /containers/([^/]+)/archive|POST /containers/([^/]+)/(?:update|rename|pause|exec)|DELETE /containers/([^/]+))$`)

// checkUnfrozen refuses a change to a container whose files are travelling. The node that was asked may not know that yet.
func (l *Local) checkUnfrozen(r *http.Request, path string) error {
	names := changePath.FindStringSubmatch(r.Method + " " + path)
	if names == nil {
		return nil
	}
	if r.Method == http.MethodDelete && !wire.ParseBool(r.URL.Query().Get("force")) {
		return l.Cfg.Node.CheckUnpaused(names[3])
	}
	return l.Cfg.Node.CheckUnfrozen(names[1] + names[2] + names[3])
}

// IsOutlived reports whether a request sends a signal that programs often outlive.
func IsOutlived(r *http.Request) bool {
	signal := strings.TrimPrefix(strings.ToUpper(r.URL.Query().Get("signal")), "SIG")
	return strings.HasSuffix(r.URL.Path, "/kill") && !slices.Contains([]string{"", "KILL", "9", "TERM", "15"}, signal)
}

// halt passes a stop on, and acknowledges it when it will last. A move may overtake it while the program ends.
func (l *Local) halt(w http.ResponseWriter, r *http.Request, version, path string) {
	answer := &wire.Recorder{Headers: http.Header{}}
	l.pass(answer, r, version, path)
	settle := l.Cfg.Node.KeepStopped
	if answer.Status == http.StatusNotFound || answer.Status == http.StatusConflict { // what is refused must have no effect
		settle = l.Cfg.Node.CheckUnmoved
	}
	if err := settle(stopPath.FindStringSubmatch(path)[1]); err != nil {
		wire.FailWith(w, err)
		return
	}
	maps.Copy(w.Header(), answer.Headers)
	w.WriteHeader(cmp.Or(answer.Status, http.StatusBadGateway))
	w.Write(answer.Body.Bytes())
}
