package protocol

// PathJobShare takes a POST that lets all users read the logs, records and files of a job, and a DELETE that makes the job and
// its earlier runs private. Both answer with a [JobSharing].
const PathJobShare = "/ddocker/jobs/{}/share"

// JobSharing says what other users can read of a job.
type JobSharing struct {
	Name   string
	Shared bool
	// Output is the dataset of the job's [LabelJobOutput], which has its own sharing. OutputShared says that all users can read it.
	Output       string `json:",omitempty"`
	OutputShared bool   `json:",omitempty"`
	// EarlierRuns are the jobs that had this name, and that a DELETE has made private too.
	EarlierRuns []string `json:",omitempty"`
}
