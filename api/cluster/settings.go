package cluster

import (
	"context"
	"io"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/plans"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func (a *Cluster) showSettings(w http.ResponseWriter, c *fleet.Call) error {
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
		return nil
	}
	wire.Reply(w, http.StatusOK, s)
	return nil
}

// maxSettings bounds info.json, in bytes.
const maxSettings = 1 << 20

// maxStored bounds the settings as JSON, so that they fit into one entry of the log. Types take more space there
// than in the file.
const maxStored = 1<<20 - 128

// readSettings returns the file in the body of a request.
func readSettings(w http.ResponseWriter, c *fleet.Call) (*request.SettingsFile, error) {
	text, err := io.ReadAll(http.MaxBytesReader(w, c.Body, maxSettings))
	if err != nil {
		return nil, wire.Refusef(http.StatusBadRequest, "read the settings: %s", err)
	}
	name := c.URL.Query().Get("name")
	if name == "" {
		name = "info.json"
	}
	s, err := request.ReadSettings(name, text)
	if err != nil {
		return nil, wire.Refusef(http.StatusBadRequest, "%s", err)
	}
	if stored := len(wire.Raw(s.Settings)); stored > maxStored {
		return nil, wire.Refusef(http.StatusBadRequest, "%s: the settings take %d bytes in the cluster's log, and the limit is %d: remove some of the %d types, or shorten the lists",
			name, stored, maxStored, len(s.Types))
	}
	return s, nil
}

// checkReplaced refuses to replace other settings than those that the client has seen. It returns their fingerprint, with
// which the log refuses a change that another host is deciding at the same moment.
func (a *Cluster) checkReplaced(c *fleet.Call) (fingerprint string, err error) {
	expected := c.URL.Query().Get(protocol.QueryReplaces)
	if err := a.Cfg.Log.Read(c.Context()); err != nil || expected == "" {
		return "", err
	}

	present := ledger.See(a.Cfg.Log, (*ledger.Ledger).Settings)
	if expected != protocol.SettingsDigest(present.Format()) {
		return "", wire.Refusef(http.StatusConflict, "%s", ledger.SettingsChangedWords)
	}
	return present.Fingerprint(), nil
}

func (a *Cluster) applySettings(w http.ResponseWriter, c *fleet.Call) error {
	s, err := readSettings(w, c)
	if err != nil {
		return err
	}
	replaced, err := a.checkReplaced(c)
	if err != nil {
		return err
	}
	plan, err := a.planSettings(s.Settings)
	if err != nil {
		return err
	}

	configure := ledger.Command{Configure: &s.Settings, IfSettings: replaced, Impacts: plans.Impacts(c.Caller.Name, plan.Effects...)}
	if _, err := a.Decide(c.Context(), configure); err != nil {
		return err
	}
	s.Warnings = slices.Concat(a.warnOfSettings(s), plan.Sentences(), plan.Warnings, a.warnOfSkipped(c.Context(), &s.Settings), ledger.See(a.Cfg.Log, warnOfHardLimits))
	wire.Reply(w, http.StatusOK, struct {
		settings.Settings
		Warnings []string `json:",omitempty"`
	}{s.Settings.WithoutSecrets(), s.Warnings})
	return nil
}
