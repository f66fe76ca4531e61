package agent

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/node/runner"
	"ddocker/protocol"
	"ddocker/trust/audit"
)

// placement returns the placement of the container with this name, as h's agent knows it, or nil.
func (h *member) placement(name string) (found *ledger.Placement) {
	if a := h.inside(); a != nil {
		a.Log.View(func(l *ledger.Ledger) {
			if t, refusal := l.Resolve(name); refusal == nil {
				found = t.Placement
			}
		})
	}
	return found
}

// readyRest starts the container that is to end.
func (m *matrix) readyRest(p passage) {
	m.made[p.name] = p.by.mustRun(wanted{name: p.name, gpus: 1, on: p.on.name})
}

// rest stops the container, and waits until its place is free.
func (m *matrix) rest(p passage) error {
	if err := p.by.docker().ContainerStop(m.soon(), p.name, container.StopOptions{}); err != nil {
		return err
	}
	for range 90 {
		if held := p.by.placement(p.name); held != nil && held.Rests() {
			return nil
		}
		time.Sleep(time.Second)
	}
	return errors.New("it still holds its place")
}

// readyWake leaves a container that rests.
func (m *matrix) readyWake(p passage) {
	m.readyRest(p)
	if err := m.rest(p); err != nil {
		m.t.Errorf("%s: %v", p.name, err)
	}
}

// readyRecreate leaves a container that rests, and whose GPU another one has.
func (m *matrix) readyRecreate(p passage) {
	m.readyWake(p)
	thief := wanted{name: p.name + "-other", gpu: p.by.placement(p.name).Last.GPUs[0], on: p.on.name}
	m.made[thief.name] = p.by.mustRun(thief)
}

// startAgain starts a container that rests. It may then have another ID.
func (m *matrix) startAgain(p passage) error {
	if err := p.by.docker().ContainerStart(m.soon(), p.name, container.StartOptions{}); err != nil {
		return err
	}
	c, err := p.by.docker().ContainerInspect(m.soon(), p.name)
	if err == nil {
		m.made[p.name] = c.ID
	}
	return err
}

// scarcePort is the port that every machine has once, and that containers wait for.
const scarcePort = "9100"

// readyDispatch leaves a container that waits for a port which every machine has given away.
func (m *matrix) readyDispatch(p passage) {
	for _, h := range m.hosts {
		if m.blocks[h.name] == "" {
			m.blocks[h.name] = p.name + "-blocks-" + h.name
			m.made[m.blocks[h.name]] = p.by.mustRun(wanted{name: m.blocks[h.name], port: scarcePort, on: h.name})
		}
	}
	// It is made on another machine than the one that will dispatch it.
	if err := p.by.post("/ddocker/nodes/"+p.on.name+"/drain", nil); err != nil {
		m.t.Fatalf("%s: %v", p.name, err)
	}
	id, err := p.by.create(m.soon(), wanted{name: p.name, port: scarcePort, wait: true})
	if open := p.by.post("/ddocker/nodes/"+p.on.name+"/activate", nil); open != nil {
		m.t.Fatalf("%s: %v", p.name, open)
	}
	if err != nil {
		m.t.Fatalf("%s: %v", p.name, err)
	}
	m.made[p.name] = id
}

// awaitDispatch frees the port of one machine, and waits until the container runs there.
func (m *matrix) awaitDispatch(p passage) error {
	block := m.blocks[p.on.name]
	if block != p.name {
		err := p.by.docker().ContainerRemove(m.soon(), block, container.RemoveOptions{Force: true})
		if err != nil && !cerrdefs.IsNotFound(err) {
			return err
		}
		m.gone[m.made[block]] = block
		delete(m.made, block)
		m.blocks[p.on.name] = p.name
	}
	for range 90 {
		if c, err := p.by.docker().ContainerInspect(m.soon(), p.name); err == nil && c.State.Running && c.State.Error == "" { // not an earlier answer
			m.made[p.name] = c.ID
			return nil
		}
		time.Sleep(time.Second)
	}
	return errors.New("it does not run")
}

// configure applies settings.
func (h *member) configure(ctx context.Context, settings string) error {
	return h.send(ctx, "", http.MethodPost, protocol.PathSettings, strings.NewReader(settings), nil)
}

// readyPreempt leaves a container that waits for the port of another one, which is not spare yet.
func (m *matrix) readyPreempt(p passage) {
	if m.doomed != "" { // it would wait in the queue for ever
		p.by.mustPost("/containers/" + m.doomed + "/stop")
	}
	m.must(nil, p.by.configure(m.soon(), `{"limits": {"*": {"grace": "1s"}}}`))
	port := strconv.Itoa(9200 + len(m.made))
	m.doomed = p.by.mustRun(wanted{name: p.name + "-spare", port: port, on: p.on.name})
	id, err := p.by.create(m.soon(), wanted{name: p.name, port: port, on: p.on.name, wait: true})
	m.must(nil, err)
	m.made[p.name+"-spare"], m.made[p.name] = m.doomed, id
}

// preempt makes the holder of the port spare, and waits until the two have changed places.
func (m *matrix) preempt(p passage) error {
	agent := p.by.inside()
	if agent == nil {
		return errors.New("the agent is down")
	}
	// An agent that has just started serves no client before it has caught up either.
	if err := agent.Log.Read(m.soon()); err != nil {
		return err
	}
	holder := p.by.placement(p.name + "-spare")
	if holder == nil {
		return errors.New("the agent has died, or does not know the holder")
	}
	if _, _, err := agent.Log.Propose(m.soon(), ledger.Command{Terms: &ledger.Terms{Placement: holder.ID, Spare: true}}); err != nil {
		return err
	}

	for range 90 {
		if spare := p.by.placement(p.name + "-spare"); m.since(p.on, p.name) != "" && spare.WasPreempted() && spare.Waits() {
			if !slices.ContainsFunc(p.on.preemptions(), func(e protocol.AuditEntry) bool { return e.Object == spare.Name }) {
				return errors.New("the audit log lacks the stop")
			}
			return nil
		}
		time.Sleep(time.Second)
	}
	return errors.New("they have not changed places")
}

// preemptions returns the stops by the cluster that the machine's audit log has.
func (h *member) preemptions() (entries []protocol.AuditEntry) {
	a := h.inside()
	if a == nil {
		return nil
	}
	lines, _, err := a.audit.Last(audit.Filter{User: protocol.ClusterUser}, 1000)
	entries = make([]protocol.AuditEntry, len(lines))
	for i, line := range lines {
		err = errors.Join(err, json.Unmarshal(line, &entries[i]))
	}
	if err != nil {
		h.of.t.Errorf("the audit log of %s: %v", h.name, err)
	}
	return entries
}

func TestEndedContainersReleaseTheirGPUsAsSoonAsTheSettingSaysSo(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.plug("GPU-a")
		w.found()
		for _, after := range []time.Duration{70 * time.Second, 90 * time.Second} { // one of them is far from a periodic reconciliation
			name := "ended-" + after.String()
			w.must(nil, h.configure(w.soon(), `{"stopped": "hold"}`))
			h.mustRun(wanted{name: name, gpus: 1})
			w.exit(name, 0)
			time.Sleep(after)
			if h.placement(name).Rests() {
				t.Fatalf("%s has released its GPU against the setting", name)
			}
			w.must(nil, h.configure(w.soon(), `{"stopped": "rest"}`))
			time.Sleep(runner.RestAfter + 2*time.Second)
			if p := h.placement(name); !p.Rests() {
				t.Fatalf("%s is %v", name, p.State())
			}
		}
	})
}
