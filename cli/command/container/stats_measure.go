package container

import (
	"context"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-units"
	"golang.org/x/sync/errgroup"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

const (
	// statsTimeout bounds one sample. An engine that only reads the kernel's counters needs some
	// milliseconds, an old engine two seconds.
	statsTimeout = 3 * time.Second
	// statsHosts and statsPerHost bound the number of concurrent requests: hosts at once, and
	// requests per host.
	statsHosts, statsPerHost = 16, 4
)

// measured is the sample of one container.
type measured struct {
	container.StatsResponse
	known bool // the sample is valid
	gone  bool // the container does not exist any more
}

// measure takes a sample of each container. After the first timeout of a host, it does not ask that
// host again: a host that does not answer costs one timeout only.
func measure(ctx context.Context, cluster *apiclient.Connection, list []apiclient.ContainerSummary) []measured {
	samples := make([]measured, len(list))
	onHost := map[string][]int{}
	for i := range list {
		switch c := &list[i]; {
		case c.Ddocker.Unreachable:
		case c.State != container.StateRunning && c.State != container.StatePaused:
			samples[i].known = true // a stopped container uses nothing
		default:
			onHost[c.Host()] = append(onHost[c.Host()], i)
		}
	}
	var hosts errgroup.Group
	hosts.SetLimit(statsHosts)
	for _, mine := range onHost {
		hosts.Go(func() error {
			var next atomic.Int64
			var silent atomic.Bool
			var asking sync.WaitGroup
			for range min(statsPerHost, len(mine)) {
				asking.Go(func() {
					for {
						// The first requests are always sent, so that the rows do not depend on which is sent first.
						i := int(next.Add(1)) - 1
						if i >= len(mine) || i >= statsPerHost && silent.Load() {
							return
						}
						if !samples[mine[i]].take(ctx, cluster, list[mine[i]].ID) {
							silent.Store(true)
						}
					}
				})
			}
			asking.Wait()
			return nil
		})
	}
	hosts.Wait()
	return samples
}

// take requests one sample and reports whether the host answered.
func (m *measured) take(ctx context.Context, cluster *apiclient.Connection, id string) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	err := cluster.Get(ctx, "/containers/"+id+"/stats", url.Values{"stream": {"0"}, "one-shot": {"1"}}, &m.StatsResponse)
	m.known, m.gone = err == nil, errdefs.IsNotFound(err)
	return m.known || m.gone
}

// gpuMemory holds how much GPU memory containers use, by container ID.
type gpuMemory map[string]*gpuMemoryUse

type gpuMemoryUse struct {
	bytes, share int64
	// read: at least one of the container's GPUs reported its memory. missing: for some process
	// the amount is unknown.
	read, missing bool
}

// gpuMemory reads the processes on the GPUs, if any of the containers has a GPU.
func (u *usage) gpuMemory(ctx context.Context, list []apiclient.ContainerSummary) (gpuMemory, error) {
	memory := gpuMemory{}
	for i := range list {
		if len(list[i].Ddocker.GPUs) > 0 && !list[i].Ddocker.Unreachable {
			memory[list[i].ID] = &gpuMemoryUse{}
		}
	}
	if len(memory) == 0 {
		return memory, nil
	}
	gpus, err := u.cluster.GPUs(ctx)
	if err != nil {
		return nil, err
	}
	for i := range gpus {
		memory.add(&gpus[i])
	}
	return memory, nil
}

// add counts the memory that the containers that hold the GPU use on it.
func (m gpuMemory) add(g *protocol.GPU) {
	for _, s := range g.Shares {
		if mine := m[s.ID]; mine != nil && s.Used != nil {
			*mine = gpuMemoryUse{bytes: *s.Used, share: s.Bytes, read: true}
		}
	}
	if len(g.Shares) > 0 || g.Container == nil || g.Used == nil || m[g.Container.ID] == nil {
		return
	}
	mine := m[g.Container.ID]
	mine.read = true
	for _, p := range g.Processes {
		switch {
		case p.Container != g.Container.ID:
		case p.Memory == nil:
			mine.missing = true
		default:
			mine.bytes += *p.Memory
		}
	}
}

// bytesOf returns nil if the container has no GPU, or the amount is unknown.
func (m gpuMemory) bytesOf(c *apiclient.ContainerSummary) *int64 {
	if mine := m[c.ID]; mine != nil && mine.read && !mine.missing {
		return &mine.bytes
	}
	return nil
}

func (m gpuMemory) of(c *apiclient.ContainerSummary) string {
	if m[c.ID] == nil {
		return "-"
	}
	if bytes := m.bytesOf(c); bytes != nil && m[c.ID].share > 0 {
		return units.BytesSize(float64(*bytes)) + " / " + units.BytesSize(float64(m[c.ID].share))
	} else if bytes != nil {
		return units.BytesSize(float64(*bytes))
	}
	return "--"
}
