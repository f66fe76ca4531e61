package why

import (
	"ddocker/api/request"
	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// explainModels returns a sentence with the models to choose from if no host has the model of the request, or "".
func (a *Explainer) explainModels(r *sched.Request) string {
	advice := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) string { return request.AdviseOnModels(l.Hosts(), r) })
	if advice == "" {
		return ""
	}
	return " No GPU has exactly that name; " + advice + "."
}
