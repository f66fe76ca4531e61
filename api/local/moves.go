package local

import (
	"net/http"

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
