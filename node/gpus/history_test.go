package gpus_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/node/host"
	"ddocker/node/nodetest"
)

// deed is one step of a history: an action on a host, a GPU or a container.
type deed struct {
	Verb      string
	Host, One int
	Wait      time.Duration
}

func deeds() *rapid.Generator[[]deed] {
	one := rapid.Custom(func(t *rapid.T) deed {
		return deed{
			rapid.SampledFrom([]string{
				"create", "create", "create", "burst", "remove", "remove", "stop", "start",
				"lose", "show", "move", "blind", "see", "use", "leave", "agent", "engine",
			}).Draw(t, "verb"),
			rapid.IntRange(0, 2).Draw(t, "host"), rapid.IntRange(0, 5).Draw(t, "one"),
			time.Duration(rapid.IntRange(0, 20).Draw(t, "wait")) * time.Second,
		}
	})
	return rapid.SliceOfN(one, 5, 20)
}

// histories is how many histories are played. After a failure, rapid plays more to find a shorter one.
const histories = 8

// Whatever happens to GPUs, agents and engines, no GPU is in two running containers, and each
// container sees its own GPUs. When all faults are over, every GPU can be used again.
func TestGPUsInRandomHistories(t *testing.T) {
	played := 0
	rapid.Check(t, func(r *rapid.T) {
		history := deeds().Draw(r, "history")
		if played++; played > histories && !t.Failed() {
			return // a cluster is too slow for rapid's hundred checks
		}
		if !t.Run("one", func(t *testing.T) {
			nodetest.InWorld(t, 3, func(w *nodetest.World) { newGPUWorld(w).play(history) })
		}) {
			r.Fatal("see above")
		}
	})
}

// gpuWorld knows where the GPUs really are, and which containers were created.
type gpuWorld struct {
	*nodetest.World
	at   map[string]int  // the host that a GPU is in
	lost map[string]bool // GPUs that the driver does not show
	used map[string]bool // GPUs that a process outside any container uses
	dark [3]bool         // hosts whose reader knows nothing
	mu   sync.Mutex      // guards the fields below
	made []madeBox
	next int
}

type madeBox struct {
	host      *nodetest.Host
	container string
}

func newGPUWorld(w *nodetest.World) *gpuWorld {
	c := &gpuWorld{World: w, at: map[string]int{}, lost: map[string]bool{}, used: map[string]bool{}}
	for i := range 6 {
		c.at[fmt.Sprint("GPU-", i)] = i % 3
	}
	c.show()
	for _, h := range w.Hosts {
		h.Run()
		h.WantGPUs(10*time.Second, c.on(h)...)
		h.WantUnavailable(time.Second)
	}
	return c
}

// on returns the GPUs that are in the host, in their order.
func (c *gpuWorld) on(h *nodetest.Host) (uuids []string) {
	for i := range 6 {
		if uuid := fmt.Sprint("GPU-", i); c.Hosts[c.at[uuid]] == h {
			uuids = append(uuids, uuid)
		}
	}
	return uuids
}

// show makes machines and engines show the GPUs that are really there.
func (c *gpuWorld) show() {
	for i, h := range c.Hosts {
		var shown []string
		var gpus []gpu.GPU
		for _, uuid := range c.on(h) {
			if c.lost[uuid] {
				continue
			}
			var by []gpu.Process
			if c.used[uuid] {
				by = append(by, gpu.Process{PID: 312, User: "alice", Command: "python"})
			}
			for id, seen := range h.Twin.Visible() {
				if slices.Contains(seen, uuid) {
					by = append(by, gpu.Process{PID: 7, Container: id, User: "root", Command: "x"})
				}
			}
			gpus, shown = append(gpus, nodetest.GPU(uuid, len(shown), by...)), append(shown, uuid)
		}
		h.Twin.SetGPUs(shown...)
		if c.dark[i] {
			h.Machine.Blind("the driver hangs")
		} else {
			h.Machine.Plug(gpus...)
		}
	}
}

func (c *gpuWorld) play(history []deed) {
	for _, d := range history {
		c.do(d)
		c.show()
		c.judge(fmt.Sprint(d))
		time.Sleep(d.Wait)
		c.show()
		c.judge(fmt.Sprint("after ", d))
	}
	c.recover()
}

func (c *gpuWorld) do(d deed) {
	h, uuid := c.Hosts[d.Host], fmt.Sprint("GPU-", d.One)
	switch d.Verb {
	case "create":
		c.ask(h, d.One/3+1)
	case "burst":
		var all sync.WaitGroup
		for _, by := range c.Hosts {
			all.Go(func() { c.ask(by, 1) })
		}
		all.Wait()
	case "lose":
		c.lost[uuid] = true
	case "show":
		c.lost[uuid] = false
	case "move":
		c.carry(uuid, d.Host)
	case "blind", "see":
		c.dark[d.Host] = d.Verb == "blind"
	case "use", "leave":
		c.used[uuid] = d.Verb == "use"
	case "agent":
		h.End()
		h.Run()
	case "engine":
		h.Twin.Restart()
	default:
		c.treat(d)
	}
}

// ask creates and starts a container with this number of GPUs, on any host.
func (c *gpuWorld) ask(by *nodetest.Host, gpus int) {
	c.mu.Lock()
	c.next++
	order := ledger.Reserve{Placement: fmt.Sprint("p", c.next), Name: fmt.Sprint("c", c.next), Image: nodetest.Busybox, Request: nodetest.GPUs(gpus)}
	c.mu.Unlock()
	p, index, err := by.Place(c.Context(), order)
	if err != nil {
		return
	}
	h := nodetest.Peers{W: c.World}.Host(p.Node)
	status, reply, err := h.Realize(c.Context(), p.ID, index, "", []byte(nodetest.Plain))
	if status != host.StatusCreated || err != nil {
		return
	}
	id := nodetest.IDIn(c.T, reply)
	nodetest.Post(c.Context(), h.Docker, "/containers/"+id+"/start") // fails if a GPU is lost
	c.mu.Lock()
	defer c.mu.Unlock()
	c.made = append(c.made, madeBox{h, id})
}

// treat removes, stops or starts a container with plain docker.
func (c *gpuWorld) treat(d deed) {
	if len(c.made) == 0 {
		return
	}
	at := (3*d.One + d.Host) % len(c.made)
	b := c.made[at]
	switch d.Verb {
	case "remove":
		b.host.Docker.Remove(c.Context(), b.container, true, true) // may fail while the engine restarts
		c.made = slices.Delete(c.made, at, at+1)
	case "stop", "start":
		nodetest.Post(c.Context(), b.host.Docker, "/containers/"+b.container+"/"+d.Verb)
	}
}

// carry moves a GPU to another machine. Its containers are stopped first, as a user would do.
func (c *gpuWorld) carry(uuid string, to int) {
	for _, h := range c.Hosts {
		for id, seen := range h.Twin.Visible() {
			if slices.Contains(seen, uuid) {
				nodetest.Post(c.Context(), h.Docker, "/containers/"+id+"/stop")
			}
		}
	}
	c.at[uuid] = to
}

// judge checks that running containers see exactly the GPUs that they were granted.
func (c *gpuWorld) judge(when string) {
	c.Helper()
	granted, holder := map[string][]string{}, map[string]string{}
	c.Log.Replica().View(func(l *ledger.Ledger) {
		for _, id := range l.NodeIDs() {
			for _, p := range l.Placed(id) {
				granted[p.Container] = p.Grant.GPUs
			}
		}
	})
	for _, h := range c.Hosts {
		for id, seen := range h.Twin.Visible() {
			if !slices.Equal(seen, granted[id]) {
				c.Errorf("%s: %.12s sees %q, and was granted %q", when, id, seen, granted[id])
			}
			for _, uuid := range seen {
				if holder[uuid] != "" {
					c.Errorf("%s: %s is in %.12s and in %.12s", when, uuid, holder[uuid], id)
				}
				holder[uuid] = id
			}
		}
	}
}

// recover ends all faults. Then no GPU may be unavailable, and each free one must be granted again.
func (c *gpuWorld) recover() {
	clear(c.lost)
	clear(c.used)
	c.dark = [3]bool{}
	c.show()
	time.Sleep(5 * time.Minute)
	for _, b := range c.made {
		if err := b.host.Docker.Remove(c.Context(), b.container, true, true); err != nil {
			c.Error(err)
		}
	}
	c.made = nil
	c.show()
	time.Sleep(5 * time.Minute)
	for _, h := range c.Hosts {
		got := h.Registered()
		slices.Sort(got)
		nodetest.WantList(c.T, "registered in the end", got, c.on(h)...)
		if unavailable := h.Unavailable(); len(unavailable) > 0 {
			c.Errorf("closed in the end: %s", strings.Join(unavailable, "; "))
		}
	}
	for range 6 {
		c.ask(c.Hosts[0], 1)
	}
	if len(c.made) != 6 {
		c.Errorf("%d of six GPUs are given in the end", len(c.made))
	}
	c.judge("in the end")
	if _, _, err := c.Hosts[1].Place(c.Context(), ledger.Reserve{Placement: "p", Name: "more", Image: nodetest.Busybox, Request: nodetest.GPUs(1)}); err == nil {
		c.Error("a seventh GPU is given")
	}
}
