package usage

import (
	"cmp"
	"slices"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
)

// An intruder is a process that uses a GPU without a grant. Its work is not the holder's, and counts for its own account.

// selectProcesses returns the reading as if the GPU had only the wanted processes and bystanders. If it has left some out,
// ByProcess says that the utilization is surely theirs.
func selectProcesses(g gpu.GPU, wanted func(gpu.Process) bool) gpu.GPU {
	isOther := func(p gpu.Process) bool { return !p.Bystander() && !wanted(p) }
	if !slices.ContainsFunc(g.Processes, isOther) {
		return g
	}

	part, worked, mayHaveWorked := g, 0, g.HidesProcesses
	part.Processes = nil
	for _, p := range g.Processes {
		if !isOther(p) {
			part.Processes = append(part.Processes, p)
			worked, mayHaveWorked = worked+p.Utilization, mayHaveWorked || !p.Bystander()
		} else if part.Used > 0 {
			part.Used = max(0, part.Used-max(0, p.Memory))
		}
	}

	switch {
	case g.Utilization == gpu.Unread:
	case g.ByProcess || !mayHaveWorked:
		part.Utilization, part.ByProcess = min(worked, 100), true
	case g.Utilization > 0:
		part.Utilization = gpu.Unread
	}
	return part
}

// isIntruder reports whether a process is one. Holders are the cluster's containers on its GPU. If there is none, another
// container may have the GPU from the host's own Docker.
func isIntruder(p gpu.Process, holders []string) bool {
	isInOtherContainer := len(holders) > 0 && !slices.Contains(holders, p.Container)
	return !p.Bystander() && (p.Container == "" || isInOtherContainer)
}

func withoutIntruders(g gpu.GPU, holders []string) gpu.GPU {
	return selectProcesses(g, func(p gpu.Process) bool { return !isIntruder(p, holders) })
}

// holdersParts returns the readings without intruders. The caller must hold mu.
func (w *watch) holdersParts(gpus []gpu.GPU) []gpu.GPU {
	holders := map[string][]string{} // by UUID
	for id, h := range w.holders {
		for _, uuid := range h.gpus {
			holders[uuid] = append(holders[uuid], id)
		}
	}

	parts := make([]gpu.GPU, len(gpus))
	for i, g := range gpus {
		parts[i] = withoutIntruders(g, holders[g.UUID])
	}
	return parts
}

// HoldersGPUs returns the state of the GPUs with only the work and memory of the containers that hold them.
func (w *watch) HoldersGPUs() gpu.State {
	placed, state := w.listPlaced(), w.gpus()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follow(placed)
	state.GPUs = w.holdersParts(state.GPUs)
	return state
}

// separateIntruders leaves the holders of a GPU their part of its reading. With isBusy, the host has found that the use by
// intruders lasts, and they are listed.
func (g *GPU) separateIntruders(l *ledger.Ledger, isBusy bool) {
	if g.Reading == nil {
		return
	}
	holders := []*GPU{g}
	for i := range g.Shares {
		holders = append(holders, &g.Shares[i])
	}
	var ids []string
	for _, h := range holders {
		if h.id != "" {
			ids = append(ids, h.id)
		}
	}

	part := withoutIntruders(*g.Reading, ids)
	for _, h := range holders {
		if h.Container != "" {
			h.part = &part
		}
	}

	for _, p := range g.Reading.Processes {
		if !isBusy || !isIntruder(p, ids) {
			continue
		}
		account := findAccount(l, p)
		if !slices.ContainsFunc(g.Intruders, func(o GPU) bool { return o.User == account }) {
			part := selectProcesses(*g.Reading, func(q gpu.Process) bool { return isIntruder(q, ids) && findAccount(l, q) == account })
			g.Intruders = append(g.Intruders, GPU{UUID: g.UUID, Index: g.Index, Model: g.Model, User: account, Reading: g.Reading, part: &part})
		}
	}
}

// findAccount returns the account to which an intruder's hours are charged.
func findAccount(l *ledger.Ledger, p gpu.Process) string {
	if p.Container == "" {
		return cmp.Or(p.User, Outside)
	}
	if placed := l.PlacementOf(p.Container); placed != nil {
		return cmp.Or(placed.CountsFor(), Outside)
	}
	return cmp.Or(l.UnmanagedOwners()[p.Container], Outside)
}
