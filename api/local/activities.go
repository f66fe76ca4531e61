package local

import (
	"net/http"

	"ddocker/api/wire"
)

// PathActivities returns a [protocol.Activity] for each running container of the cluster on a node, by its ID.
const PathActivities = "/ddocker/local/activities"

func (l *Local) activities(w http.ResponseWriter, r *http.Request) {
	running, err := l.Cfg.Usage.Activities(r.Context())
	if err != nil {
		wire.Fail(w, http.StatusBadGateway, "%s", err)
		return
	}
	wire.Reply(w, http.StatusOK, running)
}
