package why

import (
	"net/http"
	"strings"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/gossip/silence"
	"ddocker/protocol"
)

// explainAbsence completes and sends the explanation of a container for which no engine answers.
func (a *Explainer) explainAbsence(w http.ResponseWriter, c *fleet.Call, x *protocol.Explanation, t ledger.Target, away *fleet.Absence) error {
	p := t.Placement
	x.Verdict, x.Host = protocol.VerdictLater, ""
	switch {
	case away.IsLost && ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.Members(c.Ref)) > 0 }):
		return away.Refusal // the client then asks for the job that has this name
	case away.IsLost:
		x.Verdict, x.Says = protocol.VerdictNever, "It cannot run, because "+away.Says+"."
	case p.Rests():
		x.Says = a.explainEnd(c.Context(), p) + "It is not running, and is unreachable" + a.explainSilence(t, away) + a.explainVolumes(c, p) + a.explainGang(c, p) + a.explainBackup(p)
	case p.StopOwed:
		x.Says = "It is stopped when its host is back. Until then it may still be running" + a.explainSilence(t, away) + a.explainGang(c, p) + a.explainBackup(p)
	default:
		x.Says = "It is unreachable, and may still be running" + a.explainSilence(t, away) + a.explainGang(c, p) + a.explainBackup(p)
	}
	a.explainFailover(c, x, t)
	wire.Reply(w, http.StatusOK, x)
	return nil
}

// explainSilence ends a sentence with the reason why no engine answers for a container, and adds one for each way out.
func (a *Explainer) explainSilence(t ledger.Target, away *fleet.Absence) string {
	if t.Container == "" {
		return ": " + away.Says + "."
	}
	what := "host "
	if a.Cfg.Machines.Of(t.Node).State == silence.Answers && a.Hosts.AgentAnswers(t.Node) {
		what = "the Docker Engine of host "
	}
	says := ", because " + what + away.Host + ` does not answer (see "ddocker nodes").`
	for _, advice := range []string{a.AdviseCopy(t.Name), a.AdviseGiveUp(t)} {
		if words, has := strings.CutPrefix(advice, "; "); has {
			says += " " + capitalize(words) + "."
		}
	}
	return says
}

// explainLeftover says why a displaced container is kept.
func explainLeftover(l *ledger.Ledger, p *ledger.Placement) string {
	what := "Another container has replaced it"
	if d := l.DisplacedEntry(ledger.Target{Container: p.Container, Placement: p}); d != nil && d.GivenUp {
		what = "It is the old " + d.Name + ", which was given up"
	} else if d != nil {
		what = "It is the old " + d.Name + ", which was replaced"
	}
	return what + `. Compose ignores it, and it stays only because of its files: "ddocker cp ` + p.Name + `:PATH ." copies them.`
}
