package local

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/api/wire"
	"ddocker/internal/clock"
	"ddocker/protocol"
)

// previewEvery is the pause between two previews of a line.
const previewEvery = 100 * time.Millisecond

var logsPath = regexp.MustCompile(`^/containers/([^/]+)/logs$`)

// liveLog is the answer to a request with [protocol.QueryLive].
type liveLog struct {
	source io.Reader
	lines  [2]growingLine // of stdout and stderr

	sending sync.Mutex // guards what follows. It is held for as long as the client stalls, so the attach never takes it
	out     *bufio.Writer
	waits   time.Time // since when the source has had nothing; zero while the client is behind
}

// enliven replaces the body of an engine's answer, if that is a log for such a request.
func (l *Local) enliven(r *http.Response) {
	_, path := wire.SplitVersion(r.Request.URL.Path)
	names := logsPath.FindStringSubmatch(path)
	if names == nil || r.StatusCode != http.StatusOK {
		return
	}
	query, source := r.Request.URL.Query(), r.Body
	if query.Has(protocol.QueryBars) {
		l.answerBars(r, names[1])
		return
	}
	if !query.Has(protocol.QueryLive) || !wire.ParseBool(query.Get("timestamps")) {
		return
	}
	body, to := io.Pipe()
	r.Body, r.ContentLength = body, -1
	r.Header.Del("Content-Length")
	r.Header.Set("Content-Type", types.MediaTypeMultiplexedStream)
	log := &liveLog{source: source, out: bufio.NewWriterSize(to, 2*entrySize)}
	ctx, cancel := context.WithCancel(r.Request.Context())
	var previewing sync.WaitGroup
	if wire.ParseBool(query.Get("follow")) {
		previewing.Go(func() { l.attachOutput(ctx, names[1], query, log.lines[0].see, log.lines[1].see) })
		previewing.Go(func() { log.keepPreviewing(ctx) })
	}
	go func() {
		err := copyOutput(log, splitEntries, log.takeEntries(0), log.takeEntries(1))
		cancel()
		source.Close()
		previewing.Wait()
		log.out.Flush() // on an error the client is gone
		to.CloseWithError(err)
	}()
}

// Read reads the engine's log. What was taken from it so far is sent first, because the read may block.
func (g *liveLog) Read(p []byte) (int, error) {
	g.sending.Lock()
	err := g.out.Flush()
	g.waits = time.Now()
	if g.sending.Unlock(); err != nil {
		return 0, err
	}
	return g.source.Read(p)
}

func (g *liveLog) takeEntries(stream int) writerFunc {
	return func(entry []byte) error {
		g.sending.Lock()
		defer g.sending.Unlock()
		g.waits = time.Time{}
		stamp, text := cutStamp(entry)
		return g.send(stream, stamp, g.lines[stream].settle(text))
	}
}

func (g *liveLog) keepPreviewing(ctx context.Context) {
	for clock.Sleep(ctx, previewEvery) {
		g.sending.Lock()
		for stream := range g.lines {
			if g.waits.IsZero() || time.Since(g.waits) < previewEvery/2 {
				break
			}
			if text := g.lines[stream].preview(); len(text) > 0 {
				g.send(stream, []byte(zeroStamp), text) // out keeps an error for the next entry
				g.out.Flush()
			}
		}
		g.sending.Unlock()
	}
}

// send writes one frame. The caller must hold sending.
func (g *liveLog) send(stream int, stamp, text []byte) error {
	frame := append(g.out.AvailableBuffer(), byte(stdcopy.Stdout)+byte(stream), 0, 0, 0)
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(stamp)+len(text)))
	_, err := g.out.Write(append(append(frame, stamp...), text...))
	return err
}

// attachOutput passes on the streams of a container that a query for its log names, until ctx ends. The writers must not
// block, or the container would. After an error there is just no preview.
func (l *Local) attachOutput(ctx context.Context, container string, log url.Values, stdout, stderr writerFunc) {
	query := url.Values{"stream": {"1"}, "stdout": log["stdout"], "stderr": log["stderr"]}
	r, err := http.NewRequestWithContext(ctx, wire.Post, "http://docker/containers/"+container+"/attach?"+query.Encode(), nil)
	if err != nil {
		return
	}
	r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	answer, err := l.Engine.RoundTrip(r)
	if err != nil {
		return
	}
	defer answer.Body.Close()
	defer context.AfterFunc(ctx, func() { answer.Body.Close() })()
	if answer.StatusCode == http.StatusSwitchingProtocols {
		copyOutput(answer.Body, splitAnywhere, stdout, stderr)
	}
}
