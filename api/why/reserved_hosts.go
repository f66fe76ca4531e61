package why

import (
	"slices"

	"ddocker/consensus/ledger"
)

// describeBound says against which containers the hosts of an entry are reserved, in words that follow "reserved for it".
// It returns "" for an entry within its quota.
func describeBound(l *ledger.Ledger, w *ledger.Placement) string {
	if w.QueueEntry.First == 0 && !l.Quotas().Covers(w) {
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

// describeClaim says what the queue entry w needs of a node that is not its reserved host, or returns "".
func describeClaim(w *ledger.Placement, node string) string {
	if slices.Contains(w.QueueEntry.ReservedNodes(), node) {
		return ""
	}
	return " and needs these cores or this memory to use a GPU"
}
