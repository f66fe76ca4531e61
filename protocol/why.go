package protocol

import "time"

// Explanation says why a container runs where it does, or why it does not run.
type Explanation struct {
	Name  string `json:",omitempty"`
	Wants string
	// Size is Wants in numbers. Host is where it runs or would run, if the Verdict is now.
	Size    *Resources `json:",omitempty"`
	Verdict Verdict    `json:",omitempty"`
	Host    string     `json:",omitempty"`
	// Says is one sentence about its state, Change the smallest change with which it would run now.
	Says, Change string
	// Work is the part of Says about how much the GPUs of a member have worked, and what holds them back.
	Work       string      `json:",omitempty"`
	Conditions []Condition `json:",omitempty"`
	// Blocked is set for a member of a job that cannot start without a user's help. Its Verdict is never.
	Blocked *Blocked `json:",omitempty"`
	Hosts   []HostReason
	// Networks has the hosts of those of its networks that span several, by the networks' names.
	Networks map[string][]string `json:",omitempty"`
	// Standing is that of a container that runs or has been preempted, Prospect that of one in the queue.
	Standing *Standing `json:",omitempty"`
	Prospect *Prospect `json:",omitempty"`
	Failover *Failover `json:",omitempty"`
	RunLimit
}

// Verdict says when a container can run.
type Verdict string

// The verdicts.
const (
	VerdictNow   Verdict = "now"   // it has its resources, or would get them at once
	VerdictLater Verdict = "later" // when other containers or jobs have ended, or a host is back
	VerdictNever Verdict = "never" // unless the request, the hosts or the settings change
)

// HostReason says why a host does not take a container now.
type HostReason struct {
	Host, Free, Lacks string
	// Reason is set if the host cannot take it for another reason than what it lacks.
	Reason string `json:",omitempty"`
	InWay  []InWay
	// MoreInWay is the number of such containers that InWay leaves out.
	MoreInWay int `json:",omitempty"`
	// FitsAt is when there should be capacity; Never says that there never will be.
	FitsAt *time.Time `json:"Room,omitempty"`
	Never  bool       `json:",omitempty"`
	// OnlyCapacity says that the host lacks nothing but capacity.
	OnlyCapacity bool `json:"-"`
	// Unsuited says that its GPUs cannot run the image.
	Unsuited bool `json:"-"`
}

// InWay is a container that holds what another one needs.
type InWay struct {
	Name, User string
	Until      *time.Time `json:",omitempty"`
	Spare      bool       `json:",omitempty"`
	// Stopped says that it does not run, and keeps its place until it is removed.
	Stopped  bool      `json:",omitempty"`
	ID       string    `json:"-"`
	Standing *Standing `json:",omitempty"`
}
