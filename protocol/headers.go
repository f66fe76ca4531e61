package protocol

// HeaderVariables comes with a create. It has the variables of the shell in which the command was
// typed, in the form of a URL's query.
const HeaderVariables = "Ddocker-Variables"

// HeaderClientPaths comes with a create from a machine that is no host. It has the [ClientPath]s among the mounts, as JSON that is
// escaped like a path.
const HeaderClientPaths = "Ddocker-Client-Paths"

// ClientPath is a mounted path by which a client means its own files.
type ClientPath struct {
	Source string `json:"source"`
	// Existing is Source, or its nearest parent that the client has. Identity is that file's, as package filestream writes it.
	Existing string `json:"existing"`
	Identity string `json:"identity"`
	// MayBeHosts says that the user means the host's path if the host has that.
	MayBeHosts bool `json:"mayBeHosts,omitempty"`
}

// HeaderStarts says with a create whether the client will start the container if it waits in the queue: true or false.
const HeaderStarts = "Ddocker-Starts"

// HeaderWaits comes with the answer to a create. It is "true" if the container waits in the queue, otherwise "false".
const HeaderWaits = "Ddocker-Waits"

// HeaderAwaitsCopy comes with the answer to a create. It is "true" if the container is queued, and a host with free resources lacks
// only its datasets or images.
const HeaderAwaitsCopy = "Ddocker-Awaits-Copy"

// HeaderWarning comes with the answer to a commit, a start, a stop or a removal, which have no place for a warning. It is escaped
// like a path. With a create it repeats the one of its warnings that is about the owner's share.
const HeaderWarning = "Ddocker-Warning"

// HeaderChosenData comes with the answer to a create, and to its check. It has the mounts whose version the user has not named, as in
// [LabelData] and escaped like a path.
const HeaderChosenData = "Ddocker-Chosen-Data"

// HeaderDataWarning repeats a warning of a create that is about a version in [HeaderChosenData]. It is escaped like a path, and may
// come several times.
const HeaderDataWarning = "Ddocker-Data-Warning"

// HeaderDatasetVersion comes with files of a dataset, and has their NAME@VERSION.
const HeaderDatasetVersion = "Ddocker-Dataset-Version"

// HeaderDatasetRemoved comes with them if a later version has been removed, and has the highest such number.
const HeaderDatasetRemoved = "Ddocker-Dataset-Removed"

// HeaderDamaged is "true" with an archive from a backup that lacks damaged files. [HeaderWarning] names them.
const HeaderDamaged = "Ddocker-Damaged"

// HeaderIncomplete comes with the archive of a container's path that lacks files, and says which and why. The answer has the
// other files, and then breaks off.
const HeaderIncomplete = "Ddocker-Incomplete"

// HeaderGPUs is the header of a container list that contains the number of GPUs in the cluster.
// It is absent if there are none.
const HeaderGPUs = "Ddocker-Gpus"

// HeaderMissing names a host whose hours may be missing from a snapshot, and the reason. It may come several times.
const HeaderMissing = "Ddocker-Missing"

// HeaderSilent lists the hosts whose entries are missing from the audit log, separated by commas.
const HeaderSilent = "Ddocker-Silent"
