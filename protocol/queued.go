package protocol

import (
	"regexp"
	"strings"
)

// QueuedWarning returns the warning of a create whose container is at a position in the queue, such as "2nd". Released
// commands of ddocker recognize this warning by its words, so they get it in those words.
func QueuedWarning(name, position, userAgent string) string {
	released := name + " waits for room, " + position + ` in line: see "ddocker queue"`
	if strings.HasPrefix(userAgent, "ddocker/") {
		return released
	}
	return RewordQueued(released)
}

var releasedQueued = regexp.MustCompile(` waits for room, (\w+) in line`)

// RewordQueued returns a [QueuedWarning] in the words that users read. It leaves other warnings as they are.
func RewordQueued(warning string) string {
	return releasedQueued.ReplaceAllString(warning, " is $1 in the queue")
}
