package protocol

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
)

// PathPlan takes a POST with at most [MaxPlanned] of [PlannedRequest], and answers with their [Plan]. It changes nothing.
const PathPlan = "/ddocker/plan"

// MaxPlanned limits the requests in one body.
const MaxPlanned = 1000

// PlannedRequest is a request that a client is about to send. URL is its path with the query.
type PlannedRequest struct{ Method, URL string }

// Plan says who loses or gains what by a removal, or by a change of owner, role or readers.
type Plan struct {
	Effects []Effect
	// Warnings say what the agent could not check, and what else the caller should know.
	Warnings []string `json:",omitempty"`
}

// Effect is one change to one thing.
type Effect struct {
	Change Change
	Kind   ItemKind
	// ID tells the thing from others of its kind and name. Name is what the caller calls it.
	ID, Name string
	Owner    string   `json:",omitempty"`
	Hosts    []string `json:",omitempty"`
	// Job is the job of which a container is a member.
	Job string `json:",omitempty"`
	// Version is set if the thing is one version of a dataset.
	Version int `json:",omitempty"`
	// User is the new owner, or the reader. It is empty if the change is for all other users.
	User string `json:",omitempty"`
	// Detail is a phrase for people, such as the reason.
	Detail string `json:",omitempty"`
	// State is opaque. It tells a thing from its namesakes on whatever host, and if the change ends it, one run or use from the next.
	State string `json:",omitempty"`
	// IsLastCopy marks a backup that may have the last copy of its files.
	IsLastCopy bool `json:",omitempty"`

	// OwnersName is what the owner calls a volume.
	OwnersName string `json:"-"`
}

// Change is what happens to a thing.
type Change string

// The changes.
const (
	ChangeRemoved    Change = "removed"
	ChangeLost       Change = "lost" // it stays on a host that is out of the cluster
	ChangeGiven      Change = "given"
	ChangeRole       Change = "role" // Detail is the new role
	ChangeStopped    Change = "stopped"
	ChangeMoved      Change = "moved"
	ChangeDequeued   Change = "dequeued"
	ChangeNoBackups  Change = "no-more-backups"
	ChangeBlocked    Change = "cannot-start"
	ChangeReadable   Change = "readable"
	ChangeUnreadable Change = "unreadable"
	ChangeKept       Change = "kept" // although the caller might expect it to go

	ChangeFewerPoints Change = "fewer-points" // of a backup
	ChangeWeakened    Change = "weakened"     // a setting that has protected files or privacy
	ChangeStillShared Change = "still-shared" // after an upgrade
	ChangeKilled      Change = "killed"       // by its host; Detail says why
	ChangeGPUUnused   Change = "gpu-unused"   // only in a notice; Detail is the job
	ChangeGPUTaken    Change = "gpu-taken"    // only in a notice; Detail is a process or container of User
	ChangeStarved     Change = "starved"      // only in a notice; Detail is the lab's default of memory, if that was its limit
	ChangeInTheWay    Change = "in-the-way"   // only in a notice; Detail is the reason for which it might be preempted
)

// The kinds that only plans have.
const (
	ItemNetwork    ItemKind = "network"
	ItemBuildCache ItemKind = "build cache"
	ItemHost       ItemKind = "host"
	ItemHostPath   ItemKind = "host path"
	ItemSecret     ItemKind = "secret"
	ItemSetting    ItemKind = "setting"
	ItemUser       ItemKind = "user"
)

// As returns a change to the thing that e describes.
func (e Effect) As(change Change, detail string) Effect {
	e.Change, e.Detail = change, detail
	return e
}

// For returns a change to the thing that e describes, for a new owner or a reader.
func (e Effect) For(user string, change Change) Effect {
	e.Change, e.User = change, user
	return e
}

// Backup describes the backup of the container or volume that e describes.
func (e Effect) Backup() Effect {
	kind := ItemBackup
	if e.Kind == ItemVolume {
		kind = ItemVolumeBackup
	}
	e.Kind, e.Hosts = kind, nil
	return e
}

// IsOfBackup reports whether the effect is on the backup of a container or volume.
func (e Effect) IsOfBackup() bool { return e.Kind == ItemBackup || e.Kind == ItemVolumeBackup }

// Add appends effects.
func (p *Plan) Add(effects ...Effect) { p.Effects = append(p.Effects, effects...) }

// Warn appends the warnings that the plan does not have yet.
func (p *Plan) Warn(warnings ...string) {
	for _, warning := range warnings {
		if !slices.Contains(p.Warnings, warning) {
			p.Warnings = append(p.Warnings, warning)
		}
	}
}

// Merge appends another plan.
func (p *Plan) Merge(other Plan) {
	p.Add(other.Effects...)
	p.Warn(other.Warnings...)
}

// Select returns the plan of those effects for which keep is true, without warnings.
func (p *Plan) Select(keep func(Effect) bool) *Plan {
	return &Plan{Effects: slices.DeleteFunc(slices.Clone(p.Effects), func(e Effect) bool { return !keep(e) })}
}

// ChangesAnything reports whether there is anything to approve.
func (p *Plan) ChangesAnything() bool {
	return slices.ContainsFunc(p.Effects, func(e Effect) bool { return e.Change != ChangeKept })
}

// QueryPlan makes a request fail unless its plan still has this [Plan.Seal], or changes nothing. So an answer applies to what the
// question has shown.
const QueryPlan = "expect-plan"

// Stamp is equal for effects that one answer covers: the same change to the same thing in the same state, on whatever host.
func (e Effect) Stamp() string {
	return fmt.Sprintf("%q %v", []string{string(e.Change), string(e.Kind), cmp.Or(e.State, e.ID), e.Name, e.Owner, e.User, e.Detail}, e.IsLastCopy)
}

// Seal stands for all that the plan of one request changes.
func (p *Plan) Seal() string {
	var keys []string
	for _, e := range p.Effects {
		if e.Change != ChangeKept {
			keys = append(keys, e.Stamp())
		}
	}
	slices.Sort(keys)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, keys)))
}

// Has reports whether the plan has an effect with this change.
func (p *Plan) Has(change Change) bool {
	return slices.ContainsFunc(p.Effects, func(e Effect) bool { return e.Change == change })
}

// QueryPaths makes a chown fail unless its plan has this [Plan.PathsDigest], because a user can change a link at any moment.
const QueryPaths = "expect-paths"

// PathsDigest stands for the host paths that the plan approves.
func (p *Plan) PathsDigest() string {
	digest := sha256.New()
	for _, e := range p.Effects {
		if e.Kind == ItemHostPath {
			fmt.Fprintf(digest, "%q%q", e.Hosts, e.Name)
		}
	}
	return fmt.Sprintf("%x", digest.Sum(nil))
}
