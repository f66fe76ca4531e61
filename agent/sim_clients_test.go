package agent

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"ddocker/consensus/ledger"
	"ddocker/node/runner"
)

// simClient uses a broken cluster like a person or a script: it creates and removes containers and
// images, repeats what failed, and sometimes gives up.
type simClient struct {
	*simulation
	id    int
	rng   *rand.Rand
	mine  []*work // containers that were acknowledged
	count int
}

// work is a container whose create was acknowledged, and what must be true of it.
type work struct {
	id, name, port string // port is like "port 9000 of n1", or ""
	calmly         bool   // nothing was broken during its create, so the ledger must have it
	waits          bool   // it waits in the queue if there is no free capacity

	// simulation.mu guards the fields below.
	gone    bool   // its removal was acknowledged
	freed   int64  // when its removal was acknowledged, in the time of the history
	going   bool   // it may be gone: a client has tried to remove it
	out     bool   // its machine is or was out of the cluster
	running string // when it was started, according to its engine; "" if it may be stopped
	unsure  bool   // a stop without an answer may take effect at any time
	// startable says that a start without an answer may take effect at any time. halted says that
	// the container must stay stopped, because a stop was acknowledged.
	startable, halted bool
}

// shared is a source of random numbers for a client that sends two requests at once.
type shared struct {
	mu  sync.Mutex // guards pcg
	pcg *rand.PCG
}

func (s *shared) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pcg.Uint64()
}

// scarce is the number of names, and of ports, for which all clients compete.
const scarce = 2

// simNetwork is the network of a third of the containers.
const simNetwork = "shared"

// pause is the longest pause of a client between two requests, in milliseconds.
const pause = 1000

// overtime is how much longer clients go on, at most, while something is broken.
const overtime = 5 * time.Second

// action is something that a client does, and how often.
type action struct {
	weight int
	do     func()
}

func (c *simClient) actions() []action {
	return []action{
		{8, c.create}, {2, c.start}, {2, c.stop}, {1, c.nap}, {4, c.remove}, {1, c.removeScarce}, {1, c.rename}, {2, c.commit}, {1, c.removeImage}, {1, c.look}, {1, c.wait},
		{1, c.createVolume},
	}
}

// run sends requests until the time is over and nothing is broken any more.
func (c *simClient) run(ctx context.Context, until time.Time, do []action) {
	sum := 0
	for _, d := range do {
		sum += d.weight
	}
	for time.Now().Before(until) || ctx.Err() == nil && time.Now().Before(until.Add(overtime)) {
		at := c.rng.IntN(sum)
		for _, d := range do {
			if at -= d.weight; at < 0 {
				d.do()
				break
			}
		}
		time.Sleep(time.Duration(c.rng.IntN(pause)) * time.Millisecond)
	}
}

// any returns a random machine, to send a request to.
func (c *simClient) any() *simHost { return c.machines[c.rng.IntN(len(c.machines))] }

// patience returns the context of a request. Usually it lasts longer than any request should take.
func (c *simClient) patience() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), []time.Duration{15 * time.Second, 15 * time.Second, 15 * time.Second, 300 * time.Millisecond}[c.rng.IntN(4)])
}

// create creates a container and starts it. If the answer leaves the result open, it tries again a
// few times.
func (c *simClient) create() {
	c.count++
	want := wanted{name: fmt.Sprintf("c%d-%d", c.id, c.count)}
	if c.rng.IntN(4) == 0 {
		want.name = fmt.Sprint("scarce", c.rng.IntN(scarce))
	}
	port := ""
	switch c.rng.IntN(8) {
	case 0:
		want.ports = 1 + c.rng.IntN(2)
	case 1:
		want.port, want.on = fmt.Sprint(9000+c.rng.IntN(scarce)), c.any().name
		port = "port " + want.port + " of " + want.on
	case 2:
		want.cpus = float64(1 + c.rng.IntN(2))
	case 3:
		want.gpus = 1
	case 4, 5, 6:
		want.gpus, want.wait = 1, true
	}
	want.share = c.chooseShare(want.name)
	if want.image = c.someImage(); c.rng.IntN(3) == 0 {
		want.network = simNetwork
	}
	for range 3 {
		if !c.createBy(want, port) {
			return
		}
		if c.rng.IntN(3) == 0 {
			return // gives up
		}
	}
}

// createBy sends a create, and now and then the same one twice at once. Again is true if the answer
// leaves the result open.
func (c *simClient) createBy(want wanted, port string) (again bool) {
	by, twin := c.any(), c.any()
	if c.rng.IntN(8) == 0 { // the request comes twice
		done := make(chan bool)
		go func() { done <- c.createOnce(twin, want, port) }()
		defer func() { again = <-done && again }()
	}
	return c.createOnce(by, want, port)
}

func (c *simClient) createOnce(by *simHost, want wanted, port string) (again bool) {
	ctx, cancel := c.patience()
	defer cancel()
	call, name, calm := c.history.now(), "name "+want.name, c.calmSince()
	id, err := by.create(ctx, want)
	c.note(c.id, "create %+v by %s: %.12s %v", want, by.name, id, err)
	if err != nil {
		switch said := err.Error(); {
		case strings.Contains(said, "is already in use by"):
			c.history.add(c.id, acquire, denied, call, name)
			return false
		case port != "" && strings.Contains(after(said, " free: "), want.port):
			c.history.add(c.id, acquire, denied, call, port)
			c.history.add(c.id, acquire, unheard, call, name)
			return false
		}
		if said := err.Error(); strings.Contains(said, "needs an ID that is not in use") {
			c.wrong("create %s was carried out twice: %v", want.name, err)
		}
		c.history.add(c.id, acquire, unheard, call, name, port)
		return true
	}
	if port != "" && slices.ContainsFunc(by.placements(), func(p *ledger.Placement) bool { return p.Name == want.name && p.Replaces != "" }) {
		c.history.take(port)
	}
	c.history.add(c.id, acquire, granted, call, name, port)
	w := &work{id: id, name: want.name, port: port, calmly: calm(), waits: want.wait}
	c.heardLate(w, call)
	c.remember(w, call, want.cpus > 0)
	if err := c.startIt(w); err != nil {
		c.note(c.id, "start %s: %v", w.name, err)
	}
	return false
}

// after returns the text that follows the words, or "".
func after(text, words string) string {
	_, rest, _ := strings.Cut(text, words)
	return rest
}

// scarce reports whether the container has a name for which all clients compete, and which any of
// them may remove.
func (w *work) scarce() bool { return strings.HasPrefix(w.name, "scarce") }

// remember keeps an acknowledged container, whose create was sent at call. If a client has freed
// its name since, it may be gone.
func (c *simClient) remember(w *work, call int64, pinned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.going = c.swept[w.name] >= call
	c.works = append(c.works, w)
	c.mine = append(c.mine, w)
	c.pin(w.name, pinned && !w.scarce())
}

// pin records whether the container with this name has cores of its own.
func (w *world) pin(name string, alone bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pinned[name] = alone
}

// hasCores reports whether the container with this name has cores of its own.
func (w *world) hasCores(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pinned[name]
}

// some returns one of the client's containers that must still exist, or nil.
func (c *simClient) some() *work {
	c.mu.Lock()
	defer c.mu.Unlock()
	there := slices.DeleteFunc(slices.Clone(c.mine), func(w *work) bool { return w.gone || w.going || w.out || w.scarce() })
	if len(there) == 0 {
		return nil
	}
	return there[c.rng.IntN(len(there))]
}

func (c *simClient) start() {
	if w := c.some(); w != nil {
		err := c.startIt(w)
		c.note(c.id, "start %s: %v", w.name, err)
	}
}

// startIt starts a container, and records when it was started if the engine says so.
func (c *simClient) startIt(w *work) error {
	ctx, cancel := c.patience()
	defer cancel()
	if w.waits { // it may have no capacity for a long time: the client leaves it in the queue
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	}
	calm := c.calmSince()
	c.mu.Lock()
	w.halted = false
	c.mu.Unlock()
	if err := c.any().docker().ContainerStart(ctx, w.id, container.StartOptions{}); err != nil {
		if strings.Contains(err.Error(), "already allocated") && !c.besideStrangers(w) {
			c.wrong("start %s: %v", w.name, err)
		}
		c.known(w, err, calm())
		c.mu.Lock()
		w.startable = true
		c.mu.Unlock()
		return err
	}
	in, err := c.any().docker().ContainerInspect(ctx, w.id)
	if err != nil || !in.State.Running || in.State.Error != "" { // it may be an earlier answer, of a host that is away
		return err
	}
	isStopOwed := !calm() && c.isStopOwed(w)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !w.unsure && !isStopOwed {
		w.running = in.State.StartedAt
	}
	return nil
}

// isStopOwed reports whether a replica has a stop that the container's host must still carry out. A start on a host
// that is cut off does not reach the ledger, so that stop follows when the host is back.
func (c *simClient) isStopOwed(w *work) bool {
	return slices.ContainsFunc(c.machines, func(m *simHost) bool {
		p := m.placement(w.id)
		return p != nil && p.StopOwed
	})
}

func (c *simClient) stop() { c.stopIt(c.some()) }

// nap stops a container until its place is free, and starts it again.
func (c *simClient) nap() {
	w := c.some()
	c.stopIt(w)
	time.Sleep(runner.RestAfter + time.Duration(c.rng.IntN(3000))*time.Millisecond)
	if w == nil {
		return
	}
	c.mu.Lock()
	out := w.out
	c.mu.Unlock()
	if !out { // otherwise it no longer belongs to the cluster
		err := c.startIt(w)
		c.note(c.id, "start %s after a rest: %v", w.name, err)
	}
}

func (c *simClient) stopIt(w *work) {
	if w == nil {
		return
	}
	c.mu.Lock()
	w.running = ""
	c.mu.Unlock()
	ctx, cancel := c.patience()
	defer cancel()
	none, calm := 0, c.calmSince()
	// Its port is free after a while, until it is started again.
	c.history.add(c.id, release, unheard, c.history.now(), w.port)
	c.history.add(c.id, acquire, unheard, c.history.now(), w.port)
	err := c.any().docker().ContainerStop(ctx, w.id, container.StopOptions{Timeout: &none})
	c.note(c.id, "stop %s: %v", w.name, err)
	c.known(w, err, calm())
	c.mu.Lock()
	defer c.mu.Unlock()
	w.unsure = w.unsure || err != nil
	w.halted = err == nil && !w.startable
}

func (c *simClient) remove() {
	w := c.some()
	if w == nil {
		return
	}
	c.mu.Lock()
	w.going, w.running = true, ""
	c.mu.Unlock()
	for i := range 3 {
		ctx, cancel := c.patience()
		call, calm := c.history.now(), c.calmSince()
		by := c.any()
		err := by.docker().ContainerRemove(ctx, w.id, container.RemoveOptions{Force: true})
		cancel()
		c.note(c.id, "rm %s by %s: %v", w.name, by.name, err)
		if err == nil {
			c.released(w, granted, call)
			c.lingers(w.name, []string{w.port}, call, calm())
			c.history.add(c.id, release, granted, call, w.port)
			c.mu.Lock()
			w.gone, w.freed = true, c.history.now()
			c.mu.Unlock()
			return
		}
		none := strings.Contains(err.Error(), "No such container")
		if none && i == 0 { // which removes nothing
			c.denied(w, calm())
			return
		}
		c.released(w, unheard, call)
		c.lingers(w.name, []string{w.port}, call, calm())
		c.history.add(c.id, release, unheard, call, w.port)
		if none {
			return
		}
	}
}

// known reports an error if an acknowledged container that no client removes is unknown to a host.
// Without a leader, the ledger learns of a container a little later.
func (c *simClient) known(w *work, err error, calm bool) {
	c.mu.Lock()
	excused := w.going || w.gone || w.out || w.scarce()
	c.mu.Unlock()
	if err != nil && strings.Contains(err.Error(), "No such container") && calm && w.calmly && !excused {
		c.wrong("%s (%.12s) was acknowledged, was removed by nobody, and is unknown: %v", w.name, w.id, err)
	}
}

// denied records that an acknowledged container which no client has removed is unknown to a host.
// That may happen for a moment without a leader.
func (c *simClient) denied(w *work, calm bool) {
	c.mu.Lock()
	w.going = false
	out := w.out
	c.mu.Unlock()
	if calm && !out {
		c.wrong("%s (%.12s) was acknowledged, was removed by nobody, and is denied", w.name, w.id)
	}
}

// released records that a container has freed its name, or may have done so. Its name is not
// certain if a rename got no answer.
func (c *simClient) released(w *work, said holdingAnswer, call int64) {
	names := strings.Split(w.name, " or ")
	if len(names) > 1 {
		said = unheard
	}
	for _, name := range names {
		c.history.add(c.id, release, said, call, "name "+name)
	}
}

// lingers records that the name and ports of a removed container may be held a little longer:
// without a leader, its host tells the ledger later.
func (c *simClient) lingers(name string, ports []string, call int64, calm bool) {
	if !calm {
		c.history.add(c.id, acquire, unheard, call, ports...)
		for _, one := range strings.Split(name, " or ") {
			c.history.add(c.id, acquire, unheard, call, "name "+one)
		}
	}
}

// removeScarce removes the container with one of the scarce names, whichever client it belongs to.
func (c *simClient) removeScarce() {
	name := fmt.Sprint("scarce", c.rng.IntN(scarce))
	ctx, cancel := c.patience()
	defer cancel()
	call, calm, by := c.history.now(), c.calmSince(), c.any()
	before := c.sweep(name, 0)
	err := by.docker().ContainerRemove(ctx, name, container.RemoveOptions{Force: true})
	c.note(c.id, "rm %s by %s: %v", name, by.name, err)
	if err != nil && strings.Contains(err.Error(), "No such container") && calm() {
		c.history.add(c.id, release, denied, call, "name "+name)
		return
	}
	var ports []string
	for _, w := range c.dispatched(name) {
		ports = append(ports, w.port)
	}
	c.history.add(c.id, release, unheard, call, ports...)
	c.lingers(name, ports, call, calm())
	if err != nil {
		c.sweep(name, math.MaxInt64)
		c.history.add(c.id, release, unheard, call, "name "+name)
		return
	}
	c.sweep(name, c.history.now())
	c.history.add(c.id, release, granted, call, "name "+name)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range before { // this container is gone, and so are earlier ones with the name
		w.gone, w.freed = true, c.history.now()
	}
}

// sweep records that the containers with this name may be gone if they were created before until.
// It returns those that may still exist.
func (s *simulation) sweep(name string, until int64) []*work {
	some := s.dispatched(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.swept[name] = max(s.swept[name], until)
	for _, w := range some {
		w.going = true
	}
	return some
}

// dispatched returns the containers with this name that may still exist.
func (s *simulation) dispatched(name string) []*work {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.works), func(w *work) bool { return w.name != name || w.gone })
}

// besideStrangers reports whether the container may be on a machine that is or was out of the
// cluster. Containers there may differ from what the cluster has created.
func (s *simulation) besideStrangers(w *work) bool {
	return slices.ContainsFunc(s.everyone(), func(m *simHost) bool {
		s.mu.Lock()
		out := s.reborn[m.name] && w.mayBeOn(m)
		s.mu.Unlock()
		return out && !s.elsewhere(m)[w.id]
	})
}

func (c *simClient) rename() {
	w := c.some()
	if w == nil {
		return
	}
	c.count++
	to := fmt.Sprintf("c%d-%d", c.id, c.count)
	ctx, cancel := c.patience()
	defer cancel()
	call, by, said := c.history.now(), c.any(), granted
	err := by.docker().ContainerRename(ctx, w.id, to)
	c.note(c.id, "rename %s to %s by %s: %v", w.name, to, by.name, err)
	if err != nil {
		said = unheard
	}
	c.pin(to, c.hasCores(w.name))
	c.released(w, said, call)
	c.history.add(c.id, acquire, said, call, "name "+to)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || strings.Contains(w.name, " or ") { // a rename without an answer may still take effect
		to = w.name + " or " + to
	}
	w.name = to
}

// commit creates an image from one of the client's containers.
func (c *simClient) commit() {
	w := c.some()
	if w == nil {
		return
	}
	c.count++
	name := fmt.Sprintf("image%d:%d", c.id, c.count)
	ctx, cancel := c.patience()
	defer cancel()
	by := c.any()
	id, err := by.commit(ctx, w.id, name)
	c.note(c.id, "commit %s as %s by %s: %.19s %v", w.name, name, by.name, id, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.images[name] = id
	}
}

// someImage returns busybox, or a committed image, which then is not removed any more.
func (c *simClient) someImage() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Sorted(maps.Keys(c.images))
	if len(names) == 0 || c.rng.IntN(3) > 0 {
		return busybox
	}
	name := names[c.rng.IntN(len(names))]
	c.used[name] = true
	return name
}

// removeImage removes an image that no container uses.
func (c *simClient) removeImage() {
	c.mu.Lock()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(c.images)), func(name string) bool { return c.used[name] })
	if len(names) == 0 {
		c.mu.Unlock()
		return
	}
	name := names[c.rng.IntN(len(names))]
	delete(c.images, name)
	c.mu.Unlock()
	ctx, cancel := c.patience()
	defer cancel()
	by := c.any()
	_, err := by.docker().ImageRemove(ctx, name, image.RemoveOptions{})
	c.note(c.id, "rmi %s by %s: %v", name, by.name, err)
	if err == nil {
		c.mu.Lock()
		c.noImages[name] = true
		c.mu.Unlock()
	}
}

// wait waits for the end of a container for a while. Nothing is sent on the connection meanwhile,
// and it may only break off if something else is broken.
func (c *simClient) wait() {
	w := c.some()
	if w == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(1+c.rng.IntN(15))*time.Second)
	defer cancel()
	by, whole := c.any(), c.wholeSince()
	ended, errs := by.docker().ContainerWait(ctx, w.id, container.WaitConditionNextExit)
	select {
	case <-ended:
	case err := <-errs:
		c.note(c.id, "wait %s by %s: %v", w.name, by.name, err)
		if strings.Contains(err.Error(), "broke off") && whole() {
			c.wrong("wait %s by %s: %v", w.name, by.name, err)
		}
	}
}

// look lists all containers through a random machine.
func (c *simClient) look() { c.list(c.id, c.any()) }

// list lists all containers. A live agent must answer soon, whatever is broken.
func (s *simulation) list(who int, by *simHost) {
	life := by.lifeNow()
	s.mu.Lock()
	net := s.weather
	began := time.Now()
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	_, err := by.docker().ContainerList(ctx, container.ListOptions{All: true})
	took := time.Since(began)
	s.note(who, "ps by %s: %v after %v", by.name, err, took)
	s.mu.Lock()
	starting, leaving := began.Sub(s.births[by.name]) < startWithin, s.reborn[by.name] // or it ends meanwhile
	s.mu.Unlock()
	if life == nil || by.lifeNow() != life || len(by.ended) > 0 || starting || leaving { // wake checks why the agent has ended
		return
	}
	if err != nil {
		s.wrong("ps by %s, whose agent ran: %v", by.name, err)
	}
	within := listWithin
	s.mu.Lock()
	now := s.weather
	if s.roughEnd.After(began) && s.rough.Delay > now.Delay { // it may have begun and ended during the list
		now = s.rough
	}
	for _, born := range s.births {
		if age := time.Since(born); age >= 0 && age < startWithin { // a new agent needs a moment until it has its list
			within = startWithin
		}
	}
	s.mu.Unlock()
	if trips := 18 * max(net.Delay+net.Jitter, now.Delay+now.Jitter); took > within+trips {
		s.wrong("ps by %s took %v", by.name, took)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if who == -2 && net == s.plan.Net && now == net {
		s.outcome.Alone = append(s.outcome.Alone, took.Seconds())
	}
	s.outcome.Listed = append(s.outcome.Listed, took.Seconds())
}
