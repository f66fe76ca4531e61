package runner

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/create"
	"ddocker/node/host"
)

// A container that has never run is carried to the host to which it is dispatched: it is recreated there, without files.

// carry makes the container of a placement that was dispatched to this node, and removes the one on its former host.
func (n *Runners) carry(p *ledger.Placement) error {
	_, _, err := n.Creator.CreateOnce(n.Life, p.ID, func() (int, []byte, error) {
		_, err := n.recreate(p, &unusedContainer{n: n, p: p, was: p.Was[len(p.Was)-1]}, crash.CreateMade)
		return 0, nil, err
	})
	return err
}

// isHopeless reports whether another try of a carry would fail as well.
func isHopeless(err error) bool {
	refusal := ledger.RefusalIn(err)
	return refusal != nil && refusal.Code != ledger.Busy && refusal.Code != ledger.Full
}

// unusedContainer is a predecessor on another host that has nothing of its own.
type unusedContainer struct {
	n         *Runners
	p         *ledger.Placement
	was       ledger.Instance
	ready     *create.ReadyCreate
	connected bool // the new container is complete, and the ledger may have it
}

// isOutOfReach reports whether the container is made without its former host, which removes the old one when it is back.
func (old *unusedContainer) isOutOfReach() bool {
	return old.p.IsPortable() && !old.n.Cfg.Formers.Answers(old.was.Node)
}

// isOnFullDisk reports whether the former host lacks the space to examine the old container, and can be treated as out of reach.
func (old *unusedContainer) isOnFullDisk(err error) bool {
	return err != nil && engine.LacksSpace(err.Error()) && old.p.IsPortable()
}

func (old *unusedContainer) readBody() ([]byte, error) {
	if old.isOutOfReach() {
		return []byte(old.p.Job.Body), nil
	}
	inspection, err := old.n.Cfg.Formers.InspectUnused(old.n.Life, old.p.Name, old.was)
	if old.isOnFullDisk(err) {
		return []byte(old.p.Job.Body), nil
	}
	if err != nil {
		return nil, err
	}
	return engine.Rebuild(inspection, old.p.Restart, false)
}

func (old *unusedContainer) prepare() ([]byte, error) {
	body, err := old.readBody()
	if err == nil && old.p.NeedsRemount() {
		body, err = engine.RenameVolumes(body, old.p.Remount.Volumes)
	}
	if err == nil {
		body, err = old.n.admit(old.p, body)
	}
	if err != nil {
		return nil, err
	}
	old.n.Cfg.Crash.At(crash.CreateBegun)
	if old.ready, err = old.n.Creator.PrepareCreate(old.p.ID, body, false); err != nil {
		return nil, err
	}
	old.n.Cfg.Crash.At(crash.CreateMaking)
	return old.ready.Body, nil
}

func (*unusedContainer) giveFiles(string) error { return nil }

func (old *unusedContainer) confirm(id string) error {
	n := old.n
	old.connected = true
	err := n.Creator.Confirm(old.p, id)
	n.Cfg.Crash.At(crash.CreateConfirmed)
	n.Creator.FollowPins(old.ready)
	if err == nil && (n.ReadLedger() != nil || n.PlacementOf(id) == nil) {
		return errors.New("the new container is not confirmed yet: the old one stays until it is")
	}
	return err
}

func (old *unusedContainer) stay(id string, failure error) error {
	n := old.n
	if id != "" && !old.connected {
		return errors.Join(failure, n.Cfg.Engine.Remove(n.Life, id, false, true))
	}
	refused, ok := errors.AsType[*refusedCreate](failure)
	if !ok {
		return failure
	}
	if refused.status >= host.StatusFailed {
		n.Creator.Withdraw(old.p) // or else a reconciliation does: see madeInVain
	}
	n.Cfg.Crash.At(crash.CreateRefused)
	message := strings.TrimSpace(refused.message)
	if refused.status == host.StatusInvalid || refused.status >= host.StatusFailed { // the cause may be this host
		message = fmt.Sprintf("%s (on host %s)", message, n.Cfg.Name)
	}
	switch {
	case engine.LacksSpace(refused.message):
		return host.Busy("host %s: %s", n.Cfg.Name, refused.message)
	case refused.status == host.StatusNotFound && old.lacksImage():
		n.Kick() // the engine had the image a moment ago, so it may have started without its data
		return host.Busy("host %s: %s", n.Cfg.Name, refused.message)
	case refused.status >= host.StatusUnanswered:
		return errors.New(message)
	}
	return &ledger.Refusal{Code: ledger.Conflict, Message: message}
}

// lacksImage is also true if the engine does not answer.
func (old *unusedContainer) lacksImage() bool {
	var body struct{ Image string }
	if old.p.ImageID == "" || json.Unmarshal(old.ready.Body, &body) != nil {
		return false
	}
	_, err := old.n.Cfg.Engine.ImageConfig(old.n.Life, body.Image)
	return err != nil
}

func (old *unusedContainer) leave(id string) error {
	if old.isOutOfReach() {
		return nil
	}
	used, err := old.n.Cfg.Formers.RemoveUnused(old.n.Life, old.was)
	if used { // it stays, as a container made outside the cluster, and the new one goes
		_, kept := old.n.RemoveMoved(old.n.Life, id)
		return errors.Join(err, kept)
	}
	if old.isOnFullDisk(err) {
		return nil
	}
	return err // a host that does not answer removes it when it is back
}
