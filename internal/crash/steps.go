package crash

import "slices"

// Steps of creating a container. The entry node is the one that the client talks to. The holder is
// the one that gets the container.
const (
	CreateAsked      Step = "create.asked"      // entry node: the request is valid, nothing is reserved
	CreateReserved   Step = "create.reserved"   // entry node: a place is reserved, the holder does not know yet
	CreateBegun      Step = "create.begun"      // holder: it has received the request, nothing is done
	CreateMaking     Step = "create.making"     // holder: the image and everything else that the container needs is there
	CreateMade       Step = "create.made"       // holder: the engine has the container, the ledger does not know
	CreateConfirmed  Step = "create.confirmed"  // holder: the ledger knows, the entry node does not
	CreateTold       Step = "create.told"       // entry node: it knows, the client has no reply
	CreateRefused    Step = "create.refused"    // holder: the engine refused, the place is still reserved
	CreateReleased   Step = "create.released"   // holder: the reservation is released, the entry node does not know why
	CreateSpoiled    Step = "create.spoiled"    // holder: the engine reported an error but created the container
	CreateWithdrawn  Step = "create.withdrawn"  // holder: that container is removed, the place is still reserved
	CreateUnreached  Step = "create.unreached"  // entry node: the holder cannot be reached, the place is still reserved
	CreateUnreserved Step = "create.unreserved" // entry node: the reservation is released, no other place is chosen yet
)

// Steps of removing a container.
const (
	RemoveAsked    Step = "rm.asked"    // entry node: the container is found, the holder does not know of the request
	RemoveBegun    Step = "rm.begun"    // holder: it has received the request, its engine has not
	RemoveDone     Step = "rm.done"     // holder: the container is gone, the ledger does not know
	RemoveReleased Step = "rm.released" // holder: the ledger knows, the entry node does not
	RemoveTold     Step = "rm.told"     // entry node: it knows, the client has no reply
)

// Steps of a container that rests and starts again, all of them on its host.
const (
	RestFreed         Step = "rest.freed"       // its place is free, the engine may still start it by itself
	WakeAsked         Step = "wake.asked"       // the engine may start it by itself, the ledger was not asked for a place
	WakeGranted       Step = "wake.granted"     // it has a place, and may still have its former cores and GPUs
	RecreateAside     Step = "remake.aside"     // it is recreated: the old container has another name
	RecreateMade      Step = "remake.made"      // the new container exists, the ledger has the old one
	RecreateConfirmed Step = "remake.confirmed" // the ledger has the new one, the old one is still there
	QueueDispatched   Step = "turn.called"      // it waited in the queue and has a place now, nothing is done yet
	QueueCarried      Step = "turn.carried"     // it exists on this host, and was dispatched from another one
	QueueStarted      Step = "turn.started"     // it runs, and the ledger takes it for one in the queue
)

// Steps of a container that is preempted for one in the queue.
const (
	PreemptNoticed Step = "preempt.noticed" // leader: a notice is in the log, or taken back
	PreemptLooked  Step = "preempt.looked"  // holder: the notice is over and it has looked once more, the ledger does not know
	PreemptDecided Step = "preempt.decided" // holder: the ledger says that the container stops, it has got no signal
	PreemptStopped Step = "preempt.stopped" // holder: the container has ended, and still has its place
)

// Steps of a container that moves with its files.
const (
	MigrateBegun      Step = "migrate.begun"      // target: the ledger has the migration, nothing is copied
	MigrateReceived   Step = "migrate.received"   // target: a pass is on the disk, the stage's record does not know
	MigrateRecorded   Step = "migrate.recorded"   // target: the record knows; after a backup, the former copy is still there
	MigrateCopied     Step = "migrate.copied"     // target: it has most files, the ledger does not know
	MigrateFrozen     Step = "migrate.frozen"     // source: the ledger says that the container stops, it has got no signal
	MigrateStopped    Step = "migrate.stopped"    // source: the container has ended, and still has its name
	MigrateAside      Step = "migrate.aside"      // source: it has another name, the ledger does not know
	MigrateComplete   Step = "migrate.complete"   // target: it has all files, the placement is still the source's
	MigrateSwitched   Step = "migrate.switched"   // target: the placement is its own, and has no container
	MigrateMade       Step = "migrate.made"       // target: the new container exists, without its files
	MigrateInstalling Step = "migrate.installing" // target: it has one more of its directories, and not its log
	MigrateInstalled  Step = "migrate.installed"  // target: it has its files, and is not confirmed
	MigrateArrived    Step = "migrate.arrived"    // target: it is confirmed, and the old one must stay yet
	MigrateDone       Step = "migrate.done"       // target: the migration has ended, its stage is not removed
	MigrateRemoved    Step = "migrate.removed"    // either: the container that was left is removed, its volumes are not
	MigrateSwept      Step = "migrate.swept"      // either: those are removed too, the ledger does not know
)

// Steps of a volume that moves by itself. Its copy has the steps MigrateReceived and MigrateRecorded, too.
const (
	TransferSealing    Step = "transfer.sealing"    // source: the files have another name, and there is no placeholder yet
	TransferSealed     Step = "transfer.sealed"     // source: no container can reach them, the ledger does not know
	TransferCopied     Step = "transfer.copied"     // target: it has all files, the source is still the home
	TransferSwitched   Step = "transfer.switched"   // target: it is the home, and may have no volume
	TransferInstalling Step = "transfer.installing" // target: the stage's record names the volume, which is still a placeholder
	TransferInstalled  Step = "transfer.installed"  // target: the volume has its files, the ledger does not know
	TransferDone       Step = "transfer.done"       // source: the ledger proves the arrival, the sealed files are still there
	TransferDropping   Step = "transfer.dropping"   // source: they have another name, and are not deleted yet
)

// Steps of a placeholder that is lent an empty directory.
const (
	LendBegun Step = "lend.begun" // the engine could use the volume
	LendEnded Step = "lend.ended" // it cannot, and the directory is still there
)

// Steps of the holder when it archives an ended member, and uses its archive.
const (
	ArchiveLinked  Step = "archive.linked"  // a draft has the member's files
	ArchiveStored  Step = "archive.stored"  // the member is in the archive, and still in the engine
	ArchiveRemoved Step = "archive.removed" // it has left the engine, and the ledger does not know
	ArchiveStandIn Step = "archive.standin" // a stand-in is made for a request
	ArchiveDropped Step = "archive.dropped" // a member is removed, and its files are still on the disk
)

// Steps of committing a container to an image.
const (
	CommitAsked     Step = "commit.asked"     // entry node: the request is valid, the name is not claimed
	CommitClaimed   Step = "commit.claimed"   // entry node: the name is claimed, the holder does not know
	CommitBegun     Step = "commit.begun"     // holder: it has received the request, its engine has not
	CommitMade      Step = "commit.made"      // holder: the engine has the image, the ledger does not know
	CommitNamed     Step = "commit.named"     // holder: the ledger knows, the entry node does not
	CommitTold      Step = "commit.told"      // entry node: it knows, the client has no reply
	CommitRefused   Step = "commit.refused"   // holder: the engine refused, the name is still claimed
	CommitUnclaimed Step = "commit.unclaimed" // holder: the claim is released, the entry node does not know why
)

// Steps of the pause for a backup, all at its source.
const (
	FreezeBegun Step = "freeze.begun" // the writers are frozen, and nothing is read
	FreezeRead  Step = "freeze.read"  // everything is read, and they are still frozen
)

// Steps of a container's backup, and of the start of its copy. That has the steps of a migration from MigrateSwitched on, too.
const (
	BackupBegun    Step = "backup.begun"    // backup host: it has the image, and has copied nothing
	BackupCopied   Step = "backup.copied"   // backup host: the copy is complete, the ledger does not know
	BackupDropping Step = "backup.dropping" // former backup host: its copy is about to be removed
	RetireFound    Step = "shelve.found"    // old host: the displaced container has no restart policy, and may run
	RetireStopped  Step = "shelve.stopped"  // old host: it is stopped, and has its old name
	RetireRenamed  Step = "shelve.renamed"  // old host: it has its new name, the ledger does not know
)

// Steps of copying an image from one engine to another.
const (
	ImageWanted     Step = "image.wanted"     // receiver: the image is missing, no other node was asked for it
	ImageDescribing Step = "image.describing" // sender: it was asked for the list of the image's parts
	ImageNoting     Step = "image.noting"     // receiver: the record of the load is written to a temporary file
	ImageNoted      Step = "image.noted"      // receiver: the record is in its place, nothing is loaded
	ImageSending    Step = "image.sending"    // sender: some bytes of a layer are sent
	ImageComing     Step = "image.coming"     // receiver: some bytes of a layer are with the engine
	ImageLoaded     Step = "image.loaded"     // receiver: the engine has the image, without a name
	ImagePublished  Step = "image.published"  // receiver: the ledger knows that the image is here
	ImageNamed      Step = "image.named"      // receiver: the image has its name here, the record still says "loaded"
	ImageKept       Step = "image.kept"       // receiver: the record has its final content, the requester does not know
	ImageFailed     Step = "image.failed"     // receiver: the image is about to be removed: it is no longer wanted, or arrived damaged
	ImageScrapped   Step = "image.scrapped"   // receiver: the image is removed again, the record still says "loaded"
)

// Steps of a node that joins the cluster.
const (
	JoinAsking    Step = "join.asking"    // joining node: it has a key, and has sent no request
	JoinSigned    Step = "join.signed"    // voter: the certificate is signed, the token is not used up
	JoinAdmitted  Step = "join.admitted"  // voter: the token is used up, the joining node has no reply
	JoinAnswered  Step = "join.answered"  // joining node: it has the reply, and has written nothing
	JoinKeyed     Step = "join.keyed"     // joining node: the cluster's secrets are written, the certificate is not
	JoinCertified Step = "join.certified" // joining node: its certificate is on disk, the ledger does not know the node
	JoinKnown     Step = "join.known"     // joining node: it is about to register in the ledger
	JoinDone      Step = "join.done"      // joining node: it is in the ledger
)

// Steps of a node that leaves the cluster.
const (
	LeaveAsked     Step = "leave.asked"    // leaving node: it may leave, nothing is changed
	LeaveDrained   Step = "leave.drained"  // leaving node: it takes no new containers
	LeaveRequested Step = "leave.wished"   // leaving node: the ledger says that it is to lose its vote
	LeaveVoteless  Step = "leave.voteless" // leaving node: it has no vote
	LeaveKeyKept   Step = "leave.keykept"  // voter: it has taken over the key of the certificate authority
	LeaveKeyless   Step = "leave.keyless"  // leaving node: another node has that key, this one is still in the cluster
	LeaveRemoved   Step = "leave.removed"  // leaving node: it is removed from the cluster, the client has no reply
	LeaveParted    Step = "leave.parted"   // leaving node: its data directory says that it has left, and is still complete
	LeaveWiping    Step = "leave.wiping"   // leaving node: one more of its files is deleted; certificates go first, the log last
	LeaveWiped     Step = "leave.wiped"    // leaving node: everything is deleted
)

// Steps of the leader when it changes raft's servers.
const (
	VoteAdding    Step = "vote.adding"    // a node is about to be added as a non-voter
	VoteAdded     Step = "vote.added"     // it is added
	VotePromoting Step = "vote.promoting" // a non-voter is about to become a voter
	VotePromoted  Step = "vote.promoted"  // it is a voter
	VoteDemoting  Step = "vote.demoting"  // a voter is about to lose its vote
	VoteDemoted   Step = "vote.demoted"   // it has no vote
	VoteRemoving  Step = "vote.removing"  // a non-voter is about to be removed
	VoteRemoved   Step = "vote.removed"   // it is removed
	VoteYielding  Step = "vote.yielding"  // the leader is about to transfer its leadership
	VoteYielded   Step = "vote.yielded"   // another node leads
	VoteLearnt    Step = "vote.learnt"    // any server: the change is in its own log
)

// Steps of every command in the log.
const (
	LogAsked     Step = "log.asked"     // leader: the command has arrived, and is in no log
	LogCommitted Step = "log.committed" // leader: the command is committed, its proposer does not know
	LogApplied   Step = "log.applied"   // any replica: the command is applied to its ledger
)

// Steps returns all steps: operation by operation, each in the order in which its steps are reached.
func Steps() []Step {
	return slices.Concat(
		[]Step{CreateAsked, CreateReserved, CreateBegun, CreateMaking, CreateMade, CreateConfirmed, CreateTold,
			CreateRefused, CreateReleased, CreateSpoiled, CreateWithdrawn, CreateUnreached, CreateUnreserved},
		[]Step{RemoveAsked, RemoveBegun, RemoveDone, RemoveReleased, RemoveTold},
		[]Step{RestFreed, WakeAsked, WakeGranted, RecreateAside, RecreateMade, RecreateConfirmed, QueueDispatched, QueueCarried, QueueStarted},
		[]Step{PreemptNoticed, PreemptLooked, PreemptDecided, PreemptStopped},
		[]Step{MigrateBegun, MigrateReceived, MigrateRecorded, MigrateCopied, MigrateFrozen, MigrateStopped, MigrateAside, MigrateComplete,
			MigrateSwitched, MigrateMade, MigrateInstalling, MigrateInstalled, MigrateArrived, MigrateDone, MigrateRemoved, MigrateSwept},
		[]Step{TransferSealing, TransferSealed, TransferCopied, TransferSwitched, TransferInstalling, TransferInstalled, TransferDone, TransferDropping},
		[]Step{LendBegun, LendEnded},
		[]Step{ArchiveLinked, ArchiveStored, ArchiveRemoved, ArchiveStandIn, ArchiveDropped},
		[]Step{CommitAsked, CommitClaimed, CommitBegun, CommitMade, CommitNamed, CommitTold, CommitRefused, CommitUnclaimed},
		[]Step{FreezeBegun, FreezeRead},
		[]Step{BackupBegun, BackupCopied, BackupDropping, RetireFound, RetireStopped, RetireRenamed},
		[]Step{ImageWanted, ImageDescribing, ImageNoting, ImageNoted, ImageSending, ImageComing, ImageLoaded,
			ImagePublished, ImageNamed, ImageKept, ImageFailed, ImageScrapped},
		[]Step{JoinAsking, JoinSigned, JoinAdmitted, JoinAnswered, JoinKeyed, JoinCertified, JoinKnown, JoinDone},
		[]Step{LeaveAsked, LeaveDrained, LeaveRequested, LeaveVoteless, LeaveKeyKept, LeaveKeyless, LeaveRemoved,
			LeaveParted, LeaveWiping, LeaveWiped},
		[]Step{VoteAdding, VoteAdded, VotePromoting, VotePromoted, VoteDemoting, VoteDemoted, VoteRemoving, VoteRemoved,
			VoteYielding, VoteYielded, VoteLearnt},
		[]Step{LogAsked, LogCommitted, LogApplied},
	)
}
