package protocol

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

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
	User           string        `json:",omitempty"` // its owner at that time
	Resources      RunResources  `json:",omitzero"`

	// The rest is for a submit like it. Sources has for the path of each input that still exists the entry of [LabelData] with
	// which the caller gets the same mount.
	Sources map[string]string `json:",omitempty"`
	// Resized has the flags for its present size if it has got another. TimeLimit is its present one, in seconds.
	Resized   []Flag `json:",omitempty"`
	TimeLimit int64  `json:",omitempty"`
	// HasNextCode says that it has got code with which it has not been started yet.
	HasNextCode bool `json:",omitempty"`
}

// RunResources are what a run has asked for. Zero means no limit, no number of GPUs, or no share.
type RunResources struct {
	Cores         float64 `json:",omitempty"`
	MemoryBytes   int64   `json:",omitempty"`
	GPUs          int     `json:",omitempty"`
	GPUShareBytes int64   `json:",omitempty"`
}

// Record says what has made a member's results. It has no secrets. Scripts read it, so its fields only grow, and the first
// ones keep their order.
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
	// Image and ImageID are of the image that was submitted, without the code and the packages.
	Image, ImageID string        `json:",omitempty"`
	Command        []string      `json:",omitempty"`
	Inputs         []RecordInput `json:",omitempty"`
	GPUs           []string      `json:",omitempty"` // the model of each
	// Packages has the installed versions by name, for a job with --packages.
	Packages map[string]string `json:",omitempty"`

	// Code is a digest of the files that were sent, and Environment the name of the image that --packages has made.
	Code, Environment string       `json:",omitempty"`
	WorkingDir        string       `json:",omitempty"`
	Resources         RunResources `json:",omitzero"`
	// Variables are those that the submit has named. A value is [HiddenValue] if it looks like a secret, or is another user's.
	Variables map[string]string `json:",omitempty"`
	// HiddenSums has a digest of each value that only looks like a secret, so that a table can tell whether they differ.
	HiddenSums map[string]string `json:"-"`
	// Mounts are the submit's values of --volume and --mount.
	Mounts []string `json:",omitempty"`
	// Flags has the last value of each flag of the submit, as a colleague may read it.
	Flags map[string]string `json:"-"`
	// RunSeconds is the time of all Attempts that have ended.
	Attempts   []Attempt `json:",omitempty"`
	RunSeconds float64   `json:",omitempty"`

	// GPUWorkedRatio, CPUSeconds and Limit are as in [Member].
	GPUWorkedRatio WorkedRatios `json:",omitempty"`
	CPUSeconds     float64      `json:",omitempty"`
	Limit          Limit        `json:",omitempty"`
}

// RecordInput is a dataset that a member has mounted, as NAME@VERSION.
type RecordInput struct{ Dataset, Path string }

// MemberConfig is the part of the Config in a member's inspection that its [Record] needs.
type MemberConfig struct {
	Image, WorkingDir    string
	Entrypoint, Cmd, Env []string
	Labels               map[string]string
}

// MPIWrapper is the last of the four words that a member with [LabelJobMPI] has before the user's entrypoint: sh -c SCRIPT NAME.
const MPIWrapper = "ddocker-mpi"

// HiddenValue stands for a secret in a command. An inspection has it for each variable that the caller may not read.
const HiddenValue = "***"

// NewRecord returns the record of a member of a job that was asked with [QueryRuns]. Config is nil if the member's host does
// not answer. What is unknown then stays empty.
//
// Secrets in the command are found by their values. If the config hides those, the whole command is hidden.
func NewRecord(job *Job, m *Member, config *MemberConfig) Record {
	r := Record{
		Name: m.Name, Job: job.Name, Index: m.Index, Values: maps.Collect(ParseValues(m.Values)), State: m.State, ExitCode: m.ExitCode,
		Note: m.Why, Host: m.Host, StartedTime: m.Started, EndedTime: m.Ended, User: job.User,
		Attempts: m.Attempts, RunSeconds: m.RunTime(time.Time{}).Seconds(),
		GPUWorkedRatio: m.GPUWorkedRatio, CPUSeconds: m.CPUSeconds, Limit: m.Limit,
	}
	if job.Nodes > 0 {
		r.Index-- // the rank, as in its name
	}

	if run := m.Run; run != nil {
		r.SubmittedTime, r.Image, r.ImageID, r.Inputs, r.GPUs = run.Submitted, run.Image, run.ImageID, run.Inputs, run.GPUs
		r.Host, r.User, r.Resources = cmp.Or(run.Host, m.Host), cmp.Or(run.User, job.User), run.Resources
	} else if config != nil {
		r.Image = config.Image
	}

	var labels map[string]string
	if config != nil {
		labels, r.WorkingDir = config.Labels, config.WorkingDir
		r.Command = config.listCommand()
		r.readSubmission(config)
		r.readVariables(config.Env)
	}

	// Another image has this label only by inheritance, from a container that was committed.
	commit, isDirty := strings.CutSuffix(labels[LabelCodeCommit], SuffixDirty)
	if commit != "" && strings.HasPrefix(r.Image, CodePrefix) {
		r.GitCommit, r.GitDirty = commit, &isDirty
	}

	// The image's ID stands for code that was sent before images had that label.
	if strings.HasPrefix(r.Image, CodePrefix) && config != nil {
		r.Code = cmp.Or(labels[LabelCodeDigest], r.ImageID)
	}

	submitted := FindSubmittedImage(r.Image, r.ImageID, labels)
	r.Image, r.ImageID, r.Environment = submitted.Name, submitted.ID, submitted.Environment
	if r.Environment == "" {
		r.Packages = nil
	}
	return r
}

// readVariables takes the attempt, the commit and the packages from a member's variables.
func (r *Record) readVariables(env []string) {
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		switch {
		case value == HiddenValue:
		case name == VariableAttempt:
			r.Attempt, _ = strconv.Atoi(value) // left out if a user has set something else
		case name == VariableCommit:
			r.GitCommit = value
		case name == VariableDirty:
			r.GitDirty = new(value == "1")
		case name == VariablePackages:
			r.Packages = parsePackages(value)
		}
	}
}

// listCommand returns the command as the user has given it, without the values of secrets.
func (c *MemberConfig) listCommand() []string {
	words := slices.Concat(c.Entrypoint, c.Cmd)
	if len(c.Entrypoint) >= 4 && c.Entrypoint[3] == MPIWrapper {
		words = words[4:]
	} else if slices.Equal(c.Entrypoint, []string{""}) { // it switches the image's entrypoint off
		words = words[1:]
	}

	secrets := c.listSecrets()
	if slices.Contains(secrets, HiddenValue) { // any word may have the secret
		return []string{HiddenValue}
	}
	for i, word := range words {
		words[i] = hideSecrets(word, secrets)
	}
	return words
}

// readSubmission takes the variables and the mounts that the user has given. Variables stay nil if they are not recorded.
func (r *Record) readSubmission(c *MemberConfig) {
	submission := FindSubmission(c.Env)
	if submission == nil {
		return
	}

	r.Variables, r.HiddenSums = map[string]string{}, map[string]string{}
	secrets := c.listSecrets()
	for name, value := range submission.listVariables(c.Env) {
		value = hideSecrets(value, secrets)
		isNamedSo := value != "" && value != HiddenValue && IsNamedAsSecret(name)
		if isNamedSo || passwordURL.MatchString(value) {
			value, r.HiddenSums[name] = HiddenValue, fmt.Sprintf("%x", sha256.Sum256([]byte(value)))
		}
		r.Variables[name] = value
	}

	submission.HideValues()
	r.Flags = map[string]string{}
	for _, f := range submission.Flags {
		r.Flags[f.Name] = f.Value
		if f.Name == "volume" || f.Name == "mount" {
			r.Mounts = append(r.Mounts, f.Value)
		}
	}
}

// listSecrets returns the values of the secrets, the longest first, because one may contain another.
func (c *MemberConfig) listSecrets() (secrets []string) {
	names := strings.FieldsFunc(c.Labels[LabelSecrets], func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	for _, variable := range c.Env {
		if name, value, _ := strings.Cut(variable, "="); value != "" && slices.Contains(names, name) {
			secrets = append(secrets, value)
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	return secrets
}

func hideSecrets(text string, secrets []string) string {
	for _, secret := range secrets {
		text = strings.ReplaceAll(text, secret, HiddenValue)
	}
	return text
}
