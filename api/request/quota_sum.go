package request

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/sched"
	"ddocker/settings"
)

// warnOfQuotas says so if not all users can have their quotas at once. It returns "" otherwise, and for a cluster without GPUs.
func warnOfQuotas(l *ledger.Ledger, limits settings.Limits) string {
	gpus := countGPUs(l)
	if limits == nil || gpus == 0 {
		return ""
	}

	var sum sched.GPUCount
	var users int
	for _, name := range listQuotaHolders(l, limits) {
		if quota := ledger.CountLimit(limits.Of(name).GPUs); quota != ledger.NoLimit && quota > 0 {
			sum += quota
			users++
		}
	}

	has := fmt.Sprint(gpus, " GPUs")
	if gpus == 1 {
		has = "1 GPU"
	}
	switch {
	case sum <= sched.WholeGPUs(gpus):
		return ""
	case users == 1:
		return fmt.Sprintf("a user's GPU quota is %s, but the cluster has %s: so that user can take them all, and is never preempted for the quota", sum, has)
	}
	return fmt.Sprintf("the GPU quotas of %d users add up to %s, but the cluster has %s: so a user may have to wait although within quota", users, sum, has)
}

// listQuotaHolders returns the users and accounts that are known today. Root owns the lab's things, so it counts only with
// limits of its own. A cluster without users gets a first one.
func listQuotaHolders(l *ledger.Ledger, limits settings.Limits) []string {
	names := slices.DeleteFunc(l.KnownUsers(), func(name string) bool { return name == ledger.LabOwner || l.IsRemoved(name) })
	names = slices.AppendSeq(slices.AppendSeq(names, maps.Keys(l.Accounts())), maps.Keys(limits))
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" || name == settings.Everybody })
	if len(names) == 0 {
		return []string{settings.Everybody}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// countGPUs counts as quotas do: the MIG devices of one GPU are one.
func countGPUs(l *ledger.Ledger) int {
	whole := map[[2]string]bool{}
	for _, n := range l.Nodes() {
		for _, g := range n.Capacity.GPUs {
			whole[[2]string{n.Node, cmp.Or(g.Of, g.UUID)}] = true
		}
	}
	return len(whole)
}
