package local

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

// PathMembers takes a list of [MemberDetails], and returns it with what the node has found within [MembersPatience].
// [protocol.QueryResults] chooses the longer patience.
const PathMembers = "/ddocker/local/members"

// MembersPatience returns how long a node reads logs for one request to [PathMembers]. Details only adorn a list, but
// results are what the user has asked for, and may take the logs of a whole sweep. Clients wait for 30 seconds.
func MembersPatience(wantsResults bool) time.Duration {
	if wantsResults {
		return 15 * time.Second
	}
	return 2 * time.Second
}

const (
	// logsAtOnce is how many logs are read at the same time.
	logsAtOnce = 8
	// lastEntries is how many entries at the end of a log are searched for text.
	lastEntries = 100
	// moreEntries is how many are searched for a line that a launcher's tracebacks or a library's farewell may have buried.
	moreEntries = 500
	// streamsRace is how much later than a line of stderr an engine may log an earlier line of stdout.
	streamsRace = 10 * time.Millisecond
	// maxLastLine is in characters. A longer line is cut, and ends with cutMark.
	maxLastLine = 200
	cutMark     = "..."
)

// readOnlyComplaint matches how the system, and so LMDB and most libraries, and how SQLite refuse a write to a read-only mount.
var readOnlyComplaint = regexp.MustCompile(`(?i:read-only file ?system|readonly database|unable to open database file)|\b(EROFS|ReadOnlyFilesystem|lmdb\.ReadonlyError)\b`)

// MemberDetails is what only its host knows about a member of a job.
type MemberDetails struct {
	Container string // ID
	// ReadsLog asks for all that follows Recent.
	ReadsLog bool
	// PrefersObject makes the last line of stdout count if it is a JSON object, whatever stderr has after it.
	PrefersObject bool `json:",omitempty"`
	// SeeksComplaint asks for HasComplaint.
	SeeksComplaint bool `json:",omitempty"`

	Peak ledger.Peak
	// Work is about the whole run, and Recent about its last minutes.
	Work, Recent *ledger.Work `json:",omitempty"`
	// IsRead tells a log without text from a log that could not be read.
	IsRead   bool `json:",omitempty"`
	LastLine string
	Metrics  []protocol.Metric `json:",omitempty"`
	// HasComplaint says that the end of the log complains of read-only files.
	HasComplaint bool `json:",omitempty"`

	mayHaveBar bool // its output was read, and is not hidden
}

func (l *Local) members(w http.ResponseWriter, r *http.Request) {
	var list []MemberDetails
	if err := json.NewDecoder(io.LimitReader(r.Body, wire.MaxBody)).Decode(&list); err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the request: %s", err)
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), MembersPatience(wire.ParseBool(r.URL.Query().Get(protocol.QueryResults))))
	defer cancel()
	var reading errgroup.Group
	reading.SetLimit(logsAtOnce)
	for i := range list {
		m := &list[i]
		m.Peak = l.Cfg.Usage.Peak(m.Container)
		m.Work, m.Recent = l.Cfg.Usage.Work(m.Container)
		if m.ReadsLog {
			reading.Go(func() error { return l.readLog(ctx, m) })
		}
	}
	_ = reading.Wait() // IsRead tells of each failure

	var watching sync.WaitGroup
	for i := range list {
		// A result says more than a bar.
		if m := &list[i]; m.mayHaveBar && len(m.Metrics) == 0 {
			watching.Go(func() {
				bars := l.findBars(ctx, m.Container)
				m.LastLine = cutLine(cmp.Or(bars.Stderr, bars.Stdout, m.LastLine))
			})
		}
	}
	watching.Wait()
	wire.Reply(w, http.StatusOK, list)
}

// readLog adds what the end of a member's log says. After an error it has added nothing.
func (l *Local) readLog(ctx context.Context, m *MemberDetails) error {
	entries := lastEntries
	if m.SeeksComplaint {
		entries = moreEntries
	}
	end, err := l.readLogEnd(ctx, m.Container, entries, m.SeeksComplaint)
	if err != nil {
		return err
	}

	// An engine counts the entries of both streams, even if it is asked for one.
	if m.PrefersObject && end.lastOfStdout == "" && end.entries >= entries {
		if end, err = l.readLogEnd(ctx, m.Container, moreEntries, false); err != nil {
			return err
		}
	}

	line := end.last
	if m.PrefersObject {
		if _, isObject := parseMetrics(end.lastOfStdout); isObject {
			line = end.lastOfStdout
		}
	}
	m.IsRead, m.LastLine, m.HasComplaint = true, cutLine(line), end.hasComplaint
	m.mayHaveBar = !end.isHidden
	m.Metrics, _ = parseMetrics(line)
	return nil
}

func cutLine(line string) string {
	if characters := []rune(line); len(characters) > maxLastLine {
		return string(characters[:maxLastLine-len(cutMark)]) + cutMark
	}
	return line
}

// logEnd is what the last entries of a log say. Its lines are plain, and whole up to twice entrySize.
type logEnd struct {
	last, lastOfStdout string // with text; all output of a terminal counts as stdout
	entries            int
	hasComplaint       bool
	isHidden           bool // it may have a former owner's secrets
}

func (l *Local) readLogEnd(ctx context.Context, container string, entries int, seeksComplaint bool) (logEnd, error) {
	target := fmt.Sprintf("http://docker/containers/%s/logs?stdout=1&stderr=1&timestamps=1&tail=%d", container, entries)

	// Whoever asks, the lines of a former owner's runs are left out if they may have her secrets.
	if p := ledger.See(l.Cfg.Log, func(lg *ledger.Ledger) *ledger.Placement { return lg.PlacementOf(container) }); p.WasGiven() {
		var in struct{ Config engine.Secrets }
		if err := l.Inspect(ctx, container, &in); err != nil || in.Config.AreForeignTo(p.Owner) {
			return logEnd{isHidden: true}, err
		}
		if emptied := in.Config.Emptied(); !emptied.IsZero() {
			target += "&since=" + wire.FormatTime(emptied)
		}
	}

	r, err := http.NewRequestWithContext(ctx, wire.Get, target, nil)
	if err != nil {
		return logEnd{}, err
	}
	answer, err := l.Open(r, wire.OwnVersion)
	if err != nil {
		return logEnd{}, err
	}
	defer answer.Body.Close()

	if answer.StatusCode != http.StatusOK {
		return logEnd{}, fmt.Errorf("read the log of %s: %s", container, answer.Status)
	}
	return scanLogEnd(answer.Body, seeksComplaint)
}

// wandbPrefix begins the lines that wandb prints at exit, on either stream. They would hide the program's own last line.
const wandbPrefix = "wandb:"

// scanLogEnd reads a log with times.
func scanLogEnd(log io.Reader, seeksComplaint bool) (logEnd, error) {
	var end logEnd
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
			end.entries++

			plain := protocol.PlainLine(string(line))
			if plain == "" || strings.HasPrefix(plain, wandbPrefix) {
				return nil
			}
			if seeksComplaint && readOnlyComplaint.MatchString(plain) {
				end.hasComplaint = true
			}

			at, _ := time.Parse(time.RFC3339Nano, string(bytes.TrimSpace(stamp)))
			if isStderr {
				end.last, lastError = plain, at
				return nil
			}
			end.lastOfStdout = plain
			if lastError.IsZero() || at.Sub(lastError) >= streamsRace {
				end.last = plain
			}
			return nil
		}
	}

	err := copyOutput(log, splitEntries, take(false), take(true))
	return end, err
}
