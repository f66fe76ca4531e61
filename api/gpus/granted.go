package gpus

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// Indexes maps the UUIDs of a host's GPUs to their indexes.
func Indexes(gpus []sched.GPU) map[string]string {
	if len(gpus) == 0 {
		return nil
	}
	index := make(map[string]string, len(gpus))
	for i := range gpus {
		index[gpus[i].UUID] = gpus[i].Index
	}
	return index
}

// GrantedGPUs returns a container's GPUs for a list of containers. Index maps the UUIDs of the
// host's GPUs to their indexes. Busy maps them to their utilization in percent; it may be nil.
func GrantedGPUs(uuids []string, index map[string]string, busy map[string]int) []protocol.GrantedGPU {
	var list []protocol.GrantedGPU
	for _, uuid := range uuids {
		gpu := protocol.GrantedGPU{UUID: uuid, Index: index[uuid]}
		if percent, known := busy[uuid]; known {
			gpu.Utilization = &percent
		}
		list = append(list, gpu)
	}
	return list
}

// SetCountHeader sets protocol.HeaderGPUs in the answer to a list of containers.
func (a *GPUs) SetCountHeader(h http.Header) {
	n := 0
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, host := range l.Hosts() {
			n += len(host.GPUs)
		}
	})
	if n > 0 {
		h.Set(protocol.HeaderGPUs, strconv.Itoa(n))
	}
}

// SortShares sorts the shares of a GPU by name.
func SortShares(shares []protocol.GPUShare) {
	slices.SortStableFunc(shares, func(a, b protocol.GPUShare) int { return strings.Compare(a.Name, b.Name) })
}

// HideShares returns the shares that a reader may see, and then only the sizes of the others.
func HideShares(shares []protocol.GPUShare, sees func(owner string) bool) (seen []protocol.GPUShare) {
	var hidden []protocol.GPUShare
	for _, s := range shares {
		if sees(s.Owner) {
			seen = append(seen, s)
		} else {
			hidden = append(hidden, protocol.GPUShare{Bytes: s.Bytes})
		}
	}
	return append(seen, hidden...)
}
