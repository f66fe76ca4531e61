package agent

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// wanted is a container that a test wants to create.
type wanted struct {
	name  string
	cpus  float64
	gpus  int
	share int    // GiB of its GPU, or 0 for a whole one
	gpu   string // UUID of a certain GPU, or ""
	ports int    // number of ports that the cluster chooses
	port  string // a certain port, or ""
	on    string // name of the host, or "" for any
	image string // "" for busybox
	time  string // how long it needs, or ""
	wait  bool   // wait in the queue if there is no free capacity
	env   string // one variable, or ""
	// network is the name of its network, or "". It has the alias "all" there.
	network string
	// labels are further ones, as a URL's query. The container runs until it is ended, unless it has a command.
	labels, command string
	user            string // see admitUsers; "" for root
	remove          bool   // as with --rm
	stopTimeout     int    // in seconds, or 0
	memory          int64
	model, index    string // of its GPU, or ""
}

// create creates a container through h's agent, and returns its ID.
func (h *member) create(ctx context.Context, want wanted) (string, error) {
	c := &container.Config{Image: cmp.Or(want.image, busybox), Labels: map[string]string{}}
	labels, _ := url.ParseQuery(want.labels)
	for label := range labels {
		c.Labels[label] = labels.Get(label)
	}
	if want.command != "" {
		c.Cmd = strings.Fields(want.command)
	}
	if want.stopTimeout > 0 {
		c.StopTimeout = &want.stopTimeout
	}
	hc := &container.HostConfig{AutoRemove: want.remove}
	hc.NanoCPUs, hc.Memory = int64(want.cpus*1e9), want.memory
	if want.env != "" {
		c.Env = []string{want.env}
	}
	if want.gpus > 0 {
		askForGPUs(c, hc, want.gpus, want.share)
	}
	if want.model != "" {
		options := map[string]string{"model": want.model}
		maps.Copy(options, hc.DeviceRequests[0].Options)
		hc.DeviceRequests[0].Options = options
	}
	if want.index != "" {
		hc.DeviceRequests[0].Count, hc.DeviceRequests[0].DeviceIDs = 0, []string{want.index}
	}
	if want.gpu != "" {
		hc.DeviceRequests = []container.DeviceRequest{{DeviceIDs: []string{want.gpu}, Capabilities: [][]string{{"gpu"}}}}
	}
	if want.ports > 0 {
		c.Labels["ddocker.ports"] = strconv.Itoa(want.ports)
	}
	if want.wait {
		c.Labels["ddocker.wait"] = ""
	}
	if want.time != "" {
		c.Labels["ddocker.time"] = want.time
	}
	if want.on != "" {
		c.Labels["ddocker.node"] = want.on
	}
	if want.port != "" {
		hc.PortBindings = nat.PortMap{"80/tcp": {{HostPort: want.port}}}
		c.ExposedPorts = nat.PortSet{"80/tcp": {}}
	}
	var on *network.NetworkingConfig
	if hc.NetworkMode = container.NetworkMode(want.network); want.network != "" {
		on = &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{want.network: {Aliases: []string{"all"}}}}
	}
	r, err := h.dockerOf(want.user).ContainerCreate(ctx, c, hc, on, nil, want.name)
	return r.ID, err
}

// mustRun creates and starts a container through h's agent, or fails the test.
func (h *member) mustRun(want wanted) (id string) {
	h.of.t.Helper()
	id, err := h.create(h.of.soon(), want)
	if err == nil {
		err = h.docker().ContainerStart(h.of.soon(), id, container.StartOptions{})
	}
	if err != nil {
		h.of.t.Fatalf("run %s by %s: %v", want.name, h.name, err)
	}
	return id
}

// soon returns a context that ends in two virtual minutes.
func (w *world) soon() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	w.t.Cleanup(cancel)
	return ctx
}

// list returns the names in "docker ps -a" of h's agent.
func (h *member) list() []string {
	h.of.t.Helper()
	rows, err := h.docker().ContainerList(h.of.soon(), container.ListOptions{All: true})
	if err != nil {
		h.of.t.Fatalf("list containers by %s: %v", h.name, err)
	}
	var names []string
	for _, r := range rows {
		names = append(names, strings.TrimPrefix(r.Names[0], "/"))
	}
	slices.Sort(names)
	return names
}

// replica returns the content of h's ledger.
func (h *member) replica() []byte {
	var b bytes.Buffer
	h.inside().Log.View(func(l *ledger.Ledger) {
		if _, err := l.Snapshot().WriteTo(&b); err != nil {
			h.of.t.Error(err)
		}
	})
	return b.Bytes()
}

// placements returns all placements in h's ledger.
func (h *member) placements() []*ledger.Placement { return placedBy(h.inside()) }

func placedBy(a *agent) (all []*ledger.Placement) {
	if a == nil {
		return nil // it has just died
	}
	a.Log.View(func(l *ledger.Ledger) {
		for _, id := range l.NodeIDs() {
			all = append(all, l.Placed(id)...)
		}
	})
	return all
}

// alike waits until all replicas of the ledger are equal, byte by byte.
func (w *world) alike() {
	w.t.Helper()
	w.eventually("all replicas are equal", func() bool {
		first := w.up()[0].replica()
		return !slices.ContainsFunc(w.up(), func(h *member) bool { return !bytes.Equal(h.replica(), first) })
	})
}

// settles waits until the ledger and the engines agree, but not longer than it may take to repair
// what a crash has left behind.
func (w *world) settles() {
	w.t.Helper()
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end) && len(w.mismatches(w.up()[0].placements(), nil)) > 0; {
		time.Sleep(5 * time.Second)
	}
}

// judge reports what is wrong with a cluster that had time to settle: resources that are held
// twice, and differences between the ledger and the engines. Acknowledged has the IDs of the
// containers that clients got, by name.
func (w *world) judge(acknowledged map[string]string) {
	w.t.Helper()
	w.alike()
	placed := w.up()[0].placements()
	for _, wrong := range slices.Concat(doubleGrants(placed), w.mismatches(placed, nil)) {
		w.t.Error(wrong)
	}
	byContainer := map[string]string{}
	for _, p := range placed {
		byContainer[p.Container] = p.Name
	}
	for _, name := range slices.Sorted(maps.Keys(acknowledged)) {
		if byContainer[acknowledged[name]] != name {
			w.t.Errorf("%s was acknowledged as %.12s, and is not held", name, acknowledged[name])
		}
	}
}

// violations returns the resources that engines gave to two running containers at once.
func (w *world) violations() (wrong []string) {
	for _, h := range w.hosts {
		for _, v := range h.twin.Violations() {
			if !w.mayShare(v) {
				wrong = append(wrong, "on "+h.name+" "+v)
			}
		}
	}
	return wrong
}

// mayShare reports whether a violation is about a core that one of its holders shares with others.
func (w *world) mayShare(violation string) bool {
	_, holders, _ := strings.Cut(violation, " is held by ")
	one, other, _ := strings.Cut(holders, " and ")
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mixed && strings.HasPrefix(violation, "core ") && !(w.pinned[one] && w.pinned[other])
}

// doubleGrants returns what the ledger has granted twice.
func doubleGrants(placed []*ledger.Placement) (wrong []string) {
	holder := map[string]string{}
	hold := func(what, name string) {
		if other, taken := holder[what]; taken {
			wrong = append(wrong, fmt.Sprintf("%s is held by %s and %s", what, other, name))
		}
		holder[what] = name
	}
	for _, p := range placed {
		hold("the name "+p.Name, p.ID)
		if p.Replaces != "" {
			continue // it takes over the resources of a stopped container
		}
		for _, b := range p.Grant.Ports {
			hold(fmt.Sprintf("port %d of %s", b.Host, p.Node), p.Name)
		}
		for _, core := range p.Grant.Cores.List() {
			hold(fmt.Sprintf("core %d of %s", core, p.Node), p.Name)
		}
	}
	return append(wrong, listOverbooked(placed)...)
}

// mismatches returns the placements without a container, and the cluster's containers without a
// placement. It leaves out the excused containers.
func (w *world) mismatches(placed []*ledger.Placement, excused map[string]bool) (wrong []string) {
	byContainer := map[string]*ledger.Placement{}
	for _, p := range placed {
		if p.Container == "" {
			wrong = append(wrong, fmt.Sprintf("%s is reserved and was never made", p.Name))
		} else {
			byContainer[p.Container] = p
		}
	}
	isExpired := func(placement string) bool { // its host must remove what is left of it
		return ledger.See(w.hosts[0].inside().Log, func(l *ledger.Ledger) bool { return l.Expired(placement) })
	}
	for _, h := range w.hosts {
		rows, err := h.listHeld()
		if err != nil {
			w.t.Fatal(err)
		}
		for _, r := range rows {
			id := r.Labels["ddocker.placement"]
			switch p := byContainer[r.ID]; {
			case id == "" || excused[r.ID] && !isExpired(id):
			case p == nil || p.ID != id && p.Given.IsZero(): // the label of an enlisted container names another placement
				if at := slices.IndexFunc(placed, func(p *ledger.Placement) bool { return p.ID == id }); at >= 0 {
					id = fmt.Sprintf("%s of %s, which has %.12s and had %v, %v", id, placed[at].Node, placed[at].Container, placed[at].Was, placed[at].Tried)
				}
				wrong = append(wrong, fmt.Sprintf("the engine of %s has %s of placement %s, which the ledger does not know (%s)", h.name, r.Names[0], id, r.State))
			case r.Names[0] != "/"+p.Name:
				wrong = append(wrong, fmt.Sprintf("the engine of %s calls %s what is %s in the ledger", h.name, r.Names[0], p.Name))
			case slices.ContainsFunc(r.Ports, func(published container.Port) bool {
				return published.PublicPort > 0 && !slices.Contains(hostPorts([]*ledger.Placement{p}), int(published.PublicPort))
			}):
				wrong = append(wrong, fmt.Sprintf("%s publishes %v, and holds %v", p.Name, r.Ports, p.Grant.Ports))
			}
			delete(byContainer, r.ID)
		}
	}
	for _, p := range byContainer {
		wrong = append(wrong, fmt.Sprintf("%s is held for a container that is gone", p.Name))
	}
	return wrong
}

// hostPorts returns the ports that the placements hold, sorted.
func hostPorts(placed []*ledger.Placement) []int {
	var all []int
	for _, p := range placed {
		for _, b := range p.Grant.Ports {
			all = append(all, int(b.Host))
		}
	}
	slices.Sort(all)
	return all
}

func port(n uint16) sched.Port { return sched.Port{Number: n, Proto: "tcp"} }

// token returns a new join token from h.
func (h *member) token() string {
	h.of.t.Helper()
	var reply struct{ Token string }
	h.of.eventually(h.name+" hands out a token", func() bool { return h.post("/ddocker/tokens", &reply) == nil })
	return reply.Token
}

// post sends a POST without a body to the agent's socket.
func (h *member) post(path string, into any) error { return h.ask(http.MethodPost, path, into) }

// ask sends a request without a body to the agent's socket.
func (h *member) ask(method, path string, into any) error {
	return h.send(h.of.soon(), "", method, path, nil, into)
}

// send sends a request to the agent's socket, as a user or as root.
func (h *member) send(ctx context.Context, user, method, path string, body io.Reader, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(h.ip, socketPort)+path, body)
	if err != nil {
		return err
	}
	var web http.RoundTripper = h.of.web
	if user != "" {
		web = h.dockerOf(user).HTTPClient().Transport
	}
	resp, err := web.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = errors.New(string(text))
	}
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// unmanaged runs a container on h's engine without telling the agent.
func (h *member) unmanaged(name, port, cores string) (id string) {
	h.of.t.Helper()
	c := &container.Config{Image: busybox, ExposedPorts: nat.PortSet{"80/tcp": {}}}
	hc := &container.HostConfig{PortBindings: nat.PortMap{"80/tcp": {{HostPort: port}}}}
	hc.CpusetCpus = cores
	r, err := h.engine().ContainerCreate(h.of.soon(), c, hc, nil, nil, name)
	if err == nil {
		err = h.engine().ContainerStart(h.of.soon(), r.ID, container.StartOptions{})
	}
	if err != nil {
		h.of.t.Fatal(err)
	}
	return r.ID
}

// ledgerHolds reports whether all these ports of the named host are taken.
func (a *agent) ledgerHolds(name string, ports ...sched.Port) (all bool) {
	a.Log.View(func(l *ledger.Ledger) {
		held := &l.Host(l.NodeNamed(name).Node).Held
		all = !slices.ContainsFunc(ports, func(p sched.Port) bool { return !held.HasPort(p) })
	})
	return all
}
