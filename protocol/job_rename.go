package protocol

// PathRenameJob frees the name of a job that has ended, for a new run. The path has the ID of a member, which tells that run from
// a later one, and the query [QueryJob] has the job's name. A POST answers with a [RenamedJob], and a GET with what a POST would do.
const PathRenameJob = "/ddocker/queue/{}/rename-job"

// QueryJob is the name that [PathRenameJob] is to free.
const QueryJob = "job"

// RenamedJob is a job that leaves its name to a new run.
type RenamedJob struct {
	Name string // the new one
	// AwaitedBy is as in [Job]. These jobs stay with the renamed run.
	AwaitedBy []string `json:",omitempty"`
	// Shared is as in [Job]. The client then shares the new run too.
	Shared bool `json:",omitempty"`
}
