package mesh

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

var (
	// ErrNoBridge is the cause of a [NetworkError] if the network's bridge does not exist.
	ErrNoBridge = errors.New("the engine has no such bridge")
	// ErrClosed is what [Mesh.Apply] returns after [Mesh.Close], except for the zero Plan.
	ErrClosed = errors.New("the agent is stopping")
)

// NetworkError says that one network is not joined with all its hosts. An error of [Mesh.Apply]
// that is neither this nor a [PeerError] concerns all networks.
type NetworkError struct {
	Network Network
	Err     error
}

// Error names the network.
func (e *NetworkError) Error() string { return fmt.Sprintf("network %s: %v", e.Network.Name, e.Err) }

// Unwrap returns the cause.
func (e *NetworkError) Unwrap() error { return e.Err }

// PeerError says that a peer was left out.
type PeerError struct {
	Peer Peer
	Err  error
}

// Error names the peer.
func (e *PeerError) Error() string { return fmt.Sprintf("host %s: %v", e.Peer.Name, e.Err) }

// Unwrap returns the cause.
func (e *PeerError) Unwrap() error { return e.Err }

// PortError says that another program has the plan's UDP port.
type PortError struct{ Port uint16 }

// Error names the port, and the command that shows its holder.
func (e *PortError) Error() string {
	return fmt.Sprintf("UDP port %d is in use; to see by which program, run: sudo ss -ulpn sport = :%[1]d", e.Port)
}

// explainPort turns the error of a bind into a [PortError].
func explainPort(err error, port uint16) error {
	if errors.Is(err, unix.EADDRINUSE) {
		return &PortError{port}
	}
	return err
}

// NoAnswerError says that probes were sent to a peer and none came back.
type NoAnswerError struct {
	Peer Peer
	Port uint16
	// LinkMTU is the size of the probes on the link if they filled it, and otherwise 0.
	LinkMTU int
}

// Error names the peer and the port.
func (e *NoAnswerError) Error() string {
	text := fmt.Sprintf("%s (%s) does not answer on UDP port %d", e.Peer.Name, e.Peer.Address, e.Port)
	if e.LinkMTU > 0 {
		text += fmt.Sprintf(" to packets of %d bytes", e.LinkMTU)
	}
	return text
}
