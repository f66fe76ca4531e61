package local

import (
	"fmt"
	"net/http"
	"regexp"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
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
	if err := l.Cfg.Node.CheckUnfrozen(names[1] + names[2] + names[3]); err != nil || r.Method != http.MethodDelete || wire.ParseBool(r.URL.Query().Get("force")) {
		return err
	}
	p := ledger.See(l.Cfg.Log, func(all *ledger.Ledger) *ledger.Placement { t, _ := all.Resolve(names[3]); return t.Placement })
	if p.IsPausedByMove() { // to its engine it is stopped
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
			`cannot remove container %s on host %s: it is restarting after a move: first run "ddocker stop %s"`, p.Name, l.Cfg.Name, p.Name)}
	}
	return nil
}
