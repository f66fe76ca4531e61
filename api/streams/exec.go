package streams

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// MaxExecs is how many exec sessions a node remembers.
const MaxExecs = 4096

// Session says where an exec session runs.
type Session struct{ Node, Container string }

// Execs remembers the nodes of exec sessions, because a session's ID does not tell its node.
type Execs struct {
	mu       sync.Mutex // guards what follows
	Sessions map[string]Session
	Order    []string          // the keys of At, oldest first
	failures map[string]string // by session ID: why its stream broke off
}

// Put remembers a session. Beyond MaxExecs it forgets the oldest one.
func (e *Execs) Put(id string, at Session) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.Sessions == nil {
		e.Sessions = map[string]Session{}
	}
	e.Sessions[id] = at
	if e.Order = append(e.Order, id); len(e.Order) > MaxExecs {
		delete(e.Sessions, e.Order[0])
		delete(e.failures, e.Order[0])
		e.Order = e.Order[1:]
	}
}

// Get returns where the session runs, or a zero Session if that is not known.
func (e *Execs) Get(id string) Session {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.Sessions[id]
}

// setFailure remembers why the stream of a session broke off. The docker command asks for the exit
// code next, but the program may still be running and have none: it gets the reason instead.
func (e *Execs) setFailure(id, why string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.failures == nil {
		e.failures = map[string]string{}
	}
	e.failures[id] = why
}

// takeFailure returns why the stream of the session broke off, once; "" if it did not.
func (e *Execs) takeFailure(id string) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	why := e.failures[id]
	delete(e.failures, id)
	return why
}

// createExec creates an exec session on the container's node and remembers where it is.
func (a *Streams) createExec(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.Reach(w, c, c.Container.Target)
	if err == nil {
		err = a.CheckEntry(c, t)
	}
	if err != nil {
		return err
	}
	fields, err := wire.Receive(w, c.Request, wire.ExecShape())
	if err == nil {
		err = a.Admits(c, admission.ExecRules(), fields)
	}
	if err != nil {
		return err
	}
	if err := request.CheckEnv(fields); err != nil {
		return wire.Invalid("%s", err)
	}
	if err := a.checkCUDAChoice(c.Context(), t, fields); err != nil {
		return err
	}

	answer := &wire.Recorder{Headers: w.Header()}
	a.Send(answer, c.WithBody(fields), t.Node, t.Container)
	var made struct{ ID string }
	if json.Unmarshal(answer.Body.Bytes(), &made); made.ID != "" {
		a.execs.Put(made.ID, Session{t.Node, t.Container})
	}
	w.WriteHeader(answer.Status)
	w.Write(answer.Body.Bytes())
	return nil
}

// checkCUDAChoice refuses a session that would see none of its container's GPUs.
func (a *Streams) checkCUDAChoice(ctx context.Context, t ledger.Target, fields map[string]json.RawMessage) error {
	var program request.Program
	if t.Placement == nil || json.Unmarshal(wire.Raw(fields), &program) != nil { // the engine refuses a bad body
		return nil
	}
	refusal := program.FindCUDAChoice(nil).CheckGrant(t.Placement.Grant.GPUs)

	// A privileged container sees all GPUs of its host.
	var in struct{ HostConfig struct{ Privileged bool } }
	if refusal != nil && a.Inspect(ctx, t.Node, t.Container, &in) == nil && in.HostConfig.Privileged {
		return nil
	}
	return refusal
}

// startExec starts an exec session. It reads the body here: what the client sends after it, on the
// connection that becomes the program's input, is not part of the body.
func (a *Streams) startExec(w http.ResponseWriter, c *fleet.Call) error {
	fields, err := wire.Receive(w, c.Request, wire.StartExecShape())
	if err != nil {
		return err
	}
	return a.exec(w, c.WithBody(fields))
}

// findExec returns where an exec session runs. It asks all hosts for sessions that were created
// through another node.
func (a *Streams) findExec(ctx context.Context, id string) (Session, error) {
	at := a.execs.Get(id)
	if at.Node != "" {
		return at, nil
	}
	for _, one := range a.Hosts.Each(ctx, "/exec/"+id+"/json", nil) {
		var is struct{ ContainerID string }
		if one.Err == nil && json.Unmarshal(one.Body, &is) == nil && is.ContainerID != "" {
			at = Session{one.ID, is.ContainerID}
			a.execs.Put(id, at)
		}
	}
	if at.Node == "" {
		return at, noExec(id)
	}
	return at, nil
}

// noExec returns Docker's error for an unknown session.
func noExec(id string) error {
	return &ledger.Refusal{Code: ledger.Unknown, Message: "No such exec instance: " + id}
}

// exec passes the request to the engine that has the session.
func (a *Streams) exec(w http.ResponseWriter, c *fleet.Call) error {
	at, err := a.findExec(c.Context(), c.Ref)
	if err != nil {
		return err
	}
	switch c.Row.Path {
	case fleet.PathExecStart:
		a.markExec(c.Ref)
		if a.sendStream(w, c, at.Node, c.Ref); !a.Open.stopping.Load() {
			a.unmarkExec(c.Ref)
		}
		return nil
	case fleet.PathExec:
		if why := a.execs.takeFailure(c.Ref); why != "" {
			a.unmarkExec(c.Ref)
			return wire.Refusef(http.StatusServiceUnavailable, "%s", why)
		}
	}
	a.Send(w, c, at.Node, c.Ref)
	return nil
}

// IdentifySession returns the container of the exec session that the request names, so that the
// caller's right to it can be checked.
func (a *Streams) IdentifySession(c *fleet.Call) (fleet.Thing, error) {
	s, err := a.findExec(c.Context(), c.Ref)
	if err != nil {
		return fleet.Thing{}, err
	}
	r, err := a.FindContainer(c, s.Container, ledger.Present)
	t := c.IdentifyContainer(s.Container, r)
	t.Unknown = noExec(c.Ref)
	if wire.IsUnknown(err) {
		err = t.Unknown
	}
	return t, err
}
