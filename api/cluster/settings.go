package cluster

import (
	"context"
	"io"
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/api/wish"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func (a *Cluster) showSettings(w http.ResponseWriter, c *fleet.Call) {
	ctx, cancel := context.WithTimeout(c.Context(), fleet.Patience)
	defer cancel()
	if err := a.Cfg.Log.Read(ctx); err != nil {
		a.Log.Debug("settings may be outdated", "err", err) // without a quorum, old ones are better than none
	}
	s := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	if !a.Who(c).Admin() {
		s = s.WithoutSecrets()
	}
	if c.URL.Query().Get("format") == "file" {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Write(s.Format())
		return
	}
	wire.Reply(w, http.StatusOK, s)
}

// maxSettings bounds info.json, in bytes.
const maxSettings = 1 << 20

// maxStored bounds the settings as JSON, so that they fit into one entry of the log. Types take more room there
// than in the file.
const maxStored = 1<<20 - 128

// readSettings returns the file in the body of a request. If that has mistakes, it answers the client and returns false.
func readSettings(w http.ResponseWriter, c *fleet.Call) (*settings.File, bool) {
	text, err := io.ReadAll(http.MaxBytesReader(w, c.Body, maxSettings))
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the settings: %s", err)
		return nil, false
	}
	name := c.URL.Query().Get("name")
	if name == "" {
		name = "info.json"
	}
	s, err := wish.ReadSettings(name, text)
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "%s", err)
		return nil, false
	}
	if stored := len(wire.Raw(s.Settings)); stored > maxStored {
		wire.Fail(w, http.StatusBadRequest, "%s: the settings take %d bytes in the cluster's log, and the limit is %d: remove some of the %d types, or shorten the lists",
			name, stored, maxStored, len(s.Types))
		return nil, false
	}
	return s, true
}

func (a *Cluster) applySettings(w http.ResponseWriter, c *fleet.Call) {
	s, ok := readSettings(w, c)
	if !ok {
		return
	}
	mayKeep := func(l *ledger.Ledger) bool { // the command raises the level if it can
		return !s.SetsShares() || l.KeepsShares() || len(l.Behind(ledger.Version)) == 0
	}
	if err := a.containers.CheckKeeps("types with a share of a GPU, quotas with fractions, and limits for accounts", mayKeep); err != nil {
		wire.FailWith(w, err)
	} else if a.ProposeOrReply(w, c, ledger.Command{Configure: &s.Settings}) {
		s.Warnings = a.warnOfSettings(s)
		wire.Reply(w, http.StatusOK, struct {
			settings.Settings
			Warnings []string `json:",omitempty"`
		}{s.Settings.WithoutSecrets(), s.Warnings})
	}
}
