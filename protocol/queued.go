package protocol

import "strings"

// QueuedWarning returns the warning of a create whose container is at a position in the queue, such as "2nd".
func QueuedWarning(name, position string) string { return name + " is " + position + queuedEnding }

// IsQueuedWarning reports whether a warning is a [QueuedWarning].
func IsQueuedWarning(warning string) bool { return strings.HasSuffix(warning, queuedEnding) }

const queuedEnding = ` in the queue: see "ddocker queue"`
