package protocol

import "time"

// States of a card, in [Card] and [NowCard].
const (
	CardFree    = "free"
	CardHeld    = "held"    // granted to a container, whether or not that uses it
	CardBusy    = "busy"    // used by a process or container that it was not granted to
	CardUnknown = "unknown" // cannot be determined, or the card is not offered to the cluster
	CardLost    = "lost"    // its host no longer shows it
)

// Card is one card in the answer of /ddocker/gpus. Values that could not be read are null.
type Card struct {
	Host, Index, UUID, Model string
	Profile                  string // of a MIG device
	Memory                   int64  // bytes
	Used                     *int64 // bytes
	Utilization              *int   // percent
	Temperature              *int   // degrees Celsius
	Power                    *int   // milliwatts
	Bus                      string
	NUMA                     *int
	Driver, CUDA             string
	State, Reason            string
	Container                *CardHolder // the container that was granted the card, or its first share
	Idle                     *time.Time  // since when no process has run on it
	Processes                []CardProcess
	CardShares
}

// CardHolder is a container that was granted a card.
type CardHolder struct {
	ID    string // empty until the container is created
	Name  string
	Owner string // empty if the container was not created through the cluster
	// Account replaces the owner in quotas and usage, if it is set.
	Account string `json:",omitempty"`
}

// CardProcess is one process on a card. Container is empty if the process runs outside any
// container.
type CardProcess struct {
	PID                    int
	User, Command          string
	Memory                 *int64 // bytes of the card
	Container, Name, Owner string
}

// GrantedCard is a container's card, as shown in a list of containers.
type GrantedCard struct {
	UUID, Index string
	Utilization *int // percent; nil if unknown
}
