package local

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

// execPath matches the route that makes an exec session.
var execPath = regexp.MustCompile(`^/containers/([^/]+)/exec$`)

// nameGPUs puts the container's GPUs into the environment of a new exec session, if they may have changed
// since the container was made. The engine would name those that it was made with.
func (l *Local) nameGPUs(r *http.Request, container string) error {
	var t ledger.Target
	l.Cfg.Log.View(func(lg *ledger.Ledger) { t, _ = lg.Resolve(container) })
	p := t.Placement
	if p == nil || p.Woke.IsZero() || len(p.Grant.GPUs) == 0 {
		return nil
	}
	var session map[string]json.RawMessage
	if err := json.NewDecoder(io.LimitReader(r.Body, wire.MaxBody)).Decode(&session); err != nil || session == nil {
		return wire.Invalid("read the request: it is not a JSON object")
	}
	var env []string
	json.Unmarshal(session["Env"], &env) // there may be none
	session["Env"] = wire.Raw(append([]string{engine.VisibleDevices + "=" + strings.Join(p.Grant.GPUs, ",")}, env...))
	body := wire.Raw(session)
	r.Body, r.ContentLength, r.GetBody = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	return nil
}
