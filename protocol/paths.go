package protocol

import "strings"

// The paths of the cluster's own routes, with their answers. {} stands for a name: see [FillPath].
const (
	PathNodes        = "/ddocker/nodes"             // a list of [Node]
	PathNode         = "/ddocker/nodes/{}"          // [NodeDetail]; a DELETE answers with a [Departure]
	PathNodeDrain    = "/ddocker/nodes/{}/drain"    // takes the query "reason"; with "gpu", it drains GPUs and answers with a list of [DrainedGPU]
	PathNodeActivate = "/ddocker/nodes/{}/activate" // with the query "gpu", it activates GPUs and answers with a list of [DrainedGPU]
	PathNodeLabels   = "/ddocker/nodes/{}/labels"
	PathLeave        = "/ddocker/leave"          // [Departure]
	PathSettings     = "/ddocker/settings"       // [Settings]
	PathTrial        = "/ddocker/settings/trial" // a POST of settings changes nothing, and answers with a [Trial]
	PathTokens       = "/ddocker/tokens"         // a list of [Token]; a POST answers with a [NewToken]
	PathToken        = "/ddocker/tokens/{}"
	PathKeys         = "/ddocker/ca" // [Keys]
	PathRotate       = "/ddocker/ca/rotate"

	PathRaft           = "/ddocker/raft" // [Raft]
	PathTransferLeader = "/ddocker/raft/transfer-leader"
	PathPromote        = "/ddocker/raft/promote/{}"   // a GET answers with [Votes]
	PathDemote         = "/ddocker/raft/demote/{}"    // likewise
	PathAutomatic      = "/ddocker/raft/automatic/{}" // likewise
	PathSnapshot       = "/ddocker/raft/snapshot"     // a backup; a PUT with report=1 answers with a [Restore]

	PathUsers      = "/ddocker/users" // a list of [User]
	PathUser       = "/ddocker/users/{}"
	PathUserRole   = "/ddocker/users/{}/role"
	PathAddKey     = "/ddocker/users/{}/keys"   // [AddedKey]
	PathUserThings = "/ddocker/users/{}/things" // [Things]
	PathChown      = "/ddocker/chown"           // [Things]
	PathAudit      = "/ddocker/audit"           // an [AuditEntry] on each line

	PathAccount = "/ddocker/account" // [Account]

	PathNow    = "/ddocker/now"        // [Now]
	PathChecks = "/ddocker/checks"     // [Checks]
	PathUsage  = "/ddocker/usage"      // [Usage]
	PathGPUs   = "/ddocker/gpus"       // a list of [GPU]
	PathSMI    = "/ddocker/nvidia-smi" // text

	PathQueue          = "/ddocker/queue" // a list of [Waiting]
	PathQueueAwait     = "/ddocker/queue/{}/await"
	PathQueueJoin      = "/ddocker/queue/{}/join"
	PathQueueFirst     = "/ddocker/queue/{}/first"
	PathUnblock        = "/ddocker/queue/{}/unblock"          // a POST for one member of a job, or with the query "all" for all its members
	PathQueueCode      = "/ddocker/queue/{}/code"             // [SentFile] by path; a POST gives a member that does not run the [CodeImage] of the query "image"
	PathKeep           = "/ddocker/keep/{}"                   // a POST, with the query "for" such as 8h, answers with a [Standing]
	PathNotices        = "/ddocker/notices"                   // a list of [Notice] for the caller, oldest first
	PathUnseen         = "/ddocker/notices/unseen"            // those that no terminal has shown; a POST takes the IDs of those that one has
	PathWhy            = "/ddocker/why/{}"                    // [Explanation]
	PathWhyNew         = "/ddocker/why"                       // likewise, for the body of a create; with "check=1", only its refusal
	PathJobs           = "/ddocker/jobs"                      // a list of [Job], oldest first; it takes a [JobQuery]
	PathJob            = "/ddocker/jobs/{}"                   // a [Job] with its Members
	PathNextJob        = "/ddocker/jobs/{}/next"              // the [NextJob] of a series, for "size" members; no name in "skip"
	PathJobUpdate      = "/ddocker/jobs/{}/update"            // a POST of a [Size], for a job or a member, answers with a [JobUpdated]
	PathCode           = "/ddocker/code"                      // [CodeImage]
	PathEnvironment    = "/ddocker/environment"               // [Environment]
	PathNewEnvironment = "/ddocker/containers/{}/environment" // takes [NewEnvironment]
	PathReplicate      = "/ddocker/images/{}/replicate"       // a [HostMessage] on each line
)

// ClientsDir is the directory in which hosts keep the clients for laptops, each as OS-ARCH/ddocker.
const ClientsDir = "/usr/share/ddocker/clients"

// FillPath returns the path with the name in place of {}.
func FillPath(path, name string) string { return strings.Replace(path, "{}", name, 1) }
