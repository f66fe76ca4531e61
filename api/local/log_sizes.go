package local

import (
	"cmp"
	"maps"
	"net/http"

	"ddocker/api/wire"
	"ddocker/machine/engine/survey"
)

// PathLogSizes returns the bytes of the logs of a node's containers, by their IDs.
const PathLogSizes = "/ddocker/local/log-sizes"

func (l *Local) logSizes(w http.ResponseWriter, r *http.Request) {
	sizes, err := survey.EngineLogs(r.Context(), l.Cfg.Engine)
	archived, unread := l.Cfg.Archive.LogSizes(r.Context())
	if err := cmp.Or(err, unread); err != nil {
		wire.Fail(w, http.StatusInternalServerError, "%s", err)
		return
	}
	maps.Copy(sizes, archived)
	wire.Reply(w, http.StatusOK, sizes)
}
