package local

import (
	"net/http"
	"regexp"

	"ddocker/api/wire"
)

// PathProgress answers with the [Progress] of a placement that is moving to a node.
const PathProgress = "/ddocker/local/progress"

// PathVolumeProgress answers with the [Progress] of each "volume" in the query, by name.
const PathVolumeProgress = "/ddocker/local/volume-progress"

// Progress has the bytes of files that a node has received, and those that it expects. Full says that it waits for disk space.
type Progress struct {
	Received, Bytes int64
	Full            bool `json:",omitempty"`
}

func (l *Local) progress(w http.ResponseWriter, r *http.Request) {
	var p Progress
	p.Received, p.Bytes = l.Cfg.Node.MigrationProgress(r.URL.Query().Get(QueryPlacement))
	wire.Reply(w, http.StatusOK, p)
}

func (l *Local) volumeProgress(w http.ResponseWriter, r *http.Request) {
	all := map[string]Progress{}
	for _, name := range r.URL.Query()["volume"] {
		received, bytes, full := l.Cfg.Node.TransferProgress(name)
		all[name] = Progress{received, bytes, full}
	}
	wire.Reply(w, http.StatusOK, all)
}

// changePath matches the method and path of the requests that change a container or its files without its runner.
var changePath = regexp.MustCompile(`^(?:PUT /containers/([^/]+)/archive|POST /containers/([^/]+)/(?:pause|exec))$`)

// checkUnfrozen refuses a change to a container whose files are travelling. The node that was asked may not know that yet.
func (l *Local) checkUnfrozen(r *http.Request, path string) error {
	if names := changePath.FindStringSubmatch(r.Method + " " + path); names != nil {
		return l.Cfg.Node.CheckUnfrozen(names[1] + names[2])
	}
	return nil
}
