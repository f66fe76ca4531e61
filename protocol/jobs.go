package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Labels that make a container a member of a job. Such a container waits in the queue if it must, and the cluster
// starts it.
const (
	LabelJob         = "ddocker.job"           // the job's name
	LabelJobIndex    = "ddocker.job.index"     // the member's number in a sweep, from 1
	LabelJobValues   = "ddocker.job.values"    // its values, such as "lr=1e-3 seed=1"
	LabelJobAfter    = "ddocker.job.after"     // jobs that must succeed before it starts, separated by commas
	LabelJobAfterAny = "ddocker.job.after-any" // likewise, jobs that must have ended in any way
	LabelJobRetries  = "ddocker.job.retries"   // how often it is started again after a failure
	LabelJobParallel = "ddocker.job.parallel"  // how many members of the job may run at once
	LabelJobDir      = "ddocker.job.dir"       // the last part of the path of the directory that was submitted
	LabelJobDirHash  = "ddocker.job.dir-hash"  // a hash of that whole path
	// LabelJobTimeLimit is how long the member may run until it is stopped and has failed, such as 12h.
	LabelJobTimeLimit = "ddocker.job.time-limit"
	// LabelJobNodes is the number of members of a job that run together, each on a host of its own. The index of a
	// member is its rank plus one. The next three labels need it, and have no value.
	LabelJobNodes = "ddocker.job.nodes"
	LabelJobMPI   = "ddocker.job.mpi"   // the job is over when rank 0 has ended
	LabelJobRDMA  = "ddocker.job.rdma"  // the members get the devices of InfiniBand or RoCE
	LabelJobRank0 = "ddocker.job.rank0" // as with LabelJobMPI, but other members may finish before rank 0
)

// What the members of a job with LabelJobNodes find in their containers, beside the variables of frameworks.
const (
	Hostfile = "/ddocker/job/hostfile" // a line "HOST slots=N" for each member
	// VariableMembers, with LabelJobMPI, has HOST:PORT for each member by rank, between spaces. The port is free for an sshd.
	VariableMembers = "DDOCKER_JOB_MEMBERS"
)

// The variables that tell each member who it is. See also [ValueVariable].
const (
	VariableJob     = "DDOCKER_JOB"
	VariableMember  = "DDOCKER_JOB_MEMBER"
	VariableIndex   = "DDOCKER_JOB_INDEX"   // the number in its name: from 1 in a sweep, the rank with LabelJobNodes, otherwise 0
	VariableAttempt = "DDOCKER_JOB_ATTEMPT" // counts its starts, from 1
	VariableCommit  = "DDOCKER_GIT_COMMIT"  // unset without a directory from git, like the next
	VariableDirty   = "DDOCKER_GIT_DIRTY"   // 1 if the directory had changes, otherwise 0
)

// Limits of the labels above.
const (
	MaxMembers = 500
	MaxNodes   = 64
	MaxRetries = 100
	MaxAfter   = 16   // jobs
	MaxValues  = 1024 // bytes
)

// JobState is how far a member of a job has come.
type JobState string

// The states of a member.
const (
	JobWaits   JobState = "waits"
	JobRuns    JobState = "runs"
	JobDone    JobState = "done"    // it has ended by itself with the code 0
	JobFailed  JobState = "failed"  // it has ended with another code, could not start, or was lost with its host
	JobStopped JobState = "stopped" // by a user, or because a member that runs with it has failed
)

// Job is a group of containers that were submitted together.
type Job struct {
	Name, User string
	Account    string `json:",omitempty"` // see [LabelAccount]
	Created    time.Time
	// Own says whether User is the caller. Only [PathJobs] and [PathJob] have it.
	Own *bool `json:",omitempty"`
	// Shared says that all users can read its logs, records and files: see [PathJobShare]. Otherwise only User and administrators
	// get the members' Values and LastLine, and the paths in Output. Others are refused [QueryResults] and [QueryRuns].
	Shared bool `json:",omitempty"`
	// How many members are in each state. One that was removed or given up counts as done if it had succeeded, and otherwise as failed.
	Waits, Runs, Done, Failed, Stopped int
	// Missing counts the members that were asked for and have not been submitted. MayGrow says that their submit may still be at work.
	Missing int  `json:",omitempty"`
	MayGrow bool `json:",omitempty"`
	// State is [Job.Verdict], for clients in other languages.
	State JobState `json:",omitempty"`
	// Note says why the first failed member has failed, such as "lr-4: out of memory". Without a failure it says
	// what the job waits for, if that is another job.
	Note string `json:",omitempty"`
	// RunLimit is that of the member with the next deadline, or else of a queued member. A job that has ended has its oldest member's.
	RunLimit
	// Nodes is the number of members if they run together. Hosts are then their hosts by rank, once they have had
	// places, and FailedFirst is the member because of which the others were stopped.
	Nodes       int      `json:",omitempty"`
	Hosts       []string `json:",omitempty"`
	FailedFirst string   `json:",omitempty"`
	// Ended is when the last member ended. It is zero while one waits or runs.
	Ended   time.Time `json:",omitzero"`
	Members []Member  `json:",omitempty"` // by Index
	// Removed are the members that count, but are not among Members any more, by Index.
	Removed []RemovedMember `json:",omitempty"`
	// Code is the name of the [CodeImage] that members have got last. Only [PathJob] has it.
	Code string `json:",omitempty"`
	// Stop is that of the first member that must be preempted, or else of the first that has done so and waits. StopOf is
	// that member's name, unless the members run together.
	Stop   *Stop  `json:",omitempty"`
	StopOf string `json:",omitempty"`
	// Blocked is that of its first blocked member. BlockedMembers counts them; they are among Waits.
	Blocked        *Blocked `json:",omitempty"`
	BlockedMembers int      `json:",omitempty"`
	NeedsHelp      bool     `json:",omitempty"` // a member does, as Note says; unlike Blocked, this ends no wait
	// AwaitedBy are the queued jobs that run after this one and have not run. No prune takes it while there are any.
	AwaitedBy []string `json:",omitempty"`
	// Outdated says that the agent could not reach the leader. Only [PathJob] has it.
	Outdated bool `json:",omitempty"`
	// Output is set with [LabelJobOutput]. Inputs are the outputs that it reads from the jobs that it runs after.
	Output *JobOutput `json:",omitempty"`
	Inputs []JobInput `json:",omitempty"`
	// Datasets are the other versions that its members mount. They have no From. Only [PathJob] has them.
	Datasets []JobInput `json:",omitempty"`
}

// Member is a container of a job.
type Member struct {
	Name, ID, Host string // ID is empty while the container is being made
	Index          int    // from 1; 0 if the job is no sweep and has no Nodes
	Values         string `json:",omitempty"`
	State          JobState
	// ExitCode is that of its last run, if that has ended.
	ExitCode *int `json:",omitempty"`
	// Why says why it has failed, or what it waits for.
	Why string `json:",omitempty"`
	// Blocked is set if it is queued, and cannot start without a user's help.
	Blocked   *Blocked `json:",omitempty"`
	NeedsHelp bool     `json:",omitempty"` // it is blocked by what Why says, and starts when that is gone
	// HasRun says that it has been started at some time. Started is only about its present or last run, and may be unset.
	HasRun bool `json:",omitempty"`
	RunLimit
	// TimedOut says that its last run was stopped at the job's TimeLimit.
	TimedOut bool `json:",omitempty"`
	// Datasets are all versions that it mounts, without From. Only [PathJob] has them.
	Datasets []JobInput `json:",omitempty"`
	// Retried is how often the cluster has started it again after a failure.
	Retried        int       `json:",omitempty"`
	Started, Ended time.Time `json:",omitzero"`
	// Attempts are its starts, oldest first. Unlisted is how long those before them have run: see [Member.RunTime].
	Attempts []Attempt     `json:",omitempty"`
	Unlisted time.Duration `json:",omitempty"`
	// FailedOver is its latest failover, which is no retry.
	FailedOver *FailedOver `json:",omitempty"`
	// Standing has only Kept and Stop, unless [PathJob] is asked with "standing=1": then the hosts are asked, too.
	Standing *Standing `json:",omitempty"`
	// OutOfMemory says that the kernel has killed one of its processes for memory. Only a member that ended before release 2.0 may be done all the same.
	OutOfMemory bool `json:",omitempty"`
	// Interrupted says that its host or its engine has ended its last run, as at a shutdown.
	Interrupted bool `json:",omitempty"`
	// PeakMemory and PeakGPUMemory are the most bytes that its latest run has used, without the cache of files and over
	// all its GPUs. They are 0 if that is unknown. A member that runs has them only with [QueryDetails].
	PeakMemory, PeakGPUMemory int64 `json:",omitempty"`
	// GPUWorkedRatio and CPUSeconds are about the same run, and need the same. Limit is the present one of a member that runs, and
	// otherwise the one that lasted longest. Only those who may read the member get it.
	GPUWorkedRatio WorkedRatios `json:",omitempty"`
	CPUSeconds     float64      `json:",omitempty"`
	Limit          Limit        `json:",omitempty"`
	// LastLine is the last line with text in the log of a member that has failed, without escape codes. It needs [QueryDetails].
	// With [QueryResults], each member that has run has it.
	LastLine string `json:",omitempty"`
	// ReadOnlyData has the datasets of a failed member whose log ends with a complaint about read-only files, as in [LabelData].
	// It needs [QueryDetails].
	ReadOnlyData string `json:",omitempty"`
	// Metrics are the numbers of a last line that is a JSON object or a dict of Python, in their order. IsUnread says that the member's host has not
	// delivered that line. Both need [QueryResults].
	Metrics  []Metric `json:",omitempty"`
	IsUnread bool     `json:",omitempty"`
	// Run needs [QueryRuns].
	Run *MemberRun `json:",omitempty"`
}

// RemovedMember is a member that was removed or given up, with its files and logs.
type RemovedMember struct {
	Name      string
	Index     int
	Succeeded bool `json:",omitempty"`
}

// Metric is a number that a member has printed. Value is spelled as in the log, and may be NaN, Infinity or -Infinity.
type Metric struct{ Name, Value string }

// QueryResults makes [PathJob] ask the hosts for the last line of each member that has run.
const QueryResults = "results"

// QueryDetails makes [PathJob] ask the members' hosts for what only they know. What they do not tell in time is left out.
const QueryDetails = "details"

// QueryLive, with "timestamps", asks for a container's log in frames, also if it has a terminal. With "follow", a line
// comes in pieces while it grows. The time of a piece that the engine's log lacks so far is zero.
const QueryLive = "ddocker.live"

// QueryBars asks for the [Bars] of a container in place of its log. The answer may take a second.
const QueryBars = "ddocker.bars"

// Bars are the present states of the progress bars that a running container draws, without escape codes. Its log lacks them
// until their lines end.
type Bars struct{ Stdout, Stderr string }

// QueryDetach makes the stop of a member return as soon as it has begun. A later stop without "t" waits for its end.
const QueryDetach = "ddocker.detach"

// FromTimeLimit is the From of the audit log's entry for a member that has reached its time limit. Its Args have the "limit".
const FromTimeLimit = "time-limit"

// MemberName returns the name that submit gives to the container of a job with this index.
func MemberName(job string, index int) string {
	if index == 0 {
		return job
	}
	return job + "-" + strconv.Itoa(index)
}

// RankName returns the name that submit gives to the member of this rank, in a job with [LabelJobNodes].
func RankName(job string, rank int) string { return job + "-" + strconv.Itoa(rank) }

// IsIncomplete reports whether the job cannot succeed without members that it lacks. Its Note then says so.
func (j *Job) IsIncomplete() bool {
	return j.Missing > 0 || slices.ContainsFunc(j.Removed, func(m RemovedMember) bool { return !m.Succeeded })
}

// Size returns the number of members that were asked for.
func (j *Job) Size() int { return j.Waits + j.Runs + j.Done + j.Failed + j.Stopped + j.Missing }

// HasSucceeded reports whether all that was asked for has succeeded: every member, and an output that has them all.
// A later removal of either changes nothing.
func (j *Job) HasSucceeded() bool {
	if j.Done < j.Size() || j.FailedFirst != "" {
		return false
	}
	return j.Output == nil || j.Output.IsWhole() || j.Output.WasWhole
}

// JobIncomplete is the verdict on a job that has ended without success, although no member has failed or was stopped.
const JobIncomplete JobState = "incomplete"

// Verdict returns the state of the job as a whole.
func (j *Job) Verdict() JobState {
	switch {
	case j.HasSucceeded():
		return JobDone
	case j.Runs > 0, j.AwaitsOutput():
		return JobRuns
	case !j.HasEnded():
		return JobWaits
	case j.Failed > 0:
		return JobFailed
	case j.Stopped > 0:
		return JobStopped
	}
	return JobIncomplete
}

// IsActive reports whether a member waits or runs.
func (j *Job) IsActive() bool { return j.Waits+j.Runs > 0 }

// HasEnded reports whether no member waits or runs, and none is about to be submitted.
func (j *Job) HasEnded() bool { return !j.IsActive() && !j.MayGrow }

// IsAtRest reports whether nothing more happens without a user: the job has ended, but for members that are blocked, or that
// cannot run without a peer that the job lacks.
func (j *Job) IsAtRest() bool {
	isStranded := j.Nodes > 0 && j.Runs == 0 && j.IsIncomplete()
	return !j.MayGrow && (j.Waits+j.Runs == j.BlockedMembers || isStranded)
}

// ListMembers returns the names of the members that are in one of the states.
func (j *Job) ListMembers(states ...JobState) (names []string) {
	for _, m := range j.Members {
		if slices.Contains(states, m.State) {
			names = append(names, m.Name)
		}
	}
	return names
}

// CheckShown returns an error unless an answer about the job as it was shown still applies. Its members may have gone on, but
// it must be the same run, without further members or retries by a user.
func (j *Job) CheckShown(shown *Job) error {
	var news string
	switch {
	case !j.Created.Equal(shown.Created), j.User != shown.User:
		news = "another run has taken its name"
	case j.Size() > shown.Size(), j.Missing < shown.Missing, len(j.Removed) < len(shown.Removed):
		news = "it has got more members"
	case len(j.Removed) > len(shown.Removed), j.Done < shown.Done, j.Failed < shown.Failed, j.Stopped < shown.Stopped, shown.HasEnded() && !j.Ended.Equal(shown.Ended):
		news = "members were retried or removed"
	default:
		return nil
	}
	return fmt.Errorf(`job %[1]s was left as it is, because %[2]s meanwhile: see "ddocker jobs %[1]s"`, j.Name, news)
}

// NeedsForce reports whether a removal takes more than the files of members that have ended.
func (j *Job) NeedsForce() bool { return j.IsActive() || j.HasUncollectedOutput() }

// Ref returns what finds the member's container in a request. A name may pass to a newer run at any time.
func (m *Member) Ref() string { return cmp.Or(m.ID, m.Name) }

// IsForeign reports whether the job is known to be another user's than the caller's.
func (j *Job) IsForeign() bool { return j.Own != nil && !*j.Own }

// ValueVariable returns the name of the variable in which a member finds a swept value, such as DDOCKER_VALUE_LR for lr.
func ValueVariable(name string) string {
	return "DDOCKER_VALUE_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(name))
}

// The labels of a sweep.
const (
	LabelSweepSize = "ddocker.job.size" // the number of members that it is to have
	// LabelSweepVolumes has the first member's volumes that no other mounts, between commas. That member chooses the host for the rest.
	LabelSweepVolumes = "ddocker.job.own-volumes"
)

// JobUpdated lists by name what an update has done to the members that are not done.
type JobUpdated struct {
	// Resized have the new size. Started keep the old size because they are running or moving, and Tied because their files
	// are on a host that cannot hold the new size.
	Resized, Started, Tied []string `json:",omitempty"`
	Warnings               []string `json:",omitempty"`
	// Data is set with [QueryData].
	Data *DataUpdated `json:",omitempty"`
}

// RunLimit is the time limit of a queued or running member.
type RunLimit struct {
	// TimeLimit is in seconds, or 0 for no limit.
	TimeLimit int64 `json:",omitempty"`
	// Deadline is the earliest time at which the limit stops a running member.
	Deadline time.Time `json:",omitzero"`
}
