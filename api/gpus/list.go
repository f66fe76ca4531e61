package gpus

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/sched"
)

// GPUs answers requests about GPUs.
type GPUs struct{ *fleet.Fleet }

// gpuRow is a GPU with the reason from which its State and Reason were made.
type gpuRow struct {
	protocol.GPU
	unavailable sched.Unavailability
}

// List answers with the GPUs of all hosts: what the hosts report about them, and which
// container the ledger says was granted each. For a host that does not answer, it lists the GPUs
// that the ledger knows.
func (a *GPUs) List(w http.ResponseWriter, c *fleet.Call) error {
	rows := []gpuRow{}
	for _, one := range a.Hosts.Each(c.Context(), local.PathGPUs, nil) {
		rows = append(rows, a.hostGPUs(one)...)
	}
	a.hideOthers(c, rows)
	wire.Reply(w, http.StatusOK, rows)
	return nil
}

// hostGPUs returns the GPUs of one host: those that it shows, then those that only the ledger
// knows.
func (a *GPUs) hostGPUs(one fleet.Answer) (rows []gpuRow) {
	var state gpu.State
	if one.Err == nil {
		one.Err = json.Unmarshal(one.Body, &state)
	}
	var refused *wire.StatusError
	switch {
	case errors.As(one.Err, &refused):
		state = gpu.State{Reason: "host " + one.Name + " cannot report its GPUs: " + refused.Message}
	case one.Err != nil:
		state = gpu.State{Reason: "host " + one.Name + " does not answer"}
	}
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		known := gpusOf(l, one.ID)
		for i := range state.GPUs {
			rows = append(rows, known.shown(one.Name, &state, &state.GPUs[i]))
		}
		for i := range known.list {
			if !known.list[i].seen {
				rows = append(rows, known.missing(one.Name, &state, &known.list[i]))
			}
		}
	})
	return rows
}

// shown returns the row of a GPU that its host shows.
func (k *knownGPUs) shown(host string, state *gpu.State, g *gpu.GPU) gpuRow {
	r := gpuRow{GPU: protocol.GPU{
		Host: host, Index: g.Index, UUID: g.UUID, Model: g.Model, Profile: g.Profile,
		Memory: g.Memory, Used: read64(g.Used), Utilization: reading(g.Utilization), Temperature: reading(g.Temperature),
		Power: reading(g.Power), Bus: g.Bus, NUMA: reading(g.NUMA), Driver: state.Driver, CUDA: state.CUDA,
		Container: k.holders[g.UUID], Processes: []protocol.GPUProcess{},
	}}
	if !g.Idle.IsZero() {
		r.Idle = &g.Idle
	}
	for _, p := range g.Processes {
		row := protocol.GPUProcess{PID: p.PID, User: p.User, Command: p.Command, Memory: read64(p.Memory), Container: p.Container}
		if user := k.users[p.Container]; user != nil {
			row.Name, row.Owner = user.Name, user.Owner
		}
		r.Processes = append(r.Processes, row)
	}
	r.Shares = k.shares[g.UUID]
	for i := range r.Shares {
		if used, known := g.MemoryOf(r.Shares[i].ID); known && r.Used != nil {
			r.Shares[i].Used = &used
		}
	}
	if device := k.find(g.UUID); device != nil {
		device.seen, r.FreeForShares = true, device.free
		r.setState(device.Unavailable)
	} else if at := slices.IndexFunc(k.unavailable, func(unavailable ledger.UnavailableGPU) bool { return unavailable.UUID == g.UUID }); at >= 0 {
		r.setState(k.unavailable[at].Unavailability())
	} else {
		r.State, r.Reason = protocol.GPUUnknown, "not offered to the cluster yet"
	}
	return r
}

// missing returns the row of a GPU that the ledger knows but its host does not show.
func (k *knownGPUs) missing(host string, state *gpu.State, device *knownGPU) gpuRow {
	r := gpuRow{GPU: protocol.GPU{
		Host: host, Index: device.Index, UUID: device.UUID, Model: device.Model, Profile: device.Profile, Memory: device.Memory,
		Container: k.holders[device.UUID], Processes: []protocol.GPUProcess{}, State: protocol.GPUUnknown, Reason: state.Reason,
	}}
	if r.Shares = k.shares[device.UUID]; state.Known {
		r.State, r.Reason = protocol.GPULost, cmp.Or(state.Reason, "host "+host+" no longer shows it")
	}
	if device.Unavailable.Fault == sched.GPUDrained {
		r.Reason = device.Unavailable.String() + "; " + r.Reason
	}
	return r
}

func (r *gpuRow) setState(unavailable sched.Unavailability) {
	r.unavailable = unavailable
	r.State, r.Reason = StateOf(unavailable, r.Container != nil)
}

// StateOf returns a GPU's state and reason, from why the ledger does not grant it and whether a container holds it.
func StateOf(unavailable sched.Unavailability, held bool) (state, reason string) {
	reason = unavailable.Reason()
	// No state says that a GPU is withheld, and that of a drained GPU may be "held".
	if unavailable.Fault == sched.GPUWithheld || unavailable.Fault == sched.GPUDrained {
		reason = unavailable.String()
	}
	switch {
	case unavailable.Fault == sched.GPULost:
		return protocol.GPULost, reason
	case unavailable.Fault == sched.GPUUnknown:
		return protocol.GPUUnknown, reason
	case held:
		return protocol.GPUHeld, reason
	case unavailable.Fault == sched.GPUBusy:
		return protocol.GPUBusy, reason
	case unavailable.Fault == sched.GPUDrained:
		return protocol.GPUDrained, reason
	case !unavailable.IsZero():
		return protocol.GPUUnknown, reason
	}
	return protocol.GPUFree, reason
}

// reading returns a pointer to n, or nil if the driver did not provide the value.
func reading(n int) *int {
	if n == gpu.Unread {
		return nil
	}
	return &n
}

// read64 is reading for 64-bit values.
func read64(n int64) *int64 {
	if n == gpu.Unread {
		return nil
	}
	return &n
}

// hideOthers removes from the rows what the caller may not see: the containers and processes of
// others, and why a GPU is busy. The programs in the containers of others are never named.
func (a *GPUs) hideOthers(c *fleet.Call, rows []gpuRow) {
	for i := range rows {
		for j, p := range rows[i].Processes {
			if p.Container != "" && !c.Caller.Manages(p.Owner) {
				rows[i].Processes[j].Command = wire.Hidden
			}
		}
	}

	if !a.OnlyOwn(c) {
		return
	}
	sees := a.Visibility(c)
	for i := range rows {
		r := &rows[i]
		if r.Shares = HideShares(r.Shares, sees); len(r.Shares) > 0 {
			r.Container = &r.Shares[0].CardHolder
		} else if r.Container != nil && !sees(r.Container.Owner) {
			r.Container = &protocol.CardHolder{}
		}
		r.Processes = slices.DeleteFunc(r.Processes, func(p protocol.GPUProcess) bool { return !sees(p.Owner) })
		if r.unavailable.By != "" {
			r.setState(r.unavailable.Nameless())
		}
		if r.State == protocol.GPUBusy {
			r.Reason = ""
		}
	}
}
