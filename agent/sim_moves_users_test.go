package agent

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// mover is a user whose containers move, or the administrator.
type mover struct {
	*caravan
	client *simClient
	id     int
	rng    *rand.Rand
	name   string
}

// newMover returns a user. Each salt gives other choices.
func (c *caravan) newMover(id int, salt ...uint64) *mover {
	rng := rand.New(rand.NewPCG(c.plan.Seed, uint64(40+id)+cmp.Or(salt...)))
	return &mover{caravan: c, client: &simClient{simulation: c.simulation, rng: rng}, id: id, rng: rng, name: simUsers()[id]}
}

func (u *mover) actions() (all []action) {
	for _, a := range []struct {
		weight int
		do     func(*traveller)
	}{
		{16, u.move}, {3, u.resize}, {2, u.cancel}, {3, u.copyIn}, {3, u.stop}, {3, u.start}, {2, u.restart}, {2, u.join}, {1, u.prune}, {1, u.remove},
	} {
		all = append(all, action{a.weight, func() {
			if own := u.listOwn(); len(own) > 0 {
				a.do(oneOf(u.rng, own...))
			}
		}})
	}
	return all
}

// listOwn returns the containers that the user believes to have.
func (u *mover) listOwn() (own []*traveller) {
	u.change(func() {
		own = slices.DeleteFunc(slices.Clone(u.travellers), func(t *traveller) bool { return t.owner != u.name || t.id == "" || t.isRemoved() })
	})
	return own
}

// answer is what a user knows of a request.
type answer uint8

const (
	answerNone answer = iota // none came, or a server error: it may take effect at any later time
	answerYes
	answerNo
)

// request sends a request to any live machine. The body is JSON, unless it is a reader.
func (u *mover) request(method, path string, body, into any) answer {
	by := u.machines[0]
	if up := u.up(); len(up) > 0 {
		by = oneOf(u.rng, up...)
	}
	patience := time.Minute
	u.change(func() {
		if u.busy {
			patience = oneOf(u.rng, 5*time.Second, 5*time.Second, 5*time.Second, 5*time.Second, 5*time.Second, 100*time.Millisecond)
		}
	})
	return u.requestAt(by, patience, method, path, body, into)
}

// requestAt is request for a certain machine.
func (u *mover) requestAt(by *simHost, patience time.Duration, method, path string, body, into any) answer {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	content, isReader := body.(io.Reader)
	shown := ""
	if !isReader && body != nil {
		shown = string(must(json.Marshal(body)))
		content = strings.NewReader(shown)
	}
	req := must(http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(by.ip, socketPort)+path, content))
	req.Header.Set("Content-Type", "application/json")
	sent, status := u.now(), 0
	var text []byte
	resp, err := by.dockerOf(u.name).HTTPClient().Transport.RoundTrip(req)
	if err == nil {
		defer resp.Body.Close()
		status = resp.StatusCode
		text, err = io.ReadAll(resp.Body)
	}
	u.note(u.id, "%s %s %.100s by %s, sent at %v: %d %.400s %v", method, path, shown, by.name, sent, status, bytes.TrimSpace(text), err)
	switch {
	case err != nil || status >= http.StatusInternalServerError:
		return answerNone
	case status >= http.StatusBadRequest:
		return answerNo
	case into != nil:
		if err := json.Unmarshal(text, into); err != nil {
			u.wrong("the answer to %s %s: %v", method, path, err)
		}
	}
	return answerYes
}

// record adds a request to some lists, and sends it. It takes a refused one out again.
func (u *mover) record(send func() answer, lists ...*[]*span) answer {
	s := &span{u.now(), never}
	u.change(func() {
		for _, list := range lists {
			*list = append(*list, s)
		}
	})
	got := send()
	u.change(func() {
		if got != answerNone {
			s.to = u.now()
		}
		for _, list := range lists {
			*list = slices.DeleteFunc(*list, func(o *span) bool { return o == s && got == answerNo })
		}
	})
	return got
}

// post returns a function that sends a POST without a body.
func (u *mover) post(path string) func() answer {
	return func() answer { return u.request(http.MethodPost, path, nil, nil) }
}

func (u *mover) drawKit() kit {
	k := kit{Volume: volumeKind(u.rng.IntN(3)), Port: u.rng.IntN(3) == 0, Network: u.rng.IntN(3) == 0, Rests: u.rng.IntN(5) == 0}
	switch u.rng.IntN(6) {
	case 0:
		k.Job, k.Rests = true, false
	case 1, 2:
		k.Always = true
	case 3, 4:
		k.GPU = true
	}
	return k
}

func networkOf(user string) string { return "net-of-" + user }

// createNetworks gives each user a network.
func (s *simulation) createNetworks() {
	for _, user := range simUsers()[:movers] {
		s.must(s.machines[0].dockerOf(user).NetworkCreate(s.soon(), networkOf(user), network.CreateOptions{}))
	}
}

// firstMemory is the limit on memory with which containers are made.
const firstMemory = 1 << 30

// addTraveller creates a container with a file, and starts it. Nothing may be broken.
func (u *mover) addTraveller(k kit) *traveller {
	t := &traveller{owner: u.name, kit: k, memory: firstMemory, files: map[string]string{}}
	u.change(func() { t.name = u.nextName("box"); u.travellers = append(u.travellers, t) })
	body := container.CreateRequest{Config: &container.Config{Image: busybox, Labels: map[string]string{}}, HostConfig: &container.HostConfig{}}
	body.HostConfig.Memory = firstMemory
	if k.Job {
		body.Labels[protocol.LabelJob], t.starts = t.name, []*span{{u.now(), u.now()}}
	}
	if k.Always {
		body.HostConfig.RestartPolicy.Name = container.RestartPolicyAlways
	}
	if k.Port {
		body.Labels["ddocker.ports"] = "1"
	}
	if k.Network {
		body.HostConfig.NetworkMode = container.NetworkMode(networkOf(u.name))
	}
	if k.GPU {
		askForGPUs(body.Config, body.HostConfig, 1, u.chooseShare(t.name))
	}
	switch k.Volume {
	case volumeNamed:
		body.HostConfig.Binds = []string{"data-of-" + t.name + ":" + inVolume}
	case volumeAnonymous:
		body.Volumes = map[string]struct{}{inVolume: {}}
	}
	u.note(u.id, "%s has %+v", t.name, k)
	by, ctx := oneOf(u.rng, u.machines...), u.soon()
	made, err := by.dockerOf(u.name).ContainerCreate(ctx, body.Config, body.HostConfig, nil, nil, t.name)
	copies := u.listCopies(t)
	if u.note(u.id, "create %s by %s: %v", t.name, by.name, err); err != nil || len(copies) != 1 { // no GPU is free, or an engine still has a lie
		u.count("creates that failed")
		u.change(func() { t.removals = append(t.removals, &span{u.now(), never}) })
		return t
	}

	// If the queue has yet to choose a member's host, its first start is no move.
	isQueued := ledger.See(by.inside().Log, func(l *ledger.Ledger) bool {
		p := l.Placement(copies[0].Config.Labels[engine.LabelPlacement])
		return k.Job && p != nil && (p.Waits() || p.Container != copies[0].ID || p.Node != copies[0].host.inside().ID.NodeID())
	})
	u.change(func() {
		t.id = made.ID
		u.outcome.Created++
		if !isQueued {
			t.host = copies[0].host
		}
	})
	u.copyIn(t)
	if u.start(t); k.Rests {
		u.stop(t)
	}
	return t
}

// ref returns the name of a container, or its first ID.
func (u *mover) ref(t *traveller) string { return cmp.Or(oneOf(u.rng, t.name, t.name, t.id), t.name) }

func (u *mover) copyIn(t *traveller) {
	var name string
	u.change(func() { name = u.nextName("copied") })
	var packed bytes.Buffer
	out, dir := tar.NewWriter(&packed), oneOf(u.rng, t.dirs()...)
	out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(name))})
	io.WriteString(out, name)
	out.Close()
	if u.note(u.id, "copy %s/%s into %s", dir, name, t.name); u.request(http.MethodPut, "/containers/"+u.ref(t)+"/archive?path="+dir, &packed, nil) == answerYes {
		u.change(func() { t.files[dir+"/"+name] = name })
	}
}

func (u *mover) start(t *traveller) { u.record(u.post("/containers/"+u.ref(t)+"/start"), &t.starts) }

func (u *mover) stop(t *traveller) {
	u.record(u.post("/containers/"+u.ref(t)+"/stop?t=1"), &t.stops, &t.halts)
}

// restart counts as a stop also if it is refused: the container may have lost its place in between.
func (u *mover) restart(t *traveller) {
	stop := &span{u.now(), never}
	u.change(func() { t.stops = append(t.stops, stop) })
	got := u.record(u.post("/containers/"+u.ref(t)+"/restart?t=1"), &t.starts)
	u.change(func() {
		switch got {
		case answerYes:
			t.stops = slices.DeleteFunc(t.stops, func(s *span) bool { return s == stop })
		case answerNo:
			stop.to = u.now()
		}
	})
}

func (u *mover) remove(t *traveller) {
	path, list := "/containers/"+u.ref(t)+"?v=1", &t.prunes
	if u.rng.IntN(2) == 0 {
		path, list = path+"&force=1", &t.removals
	}
	u.record(func() answer { return u.request(http.MethodDelete, path, nil, nil) }, list)
}

// prune removes the user's stopped containers, or unused volumes.
func (u *mover) prune(*traveller) {
	if u.rng.IntN(2) == 0 {
		u.change(func() { u.pruned = true })
		u.request(http.MethodPost, "/volumes/prune?filters="+url.QueryEscape(`{"all":["true"]}`), nil, nil)
		return
	}
	var lists []*[]*span
	u.change(func() {
		for _, t := range u.travellers {
			if t.owner == u.name {
				lists = append(lists, &t.prunes)
			}
		}
	})
	u.record(u.post("/containers/prune"), lists...)
}

// join is "start --wait --move".
func (u *mover) join(t *traveller) { u.askMove(t, protocol.MoveRequest{Wait: true, Start: true}) }

func movePath(ref string) string { return "/ddocker/containers/" + ref + "/move" }

func (u *mover) move(t *traveller) {
	var others []*simHost
	u.change(func() {
		others = slices.DeleteFunc(slices.Clone(u.machines), func(m *simHost) bool { return m == t.host })
	})
	u.follow(t, u.askMove(t, protocol.MoveRequest{
		Host: oneOf(u.rng, "", oneOf(u.rng, others...).name), Start: u.rng.IntN(6) == 0, DryRun: u.rng.IntN(20) == 0,
	}))
}

// resize gives a container another limit on memory, mostly on its own host.
func (u *mover) resize(t *traveller) {
	u.follow(t, u.askMove(t, protocol.MoveRequest{Host: oneOf(u.rng, "", "", oneOf(u.rng, u.machines...).name), Memory: new(int64(2+u.rng.IntN(3)) << 30)}))
}

func (u *mover) askMove(t *traveller, ask protocol.MoveRequest) *moveRequest {
	w := &moveRequest{to: ask.Host, relocates: ask.Wait, failed: ask.DryRun}
	if ask.Memory != nil {
		w.memory = *ask.Memory
	}
	var lists []*[]*span
	if ask.Start && !ask.DryRun {
		lists = append(lists, &t.starts)
	}
	u.change(func() { t.requests, t.resized = append(t.requests, w), t.resized || w.memory > 0 })
	var plan protocol.MovePlan
	got := u.record(func() answer { return u.request(http.MethodPost, movePath(u.ref(t)), ask, &plan) }, lists...)
	u.change(func() {
		if got == answerYes && ask.Host != "" && plan.To != ask.Host {
			u.wrong("%s was to move to %s, and moves to %s", t.name, ask.Host, plan.To)
		}
		if w.failed = w.failed || got == answerNo || plan.Stays; got == answerYes && !w.relocates {
			w.id, w.to = plan.ID, plan.To
		}
	})
	return w
}

// follow looks a few times how a move goes, as its client does.
func (u *mover) follow(t *traveller, w *moveRequest) {
	for range u.rng.IntN(2) {
		if time.Sleep(200 * time.Millisecond); w.id == 0 || u.look(t) {
			return
		}
	}
}

// look asks how the latest move of a container goes, and reports whether it has ended.
func (u *mover) look(t *traveller) (ended bool) {
	var m protocol.Move
	if u.request(http.MethodGet, movePath(t.name), nil, &m) != answerYes {
		return false
	}
	u.change(func() { u.noteOutcome(t, m) })
	return m.Stage == protocol.MoveDone || m.Stage == protocol.MoveFailed
}

// cancel ends whichever move of the container is under way, which need not be the one that the user has last asked for.
func (u *mover) cancel(t *traveller) {
	var w *moveRequest
	var requests int
	u.change(func() { w, requests = u.findLastRequest(t), len(t.requests) })
	if u.request(http.MethodDelete, movePath(t.name), nil, nil) == answerYes {
		u.change(func() {
			if w != nil && w == t.requests[requests-1] && len(t.requests) == requests && len(u.orders) == 0 { // otherwise it may have been another move
				u.noteOutcome(t, protocol.Move{ID: w.id, Stage: protocol.MoveFailed})
			}
		})
	}
}

// backUp asks for a copy of a container now.
func (u *mover) backUp(t *traveller) {
	var before map[string]string
	u.change(func() { before = maps.Clone(t.files) })
	var is protocol.Backup
	if u.request(http.MethodPost, "/ddocker/containers/"+t.name+"/backup?every=24h&now=1", nil, &is) == answerYes && is.Host != "" && is.Failing.IsZero() {
		u.change(func() { t.saved = before })
	}
}

// rescue lets a mishap befall the host of a container, and starts its copy.
func (u *mover) rescue(t *traveller, f *fault) {
	p := u.machines[0].placement(t.name)
	at := slices.IndexFunc(u.machines, func(m *simHost) bool { a := m.inside(); return a != nil && p != nil && a.ID.NodeID() == p.Node })
	if at < 0 {
		return
	}
	u.note(-1, "%s: %s of %s, for %v", f.Kind, u.machines[at].name, t.name, f.Down)
	u.strike(f, t, u.machines[at], nil)
	var offer protocol.RestoreOffer
	path := "/ddocker/containers/" + t.name + "/revive"
	for end := time.Now().Add(f.Down); u.request(http.MethodGet, path, nil, &offer) != answerYes; time.Sleep(500 * time.Millisecond) {
		if time.Now().After(end) {
			return
		}
	}
	w := &moveRequest{restores: true}
	u.change(func() { t.requests = append(t.requests, w) })
	got := u.request(http.MethodPost, fmt.Sprint(path, "?copy=", offer.Copy), nil, nil)
	if u.change(func() { w.done, w.failed = got == answerYes, got == answerNo }); got == answerYes {
		u.start(t)
	}
}

// administer sometimes drains a host with "--move", and may open it again before the end.
func (u *mover) administer() {
	if u.name = ""; u.rng.IntN(6) > 0 {
		return
	}
	time.Sleep(between(u.rng, 0, 0.5))
	o, by := &order{oneOf(u.rng, u.machines...), never}, protocol.Never
	if wait := time.Duration(u.rng.IntN(3)) * time.Second; wait < 2*time.Second {
		due := time.Now().Add(wait).Truncate(time.Second)
		o.due, by = due.Sub(u.history.began), due.UTC().Format(time.RFC3339)
	}
	u.change(func() { u.orders = append(u.orders, o) })
	u.request(http.MethodPost, fmt.Sprintf("/ddocker/nodes/%s/evacuation?by=%s&typed=%[2]s", o.host.name, by), nil, nil)
	if time.Sleep(between(u.rng, 0, 1)); u.rng.IntN(3) == 0 {
		u.request(http.MethodPost, "/ddocker/nodes/"+o.host.name+"/activate", nil, nil)
	}
	u.drains = []string{o.host.name}
}
