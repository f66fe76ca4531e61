package local

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"

	"ddocker/api/wire"
	"ddocker/trust/audit"
)

const (
	// PathAudit returns a node's own audit log, as lines of JSON.
	PathAudit = "/ddocker/local/audit"
	// HeaderEnd has the position in the log at which an answer ends. QueryAfter asks for the lines
	// after it.
	HeaderEnd  = "Ddocker-Audit-End"
	QueryAfter = "after"
	// MaxTail is the most lines that one request gets from the end of the log.
	MaxTail = 10_000
)

// auditLog sends lines of this node's audit log to another node.
func (l *Local) auditLog(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	f := audit.Filter{User: query.Get("user"), Sender: query.Get("sender"), Since: wire.ParseTime(query.Get("since")), Until: wire.ParseTime(query.Get("until"))}
	var lines []json.RawMessage
	var end audit.Position
	tail, err := strconv.Atoi(cmp.Or(query.Get("tail"), "0"))
	if after := query.Get(QueryAfter); err == nil && after != "" {
		if end, err = audit.ParsePosition(after); err == nil {
			lines, end, err = l.Cfg.Audit.After(end, f)
		}
	} else if err == nil {
		lines, end, err = l.Cfg.Audit.Last(f, max(0, min(tail, MaxTail)))
	}
	if err != nil {
		wire.Fail(w, http.StatusInternalServerError, "%s", err)
		return
	}
	w.Header().Set(HeaderEnd, end.String())
	for _, line := range lines {
		w.Write(append(line, '\n'))
	}
}
