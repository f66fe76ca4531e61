// Package stored checks that the data of earlier releases opens whole. It needs neither root nor an engine.
//
// testdata has a directory for each release. That release has played test/release/story.sh on six hosts with real
// engines, and has written what it listed into listed.txt. Then its agents were killed. The archives have the
// directory raft of three hosts:
//
//   - voter: the founder, which has its log from the first entry
//   - restarted-voter: has stopped cleanly in the middle of the story, and so has a snapshot and the log after it
//   - reader: has a saved state, and most have a journal. It lacks the changes of the last minute
//
// A recording is never changed. "make record-release" adds those of the releases in test/release that have none.
package stored

import (
	"slices"
	"strings"
)

// Compare returns the facts that only one of two listings has, or "" if they agree. A listing has one fact a line.
func Compare(before, after string) string {
	was, is := slices.Collect(strings.Lines(before)), slices.Collect(strings.Lines(after))
	var differences strings.Builder
	for _, fact := range was {
		if !slices.Contains(is, fact) {
			differences.WriteString("lost: " + fact)
		}
	}
	for _, fact := range is {
		if !slices.Contains(was, fact) {
			differences.WriteString("new:  " + fact)
		}
	}
	return differences.String()
}
