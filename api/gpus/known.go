package gpus

import (
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// knownGPUs is what the ledger knows about the GPUs of one host.
type knownGPUs struct {
	list        []knownGPU
	unavailable []ledger.UnavailableGPU         // reported by the host, offered to the cluster or not
	holders     map[string]*protocol.CardHolder // containers by the UUIDs of their GPUs
	users       map[string]*protocol.CardHolder // containers by their IDs
	shares      map[string][]protocol.GPUShare  // by the UUIDs of their GPUs, sorted by name
}

// knownGPU is a device that a host offers to the cluster.
type knownGPU struct {
	sched.GPU
	seen bool  // the host shows it at the moment
	free int64 // for shares, in bytes
}

// gpusOf returns what the ledger knows about a node's GPUs.
func gpusOf(l *ledger.Ledger, node string) *knownGPUs {
	k := &knownGPUs{holders: map[string]*protocol.CardHolder{}, users: map[string]*protocol.CardHolder{}, shares: map[string][]protocol.GPUShare{}}
	n, h := l.Node(node), l.Host(node)
	if n == nil {
		return k
	}
	k.unavailable = n.Observed.GPUs
	for _, gpu := range h.GPUs {
		k.list = append(k.list, knownGPU{GPU: gpu, free: h.FreeForShares(&gpu)})
	}
	for i := range n.Observed.Containers {
		o := &n.Observed.Containers[i]
		k.add(&protocol.CardHolder{ID: o.ID, Name: o.Name, Owner: l.UnmanagedOwners()[o.ID]}, &o.Grant)
	}
	for _, p := range l.Live(node) {
		k.add(&protocol.CardHolder{ID: p.Container, Name: p.Name, Owner: p.Owner, Account: p.Account}, &p.Grant)
	}
	for uuid, shares := range k.shares {
		SortShares(shares)
		k.holders[uuid] = new(shares[0].CardHolder) // see [protocol.GPU.Container]
	}
	return k
}

// add records the GPUs of a container's grant.
func (k *knownGPUs) add(user *protocol.CardHolder, g *sched.Grant) {
	if user.ID != "" {
		k.users[user.ID] = user
	}
	for _, uuid := range g.GPUs {
		if k.holders[uuid] = user; !g.Share.IsZero() {
			k.shares[uuid] = append(k.shares[uuid], protocol.GPUShare{CardHolder: *user, Bytes: g.Share.Bytes})
		}
	}
}

// find returns the GPU with the UUID, or nil if the host does not offer it.
func (k *knownGPUs) find(uuid string) *knownGPU {
	for i := range k.list {
		if k.list[i].UUID == uuid {
			return &k.list[i]
		}
	}
	return nil
}
