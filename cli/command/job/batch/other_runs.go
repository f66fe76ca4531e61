package batch

import (
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"ddocker/protocol"
)

// ListOtherRuns returns the members whose records in a directory are from another submit under the job's name. The job was asked
// with [protocol.QueryRuns], and may have only some of its members.
func ListOtherRuns(dir *os.Root, job *protocol.Job) (members []string) {
	entries, _ := fs.ReadDir(dir.FS(), ".") // the fetch reports a directory that cannot be used
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), job.Name) || !strings.HasSuffix(entry.Name(), ".json") {
			continue
		}
		var r Record
		isRecord := isMissingOr(dir, entry.Name(), func(file io.Reader) bool {
			return json.NewDecoder(io.LimitReader(file, maxRecord)).Decode(&r) == nil
		})
		if isRecord && r.Job == job.Name && r.isOfOtherRun(job) {
			members = append(members, r.Name)
		}
	}
	slices.Sort(members)
	return slices.Compact(members)
}

func (r *Record) isOfOtherRun(job *protocol.Job) bool {
	at := slices.IndexFunc(job.Members, func(m protocol.Member) bool { return m.Name == r.Name && m.Run != nil })
	if at >= 0 && !r.SubmittedTime.IsZero() {
		return !r.SubmittedTime.Equal(job.Members[at].Run.Submitted) // a retry keeps that time
	}

	// The latest time counts, because a job seems younger once its first member has been removed.
	latest := slices.MaxFunc([]time.Time{r.SubmittedTime, r.StartedTime, r.EndedTime}, time.Time.Compare)
	return !latest.IsZero() && latest.Before(job.Created)
}
