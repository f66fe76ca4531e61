package protocol

import "time"

// Notice is something that a user waits for, or can still change.
type Notice struct {
	// ID is the same for as long as it is the same news.
	ID    string
	Event NoticeEvent
	At    time.Time
	// User is empty for a notice to the administrators. Container is the name of a container or job, if it is about one.
	User, Container string `json:",omitempty"`
	// Job is set if Container is a job, or a member of one. Host is set if the notice is about a host.
	Job, Host string `json:",omitempty"`
	// Text is one line of plain text for that user. A time in it is counted from the answer.
	Text string
	// Due is when the container of a [NoticePreempting] or a [NoticeDrain] is stopped, and Keep says that [PathKeep] answers it.
	Due  time.Time `json:",omitzero"`
	Keep bool      `json:",omitempty"`
}

// NoticeEvent is what a [Notice] is about.
type NoticeEvent string

// The events. The last two are for administrators.
const (
	NoticeDispatched  NoticeEvent = "turn"     // it has waited in the queue, and runs
	NoticePreempting  NoticeEvent = "make-way" // it will be stopped for another container
	NoticePreempted   NoticeEvent = "made-way"
	NoticeDone        NoticeEvent = "done" // a job has ended, and no member has failed
	NoticeFailed      NoticeEvent = "failed"
	NoticeBlocked     NoticeEvent = "blocked"       // a job cannot start without a user's help
	NoticeMemory      NoticeEvent = "out-of-memory" // a container, or a member of a job that has ended
	NoticeAboveShare  NoticeEvent = "above-share"   // it uses more GPU memory than its share
	NoticeOutgrown    NoticeEvent = "outgrew-share" // it was stopped for that
	NoticeGPUUnused   NoticeEvent = "gpu-unused"    // a member computes, and has never used one of its GPUs
	NoticeGPUTaken    NoticeEvent = "gpu-taken"     // a program uses a container's GPU without a grant; administrators get it too
	NoticeInTheWay    NoticeEvent = "in-the-way"    // it cannot be preempted, and keeps a queued container waiting
	NoticeBackup      NoticeEvent = "backup-fails"
	NoticeEmptied     NoticeEvent = "volume-emptied" // a volume with a backup has become empty
	NoticePoints      NoticeEvent = "points-lost"    // restore points are damaged, or have left with their host
	NoticeBoth        NoticeEvent = "old-and-copy"   // a container is back whose copy was started
	NoticeDrain       NoticeEvent = "drain"          // it runs on a drained host, and will be moved
	NoticeGPUDrained  NoticeEvent = "gpu-drained"    // it holds a GPU that is out of service
	NoticeMoved       NoticeEvent = "moved"
	NoticeNotMoved    NoticeEvent = "not-moved"
	NoticeFailedOver  NoticeEvent = "failed-over"
	NoticeUnprotected NoticeEvent = "unprotected"     // it runs, and would not fail over
	NoticeNoFailover  NoticeEvent = "not-failed-over" // its machine has been silent for the delay
	NoticeRemoved     NoticeEvent = "removed"         // something has gone without its owner's command
	NoticeChanged     NoticeEvent = "changed"         // another user has stopped a container, or changed an owner, a role, a backup, or who can start or read something
	NoticeDiskFull    NoticeEvent = "disk-full"       // the user is among the largest owners of a full disk
	NoticeExpiring    NoticeEvent = "login-expires"   // a login or a login file ends soon
	NoticeHostDown    NoticeEvent = "host-down"
	NoticeDoctor      NoticeEvent = "doctor"
)

// WarnsOfStop reports whether the event comes before the cluster stops a container.
func (e NoticeEvent) WarnsOfStop() bool { return e == NoticePreempting || e == NoticeDrain }
