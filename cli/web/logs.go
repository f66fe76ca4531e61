package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/protocol"
)

const (
	// logTail is how many earlier entries of a log are shown.
	logTail = 2000
	// logLag is how long after a program's end an engine may still log its output. No next attempt starts that soon.
	logLag = 100 * time.Millisecond
)

// logs sends the end of a log, and follows it. The message {"IsCut": true} says that the log has more before that.
func (s *Server) logs(ctx context.Context, page *websocket.Conn, name string) error {
	out := newScreen(ctx, page, nil)
	entries := 0
	count := func(time.Time, []byte) error {
		entries++
		return nil
	}
	if err := s.readEntries(out.ctx, name, logTail+1, false, count); err != nil {
		return err
	}
	if entries > logTail {
		if err := wsjson.Write(out.ctx, page, map[string]bool{"IsCut": true}); err != nil {
			return err
		}
	}

	attempts := s.listEarlierAttempts(out.ctx, name)
	return out.show(func(w io.Writer) (int64, error) {
		return 0, s.readEntries(out.ctx, name, logTail, true, markAttempts(w, attempts))
	})
}

// entryWriter takes one entry of a log at a time. The time is zero for the piece of a line that is still growing.
type entryWriter func(at time.Time, text []byte) error

func (take entryWriter) Write(entry []byte) (int, error) {
	stamp, text, _ := bytes.Cut(entry, []byte(" "))
	at, _ := time.Parse(time.RFC3339Nano, string(stamp)) // an entry without a time is shown all the same
	return len(entry), take(at, text)
}

func (s *Server) readEntries(ctx context.Context, name string, tail int, follows bool, take entryWriter) error {
	query := url.Values{"tail": {strconv.Itoa(tail)}, "follow": {strconv.FormatBool(follows)}}
	for _, parameter := range []string{protocol.QueryLive, "stdout", "stderr", "timestamps"} {
		query.Set(parameter, "1")
	}
	answer, err := s.Send(ctx, http.MethodGet, "/containers/"+name+"/logs", query)
	if err != nil {
		return err
	}
	defer answer.Body.Close()

	_, err = stdcopy.StdCopy(take, take, answer.Body)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the connection was lost: the log goes on when its host answers again")
	}
	return err
}

// listEarlierAttempts returns the attempts of a member that another has followed, each with an end. It returns none for other
// containers, and after an error, because the log is worth more than its marks.
func (s *Server) listEarlierAttempts(ctx context.Context, name string) (earlier []protocol.Attempt) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var is struct {
		Name   string
		Config struct{ Labels map[string]string }
	}
	if err := s.get(ctx, "/containers/"+name+"/json", nil, &is); err != nil || is.Config.Labels[protocol.LabelJob] == "" {
		return nil
	}

	job, _ := s.askJob(ctx, is.Config.Labels[protocol.LabelJob])
	for _, m := range job.Members {
		if "/"+m.Name != is.Name {
			continue
		}
		for i, a := range m.Attempts {
			hasNext := i+1 < len(m.Attempts)
			if hasNext && a.ExitCode == nil { // it was lost with its host, so its end is only an estimate
				a.EndedTime = m.Attempts[i+1].StartedTime.Add(-time.Second)
			}
			// The present run is listed only once its start is confirmed.
			if isUnderWay := m.State == protocol.JobRuns; hasNext || isUnderWay && !a.EndedTime.IsZero() {
				earlier = append(earlier, a)
			}
		}
	}
	return earlier
}

// markAttempts writes a log's entries to w, with a line after those of each attempt. It goes by the attempts' ends, which are from
// the same clock as the log's times.
func markAttempts(w io.Writer, attempts []protocol.Attempt) entryWriter {
	var last []byte // the last byte that was written
	return func(at time.Time, text []byte) error {
		var marks []byte
		for len(attempts) > 0 && (at.IsZero() || at.Sub(attempts[0].EndedTime) > logLag) {
			how := ""
			if code := attempts[0].ExitCode; code != nil {
				how = fmt.Sprint(" with exit code ", *code)
			}
			if last != nil { // otherwise the page has nothing of that attempt
				marks = fmt.Appendf(marks, "----- An attempt on %s has ended%s. The next begins here. -----\n", attempts[0].Host, how)
			}
			attempts = attempts[1:]
		}
		if marks != nil && last[0] != '\n' {
			marks = append([]byte("\n"), marks...)
		}

		all := append(marks, text...)
		if len(all) > 0 {
			last = all[len(all)-1:]
		}
		_, err := w.Write(all)
		return err
	}
}
