package ledger

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// Version is the newest version of commands and snapshots that this ddocker reads, and the level at which it serves.
const Version = protocol.Level

// Command is one entry of the log: a version, a request ID, and exactly one verb. Each verb has a row in verbs.go.
type Command struct {
	Version int `json:"v"`
	// ID identifies the request. A command with the ID of an earlier one changes nothing and gets
	// the earlier result. Empty if repeating the command does no harm.
	ID string `json:"id,omitempty"`
	// Impacts become notices unless the command is refused.
	Impacts []Impact `json:"impacts,omitempty"`
	// IfSettings, unless it is empty, is the [settings.Settings.Fingerprint] that the cluster must have for the command to count.
	IfSettings string `json:"ifSettings,omitempty"`

	Register  *Register          `json:"register,omitempty"`
	Observe   *Observe           `json:"observe,omitempty"`
	Amend     *Amend             `json:"amend,omitempty"`
	Reserve   *Reserve           `json:"reserve,omitempty"`
	Confirm   *Confirm           `json:"confirm,omitempty"`
	Confirms  *Confirms          `json:"confirms,omitempty"`
	Release   *Release           `json:"release,omitempty"`
	Rest      *Rest              `json:"rest,omitempty"`
	Wake      *Wake              `json:"wake,omitempty"`
	Stop      *Stop              `json:"stop,omitempty"`
	Outgrow   *Outgrow           `json:"outgrow,omitempty"`
	Policy    *Policy            `json:"policy,omitempty"`
	Dispatch  *Dispatch          `json:"call,omitempty"`
	Begin     *Begin             `json:"begin,omitempty"`
	Arrange   *Arrange           `json:"arrange,omitempty"`
	First     *First             `json:"first,omitempty"`
	Terms     *Terms             `json:"terms,omitempty"`
	TakeStart *TakeStart         `json:"takeStart,omitempty"`
	Ready     *Ready             `json:"ready,omitempty"`
	Halt      *Halt              `json:"halt,omitempty"`
	Preempt   *Preempt           `json:"preempt,omitempty"`
	Yield     *Yield             `json:"yield,omitempty"`
	Reprieve  *Reprieve          `json:"reprieve,omitempty"`
	Keep      *Keep              `json:"keep,omitempty"`
	Migrate   *Migrate           `json:"migrate,omitempty"`
	Proceed   *Proceed           `json:"proceed,omitempty"`
	Abort     *Abort             `json:"abort,omitempty"`
	Sweep     *Sweep             `json:"sweep,omitempty"`
	Rename    *Rename            `json:"rename,omitempty"`
	Limit     *Limit             `json:"limit,omitempty"`
	Configure *settings.Settings `json:"configure,omitempty"`
	AddToken  *Token             `json:"addToken,omitempty"`
	UseToken  *UseToken          `json:"useToken,omitempty"`
	Revoke    *Revoke            `json:"revoke,omitempty"`
	Drain     *Drain             `json:"drain,omitempty"`
	DrainGPUs *DrainGPUs         `json:"drainGPUs,omitempty"`
	Detain    *Detain            `json:"detain,omitempty"`
	LabelNode *LabelNode         `json:"labelNode,omitempty"`
	Claim     *Claim             `json:"claim,omitempty"`
	Unclaim   *Unclaim           `json:"unclaim,omitempty"`
	NameImage *NameImage         `json:"nameImage,omitempty"`
	Merge     *Merge             `json:"merge,omitempty"`
	Unname    *Unname            `json:"unname,omitempty"`
	Evict     *Evict             `json:"evict,omitempty"`
	Define    *Define            `json:"define,omitempty"`
	Made      *Made              `json:"made,omitempty"`
	Unmade    *Unmade            `json:"unmade,omitempty"`
	Undefine  *Undefine          `json:"undefine,omitempty"`
	Attach    *Attach            `json:"attach,omitempty"`
	Move      *Move              `json:"move,omitempty"`
	Chown     *Chown             `json:"chown,omitempty"`
	Survey    *Survey            `json:"survey,omitempty"`
	Mute      *Mute              `json:"mute,omitempty"`

	ReportNamesake *ReportNamesake `json:"reportNamesake,omitempty"`
	ReportVolumes  *ReportVolumes  `json:"reportVolumes,omitempty"`
	ReportDisk     *ReportDisk     `json:"reportDisk,omitempty"`

	AddDataset    *AddDataset    `json:"addDataset,omitempty"`
	ShareDataset  *ShareDataset  `json:"shareDataset,omitempty"`
	RemoveDataset *RemoveDataset `json:"removeDataset,omitempty"`
	ReportCopy    *ReportCopy    `json:"reportCopy,omitempty"`
	EvictCopy     *EvictCopy     `json:"evictCopy,omitempty"`

	InheritDatasets *InheritDatasets `json:"inheritDatasets,omitempty"`

	FailOutput  *FailOutput  `json:"failOutput,omitempty"`
	RetryOutput *RetryOutput `json:"retryOutput,omitempty"`

	Unblock     *Unblock     `json:"unblock,omitempty"`
	CountClient *CountClient `json:"countClient,omitempty"`
	ExpectStart *ExpectStart `json:"expectStart,omitempty"`

	StartTransfer   *StartTransfer   `json:"startTransfer,omitempty"`
	AdvanceTransfer *AdvanceTransfer `json:"advanceTransfer,omitempty"`
	AbortTransfer   *AbortTransfer   `json:"abortTransfer,omitempty"`
	AllowFollow     *AllowFollow     `json:"allowFollow,omitempty"`
	AllowRelocation *AllowRelocation `json:"allowRoam,omitempty"`

	RestoreVolume *RestoreVolume `json:"restoreVolume,omitempty"`
	ExtractPoints *ExtractPoints `json:"extractPoints,omitempty"`
	ChooseVolumes *ChooseVolumes `json:"chooseVolumes,omitempty"`

	Recode        *Recode        `json:"recode,omitempty"`
	Archive       *Archive       `json:"archive,omitempty"`
	UpdateJob     *UpdateJob     `json:"updateJob,omitempty"`
	ReportRemount *ReportRemount `json:"reportRemount,omitempty"`

	RenameJob   *RenameJob   `json:"renameJob,omitempty"`
	ConfirmName *ConfirmName `json:"confirmName,omitempty"`
	ShareJob    *ShareJob    `json:"shareJob,omitempty"`

	SetBackup        *SetBackup        `json:"setBackup,omitempty"`
	Entrust          *Entrust          `json:"entrust,omitempty"`
	Deposit          *Deposit          `json:"deposit,omitempty"`
	Verify           *Verify           `json:"verify,omitempty"`
	Shorten          *Shorten          `json:"shorten,omitempty"`
	ReportState      *ReportState      `json:"sight,omitempty"`
	FailOver         *FailOver         `json:"failOver,omitempty"`
	CountLag         *CountLag         `json:"countLag,omitempty"`
	RestoreContainer *RestoreContainer `json:"revive,omitempty"`
	Retire           *Retire           `json:"shelve,omitempty"`
	Displace         *Displace         `json:"displace,omitempty"`
	Enlist           *Enlist           `json:"enlist,omitempty"`

	ConfirmDiscards *ConfirmDiscards `json:"confirmDiscards,omitempty"`
	ExpireBackups   *ExpireBackups   `json:"expireBackups,omitempty"`
	ReportPoints    *ReportPoints    `json:"reportPoints,omitempty"`
	MovePoint       *MovePoint       `json:"movePoint,omitempty"`

	ReportKill       *ReportKill       `json:"reportKill,omitempty"`
	ReportUnused     *ReportUnused     `json:"reportUnused,omitempty"`
	Notify           *Notify           `json:"notify,omitempty"`
	Miss             *Miss             `json:"miss,omitempty"`
	Adopt            *Adopt            `json:"adopt,omitempty"`
	SettleLostImages *SettleLostImages `json:"settleLostImages,omitempty"`
	ShareImage       *ShareImage       `json:"shareImage,omitempty"`
	RecordImage      *RecordImage      `json:"recordImage,omitempty"`
	ForgetVolume     *ForgetVolume     `json:"forgetVolume,omitempty"`

	Raise       *Raise       `json:"raise,omitempty"`
	AddUser     *AddUser     `json:"addUser,omitempty"`
	ChangeUser  *ChangeUser  `json:"changeUser,omitempty"`
	RemoveUser  *RemoveUser  `json:"removeUser,omitempty"`
	ReadmitUser *ReadmitUser `json:"readmitUser,omitempty"`
	Approve     *Approve     `json:"approve,omitempty"`
	AddKey      *AddKey      `json:"addKey,omitempty"`
	AddLogin    *AddLogin    `json:"addLogin,omitempty"`
	ChangeLogin *ChangeLogin `json:"changeLogin,omitempty"`
	RevokeKey   *RevokeKey   `json:"revokeKey,omitempty"`
	Vote        *Vote        `json:"vote,omitempty"`
	Remove      *Remove      `json:"remove,omitempty"`
	Forget      *Forget      `json:"forget,omitempty"`
	Rotate      *Rotate      `json:"rotate,omitempty"`
	Advance     *Advance     `json:"advance,omitempty"`

	Announce *Announce `json:"announce,omitempty"`

	Inherit *Inherit `json:"inherit,omitempty"`
}

// Overrides reports whether a late copy of the command would undo, or repeat, what was decided
// after it. Such a command needs a request ID: see Consensus.Propose.
func (c *Command) Overrides() bool {
	return len(c.Impacts) > 0 || slices.ContainsFunc(c.actions(), func(a *action) bool { return a.needsID })
}

// Encode encodes a command for the log, with the present version unless it names one.
func Encode(c Command) ([]byte, error) {
	c.Version = cmp.Or(c.Version, Version)
	data, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	return data, nil
}

// Register adds a node or updates what it says about itself. Node names are unique.
type Register struct {
	Node     string   `json:"node"`
	Name     string   `json:"name"`
	Address  string   `json:"address"` // host:port of the node's one port
	Version  string   `json:"version"` // the node's ddocker version
	Engine   string   `json:"engine"`  // the version of its Docker Engine
	Capacity Capacity `json:"capacity"`
	// Speaks is the newest version of log entries that the node reads. 0 means 4.
	Speaks int `json:"speaks,omitempty"`
	// Key is the SHA-256 hash of the node's public key in X.509 form, hexadecimal.
	Key string `json:"key,omitempty"`
	// About is what the engine speaks and can do. Only package api/fleet reads it.
	About string `json:"about,omitempty"`
	// Keep says that the node cannot list its GPUs now; the ledger keeps those that it has. Keep
	// itself is not stored.
	Keep bool `json:"keep,omitempty"`
}

// Capacity is the total of a machine's resources.
type Capacity struct {
	Cores  sched.CPUSet `json:"cores"`
	Memory int64        `json:"memory"` // bytes
	GPUs   []sched.GPU  `json:"cards,omitempty"`
	// Topology groups the cores by NUMA node and physical core.
	Topology sched.Topology `json:"topology,omitzero"`
}

// Observe replaces what a node has observed on its machine apart from the cluster's own
// containers. Only the node itself sends it.
type Observe struct {
	Node string `json:"node"`
	// Unschedulable says why the node accepts no new containers. Empty if it does.
	Unschedulable string               `json:"closed,omitempty"`
	Containers    []UnmanagedContainer `json:"containers,omitempty"`
	Ports         []sched.Socket       `json:"ports,omitempty"` // sockets on which processes listen
	// Addresses are the machine's own IP addresses, which no other machine has, sorted.
	Addresses []string `json:"addresses,omitempty"`
	// GPUs lists those that must not be granted.
	GPUs []UnavailableGPU `json:"cards,omitempty"`
	// Images are the images that its engine has.
	Images []Holding `json:"holdings,omitempty"`
	// Seen is the log index that the node had applied when it began to list its images. Newer
	// changes are not in the list.
	Seen uint64 `json:"seen,omitempty"`
	// Store says how the node reads images from its engine: "overlay2", "containerd", or "engine
	// API" with the reason.
	Store string `json:"store,omitempty"`
	// Mounts are the machine's network file systems, by path.
	Mounts []Mount `json:"mounts,omitempty"`
}

// UnavailableGPU is a device that must not be granted.
type UnavailableGPU struct {
	UUID string `json:"uuid"`
	Why  string `json:"why"` // the text of a sched.Unavailability
	// OverusedSince is set while more memory is in use than the GPU's shares add up to, and the driver does not tell whose it
	// is. It is in Unix seconds, by the host's clock. Hosts report it from level 32 on.
	OverusedSince int64 `json:"overusedSince,omitempty"`
}

// Unavailability returns why the GPU is unavailable.
func (c UnavailableGPU) Unavailability() sched.Unavailability {
	return sched.ParseUnavailability(cmp.Or(c.Why, "closed by its host"))
}

// UnmanagedContainer is a container that was not created through the cluster. What it holds counts as taken.
// The cluster never changes it.
type UnmanagedContainer struct {
	ID      string      `json:"id"`
	Name    string      `json:"name"`
	Image   string      `json:"image"`
	ImageID string      `json:"imageID,omitempty"`
	Created time.Time   `json:"created,omitzero"`
	Grant   sched.Grant `json:"grant"`
}

// Reserve grants a container its place on one of the candidates.
type Reserve struct {
	Placement string `json:"placement"` // ID of the new placement
	Name      string `json:"name"`      // the container's name, unique in the cluster
	Image     string `json:"image"`
	// ImageID is the image for which the name Image must still stand. Empty if any will do.
	ImageID string `json:"imageID,omitempty"`
	Type    string `json:"type,omitempty"` // name of the instance type, if it was made from one
	Owner   string `json:"owner,omitempty"`
	// Account is as in Placement.
	Account string `json:"account,omitempty"`
	// Request is what the container needs. Candidates are the IDs of the nodes to try, best first.
	Request    sched.Request `json:"request"`
	Candidates []string      `json:"candidates"`
	// Networks and Volumes are the names of the networks and volumes that the container uses.
	Networks []string `json:"networks,omitempty"`
	Volumes  []string `json:"volumes,omitempty"`
	// Resolved, unless it is 0, is the log index at which the proposer has turned the user's names into Volumes.
	Resolved uint64 `json:"resolved,omitempty"`
	// Caches are those of Volumes that may have an instance on each host, because tools fetch
	// their contents again.
	Caches []string `json:"caches,omitempty"`
	// LabVolumes are those of Volumes that additional_options give to all users. New ones belong to [LabOwner].
	LabVolumes []string `json:"labVolumes,omitempty"`
	// Follow are those of Volumes that may move to the container's host.
	Follow []string `json:"follow,omitempty"`
	// InUse says that a container runs on one of them, which the ledger may not know. So this one waits, until [AllowFollow].
	InUse bool `json:"inUse,omitempty"`
	// Filled are those of Volumes that have files although no container has used them.
	Filled []string `json:"filled,omitempty"`
	// Excluded says why nodes cannot take the volumes that follow. Only the proposer has it, and names no such candidate.
	Excluded map[string]string `json:"-"`
	// Project is the container's compose project, if the container uses networks or volumes.
	Project string `json:"project,omitempty"`
	// Replaces is the placement whose place this one takes over on the same host. What that one
	// holds counts as free for this one.
	Replaces string `json:"replaces,omitempty"`
	// Apart says that the user chose the host by name. The networks may then have their home on
	// another host.
	Apart bool `json:"apart,omitempty"`
	// Privileges are as in Placement.
	Privileges Privileges `json:"privileges,omitzero"`
	// Avoids are as in Placement.
	Avoids []Avoid `json:"avoids,omitempty"`
	// Spread lets its networks spread to another host, if they can.
	Spread bool `json:"spread,omitempty"`
	// Endpoints has the addresses and aliases that it asks for on its networks.
	Endpoints []Endpoint `json:"endpoints,omitempty"`
	// Mounted are the IDs of the images that the container mounts.
	Mounted []string `json:"mounted,omitempty"`
	// ImageMounts says which mount has which of them, from level 24 on.
	ImageMounts []ImageMount `json:"imageMounts,omitempty"`
	// Data are the datasets that it mounts.
	Data []DataMount `json:"data,omitempty"`
	// Asked is the node that received the request. Published ports that the request names also
	// answer on that node's address: see Answering.
	Asked string `json:"asked,omitempty"`
	// Labels are the labels by which users and compose look for the container. While its host does
	// not answer, the ledger is the only source for them.
	Labels map[string]string `json:"labels,omitempty"`
	// Wait puts the container in the queue if there is no free capacity now. Time and Spare are as in Placement.
	Wait  bool          `json:"wait,omitempty"`
	Time  time.Duration `json:"time,omitempty"`
	Spare bool          `json:"spare,omitempty"`
	// AutoRemove is as in Placement.
	AutoRemove bool `json:"autoRemove,omitempty"`
	// Maintenance says that the container may be meant to read or delete files, so a full disk does not keep it from their host.
	Maintenance bool `json:"maintenance,omitempty"`
	// Job makes it a member of a job. Start is as in Placement, and counts only if it gets a QueueEntry.
	Job   *Job        `json:"job,omitempty"`
	Start ClientStart `json:"start,omitempty"`
	// Backup is how often its files are copied to another host; 0: never.
	Backup time.Duration `json:"backup,omitempty"`
	// VolumeBackups has the same for the volumes that it creates, where its mounts say so.
	VolumeBackups map[string]time.Duration `json:"volumeBackups,omitempty"`
	// Pause is that of its [Backup]. VolumePauses names those of VolumeBackups that may pause.
	Pause        bool     `json:"pause,omitempty"`
	VolumePauses []string `json:"volumePauses,omitempty"`
	// Keep is that of its [Backup], and VolumeKeeps has those of VolumeBackups.
	Keep        int            `json:"keep,omitempty"`
	VolumeKeeps map[string]int `json:"volumeKeeps,omitempty"`
	// Failover and UsualDelay are as in Placement.
	Failover   time.Duration `json:"failover,omitempty"`
	UsualDelay bool          `json:"usualDelay,omitempty"`
}

// Confirm records that a placement's container exists. Only the holder sends it.
type Confirm struct {
	Placement string `json:"placement"`
	// Node is the holder. If the placement has moved to another node, the command is refused.
	// Empty means the present holder.
	Node string `json:"node,omitempty"`
	// Container is the engine's full ID.
	Container string `json:"container"` // the engine's full ID
	// ImageID is the image that the container was made from. Empty if the placement's is right.
	ImageID string `json:"imageID,omitempty"`
	// Written says that files are being copied into the container, or that it starts, before it has ever run.
	// It also sets [Backup.Written].
	Written bool `json:"written,omitempty"`
}

// Confirms are several confirmations in one entry. Each is carried out even if another one is
// refused. The result is only the first refusal.
type Confirms []Confirm

// Release ends a placement and frees what it held. It is no error if the placement does not exist.
type Release struct {
	Placement string `json:"placement"`
	// Node is as in Confirm, but if the placement has moved to another node, the command changes
	// nothing and is not refused.
	Node string `json:"node,omitempty"`
	// Expired says that no container was ever seen. The ledger then remembers the placement for a
	// while. If the engine creates the container late, its node can tell it from a container that
	// a user created there.
	Expired bool `json:"expired,omitempty"`
	// Unseen says that the engine lacks the container, but the holder has not seen its removal. The
	// ledger then remembers the placement, in case the container comes back: see Adopt.
	Unseen bool `json:"unseen,omitempty"`
	// Unasked says that the holder knows of the removal only from its engine. The container's copy then stays. If the cluster
	// has asked for the removal after all, a Release without Unasked follows, unless that request breaks off.
	Unasked bool `json:"unasked,omitempty"`
}

// mayBeOutdated reports whether the container may be back on its host when a late copy of the command arrives.
func (c *Release) mayBeOutdated() bool { return c.Expired || c.Unseen }

// Rename gives a placement another container name.
type Rename struct {
	Placement string `json:"placement"`
	Name      string `json:"name"`
}

// Result is the outcome of a command.
type Result struct {
	// Refusal says why the command was refused and changed nothing. Nil if it was carried out.
	Refusal *Refusal `json:"refusal,omitempty"`
	// Placement is the placement that was reserved, confirmed, renamed or otherwise changed.
	Placement *Placement `json:"placement,omitempty"`
	// Image is the name that was claimed or given.
	Image *Image `json:"image,omitempty"`
	// Object is the network or volume that was defined or made.
	Object *Object `json:"object,omitempty"`
}
