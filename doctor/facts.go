package doctor

import (
	"net/netip"
	"slices"
	"time"

	"ddocker/api/request"
	"ddocker/api/status"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine/archive"
	"ddocker/machine/engine/survey"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// Facts is what one look at a host has found. Zero values give no complaint.
type Facts struct {
	Name string
	Now  time.Time
	// IsRequested says that somebody waits for this look.
	IsRequested bool
	Traits
	// Unread says why the facts of a check are missing, by its name.
	Unread map[string]string
	// Webhooks says for each address of "notify" why this host cannot send to it. Most are empty.
	Webhooks []string
	// Uncopied are the names of this host's images for whose copies no other host has room.
	Uncopied map[disk.Purpose][]string
	// UnknownDatasets describes the copies on this host that the ledger does not know.
	UnknownDatasets []string
	// UnknownBackups are the directories of the restore points on this host that the cluster cannot use.
	UnknownBackups []string
	// ArchiveDamage has the damaged members of the host's archive, by their IDs.
	ArchiveDamage map[string]archive.Damage `json:",omitempty"`
	// LostBases has the names of the archived members whose image no host has, by the image's name.
	LostBases map[string][]string `json:",omitempty"`
	// SettingsEdit is nil unless the agent's settings file has an edit that the cluster lacks.
	SettingsEdit *SettingsEdit `json:",omitempty"`

	AgentDown    string // why the command line got no answer from the agent
	NonMember    string `json:"Outsider"` // with AgentDown: why this machine does not count as a host of a cluster
	WithoutRoot  bool   // the checks run as an ordinary user
	Snap         bool   // the engine is that of Docker's snap
	EngineSilent bool
	EngineStalls bool   // it answers pings, but does not describe itself
	StartFault   string // why the engine's trial container did not start
	Engine       survey.Info
	EngineFiles  map[string]string // the file that sets each of Engine.Open, if it was found
	Disks        []Disk
	DiskRule     disk.Rule
	FullDisk     ledger.FullDisk // zero while the host is open
	Kills        []Kill

	GPUs         gpu.State
	Registered   []sched.GPU         // the GPUs that the ledger has for this host
	DrainedGPUs  []ledger.DrainedGPU // with their present indexes
	Bus          []BusGPU
	Leaks        []Leak
	Unsupported  string               // "WSL" or "Jetson", if the machine is one
	Toolkit      sched.Unavailability // why the engine's trial or the CDI specification makes GPUs unavailable
	SomeGiven    bool                 // that does not close all
	NoToolkit    bool                 // that is because the toolkit is not installed
	CDI          string               // why CDI does not work, if the GPUs are given in another way
	Describe     string               // the command that repairs the CDI specification, if that may be the cause
	Unlinked     []string             // numbers of the GPUs' devices that /dev/char lacks
	Denied       []survey.Container   // they run, and may not use their GPUs
	Outdated     []survey.Container   // they run with device rules that their GPUs have outlived
	SelfUpdating []string             // packages of the driver that are upgraded unattended

	Fstab  []Mount             // network directories that are mounted at boot
	Groups map[string][]string // members of docker and ddocker, if these groups exist

	Relays        Relays
	ZonePorts     []PortRange // those that firewalld opens; nil if it does not run
	ForwardTables []string    // the administrator's tables of nftables that filter forwarded packets

	// Exposure says why the host cannot keep users' containers apart on the default network.
	Exposure string `json:",omitempty"`

	Spread Spread
	// FiltersBridges says that br_netfilter is on, and that ufw's settings let nothing pass from bridge to bridge.
	FiltersBridges bool

	Paths           []Path
	CertificateEnd  time.Time
	CertificateLife time.Duration
}

// Traits are the facts of a host that are compared with those of others. Hosts of different versions
// exchange them, and Report, as JSON: fields may be added, but not renamed.
type Traits struct {
	Users  map[string]int // numbers of the members of the group ddocker
	Mounts []Mount
	// Empty are empty local directories on which other hosts have mounts, and that Fstab lacks.
	Empty     []string
	Interface string // the one with the agent's address
	Subnet    netip.Prefix
	MTU       int
	Firewall  string // ufw, firewalld, or empty
	Replaced  bool   // the agent's program file was replaced since it started
	// DataDirs are the directories in which its engine and its agent keep their data.
	DataDirs []string `json:",omitempty"`
}

// Disk is a file system on which the engine or the agent keeps its data.
type Disk struct {
	Path   string
	Engine bool
	disk.Space
	// ToFree is how much must be removed from this disk until the host takes work again.
	ToFree disk.Mark
	// Content is read only if the disk is tight. Owners sums it up, and needs the agent.
	survey.Content
	Owners []protocol.DiskRow
}

// Kill is a container in which the kernel killed a process for lack of memory.
type Kill struct {
	survey.Container
	At   time.Time
	Gone bool // it was removed at its end
	// AutoRemove says that the cluster has made it with --rm.
	AutoRemove bool
}

// Leak is a GPU that is busy because of memory that none of its processes accounts for.
type Leak struct {
	GPU     gpu.GPU
	Openers []Opener
	// IsOverused says that containers with shares compute on the GPU, so the memory may be their managed memory.
	IsOverused bool
}

// Opener is a process that has a GPU's device file open although the driver does not list it.
type Opener struct {
	gpu.Process
	// ContainerName and Owner describe its container, if the cluster knows that.
	ContainerName, Owner string
}

// BusGPU is an NVIDIA GPU on the PCI bus that is not set aside for virtual machines.
type BusGPU struct {
	Address string // 0000:3b:00.0
	Driver  string // the kernel's driver that has it; may be empty
	Display bool   // it can drive a screen
}

// Mount is a network directory.
type Mount struct {
	ledger.Mount
	Type    string
	Fault   string   // why it cannot be used
	Options []string // those of Restrictions that it has
}

// Restrictions are the options of a mount that a remedy must not drop.
var Restrictions = []string{"ro", "nosuid", "nodev", "noexec"}

// Path is how one host reaches another.
type Path struct {
	To  string // the other's ID
	TCP bool   // a new connection is accepted
	UDP bool   // a small packet is answered
	// Stalls says that large messages on that connection got no answer in time, twice, while the agent
	// went on answering small packets.
	Stalls bool
	// Ahead is how far this host's clock is ahead of the other's, if Timed is set.
	Ahead time.Duration
	Timed bool
	// TunnelSilent says that the hosts share a network, and that no ping crosses their tunnel. If only small ones
	// do, TunnelLoses is the size of the lost ones on the link.
	TunnelSilent bool `json:",omitempty"`
	TunnelLoses  int  `json:",omitempty"`
}

// Report is what a host tells others of its last look.
type Report struct {
	Traits
	Looked time.Time
	// Age is the time since the look began, Uptime that since the agent started. Clocks may differ.
	Age, Uptime time.Duration
	Complaints  []protocol.Complaint
	Notes       []protocol.Complaint `json:",omitempty"`
	Paths       []Path
}

// Host is a node of the cluster.
type Host struct {
	ID, Name, Version, Zone string
	Address                 netip.AddrPort
	Alive                   bool // according to gossip
	Voter                   bool
	Vote                    ledger.Suffrage
	Missing                 Missing
	Backups                 []status.BackupFault
	Unprotected             []Unprotected
	Ended                   EndedContainers

	*Report        // nil if it gave none
	Silence string // why it does not answer
}

// Cluster is what one node knows of all.
type Cluster struct {
	Self   *Host
	Hosts  []*Host // by name, with Self
	Leader bool    // Self knows one
	// SpreadPort is the UDP port of networks that spread. It and the next two are zero while none can.
	SpreadPort uint16
	Plain      bool // they are not encrypted
	Pool       Pool
	Settings   settings.Settings
	// BlockingSettings and UnmetSettings describe what no host can satisfy. The former affect all users.
	BlockingSettings, UnmetSettings []string
	OptionTies                      []request.OptionTie
	Datasets                        []Dataset
	Limits                          []Limit
	Users                           []*ledger.User
	AuthorityEnd                    time.Time
	Now                             time.Time
}

func (c *Cluster) reporting() []*Host {
	return slices.DeleteFunc(slices.Clone(c.Hosts), func(h *Host) bool { return h.Report == nil })
}
