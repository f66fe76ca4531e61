package api

import (
	"net/http"
	"strconv"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// formerFeatures is what clients before 2.0 look for in a ping. Without it they would call this agent too old, and never send the
// request whose refusal tells the user what to do.
const formerFeatures = "secrets,usage-backup,nodes,rank0,time-limit,backup,failover,new-code,pause,after-any,shares," +
	"accounts,expect-owner,datasets,dataset-prune,private-data,credentials,restore-points,results,host-plan"

// checkLevel tells ddocker clients the agent's level, and refuses those of another one. It reports whether the request may go on.
// Requests that the agent makes itself, or takes over from another agent, do not come this way.
func checkLevel(w http.ResponseWriter, r *http.Request) bool {
	_, path := wire.SplitVersion(r.URL.Path)
	level, isDdocker := protocol.ClientLevel(r.UserAgent())
	if isDdocker || path == "/_ping" {
		w.Header().Set(protocol.HeaderLevel, strconv.Itoa(protocol.Level))
	}
	if isDdocker && level == 0 && path == "/_ping" {
		w.Header().Set("Ddocker-Features", formerFeatures)
	}
	if !isDdocker || level == protocol.Level || protocol.ServesAnyLevel(r.Method, path) {
		return true
	}

	// Docker refuses an old client with this status, too. Clients act on most others: they pull, log in, wait or try again.
	w.Header().Set(protocol.HeaderRefusal, string(protocol.KindLevel))
	wire.Fail(w, http.StatusBadRequest, "%s", protocol.ExplainLevels(level, protocol.Level, "linux-amd64"))
	return false
}
