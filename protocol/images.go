package protocol

// QueryArchivedCode makes GET /images/json also list the code that only archives have. That takes longer as jobs accumulate, and
// an inspection loads such an image again. So tools that inspect whatever is listed must not get these rows unasked.
const QueryArchivedCode = "ddocker.archived"

// ImageExtra is what the cluster adds to an image in a list, under the key "Ddocker".
type ImageExtra struct {
	// Hosts have the image. Away are hosts that had it and do not answer.
	Hosts, Away []string
	// Owners maps the image's names to the users who own them, if there are any.
	Owners map[string]string
	// Replicas is the number of hosts on which the cluster keeps the image; 0 if it has no name.
	Replicas int
	// Shared are the names by which all users may use the image, whatever the setting "visibility" says.
	Shared []string `json:",omitempty"`
}

// PathImageShare shares an image with POST, and ends that with DELETE. The answer is an [ImageSharing].
// An image whose variables look like secrets needs "force=1".
const PathImageShare = "/ddocker/images/{}/share"

// ImageSharing says why users other than its owner can use an image.
type ImageSharing struct {
	SharedNames []string `json:"sharedNames,omitempty"`
	// AllVisible says that the image is everybody's under any name: it was pulled without a login, or has no owner.
	AllVisible bool `json:"allVisible,omitempty"`
}

// PruneExtra is what the cluster adds to the result of a prune of images, under the key "Ddocker".
type PruneExtra struct {
	Away []string // the hosts that did not answer
}

// CodePrefix begins the names of the images that have a user's directory.
const CodePrefix = "code.ddocker/"

// CodeDir is where such an image has the directory.
const CodeDir = "/workspace"

// LabelCodeCommit is on such an image. It has the ID of the directory's git commit, followed by [SuffixDirty] if the directory
// had changes. It is empty outside git.
const LabelCodeCommit = "ddocker.code.commit"

// LabelCodeDigest is on such an image, too. It is a digest of the directory's names, modes and contents, and does not depend on the sender.
const LabelCodeDigest = "ddocker.code.digest"

// LabelCodeEnvironment has the name of the environment below the directory, or is empty. Unlike [LabelCodeBase], it follows new code.
const LabelCodeEnvironment = "ddocker.code.environment"

// PathMemberCode answers with the directory that was sent for a member, as a tar. For the reader of a shared job, credentials are
// empty files with the PAX record [PAXPrivate].
const PathMemberCode = "/ddocker/containers/{}/code"

// PAXPrivate marks an entry of [PathMemberCode] whose content is left out.
const PAXPrivate = "DDOCKER.private"

// SuffixDirty ends a [LabelCodeCommit].
const SuffixDirty = "-dirty"

// The client puts these labels on a container of a [CodeImage]. They describe the image to which the directory was added.
const (
	LabelCodeBase   = "ddocker.code.base"    // its name, as the user has given it
	LabelCodeBaseID = "ddocker.code.base-id" // its ID at that time; a stored image may lack it
)

// CodeImage is the image that has a user's directory. It has no name if it must be sent first.
type CodeImage struct {
	Name string `json:",omitempty"`
	// BaseID is the ID of the image below the directory.
	BaseID string `json:",omitempty"`
}

// HostMessage is one of Docker's messages, with the host that it is about. The last message about a
// host has either Done or Error.
type HostMessage struct {
	Host     string    `json:"host"`
	Status   string    `json:"status,omitempty"`
	Progress *Progress `json:"progressDetail,omitempty"`
	ID       string    `json:"id,omitempty"`
	Error    string    `json:"error,omitempty"`
	Done     bool      `json:"done,omitempty"`
}

// Progress says how many bytes of how many have arrived.
type Progress struct {
	Current int64 `json:"current,omitempty"`
	Total   int64 `json:"total,omitempty"`
}

// SentFile compares a file of a member's [CodeImage] with the member's own copy. Each field is the SHA-256 of the content, or of
// a link's target, in hex. Own is empty without a copy, and may be so for a large one that differs.
type SentFile struct {
	Sent string
	Own  string `json:",omitempty"`
}
