package runner

import (
	"cmp"
	"encoding/json"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// An engine cannot change the GPUs or the host of a container. So a placement gets a new one, in the one sequence of
// recreate: beside the old one (recreate_beside.go), for one that has never run on another host (carry.go), or with files that have
// travelled (migrate_target.go).

// predecessor is the container whose place a new one takes. It stays whole until the new one is confirmed.
type predecessor interface {
	// prepare makes this engine ready for the new container, and returns the body of its create, with the grant.
	prepare() (body []byte, err error)
	// giveFiles gives the new container the files that it has not got with its image.
	giveFiles(id string) error
	// confirm returns when this replica shows the new container as the placement's.
	confirm(id string) error
	// stay handles a failure after prepare, and returns the error to report. ID is empty unless the new container exists.
	stay(id string, failure error) error
	// leave removes the old container, or leaves that to its host.
	leave(id string) error
}

// recreate gives a placement of this node a new container, and returns its ID. Made is the step at which that exists.
func (n *Runners) recreate(p *ledger.Placement, old predecessor, made crash.Step) (id string, err error) {
	body, err := old.prepare()
	if err != nil {
		return "", err
	}
	if id, err = n.createConnected(p, body, made); err == nil {
		err = old.giveFiles(id)
	}
	if err == nil {
		err = old.confirm(id)
	}
	if err != nil {
		return "", old.stay(id, err)
	}
	return id, old.leave(id)
}

// refusedCreate is an engine's answer that it has not recreated a container.
type refusedCreate struct {
	name, message string
	status        int
}

func (e *refusedCreate) Error() string {
	return fmt.Sprintf("recreate container %s: %s", e.name, e.message)
}

// createConnected creates a placement's container on all its networks. It returns the ID also with an error if the container
// exists.
func (n *Runners) createConnected(p *ledger.Placement, body []byte, made crash.Step) (id string, err error) {
	first, later, err := engine.FirstEndpoint(body)
	if err != nil {
		return "", err
	}
	n.AwaitFreeName(p)
	done, err := n.Creator.LendForCreate(p, first)
	if err != nil {
		return "", err
	}
	status, reply, err := n.Cfg.Engine.Create(n.Life, p.Name, "", first)
	done()
	if err != nil {
		return "", fmt.Errorf("create %s: the Docker Engine of %s did not answer: %w", p.Name, n.Cfg.Name, err)
	}
	var answer struct{ ID, Message string }
	if err := json.Unmarshal(reply, &answer); err != nil || status != host.StatusCreated {
		return "", &refusedCreate{p.Name, cmp.Or(answer.Message, string(reply)), status}
	}
	n.Cfg.Crash.At(made)
	n.Objects.NoteVolumes(p) // before a reconciliation takes them for a user's
	for network, endpoint := range later {
		if err := n.Cfg.Engine.Connect(n.Life, answer.ID, network, endpoint); err != nil {
			return answer.ID, err
		}
	}
	return answer.ID, nil
}

// admit returns the body of a container from another host as this one takes it, or why it does not: see [host.Config.Admit].
func (n *Runners) admit(p *ledger.Placement, body []byte) ([]byte, error) {
	if n.Cfg.Admit == nil {
		return body, nil
	}
	return n.Cfg.Admit(n.Life, p, body)
}
