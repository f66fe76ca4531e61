package settings

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// defaultStartPort is the lowest host port if the file does not set start_port_num.
const defaultStartPort = 25000

// Defaults for the copies of images.
const (
	defaultReplicas  = 2
	defaultImageDisk = 85
)

// Settings are the settings that all hosts of a cluster share. Equal values have equal JSON, so
// they can be stored in a replicated log. This JSON is not the format of info.json, which
// [Settings.Format] writes.
type Settings struct {
	// Types are the service types, in the order of the menu.
	Types []Type
	// Buffer is what every host keeps for itself.
	Buffer Buffer
	// StartPort is the lowest host port that containers get, 1 to 65535.
	StartPort uint16
	// Options are the flags of docker run that the cluster adds to containers, as they stand in the file.
	Options []string
	// OptionsForRun and AdminPrune have no effect, and no file sets them. They are for stored data: a host that has been
	// upgraded must keep the log's state whole for the hosts that have not.
	OptionsForRun *bool `json:",omitempty"`
	// ImageReplicas is the number of hosts on which the cluster keeps each named image, 1 to 100.
	ImageReplicas int
	// ImageDisk is the usage of a host's disk, in percent from 1 to 100, above which the host
	// removes image copies that the cluster made.
	ImageDisk int
	// Visibility says whether users see other users' objects: "all" or "own"; empty: all.
	Visibility string `json:",omitempty"`
	// AdminPrune is only for stored data: see OptionsForRun.
	AdminPrune string `json:",omitempty"`
	// BindRoots are the directories of the hosts below which users may mount. "{user}" stands for
	// the user's name.
	BindRoots []string `json:",omitempty"`
	// Allow has the additional rights of users. Nil means the default; an empty list means none.
	Allow []string `json:",omitzero"`
	// Caches are names of volumes that only hold data which tools can download again. Each host may
	// have its own instance of such a volume. Nil means the default.
	Caches []string `json:",omitzero"`
	// VolumeFollow is nil if the file does not say: see [Settings.FollowLimit].
	VolumeFollow *int64 `json:",omitempty"`
	// VolumeBackup is how often each named volume is copied to another host, unless its owner says otherwise; 0: never.
	VolumeBackup time.Duration `json:",omitempty"`
	// BackupKeep is how many periods a backup keeps unless its owner says otherwise; 0: [protocol.DefaultKeep].
	BackupKeep int `json:",omitempty"`
	// Stopped says what a container holds after it has ended: StoppedRests or StoppedHolds. It is empty
	// only in stored data from before the setting, when all containers held their resources.
	Stopped string `json:",omitempty"`
	// Relays are the networks from which a published port may be reached on other hosts than its
	// container's. Nil means all; an empty list means that there are no relays.
	Relays []string `json:",omitzero"`
	// NetworkPool is the range from which networks get their subnets. The zero value means the default.
	NetworkPool netip.Prefix `json:",omitzero"`
	// NetworkPort is the UDP port of networks that spread; 0 means DefaultNetworkPort.
	NetworkPort uint16 `json:",omitempty"`
	// NetworkPlain says that their packets travel without encryption and authentication.
	NetworkPlain bool `json:",omitempty"`
	// Limits say when containers are preempted for others.
	Limits Limits `json:",omitzero"`
	// Defaults limit the cores and memory of containers that name none.
	Defaults Defaults `json:",omitzero"`
	// Notify has the addresses of webhooks for notices. They are secrets.
	Notify []string `json:",omitempty"`
}

// The values of Settings.Stopped.
const (
	// StoppedRests frees cores, memory, GPUs and ports asked for by number until the container is
	// started again.
	StoppedRests = "rest"
	// StoppedHolds keeps everything for the container until it is removed.
	StoppedHolds = "hold"
)

// CacheVolumes returns the names of the cache volumes. The default is the volume that all dev
// containers of VS Code mount.
func (s Settings) CacheVolumes() []string {
	if s.Caches == nil {
		return []string{"vscode"}
	}
	return s.Caches
}

// Type is one service type: a size of container.
type Type struct {
	// Name is the entry in the menu. It is unique within Settings.
	Name string
	// Cores is the number of whole CPU cores, at least 1.
	Cores int
	// Memory is in bytes, above 0.
	Memory int64
	// GPUs has the model of each GPU. Two equal GPUs need two entries.
	GPUs []string
	// Share is how many bytes of its one GPU the type gets, or 0 for whole GPUs. Only then may the model be empty, for any.
	Share int64 `json:",omitempty"`
}

// Buffer is the part of each host that containers never get.
type Buffer struct {
	// Cores counts whole CPU cores.
	Cores int
	// Memory is in bytes.
	Memory int64
	// Disk is the free space below which a host takes no new work, in bytes. Nil means a share of each disk, and 0 no limit.
	Disk *int64 `json:",omitempty"`
}

// Default returns the settings with which every log begins: no types, no buffer, no options, ports from 25000 up, two
// copies of each image, and disks filled up to 85 percent. They cannot change, because stored logs replay from them.
func Default() Settings {
	return Settings{StartPort: defaultStartPort, ImageReplicas: defaultReplicas, ImageDisk: defaultImageDisk}
}

// Initial returns the settings of an empty file, which are also those of a cluster that is founded without a file.
func Initial() Settings {
	s := Default()
	s.Stopped = StoppedRests
	return s
}

// WithDefaults returns the settings with the defaults for images if these fields are missing. That is
// the case for stored settings from before these fields.
func (s Settings) WithDefaults() Settings {
	s.ImageReplicas = cmp.Or(s.ImageReplicas, defaultReplicas)
	s.ImageDisk = cmp.Or(s.ImageDisk, defaultImageDisk)
	return s
}

// Fingerprint stands for the settings in the log. Every later release must compute the same, so a new field must be
// left out of the JSON while it has its zero value.
func (s Settings) Fingerprint() string {
	text, _ := json.Marshal(s) // the parser admits no number that JSON lacks
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// Type finds a type by its exact name, then by its name in any case, then by its number in the
// menu, which starts at 0. The error lists the menu.
func (s Settings) Type(nameOrIndex string) (Type, error) {
	for _, t := range s.Types {
		if t.Name == nameOrIndex {
			return t, nil
		}
	}
	for _, t := range s.Types {
		if strings.EqualFold(t.Name, nameOrIndex) {
			return t, nil
		}
	}
	if i, err := strconv.Atoi(nameOrIndex); err == nil && i >= 0 && i < len(s.Types) {
		return s.Types[i], nil
	}
	return Type{}, s.noType(nameOrIndex)
}

func (s Settings) noType(asked string) error {
	if len(s.Types) == 0 {
		return errors.New("the cluster's settings have no service types")
	}
	menu := make([]string, len(s.Types))
	for i, t := range s.Types {
		menu[i] = fmt.Sprintf("%d %q", i, t.Name)
	}
	return fmt.Errorf("no type %q; choose %s", asked, strings.Join(menu, ", "))
}
