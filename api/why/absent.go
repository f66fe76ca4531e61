package why

import (
	"net/http"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// explainAbsence completes and sends the explanation of a container for which no engine answers.
func (a *Explainer) explainAbsence(w http.ResponseWriter, c *fleet.Call, x *protocol.Explanation, t ledger.Target, away *fleet.Absence) {
	p := t.Placement
	x.Verdict, x.Host = protocol.VerdictLater, ""
	switch {
	case away.IsLost && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.Members(c.Ref)) > 0 }):
		wire.FailWith(w, away.Refusal) // the client then asks for the job that has this name
		return
	case away.IsLost:
		x.Verdict, x.Says = protocol.VerdictNever, "It cannot run, because "+away.Says+"."
	case p.Rests():
		x.Says = a.explainEnd(c.Context(), p) + "It is not running, and is unreachable: " + away.Says + "." + a.explainGang(c, p) + a.explainBackup(p)
	default:
		x.Says = "It is unreachable, and may still be running: " + away.Says + "." + a.explainGang(c, p) + a.explainBackup(p)
	}
	a.explainFailover(c, x, t)
	wire.Reply(w, http.StatusOK, x)
}
