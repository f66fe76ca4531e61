package protocol

import (
	"encoding/json"
	"io"
	"time"
)

// The routes of one dataset. Each NAME may be OWNER/NAME.
const (
	// PathDataset removes NAME@VERSION, or all versions of NAME, by DELETE. The answer is a [DatasetRemoval]. If the parameter
	// "id" is given, once or several times, only those versions are removed.
	PathDataset = "/ddocker/datasets/{}"
	// PathDatasetArchive returns the parameter "path" of NAME or NAME@VERSION as one of Docker's archives.
	PathDatasetArchive = "/ddocker/datasets/{}/archive"
	// PathDatasetFiles lists the parameter "path" likewise, with a [DatasetFile] on each line. "recursive" includes subdirectories.
	PathDatasetFiles = "/ddocker/datasets/{}/files"
	// PathDatasetRecords returns a [Record] for each member whose output is in the version, if the caller may see the owner's jobs.
	PathDatasetRecords = "/ddocker/datasets/{}/records"
	// PathDatasetSharing shares NAME by POST, or makes it private with [QueryPrivate]. The answer is a [DatasetSharingChange].
	PathDatasetSharing = "/ddocker/datasets/{}/sharing"
	// PathDatasetDraft uploads a new version. Both methods take its size as the parameters "bytes" and "files". GET chooses a
	// host, names it in [HeaderDraftHost], and lists the files that it has already. PUT takes that name as the parameter "host",
	// and the stream of package filestream. It answers with a [DatasetEvent] on each line, also while the client is sending.
	// After an event with status 412 a second try may succeed. After 507 it may if GET has that host in the parameter "too-small".
	PathDatasetDraft = "/ddocker/datasets/{}/draft"
	// PathContainerDataset and PathVolumeDataset make a version of the dataset "name" from a container's "path", or from a
	// volume, by POST. They answer with a [DatasetEvent] on each line.
	PathContainerDataset = "/ddocker/containers/{}/dataset"
	PathVolumeDataset    = "/ddocker/volumes/{}/dataset"
)

// QueryPrivate refuses a new version of a dataset that is shared.
const QueryPrivate = "private"

// QueryAdd makes a new version have the files of the newest one, too.
const QueryAdd = "add"

// QueryExactTimes gives the archive of a container's path the fractions of seconds that engines cut off, as far as the host can
// read them.
const QueryExactTimes = "ddocker.exact-times"

// DatasetFile is a file, directory or link of a version.
type DatasetFile struct {
	Path        string    `json:"path"`
	IsDirectory bool      `json:"isDirectory,omitempty"`
	Target      string    `json:"target,omitempty"` // of a link
	Bytes       int64     `json:"bytes"`
	Modified    time.Time `json:"modified,omitzero"` // zero if the version has no times
}

// HeaderDatasetOwner comes with an archive if a name without an owner has meant another user's dataset.
const HeaderDatasetOwner = "Ddocker-Dataset-Owner"

// DatasetSharingChange has the newest version of a dataset whose sharing was set.
type DatasetSharingChange struct {
	Dataset Dataset `json:"dataset"`
	// Opens is a sentence that says what a share lets all users read.
	Opens    string   `json:"opens,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// HeaderDraftHost is the name of the host that receives an upload.
const HeaderDraftHost = "Ddocker-Draft-Host"

// DatasetEvent reports on a version that is being made. Only the last event has Created or Error.
type DatasetEvent struct {
	// Done and Total are bytes of a container or volume. Total is 0 while the source is measured.
	Done    int64    `json:"done,omitempty"`
	Total   int64    `json:"total,omitempty"`
	Created *Dataset `json:"created,omitempty"`
	Error   string   `json:"error,omitempty"`
	// Status is the HTTP status that fits the error.
	Status int `json:"status,omitempty"`
}

// DatasetSilence is how long either side of an upload may send nothing before the other side gives up.
const DatasetSilence = time.Minute

// ReadDatasetEvents returns the last event of an answer, and calls report with each earlier one.
func ReadDatasetEvents(answer io.Reader, report func(DatasetEvent)) (DatasetEvent, error) {
	for events := json.NewDecoder(answer); ; {
		var event DatasetEvent
		if err := events.Decode(&event); err != nil || event.Created != nil || event.Error != "" {
			return event, err
		}
		report(event)
	}
}

// DatasetRemoval is the result of removing versions.
type DatasetRemoval struct {
	// Removed has NAME@VERSION of each.
	Removed  []string `json:"removed"`
	Warnings []string `json:"warnings,omitempty"`
}

// PathPruneDatasets removes old versions by POST, and answers with a [DatasetRemoval]. Its parameters are "name" (any number),
// "older", "keep" and "all-users", as the command's flags. The body is a [DatasetPrune] from the request's [Plan].
const PathPruneDatasets = "/ddocker/datasets/prune"

// MaxPrunedVersions limits a [DatasetPrune], so that its entry of the log is applied quickly.
const MaxPrunedVersions = 500

// DatasetPrune says which versions were approved. The prune removes nothing else.
type DatasetPrune struct {
	// Owners has the expected owner of each version, by ID.
	Owners map[string]string `json:"owners"`
	// States may have the expected [Effect.State] of each version, by ID.
	States map[string]string `json:"states,omitempty"`
}
