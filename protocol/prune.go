package protocol

// These paths are Docker's prunes in two steps. They take Docker's query, and a [Prune] as the body of a POST. A dry run
// answers with a [PrunePlan], and a real one as Docker does.
const (
	PathPruneContainers = "/ddocker/containers/prune"
	PathPruneNetworks   = "/ddocker/networks/prune"
	PathPruneVolumes    = "/ddocker/volumes/prune"
	PathPruneImages     = "/ddocker/images/prune"
	PathPruneBuilds     = "/ddocker/build/prune"
)

// LabelAllUsers, as the filter "label" of a prune, stands for [Prune.AllUsers].
const LabelAllUsers = "ddocker.all-users"

// Prune says what a prune may remove.
type Prune struct {
	DryRun bool `json:",omitempty"`
	// Mine selects only the caller's things. AllUsers selects everybody's. With neither, an administrator also takes things without an owner.
	Mine, AllUsers bool `json:",omitempty"`
	// Nodes are names of hosts. Without any, all hosts are pruned.
	Nodes []string `json:",omitempty"`
	// Without are the keys of containers that a dry run takes for removed.
	Without []string `json:",omitempty"`
	// Only are keys from a dry run. A real prune removes nothing else.
	Only []string `json:",omitempty"`
}

// PrunePlan is what a prune would remove.
type PrunePlan struct {
	Things []Prunable
	// Blocked are the containers that cannot start without the things.
	Blocked []Effect `json:",omitempty"`
	// Spared counts the things of other users that an administrator takes only with AllUsers.
	Spared int `json:",omitempty"`
	// Warnings say what else the prune skips.
	Warnings []string `json:",omitempty"`
	// Away are the hosts that do not answer.
	Away []string `json:",omitempty"`
}

// Plan returns the effects of the prune, which is of things of that kind.
func (p *PrunePlan) Plan(kind ItemKind) (plan Plan) {
	for _, t := range p.Things {
		thing := Effect{Kind: kind, ID: t.Key, Name: t.Name, Owner: t.Owner, Hosts: t.Hosts}
		plan.Add(thing.Removal(t.LosesBackup, t.KeepsBackup)...)
	}
	plan.Add(p.Blocked...)
	return plan
}

// Prunable is a container, a network, a volume, an image or a host's build cache.
type Prunable struct {
	// Key tells it from any later thing of its name. A container's is its ID.
	Key, Name string
	Owner     string `json:",omitempty"`
	Hosts     []string
	// KeepsBackup and LosesBackup say what becomes of its backup, if it has one.
	KeepsBackup, LosesBackup bool `json:",omitempty"`
}
