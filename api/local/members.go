package local

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// PathMembers takes a list of [MemberDetails], and returns it with what the node has found within [MembersPatience].
const PathMembers = "/ddocker/local/members"

// MembersPatience is how long a node reads logs for one request to [PathMembers].
const MembersPatience = 2 * time.Second

const (
	// logsAtOnce is how many logs are read at the same time.
	logsAtOnce = 8
	// lastEntries is how many entries at the end of a log are searched for text.
	lastEntries = "100"
	// streamsRace is how much later than a line of stderr an engine may log an earlier line of stdout.
	streamsRace = 10 * time.Millisecond
	// maxLastLine is in characters.
	maxLastLine = 200
)

// MemberDetails is what only its host knows about a member of a job.
type MemberDetails struct {
	Container string // ID
	Failed    bool   // it asks for LastLine
	Peak      ledger.Peak
	LastLine  string
}

func (l *Local) members(w http.ResponseWriter, r *http.Request) {
	var list []MemberDetails
	if err := json.NewDecoder(io.LimitReader(r.Body, wire.MaxBody)).Decode(&list); err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the request: %s", err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), MembersPatience)
	defer cancel()
	var reading errgroup.Group
	reading.SetLimit(logsAtOnce)
	for i := range list {
		m := &list[i]
		if m.Peak = l.Cfg.Usage.Peak(m.Container); m.Failed {
			reading.Go(func() error { m.LastLine = l.readLastLine(ctx, m.Container); return nil })
		}
	}
	reading.Wait()
	wire.Reply(w, http.StatusOK, list)
}

// readLastLine returns the last line with text in a container's log, or "" if the log cannot be read to its end.
func (l *Local) readLastLine(ctx context.Context, container string) string {
	r, err := http.NewRequestWithContext(ctx, wire.Get, "http://docker/containers/"+container+"/logs?stdout=1&stderr=1&timestamps=1&tail="+lastEntries, nil)
	if err != nil {
		return ""
	}
	answer, err := l.Open(r, wire.OwnVersion)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return ""
	}
	return findLastLine(answer.Body)
}

// findLastLine is readLastLine for a log with times.
func findLastLine(log io.Reader) string {
	var last string
	var lastError time.Time // of stderr's last text
	take := func(isStderr bool) writerFunc {
		var whole growingLine
		var begun, line []byte // the entries of one line have the same time
		return func(entry []byte) error {
			stamp, text := cutStamp(entry)
			if !bytes.Equal(stamp, begun) || bytes.HasSuffix(line, []byte("\n")) {
				begun, line = bytes.Clone(stamp), nil
			}
			line = append(line[max(0, len(line)-2*entrySize):], whole.settle(text)...)
			at, _ := time.Parse(time.RFC3339Nano, string(bytes.TrimSpace(stamp)))
			switch plain := protocol.PlainLine(string(line)); {
			case plain == "":
			case isStderr:
				last, lastError = plain, at
			case lastError.IsZero() || at.Sub(lastError) >= streamsRace:
				last = plain
			}
			return nil
		}
	}
	if copyOutput(log, splitEntries, take(false), take(true)) != nil {
		return ""
	}
	if characters := []rune(last); len(characters) > maxLastLine {
		return string(characters[:maxLastLine-3]) + "..."
	}
	return last
}
