package protocol

import "time"

// QueryRuns makes [PathJob] add what [NewRecord] needs.
const QueryRuns = "runs"

// MemberRun is what the ledger knows about a member's present or last run, or about its next run if it has had none.
type MemberRun struct {
	Submitted time.Time
	// Image is the name of the container's image, which may be a [CodeImage].
	Image, ImageID string
	Host           string        `json:",omitempty"`
	GPUs           []string      `json:",omitempty"` // the model of each
	Inputs         []RecordInput `json:",omitempty"`
}

// Record says what has made a member's results. It has no variables and no secrets. Scripts read it, so its fields only grow,
// and the first ones keep their order.
type Record struct {
	Name, Job              string
	Index                  int
	Values                 map[string]string
	State                  JobState
	ExitCode               *int
	Note                   string `json:",omitempty"`
	Host                   string
	StartedTime, EndedTime time.Time `json:",omitzero"`
	Attempt                int       `json:",omitempty"`
	GitCommit              string    `json:",omitempty"`
	GitDirty               *bool     `json:",omitempty"`

	User          string    `json:",omitempty"`
	SubmittedTime time.Time `json:",omitzero"`
	// Image and ImageID are of the image that was submitted, without the code.
	Image, ImageID string        `json:",omitempty"`
	Command        []string      `json:",omitempty"`
	Inputs         []RecordInput `json:",omitempty"`
	GPUs           []string      `json:",omitempty"` // the model of each
}

// RecordInput is a dataset that a member has mounted, as NAME@VERSION.
type RecordInput struct{ Dataset, Path string }

// MemberConfig is the part of the Config in a member's inspection that its [Record] needs.
type MemberConfig struct {
	Entrypoint, Cmd, Env []string
	Labels               map[string]string
}
