package node

import (
	"cmp"
	"encoding/json"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/crash"
	"ddocker/engine"
	"ddocker/node/host"
)

// createAnew creates the container that takes the place of a placement's old one, on all its networks. It returns the ID
// also with an error if the container exists. Made is the step at which it does.
func (n *Node) createAnew(p *ledger.Placement, body []byte, made crash.Step) (id string, err error) {
	first, later, err := engine.FirstEndpoint(body)
	if err != nil {
		return "", err
	}
	status, reply, err := n.Cfg.Engine.Create(n.Life, p.Name, "", first)
	if err != nil {
		return "", err
	}
	var answer struct{ ID, Message string }
	if err := json.Unmarshal(reply, &answer); err != nil || status != host.StatusCreated {
		return "", fmt.Errorf("make container %s anew: %s", p.Name, cmp.Or(answer.Message, string(reply)))
	}
	n.Cfg.Crash.At(made)
	for network, endpoint := range later {
		if err := n.Cfg.Engine.Connect(n.Life, answer.ID, network, endpoint); err != nil {
			return answer.ID, err
		}
	}
	return answer.ID, nil
}
