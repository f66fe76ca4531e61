package ledger

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// Limits of what the ledger remembers about the past.
const (
	maxMemos   = 4096
	maxExpired = 1024
	maxEvicted = 256 // per node
)

// RecoveryLeap is how far a recovered ledger is moved forward in the log, beyond every index that any node
// may have. Replicas take the ledger with the higher index for the newer one.
const RecoveryLeap = 1 << 20

// Ledger is one replica's state. It has no lock: see the package comment.
type Ledger struct {
	index      uint64
	at         time.Time // of the entry that is being applied; not part of the replicated state
	settings   settings.Settings
	nodes      map[string]*Node
	hosts      []*sched.Host         // one per node, sorted by name
	placements map[string]*Placement // without the packed ones, as are all indexes of placements: see packed.go
	packed     packedStore
	names      map[string]string // container name → placement ID
	containers map[string]string // container ID → placement ID
	ports      ports
	gpus       gpuClaims
	published  uint64                     // see Published; not part of the replicated state
	tokens     map[string]Token           // by the secret's hash
	memos      memory                     // results by request ID
	images     map[string]*Image          // by name
	named      map[string][]string        // names by image ID, sorted
	holders    map[string]map[string]bool // nodes that have the image, by image ID
	layerUses  map[string]map[string]int  // how many images have a layer, by chain ID and node
	removals   []Removal                  // oldest first; appended to or replaced, never modified

	imageRecords map[string]ImageRecord // by image ID; their lists are replaced, never modified

	objects   map[objectKey]*Object
	uses      uses       // of the objects
	leftovers []Leftover // oldest first; replaced, never modified
	expired   []string   // see Expired; oldest first
	level     int        // see Level
	users     map[string]*User
	keys      map[string]string // name of the user by hash of the key
	lost      []LostEntry       // oldest first; replaced, never modified
	gone      []Departed        // oldest first; replaced, never modified
	rotations []Rotation        // oldest first; replaced, never modified
	origins   []Origin          // oldest first; replaced, never modified
	expected  []Expected        // likewise
	spilled   bool              // see Spilled
	waiting   map[string]bool   // IDs of the placements that are queue entries
	earmarks  map[string]bool   // IDs of those for which capacity is being freed
	spares    map[string]bool   // IDs of the spare placements that have their place or are queued
	leaving   map[string]bool   // IDs of the placements that are noticed or stopping
	migrating map[string]bool   // IDs of the placements that have a Migration
	transfers map[string]bool   // names of the volumes that have a Transfer, or had one when they were lost
	outgrown  []Excess          // oldest first; replaced, never modified
	remnants  []Remnant         // oldest first; replaced, never modified
	backedUp  map[string]bool   // IDs of the placements that have a Backup or a bare copy
	urged     uint64            // see Urged; not part of the replicated state
	displaced []Displaced       // oldest first; replaced, never modified

	discards []Discard // oldest first; appended to or replaced, never modified

	keptOn, earmarkedOn index // queue entries, by the nodes that are reserved or earmarked for them
	reserved            index // queue entries, by the UUIDs of the GPUs that are reserved for them
	exempt              index // containers that are never preempted and have or await GPUs, by account
	leavingFor          index // the placements in leaving, by the entry for which they are preempted

	copiedTo  index // placements by the nodes that have their copies
	apart     index // for a Crowd: placements with anti-affinities by their owner, and other replicas by their service
	replacing index // for a Crowd: placements by their predecessor

	members index                      // placements by their job
	gangs   map[string]map[string]bool // IDs of the members, by job
	touched []string                   // the gangs that the entry has changed; not part of the replicated state

	removedMembers map[string]RemovedMembers // by job
	touchedMembers []string                  // the IDs of the members that the entry has changed; not part of the replicated state
	thinned        []JobKey                  // the jobs that have lost a member in the entry; not part of the replicated state

	datasets map[string]*Dataset // by ID
	versions versionIndex
	mounting index // placements by the IDs of their datasets

	retiredNumbers []RetiredNumber // replaced, never modified

	announced, deletions []Deletion // oldest first; replaced, never modified
	impacts              []Impact   // likewise

	jobsChanged      bool     // by the entry; not part of the replicated state
	touchedPipelines []string // likewise: the changed jobs that make or follow an output

	adoptions    map[string]*Adoption // by the IDs in given
	removedUsers []string             // see IsRemoved; sorted; replaced, never modified
	given        map[string]string    // see UnmanagedOwners; replaced, never modified
	removedGifts []removedGift        // oldest first; not part of the replicated state
	lostObjects  []LostObject         // oldest first; replaced, never modified
	lostImages   []LostImage          // likewise
	lostVolumes  map[string]int       // where lostObjects has the oldest record that holds a name
}

// Node is a machine of the cluster. Its exported fields are never modified once the node is in the
// ledger: a change replaces the Node. So a snapshot can be written while further commands are
// applied.
type Node struct {
	Register
	Observed Observe
	revision uint64 // log index of the last change of Observed; 0 if that was below level 10
	// Drained is the name of the user who made the node unschedulable for new containers. Empty if it is not
	// drained.
	Drained string
	// DrainReason is what that user has told the others. It may be empty.
	DrainReason string
	// DrainedGPUs are out of service, whether or not the node is drained. Replaced, never modified.
	DrainedGPUs []DrainedGPU
	// Evacuation is set while the containers of a drained node are to move.
	Evacuation *Evacuation
	// Labels are the node's labels. Placement rules and users refer to them.
	Labels map[string]string
	// Vote is the administrator's setting for the node's vote.
	Vote Suffrage
	// Storage is the data with which its engine runs, as last reported: see Miss.
	Storage Storage
	// Survey is nil until the node has sent one.
	Survey *Survey
	// UnmanagedVolumes has the names of its last [ReportVolumes]. Replaced, never modified.
	UnmanagedVolumes []string
	// FullDisk is nil while the node has room.
	FullDisk *FullDisk
	// diskFreed is the leader's time when the node last reported that it has room again.
	diskFreed time.Time
	// EngineDown is the leader's time since which the node has reported [EngineSilent]. It is zero below level 29.
	EngineDown time.Time
	// evicted are the copies of images that the node was allowed to remove since it last listed
	// its images, each with the log index of the permission, oldest first. Replaced, never
	// modified.
	evicted []Holding

	host   *sched.Host
	held   map[string]*Placement
	claims []string     // the GPUs that it claims: see gpuClaims
	spared *sched.Held  // see spare
	guests []*Placement // those that hold the other side of their migration here, as they were when that last changed
}

// Placement is a container's place in the cluster and the resources that it is granted there. A
// Placement in the ledger is never modified: a change replaces it. [Placement.State] and
// [Placement.Presence] say where it is in its life.
type Placement struct {
	ID        string        `json:"id"`
	Node      string        `json:"node"`
	Name      string        `json:"name"`
	Container string        `json:"container,omitempty"` // the engine's full ID; empty until the holder confirms it
	Image     string        `json:"image"`
	ImageID   string        `json:"imageID,omitempty"`
	Type      string        `json:"type,omitempty"`
	Owner     string        `json:"owner,omitempty"`
	Request   sched.Request `json:"request"`
	Grant     sched.Grant   `json:"grant"`
	Created   time.Time     `json:"created"` // the leader's time when it was reserved
	// Defaults are those that the lab had when it was reserved: see [Ledger.DefaultLimits].
	Defaults settings.Defaults `json:"defaults,omitzero"`
	// FormerName is the name that its engine may still have, after a [RenameJob] and until a [ConfirmName].
	FormerName string `json:"formerName,omitempty"`
	// Account replaces the owner in quotas and usage. Only an administrator can set it: see [Placement.CountsFor].
	Account string `json:"account,omitempty"`
	// Privileges are checked again at every create and start: see [Ledger.CheckOwner].
	Privileges Privileges `json:"privileges,omitzero"`
	// Networks and Volumes are the names of the networks and volumes that it uses.
	Networks []string `json:"networks,omitempty"`
	Volumes  []string `json:"volumes,omitempty"`
	// Endpoints has its addresses and aliases on those networks that have a Span. Muted says that its
	// names do not answer there, because it has ended.
	Endpoints []Endpoint `json:"endpoints,omitempty"`
	Muted     bool       `json:"muted,omitempty"`
	// Project is its compose project, if it uses networks or volumes. The containers of a project
	// stay on one host, unless their networks spread.
	Project string `json:"project,omitempty"`
	// Replaces is the placement on the same node whose place this one takes over. Both may be
	// granted the same resources, so this one's container must not run before the other placement
	// is released.
	Replaces string `json:"replaces,omitempty"`
	// Recreates is the placement that this one replaces without taking its place over, as on another node. The two may have
	// the same addresses: see [Ledger.AddressTwin]. It is not recorded below level 20.
	Recreates string `json:"recreates,omitempty"`
	// Avoids are its anti-affinities.
	Avoids []Avoid `json:"avoids,omitempty"`
	// Apart says that the user chose the host by name. Its networks may then have their home on
	// another host.
	Apart bool `json:"apart,omitempty"`
	// Asked is the node that received the request to create it.
	Asked string `json:"asked,omitempty"`
	// Written says that files were copied into its container. The container can then no longer be
	// recreated on another host.
	Written bool `json:"written,omitempty"`
	// Was are the containers that it had on other nodes before it was moved, oldest first.
	Was []Instance `json:"was,omitempty"`
	// Mounted are the IDs of the images that it mounts.
	Mounted []string `json:"mounted,omitempty"`
	// ImageMounts says which mount has which of them, from level 24 on.
	ImageMounts []ImageMount `json:"imageMounts,omitempty"`
	// Data are the datasets that it mounts.
	Data []DataMount `json:"data,omitempty"`
	// Labels are those of the Reserve.
	Labels map[string]string `json:"labels,omitempty"`
	// Last is set while the placement rests: see Rest. It is the grant that it had, while Grant has
	// only the ports that it keeps.
	Last *sched.Grant `json:"last,omitempty"`
	// Restart is the restart policy that the ledger owes the container, such as "always" or "on-failure:3". The engine has
	// none while the container rests or is frozen. The policy is owed until the holder has given it back: see [Policy].
	Restart string `json:"restart,omitempty"`
	// QueueEntry is its place in the queue, until it is started.
	QueueEntry *QueueEntry `json:"turn,omitempty"`
	// Time is how long the container needs, as its owner says; 0: not known. Spare says that it can
	// be stopped when others need its place.
	Time  time.Duration `json:"time,omitempty"`
	Spare bool          `json:"spare,omitempty"`
	// AutoRemove says that its engine removes the container at its end. It is not recorded below level 14.
	AutoRemove bool `json:"autoRemove,omitempty"`
	// Patient says that the container waits in the queue whenever it is to start and finds no free capacity.
	Patient bool `json:"patient,omitempty"`
	// Run grows whenever the cluster grants or orders a start, also from a backup. The restart after a move keeps it.
	Run uint64 `json:"run,omitempty"`
	// Woke is the leader's time when it last got its place again.
	Woke time.Time `json:"woke,omitzero"`
	// Fetched is the leader's time when a volume last arrived for it.
	Fetched time.Time `json:"fetched,omitzero"`
	// Waited is how long it had waited in the queue by then.
	Waited time.Duration `json:"waited,omitempty"`
	// Why says why the container could not be started when its turn had come.
	Why string `json:"why,omitempty"`
	// Job is set if it is a member of a job.
	Job *Job `json:"job,omitempty"`
	// End says how its last run has ended, until it is started again.
	End *End `json:"end,omitempty"`
	// Archive is set while its container is in its host's archive: see [Placement.IsDormant].
	Archive *Archived `json:"archive,omitempty"`
	// Excess says that it uses more than its share of a GPU, or was stopped for that: see [Placement.PresentExcess].
	Excess *Excess `json:"excess,omitempty"`
	// Stopped says that a user has stopped the present run: see [Stop]. The cluster does not start the container then.
	Stopped bool `json:"stopped,omitempty"`
	// StopOwed says that the stop has not reached the holder, which must carry it out: see [Stop.Owed].
	StopOwed bool `json:"stopOwed,omitempty"`
	// Start says whether the start of the client that has put it in the queue is still to come.
	Start ClientStart `json:"start,omitempty"`
	// Clients counts the clients that have waited for its place, and whose starts are still to come: see [CountClient].
	Clients int `json:"clients,omitempty"`
	// Tried are the hosts on which it could not be made when it was dispatched there.
	Tried []Try `json:"tried,omitempty"`
	// Given is the leader's time when it last got another owner. The label of its container may name a former one.
	Given time.Time `json:"given,omitzero"`
	// Preemption is set if it must be preempted, or has been. Kept is its owner's answer.
	Preemption *Preemption `json:"preemption,omitempty"`
	Kept       *Kept       `json:"kept,omitempty"`
	// Migration is set while it moves with its files, and Migrated says how that has last ended.
	Migration *Migration `json:"migration,omitempty"`
	Migrated  *Migrated  `json:"migrated,omitempty"`
	// Backup is set if another host is to keep a copy of its files.
	Backup *Backup `json:"backup,omitempty"`
	// Failover is how long its machine must be silent until another host starts the container; 0: never. UsualDelay says
	// that the user has named no delay, so that it changes when a backup begins or ends.
	Failover   time.Duration `json:"failover,omitempty"`
	UsualDelay bool          `json:"usualDelay,omitempty"`
	// Seen and Bare are what a failover needs: see [StateReport] and [Placement.Copying]. Failovers are the latest, oldest first.
	Seen      StateReport `json:"seen,omitzero"`
	Bare      *Backup     `json:"bare,omitempty"`
	Failovers []Failover  `json:"failovers,omitempty"`
	// Remount is set while the container may still mount volumes that Volumes no longer has.
	Remount   *Remount   `json:"remount,omitempty"`
	Remounted *Remounted `json:"remounted,omitempty"`
	// Displaced says that another container has taken its place, with the same labels and names of volumes: see [Enlist].
	Displaced bool `json:"displaced,omitempty"`
	// DrainBlocker may be of an evacuation that has ended: see [Ledger.DrainBlockerOf].
	DrainBlocker *DrainBlocker `json:"holdup,omitempty"`
}

// Had reports whether the container is one that the placement had before it moved or was recreated.
func (p *Placement) Had(container string) bool {
	return slices.ContainsFunc(p.Was, func(was Instance) bool { return was.ID == container })
}

// New returns an empty ledger with the default settings.
func New() *Ledger {
	return &Ledger{
		removedMembers: map[string]RemovedMembers{},

		settings:   settings.Default(),
		nodes:      map[string]*Node{},
		placements: map[string]*Placement{},
		names:      map[string]string{},
		containers: map[string]string{},
		ports:      newPorts(),
		gpus:       gpuClaims{},
		tokens:     map[string]Token{},
		images:     map[string]*Image{},
		named:      map[string][]string{},
		holders:    map[string]map[string]bool{},
		layerUses:  map[string]map[string]int{},
		memos:      memory{byID: map[string]memo{}},
		objects:    map[objectKey]*Object{},
		uses:       uses{},
		adoptions:  map[string]*Adoption{},
		level:      firstLevel,
		users:      map[string]*User{},
		keys:       map[string]string{},
		waiting:    map[string]bool{},
		earmarks:   map[string]bool{},
		spares:     map[string]bool{},
		leaving:    map[string]bool{},
		migrating:  map[string]bool{},
		transfers:  map[string]bool{},
		backedUp:   map[string]bool{},
		datasets:   map[string]*Dataset{},
		gangs:      map[string]map[string]bool{},

		imageRecords: map[string]ImageRecord{},
	}
}

// Apply carries out the command of one log entry. Index is the entry's log index, and at the
// leader's time when it appended the entry. Bytes that are not a command are refused; they change
// only the ledger's index. An entry of a newer version than this ledger reads changes not even
// that. It is refused with the code Newer, and the caller must not apply any later entry: the
// replica would differ from the others.
func (l *Ledger) Apply(index uint64, at time.Time, data []byte) Result {
	var c Command
	err := json.Unmarshal(data, &c)
	if c.Version > Version {
		return Result{Refusal: newer("a log entry", c.Version)}
	}
	l.index = index
	l.at = at
	if err != nil {
		return refuse(Invalid, "the log entry is not a command: %v", err)
	}
	if c.Version < 1 {
		return refuse(Invalid, "the command has the invalid version %d", c.Version)
	}
	if m, ok := l.memos.byID[c.ID]; ok && c.ID != "" {
		return l.recall(m)
	}
	l.touched, l.touchedMembers, l.touchedPipelines, l.jobsChanged = nil, nil, nil, false
	endangered := l.listEndangered(&c)
	result := l.apply(&c)
	if result.Refusal == nil {
		l.settleDeletions(&c, endangered)
		l.addImpacts(c.Impacts)
	}
	for _, job := range l.thinned {
		if _, has := l.removedMembers[job.Name]; has && l.isJobGone(job) {
			delete(l.removedMembers, job.Name)
		}
	}
	l.thinned = nil
	l.settleGangs(&result)
	l.settleRequired()
	l.settlePipelines(&c, &result)
	// In old logs, blocked jobs were not marked.
	if l.jobsChanged && !l.replaysBelow(22) {
		l.settleBlocked(&result)
	}
	// In old logs, members were not packed.
	if l.jobsChanged && !l.replaysBelow(33) {
		l.settlePacked()
	}
	if c.ID != "" {
		l.memos.add(newMemo(c.ID, result))
	}
	return result
}

// newer returns the refusal of something that a newer ddocker wrote.
func newer(what string, version int) *Refusal {
	return &Refusal{Code: Newer, Message: fmt.Sprintf("%s has version %d, but this ddocker reads only versions up to %d: upgrade ddocker on this machine", what, version, Version)}
}

// apply carries out the one verb that the command has.
func (l *Ledger) apply(c *Command) Result {
	if refusal := l.refuseChange(c); refusal != nil {
		return Result{Refusal: refusal}
	}
	if c.IfSettings != "" && c.IfSettings != l.settings.Fingerprint() {
		return refuse(Conflict, "%s", SettingsChangedWords)
	}
	actions := c.actions()
	if len(actions) == 0 {
		return refuse(Invalid, "the command is empty, or this node does not know it: upgrade ddocker on it")
	}
	return actions[0].apply(l)
}
