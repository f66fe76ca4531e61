// Package silence finds out whether the machine of another node has gone, or only its agent.
//
// Gossip cannot tell these apart, and needs five seconds or more. So a [Watch] knocks at a machine as soon as there is a
// doubt about it: the kernel answers a knock however busy the machine is, and also without an agent. While all agents
// answer, a Watch sends one ping a second.
//
// A verdict is this host's own view. A host that is cut off finds all others silent.
package silence

import (
	"context"
	"time"
)

// State is what answers of a node.
type State int

const (
	// Answers means that gossip takes the agent for alive, and that its machine has not been proved silent.
	Answers State = iota
	// AgentAway means that the agent does not answer, and that its machine does or has not been proved silent. That
	// includes nodes of which this agent knows nothing yet, and removed ones.
	AgentAway
	// Silent means that the machine has answered no knock for [ProbeTakes] or longer.
	Silent
)

// Verdict is what this host knows of a node's machine.
type Verdict struct {
	State State
	// Since is, for Silent, the time of the first unanswered knock: a second or less after the machine's last answer, and never
	// before it. For AgentAway it is when this host began to miss the agent.
	Since time.Time
	// For is, for Silent, how much of the time after Since this agent has been knocking. A time in which it stood still
	// proves nothing, so delays are compared with For, not with the clock.
	For time.Duration
	// Gone says that gossip does not take the agent for alive. A Silent machine that is not Gone was cut off only seconds ago,
	// or other hosts still reach it.
	Gone bool
	// Witnessed says that this agent has seen the node alive. Otherwise the node may have gone long before Since.
	Witnessed bool
}

// Machines gives verdicts on the machines of nodes. This node's own always answers.
type Machines interface {
	// Of returns the present verdict, without waiting.
	Of(node string) Verdict
	// Changed returns a channel that is closed when the State or Gone of any node may have changed. To miss no change, call
	// it before Of.
	Changed() <-chan struct{}
	// Probe knocks again, and returns the verdict after the first answer or after [ProbeTakes]. Only these knocks can make it
	// Silent, so it is not if ctx ends before.
	Probe(ctx context.Context, node string) Verdict
	// Doubt says that a node has failed to answer. Its machine is knocked at in the background.
	Doubt(node string)
	// Heard says that a node's agent has just answered. That ends a silence before the next knock would.
	Heard(node string)
}

// Unwatched is the Machines of a program without a network: all of them answer.
type Unwatched struct{}

// Of returns that the node answers.
func (Unwatched) Of(string) Verdict { return Verdict{} }

// Changed returns a channel that is never closed.
func (Unwatched) Changed() <-chan struct{} { return nil }

// Probe returns that the node answers.
func (Unwatched) Probe(context.Context, string) Verdict { return Verdict{} }

// Doubt does nothing.
func (Unwatched) Doubt(string) {}

// Heard does nothing.
func (Unwatched) Heard(string) {}
