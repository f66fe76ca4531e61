package protocol

import (
	"crypto/sha256"
	"fmt"
)

// These paths are Docker's prunes in two steps. They take Docker's query, and a [Prune] as the body of a POST. A dry run
// answers with a [PrunePreview], and a real one as Docker does.
const (
	PathPruneContainers = "/ddocker/containers/prune"
	PathPruneNetworks   = "/ddocker/networks/prune"
	PathPruneVolumes    = "/ddocker/volumes/prune"
	PathPruneImages     = "/ddocker/images/prune"
	PathPruneBuilds     = "/ddocker/build/prune"
)

// PathPruneJobs removes ended jobs by POST. Its parameters are "older", "name" (any number), and "filters" with "node" and
// `ddocker.all-users` as a label. The body is a [Prune] with keys from the request's plan. It answers with a [Plan] of what it has done.
const PathPruneJobs = "/ddocker/jobs/prune"

// PathUserPurge deletes a user's things by POST. The body is a [Prune] with keys from the plan of the user's DELETE with
// "purge=1". It answers with a [Plan] of what it has done.
const PathUserPurge = "/ddocker/users/{}/purge"

// LabelAllUsers, as the filter "label" of a prune, stands for [Prune.AllUsers].
const LabelAllUsers = "ddocker.all-users"

// Prune says what a prune may remove.
type Prune struct {
	DryRun bool `json:",omitempty"`
	// Mine selects only the caller's things, which is the default. AllUsers selects everybody's, and those without an owner.
	Mine, AllUsers bool `json:",omitempty"`
	// Nodes are names of hosts. Without any, all hosts are pruned.
	Nodes []string `json:",omitempty"`
	// Without are the keys of containers that a dry run takes for removed.
	Without []string `json:",omitempty"`
	// Only are keys from a dry run, or from [Plan.Keys]. A real prune removes nothing else.
	Only []string `json:",omitempty"`
}

// RemovalKey stands for a thing in [Prune.Only]. Once the thing has another name, owner or state, the key no longer fits.
func (e Effect) RemovalKey() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q%q%q%q", e.Kind, e.Name, e.Owner, e.State)))
}

// maxKeys is about what fits into the body of a request.
const maxKeys = 200_000

// Keys returns those of the plan's removals. A repeated command takes what is beyond the limit of one request.
func (p *Plan) Keys() (keys []string) {
	for _, e := range p.Effects {
		if e.Change == ChangeRemoved && len(keys) < maxKeys {
			keys = append(keys, e.RemovalKey())
		}
	}
	return keys
}

// PrunePreview is the form in which a dry run writes its [Plan].
type PrunePreview struct {
	Things []Prunable
	// Blocked are the containers that cannot start without the things.
	Blocked []Effect `json:",omitempty"`
	// Spared counts the things that an administrator takes only with AllUsers.
	Spared int `json:",omitempty"`
	// Warnings say what else the prune skips.
	Warnings []string `json:",omitempty"`
	// Away are the hosts that do not answer.
	Away []string `json:",omitempty"`
}

// Prunable is a container, a network, a volume, an image or a host's build cache.
type Prunable struct {
	// Key tells it from any later thing of its name. A container's is its ID.
	Key, Name string
	Owner     string `json:",omitempty"`
	Hosts     []string
	// KeepsBackup is set if it has a backup. LosesBackup is never set, because a backup outlives a prune.
	KeepsBackup, LosesBackup bool `json:",omitempty"`
}
