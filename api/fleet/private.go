package fleet

import (
	"strings"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// ReadsContainer reports whether the caller may read a container's log, files and settings.
func (a *Fleet) ReadsContainer(c *Call, t ledger.Target) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return c.Caller.Reads(l.ContentsOf(t)) })
}

// ExplainConflict adds to the refusal of a name who owns the thing that has it, unless that is the caller's, or the caller may not see it. Docker's
// own advice is to remove that thing.
func (a *Fleet) ExplainConflict(c *Call, refusal *ledger.Refusal, owner string) *ledger.Refusal {
	separator := ". "
	if strings.HasSuffix(refusal.Message, ".") {
		separator = " "
	}

	switch {
	case owner == c.Caller.Name, !a.SeesOf(c, owner), owner == "" && c.Caller.Admin():
		return refusal
	case owner == "":
		return refusal.WithAdvice(separator + "It was made outside the cluster and belongs to no user, so choose another name.")
	}
	return ledger.Refuse(refusal.Code, ledger.Sentencef("%s%sIt belongs to %s, and all users share these names, so choose another one.",
		wire.SentenceOf(refusal), separator, ledger.NameUser(owner)))
}
