package protocol

import (
	"crypto/sha256"
	"fmt"
)

// Settings is what clients read of the cluster's settings. The answer has all of them, as the log stores them.
type Settings struct {
	Types    []ServiceType // in the order of the menu
	Warnings []string      `json:",omitempty"` // about settings that were just applied
}

// SettingChange is a field of info.json that gets another value. Old and New are for people to read.
type SettingChange struct {
	Field    string // such as "limits/carol/gpus"
	Old, New string
}

// SettingEdit changes one setting, in the words of a command line.
type SettingEdit struct {
	Name   string // such as "limits/carol/gpus"
	Values []string
	Action EditAction
}

// EditAction is what a [SettingEdit] does with its values.
type EditAction string

// The last two are for lists.
const (
	EditSet    EditAction = ""
	EditAdd    EditAction = "add"
	EditRemove EditAction = "remove"
)

// DefaultValue, as the only value to set, returns a setting to its default.
const DefaultValue = "default"

// ServiceType is a size of container that users choose by its name or number.
type ServiceType struct {
	Name   string
	Cores  int
	Memory int64    // bytes
	GPUs   []string // the model of each GPU
	Share  int64    `json:",omitempty"` // bytes of its one GPU, if not all
}

// Trial says what settings would do if they were applied now.
type Trial struct {
	Limited bool // they have limits
	// Touched are the containers that would have a reason to be preempted, by owner and name. Those with a Stop would be
	// asked at once.
	Touched []Touched
	// Silent are the hosts whose containers are left out, because they do not answer.
	Silent, Warnings []string `json:",omitempty"`
	// UnknownUsers are names in the limits that may be mistyped.
	UnknownUsers []string `json:",omitempty"`
	// Plan says who loses files or privacy. Warnings have it in words.
	Plan Plan `json:",omitzero"`
}

const (
	// QueryPlanOnly makes a [Trial] end with its Plan and UnknownUsers, so that no other host is asked.
	QueryPlanOnly = "plan"
	// QueryReplaces makes a POST of [PathSettings] fail unless the cluster's settings have this [SettingsDigest].
	QueryReplaces = "expect-settings"
)

// SettingsDigest stands for the settings, as an administrator gets them in the form of a file.
func SettingsDigest(file []byte) string { return fmt.Sprintf("%x", sha256.Sum256(file)) }

// Touched is a container of a [Trial].
type Touched struct {
	Name, User, Host string
	Standing         Standing
}
