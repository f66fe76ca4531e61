package protocol

// HeaderRefusal has the [Kind] of a refusal. It is missing if the kind is not known, as for the refusals of engines.
const HeaderRefusal = "Ddocker-Refusal"

// Kind says what a refusal means, so that no client has to read its sentence. A client treats a kind that it does not
// know like none: it shows the sentence.
type Kind string

// The kinds of refusal.
const (
	KindFull     Kind = "full"      // there is no free capacity now, and the container can wait in the queue
	KindUnfit    Kind = "unfit"     // no host could take it even if it were empty
	KindConflict Kind = "conflict"  // the name is taken, or the present state forbids it
	KindUnknown  Kind = "unknown"   // what the request refers to does not exist
	KindInvalid  Kind = "invalid"   // the request is malformed
	KindGone     Kind = "gone"      // the request was carried out before, and its result has been removed since
	KindBusy     Kind = "busy"      // a granted resource was not free after all
	KindNewer    Kind = "newer"     // the host does not read this version of the log
	KindTied     Kind = "tied"      // something in the container forbids its move
	KindNoRoute  Kind = "no-route"  // the agent does not serve the path
	KindLevel    Kind = "level"     // the client is a ddocker of another [Level] than the agent, or the agent waits for an upgrade
	KindLastCopy Kind = "last-copy" // it would remove what may be the last copy of a container's files
	KindNoFiles  Kind = "no-files"  // the path leads into a mount whose files are gone for good
)
