package why

import (
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

// describeBound says against which containers the hosts of an entry are reserved, in words that follow "reserved for it".
// It returns "" if that is all.
func describeBound(l *ledger.Ledger, w *ledger.Placement) string {
	switch reserved := l.ReservedHosts(); {
	case w.QueueEntry.Soft && (reserved.HasQuota(w.CountsFor()) || reserved.HasQuota(settings.Everybody)):
		return " against users who ask for more than their quota"
	case w.QueueEntry.Soft:
		return " against users whose jobs ask for more GPUs"
	case l.KeepsJobRepairs() && w.QueueEntry.First == 0 && !l.Quotas().Covers(w):
		return " only against spare and over-quota containers"
	}
	return ""
}

// explainReservedHosts returns a sentence each about the GPUs and the host that are reserved for a queue entry, or "". The hosts
// of a gang are named with its needs.
func explainReservedHosts(l *ledger.Ledger, w *ledger.Placement) (says string) {
	if gpus := describeReserved(l, w); gpus != "" {
		says = " " + gpus + "."
	}
	if w.QueueEntry.Host == "" || w.Gang() != nil {
		return says
	}
	return " Host " + l.NodeName(w.QueueEntry.Host) + " is reserved for it" + describeBound(l, w) + "." + says
}

// describeYielding says why p must stay off a host that is reserved for w while other containers may start there, or
// returns "".
func describeYielding(l *ledger.Ledger, w, p *ledger.Placement) string {
	switch {
	case !w.QueueEntry.Soft:
		return ""
	case p.Spare:
		return "; this container is spare"
	case l.ReservedHosts().HasQuota(p.CountsFor()):
		return "; this container's owner holds and asks for more GPUs than the quota"
	}
	return "; this job's owner holds and asks for more GPUs"
}
