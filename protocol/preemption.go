package protocol

import "time"

// Activity is what a host says about a running container of the cluster.
type Activity struct {
	// Idle is for how long it has done no work. It is 0 while it works, and if a reading is missing.
	Idle time.Duration `json:"Asleep,omitempty"`
	// AutoRemove says that its engine would remove it at its end. It is never preempted.
	AutoRemove bool `json:",omitempty"`
}

// Reason is why a container is preempted.
type Reason string

// The reasons.
const (
	ReasonSpare Reason = "spare"
	ReasonShare Reason = "share" // it runs on more GPUs than its owner can count on
	ReasonIdle  Reason = "asleep"
	ReasonTime  Reason = "time" // it is over its time
)

// Standing has the figures that decide whether a container is preempted. The members of a job over several hosts all
// have those of the job.
type Standing struct {
	// IdleSince is zero while it works, for a pause of less than a minute, and if it is not known.
	IdleSince time.Time `json:"AsleepSince,omitzero"`
	// Reasons are those for which it would be preempted if somebody waited for its place, the one that counts first.
	Reasons []Reason `json:",omitempty"`
	// IdleAt is when its idle time becomes such a reason, and OverAt when its time does. They are zero for never,
	// and IdleAt also without IdleSince.
	IdleAt time.Time `json:"SleepsAt,omitzero"`
	OverAt time.Time `json:",omitzero"`
	// Kept is how often its owner has kept it in this run, and KeptUntil the time that was given.
	Kept      int       `json:",omitempty"`
	KeptUntil time.Time `json:",omitzero"`
	// Stop is set from its notice until it is started again.
	Stop *Stop `json:",omitempty"`
	// Exempt says why it is never preempted.
	Exempt Exemption `json:",omitempty"`
	// Eviction is set while a drain waits for it, or cannot move it.
	Eviction *Eviction `json:",omitempty"`
	// RunLimit is only in the answer of [PathKeep]. A keep does not extend it.
	RunLimit
}

// Exemption is why a container is never preempted.
type Exemption string

// The exemptions. Only [PathKeep] answers with the last two.
const (
	ExemptAutoRemove Exemption = "rm" // its files would go with it
	ExemptCompose    Exemption = "compose"
	ExemptSmall      Exemption = "small" // it holds nothing that others need
	ExemptOutside    Exemption = "outside"
	ExemptNoLimits   Exemption = "no-limits"
)

// Prospect says who is preempted for a container in the queue, or why none is.
type Prospect struct {
	// Leaving get SIGTERM at At, or have got it then.
	Leaving []Leaver  `json:",omitempty"`
	At      time.Time `json:",omitzero"`
	// From At on, Latest is when they are killed whatever their stop timeouts are. Ends is the end of their grace, and Latest
	// once that is over.
	Ends, Latest time.Time `json:",omitzero"`
	// None is preempted for one that would be OverQuota, or is Spare.
	OverQuota bool `json:"Beyond,omitempty"`
	Spare     bool `json:",omitempty"`
	// WasPreempted is set if it waits in the queue because it has been preempted itself.
	WasPreempted *Stop `json:"MadeWay,omitempty"`
}

// Leaver is a container, or a job over several hosts, that is preempted. If the caller may not see it, its Name is empty
// and its User "somebody".
type Leaver struct {
	Name, User string
	Reason     Reason
}

// Stop says that a container must be preempted, or has been.
type Stop struct {
	Stage  StopStage
	Reason Reason
	// At is when it gets SIGTERM, or has got it.
	At time.Time
	// For is the container or job that waits for its place, and User its owner. Both are empty if the caller may not
	// see them.
	For, User string `json:",omitempty"`
}

// StopStage is how far a [Stop] has come.
type StopStage string

// The stages.
const (
	StopNoticed  StopStage = "noticed"
	StopStopping StopStage = "stopping"
	StopStopped  StopStage = "stopped"
)
