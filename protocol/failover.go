package protocol

import "time"

// LabelFailover makes another host start a container when its machine stays silent. It takes true, false or a delay such as 5m.
const LabelFailover = "ddocker.failover"

// FromFailover is the From of a failover's entry in the audit log. Its Args have the old host as "from".
const FromFailover = "failover"

// Failover says whether a container would start on another host if its machine died.
type Failover struct {
	Delay string
	State FailoverState
	// Standby is the host that would start it, as far as that is chosen.
	Standby string `json:",omitempty"`
	// Why says why it is not protected, in words that follow "because". Only its owner and administrators get that, and not in lists.
	Why string `json:",omitempty"`
	// Due is when it fails over, if its machine is silent and it is protected.
	Due  time.Time   `json:",omitzero"`
	Last *FailedOver `json:",omitempty"`
}

// FailoverState sums a [Failover] up.
type FailoverState string

// The states.
const (
	FailoverProtected   FailoverState = "protected"
	FailoverPreparing   FailoverState = "preparing" // it will be protected without anybody's help
	FailoverUnprotected FailoverState = "unprotected"
	FailoverUnderWay    FailoverState = "failing-over"
	FailoverIdle        FailoverState = "idle" // it does not run, so there is nothing to start elsewhere
)

// FailedOver is a failover that has happened.
type FailedOver struct {
	From, To string
	At       time.Time
	// Backup is the time of the backup whose files it got. It is zero if it was started from its image.
	Backup time.Time `json:",omitzero"`
}

// PathFailOver takes a POST, which fails a container over at once if its machine is silent or hangs. It returns when the new
// container exists, and the cluster then starts that.
const PathFailOver = "/ddocker/containers/{}/failover"
