package agent

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/sched"
)

// Every GPU of these tests has gpuMemory bytes, of which shares may take shareableMemory. That repeats the rule of package
// sched on purpose.
const (
	gpuMemory       = 12 << 30
	shareableMemory = gpuMemory - 512<<20
)

// askForGPUs makes a body ask for whole GPUs, or for a share of so many GiB.
func askForGPUs(c *container.Config, hc *container.HostConfig, count, shareGiB int) {
	request := container.DeviceRequest{Count: count, Capabilities: [][]string{{"gpu"}}}
	if shareGiB > 0 {
		request.Options = map[string]string{"share": fmt.Sprint(shareGiB, "g")}
		c.Labels[enginetest.LabelPercent] = strconv.Itoa(shareGiB << 30 * 100 / shareableMemory)
	}
	hc.DeviceRequests = []container.DeviceRequest{request}
}

// chooseShare returns the GiB that the container with this name asks for, or 0 for a whole GPU. Two or three shares
// fit on a GPU. A repeated create asks for the same.
func (s *simulation) chooseShare(name string) int {
	sum := s.plan.Seed
	for _, letter := range name {
		sum += uint64(letter)
	}
	return []int{3, 4, 0, 7, 0}[sum%5]
}

// listOverbooked returns the GPUs that the placements hold whole twice, both whole and by shares, or beyond their memory.
func listOverbooked(placed []*ledger.Placement) (wrong []string) {
	holders := map[string]map[string]int64{} // by GPU: bytes by container
	hold := func(name string, g *sched.Grant) {
		for _, uuid := range g.GPUs {
			if holders[uuid] == nil {
				holders[uuid] = map[string]int64{}
			}
			bytes := int64(shareableMemory)
			if g.Share.Bytes > 0 {
				bytes = g.Share.Bytes
			}
			holders[uuid][name] = max(holders[uuid][name], bytes) // only one side of a move runs
		}
	}
	for _, p := range placed {
		if p.Replaces != "" && slices.ContainsFunc(placed, func(old *ledger.Placement) bool { return old.ID == p.Replaces }) {
			continue // it takes over the resources of a stopped container
		}
		if hold(p.Name, &p.Grant); p.IsMigrating() && p.Migration.Other.Holds {
			hold(p.Name, &p.Migration.Other.Place)
		}
	}
	for _, uuid := range slices.Sorted(maps.Keys(holders)) {
		sum := int64(0)
		for _, bytes := range holders[uuid] {
			sum += bytes
		}
		if sum > shareableMemory {
			wrong = append(wrong, fmt.Sprintf("GPU %s is held by %v, which is too much", uuid, slices.Sorted(maps.Keys(holders[uuid]))))
		}
	}
	return wrong
}

// judgeShares is listOverbooked for a ledger. It also records in seen what has happened to shares.
func judgeShares(l *ledger.Ledger, seen map[[2]string]bool) []string {
	var placed []*ledger.Placement
	for _, h := range l.Hosts() {
		for _, p := range l.Placed(h.ID) {
			placed = append(placed, p)
			if share := p.Grant.Share.Bytes; share > 0 && h.Held.Shared(p.Grant.GPUs[0]) > share {
				seen[[2]string{"shares beside a neighbour", p.ID}] = true
			}
			if p.Waits() && len(p.QueueEntry.GPUs) > 0 {
				seen[[2]string{"queued containers with a GPU reserved against shares", p.ID}] = true
			}
		}
	}
	return listOverbooked(placed)
}
