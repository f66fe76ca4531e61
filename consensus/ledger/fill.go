package ledger

import (
	"cmp"
	"slices"
	"time"
)

// firstEphemeralPort is where Linux begins to take ports for outgoing connections.
const firstEphemeralPort = 32768

// Fill says how much of a limit is used.
type Fill struct{ Used, Max int }

// DatasetFill counts the versions of all datasets.
func (l *Ledger) DatasetFill() Fill { return Fill{l.versions.count, maxDatasets} }

// ObjectFill counts volumes, networks and compose projects.
func (l *Ledger) ObjectFill() Fill { return Fill{len(l.objects), maxObjects} }

// UserFill counts the users who were added or have logged in.
func (l *Ledger) UserFill() Fill { return Fill{len(l.users), maxUsers} }

// KeyFill counts the valid login files of the user who has the most.
func (l *Ledger) KeyFill(now time.Time) Fill {
	fill := Fill{Max: maxKeys}
	for _, u := range l.users {
		valid := except(u.Keys, func(k *UserKey) bool { return !k.Expires.After(now) })
		fill.Used = max(fill.Used, len(valid))
	}
	return fill
}

// PortFill counts the taken ports among those that the cluster can safely choose, for the fullest protocol.
func (l *Ledger) PortFill() Fill {
	first, end := int(l.settings.StartPort), firstEphemeralPort
	if first >= end {
		end = len(portCounts{})
	}

	fill := Fill{Max: end - first}
	for _, counts := range l.ports {
		if counts == nil {
			continue
		}
		used := 0
		for _, hosts := range counts[first:end] {
			used += min(int(hosts), 1)
		}
		fill.Used = max(fill.Used, used)
	}
	return fill
}

// SubnetFill compares the subnets that the cluster has chosen from a home's pools with those that it can still choose.
func (l *Ledger) SubnetFill(home string) Fill {
	taken := l.takenRanges()
	slices.SortFunc(taken, func(a, b addressRange) int { return cmp.Compare(a.first, b.first) })

	used, free := 0, 0
	for _, pool := range l.Pools(home) {
		if !pool.Base.Addr().Is4() {
			continue
		}
		free += pool.countFree(taken)
		for _, o := range l.objects {
			if pool.Base.Overlaps(o.chosenSubnet()) {
				used++
			}
		}
	}
	return Fill{used, used + free}
}

// countFree returns how many subnets of the usual size fit between the taken ranges, which are sorted by their beginnings.
func (p Pool) countFree(taken []addressRange) (free int) {
	size := int64(1) << max(0, 32-max(SubnetBits, p.Bits, p.Base.Bits()))
	countAligned := func(first, end int64) int { return int(max(0, end/size-(first+size-1)/size)) }

	rest := rangeOf(p.Base)
	for _, r := range taken {
		free += countAligned(rest.first, min(r.first, rest.end))
		rest.first = max(rest.first, r.end)
	}
	return free + countAligned(rest.first, rest.end)
}
