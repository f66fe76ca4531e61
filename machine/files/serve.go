package files

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
)

const (
	pathDescribe  = "/rpc/files/describe"
	pathMeasure   = "/rpc/files/measure"
	pathSpace     = "/rpc/files/room"
	pathSend      = "/rpc/files/send"
	pathStaged    = "/rpc/files/staged"
	pathVolume    = "/rpc/files/volume"
	pathWhole     = "/rpc/files/whole"
	pathRead      = "/rpc/files/read"
	pathIndex     = "/rpc/files/index"
	pathCheck     = "/rpc/files/check"
	pathPointSize = "/rpc/files/point-size"

	// headerLogDriver has the log driver of the container whose files are sent.
	headerLogDriver = "Ddocker-Log-Driver"

	maxMessage = 16 << 20 // bytes
	// receiverTimeout is how long a sender waits for its receiver, which may be removing a million files.
	receiverTimeout = 10 * time.Minute
)

// question names the files of a container or a volume.
type question struct {
	Container string `json:"container"` // or the identity of the volume
	Volume    string `json:"-"`
	Transfer  uint64 `json:"-"`
	Parts
	Remap string `json:"remap,omitempty"` // of the engine that is to get them
	Pause bool   `json:"-"`               // see [Store.sendPaused]
	// Part, if there is a Stage, is sent as a volume. With are sent afterwards, in the same pause.
	Stage, Part string     `json:"-"`
	With        []question `json:"-"`
}

// encode returns the query of pathSend.
func (q question) encode() string {
	query := url.Values{"container": {q.Container}, "volume": q.Volumes, "remap": {q.Remap}}
	if q.Volume != "" {
		query.Set("name", q.Volume)
		query.Set("transfer", strconv.FormatUint(q.Transfer, 10))
	}
	if q.Stage != "" {
		query.Set("stage", q.Stage)
		query.Set("part", q.Part)
	}
	if q.Pause {
		query.Set("pause", "1")
	}
	for _, other := range q.With {
		query.Add("with", other.encode())
	}
	return query.Encode()
}

func decodeQuestion(text string) question {
	query, _ := url.ParseQuery(text) // what is malformed names no files
	q := question{Container: query.Get("container"), Volume: query.Get("name"), Parts: Parts{query["volume"]}, Remap: query.Get("remap"), Pause: query.Has("pause")}
	q.Transfer, _ = strconv.ParseUint(query.Get("transfer"), 10, 64) // 0 without one
	q.Stage, q.Part = query.Get("stage"), query.Get("part")
	for _, other := range query["with"] {
		q.With = append(q.With, decodeQuestion(other))
	}
	return q
}

func (q question) all() []question { return append([]question{q}, q.With...) }

// parts returns the parts that are sent. A paused pass has no log, which need not fit the other files and would be read whole.
func (q question) parts() []part {
	return slices.DeleteFunc(partsOf(q.Volumes), func(p part) bool { return q.Pause && p.name == partLog })
}

// failure is the body of a reply with an error.
type failure struct {
	Message string `json:"message"`
	Kind    string `json:"kind"` // a key of kinds, or kindOther
}

const kindOther = "other"

// kinds are the errors that callers on other nodes can tell apart.
var kinds = map[string]error{"room": ErrNoSpace, "unsupported": ErrUnsupported, "missing": errdefs.ErrNotFound, "incomplete": ErrIncomplete, "placeholder": ErrPlaceholder}

// Handler serves the paths below /rpc/files/. It hands out the files and secrets of all containers, so only nodes of the
// cluster may reach it.
func (s *Store) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathDescribe, serveJSON(func(ctx context.Context, q question) (any, error) {
		return s.Describe(ctx, Source{Node: s.cfg.Self, Container: q.Container})
	}))
	mux.Handle("POST "+pathMeasure, serveJSON(func(ctx context.Context, q question) (any, error) {
		return s.Measure(ctx, Source{Node: s.cfg.Self, Container: q.Container}, q.Parts)
	}))
	mux.Handle("POST "+pathVolume, serveJSON(func(ctx context.Context, q volumeQuestion) (any, error) {
		return s.ExamineVolume(ctx, s.cfg.Self, q.Name, q.Limit)
	}))
	mux.Handle("POST "+pathSpace, serveJSON(func(ctx context.Context, size Size) (any, error) {
		return struct{}{}, s.CheckSpace(ctx, size)
	}))
	mux.Handle("POST "+pathStaged, serveJSON(func(_ context.Context, stage string) (any, error) { return s.Staged(stage) }))
	mux.Handle("POST "+pathWhole, serveJSON(func(ctx context.Context, stage string) (any, error) { return s.findWhole(ctx, s.cfg.Self, stage) }))
	mux.HandleFunc("POST "+pathSend, s.serveFiles)
	mux.Handle("POST "+pathPointSize, serveJSON(func(ctx context.Context, stage string) (any, error) { return s.measurePoint(ctx, stage) }))
	mux.Handle("POST "+pathRead, serveStream(s.readHere))
	mux.Handle("POST "+pathIndex, serveStream(s.openIndex))
	mux.Handle("POST "+pathCheck, serveStream(s.beginCheck))
	return mux
}

func serveJSON[Q any](answer func(context.Context, Q) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q Q
		var reply any
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage)).Decode(&q)
		if err == nil {
			reply, err = answer(r.Context(), q)
		}
		if err != nil {
			refuse(w, err)
			return
		}
		json.NewEncoder(w).Encode(reply)
	}
}

func serveStream[Q any](open func(context.Context, Q) (io.ReadCloser, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMessage)).Decode(&q); err != nil {
			refuse(w, err)
			return
		}
		answer, err := open(r.Context(), q)
		if err != nil {
			refuse(w, err)
			return
		}
		defer answer.Close()

		if _, err := io.Copy(servedConn{out: w, control: http.NewResponseController(w)}, answer); err != nil {
			panic(http.ErrAbortHandler) // the reader must not take a part for the whole
		}
	}
}

func refuse(w http.ResponseWriter, err error) {
	f := failure{err.Error(), kindOther}
	for name, kind := range kinds {
		if errors.Is(err, kind) || kind == errdefs.ErrNotFound && errdefs.IsNotFound(err) {
			f.Kind = name
		}
	}
	w.WriteHeader(http.StatusConflict)
	json.NewEncoder(w).Encode(f)
}

// serveFiles sends files. The bodies of request and reply are the two directions of one connection.
func (s *Store) serveFiles(w http.ResponseWriter, r *http.Request) {
	conn := servedConn{r.Body, w, http.NewResponseController(w)}
	q := decodeQuestion(r.URL.RawQuery)
	if err := conn.control.EnableFullDuplex(); err != nil {
		refuse(w, err)
		return
	}
	sources, logDriver, err := s.locate(r.Context(), q)
	if err != nil {
		refuse(w, err)
		conn.control.Flush()
		io.Copy(io.Discard, conn) // see send
		return
	}
	w.Header().Set(headerLogDriver, logDriver)
	conn.control.Flush()
	s.send(r.Context(), conn, sources, q)
}

type servedConn struct {
	in      io.Reader
	out     io.Writer
	control *http.ResponseController
}

func (c servedConn) Read(p []byte) (int, error) {
	c.control.SetReadDeadline(time.Now().Add(receiverTimeout))
	return c.in.Read(p)
}

func (c servedConn) Write(p []byte) (int, error) {
	c.control.SetWriteDeadline(time.Now().Add(receiverTimeout))
	n, err := c.out.Write(p)
	if err == nil {
		err = c.control.Flush()
	}
	return n, err
}
