package protocol

import (
	"slices"
	"time"
)

// The queries of [PathNodeDrain] and [PathNodeActivate].
const (
	// QueryGPU is the index or UUID of a GPU that is meant instead of the host. It may be repeated.
	QueryGPU = "gpu"
	// QueryReason is what users read about a drain, also in a POST to [PathEvacuation]. Without it, a drain keeps its reason.
	QueryReason = "reason"
)

// MaxDrainReason bounds the reason for a drain, in characters.
const MaxDrainReason = 200

// DrainedGPU is a GPU or a MIG device that an administrator has taken out of service.
type DrainedGPU struct {
	UUID  string
	Index string `json:",omitempty"` // empty if its host does not offer it
	// By, Reason and Since are missing in the answer of [PathNodeActivate].
	By, Reason string    `json:",omitempty"`
	Since      time.Time `json:",omitzero"`
	// Holders are the containers that still have it, by name. A [Node] does not list them.
	Holders []Belonging `json:",omitempty"`
}

// NameGPU returns words such as "GPU 1", or the UUID of a GPU without an index.
func NameGPU(index, uuid string) string {
	if index == "" {
		return uuid
	}
	return "GPU " + index
}

// PathEvacuation answers with the [Evacuation] of a host. A POST drains the host and gives the order, or repeats it. Its
// query "by" is a time as in RFC 3339, or [Never], and "typed" is as in [DrainOrder]. A DELETE ends the order, and leaves
// the host drained. With the query "archived", the order takes archived members along.
const PathEvacuation = "/ddocker/nodes/{}/evacuation"

// Never is the deadline of a drain that stops no container.
const Never = "never"

// DrainOrder says that the containers of a drained host move to other hosts.
type DrainOrder struct {
	By string
	// Due is when those that run are stopped and moved. Without it they move when they have ended.
	Due time.Time `json:",omitzero"`
	// Typed is how the user has written Due. If the order is repeated with the same words, or without any, Due stays.
	Typed string `json:",omitempty"`
}

// Evacuation is how far a [DrainOrder] has come.
type Evacuation struct {
	Host  string
	Order *DrainOrder `json:",omitempty"` // nil if there is none
	// Silent says that the host does not answer. Nothing moves then.
	Silent     bool      `json:",omitempty"`
	Containers []Evacuee // by name
	// IdleVolumes leave without a container, by name. Those that can never move are only among Volumes.
	IdleVolumes []Evacuee `json:",omitempty"`
	// Datasets are the versions that the host has, as NAME@VERSION. They count as moved when other hosts have copies.
	Datasets []Evacuee `json:",omitempty"`
	// Images are those of the host that were made or run through the cluster. They count as moved when another host has a copy.
	Images []Evacuee `json:",omitempty"`
	// OtherImages are on no active host, but the drain does not wait for them.
	OtherImages []Belonging `json:",omitempty"`
	// RestorePoints has the backups whose points must still leave the host. A backup is missing once all have moved.
	RestorePoints []EvacuatedBackup `json:",omitempty"`
	// Vote is nil unless the host is a voter.
	Vote *DrainedVote `json:",omitempty"`
	// Volumes are those that only the host has and no container uses. Backups are the containers whose copy it has. Both are
	// missing while containers are under way.
	Volumes, Backups []Belonging `json:",omitempty"`
}

// EvacuatedBackup is a backup with restore points on a drained host. Its Name is as in [Evacuation.Backups].
type EvacuatedBackup struct {
	Evacuee
	Points int // how many are still there
}

// DrainedVote is the vote that a drained host still has.
type DrainedVote struct {
	// MayPass says that another host could take the vote. That takes seconds, unless zones prevent it.
	MayPass bool `json:",omitempty"`
	// IsNeeded says that the live voters that are not drained are no majority.
	IsNeeded bool `json:",omitempty"`
}

// Belonging is something of a user's, or with an empty User of the machine's.
type Belonging struct{ Name, User string }

// Evacuee is a container or a volume that must leave a host, or has left it.
type Evacuee struct {
	Name, User string
	State      EvacueeState
	To         string `json:",omitempty"` // the host to which it moves, or has moved
	Why        string `json:",omitempty"` // it stays, its last try has failed, or it has moved and did not start again
	// Old is as in [ContainerExtra], if the container is stopped. The drain is complete without it.
	Old bool `json:",omitempty"`
	// Archived says that the entry stands for so many archived members of jobs. Old is set if the order leaves them on the host.
	Archived int `json:",omitempty"`
}

// EvacueeState is the state of an [Evacuee].
type EvacueeState string

// The states.
const (
	EvacueeNext    EvacueeState = "next"
	EvacueeRuns    EvacueeState = "runs" // until the order is due
	EvacueeMoves   EvacueeState = "moves"
	EvacueeMoved   EvacueeState = "moved"
	EvacueeRetried EvacueeState = "retried"
	EvacueeStays   EvacueeState = "stays"
)

// IsUnderWay reports whether the drain still has work with the container.
func (c Evacuee) IsUnderWay() bool { return c.State != EvacueeMoved && c.State != EvacueeStays }

// IsUnderWay reports whether the drain still has work with a container, a volume or a copy.
func (e *Evacuation) IsUnderWay() bool {
	return slices.ContainsFunc(slices.Concat(e.Containers, e.IdleVolumes, e.Datasets, e.Images), Evacuee.IsUnderWay) ||
		slices.ContainsFunc(e.RestorePoints, EvacuatedBackup.IsUnderWay)
}

// Eviction says what a [DrainOrder] means for a container that runs, or cannot go.
type Eviction struct {
	Due   time.Time `json:",omitzero"` // as in DrainOrder
	Stays bool      `json:",omitempty"`
}
