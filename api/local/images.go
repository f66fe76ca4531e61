package local

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/disk"
	"ddocker/machine/engine"
	"ddocker/machine/image"
)

// Paths by which nodes ask each other about images, and their parameters.
const (
	PathBring  = "/ddocker/local/bring"  // fetch an image to this node
	PathSettle = "/ddocker/local/settle" // make the engine's names of images agree with the ledger
	// PathSaveFiles makes an image with the files of the query's "container", and answers with its ID: see [Images.CommitFiles].
	PathSaveFiles = "/ddocker/local/save-files"

	QueryClaim = "ddocker.claim"
	QueryName  = "ddocker.name"
	QueryOwner = "ddocker.owner"
)

// Heartbeat is how often the answer to PathBring has a line at least, so that the other node knows
// that this one is alive.
const Heartbeat = 5 * time.Second

// BringLine is one line of the answer to PathBring. The last one has either Done or Error.
type BringLine struct {
	image.Progress
	Done  bool   `json:"done,omitempty"`
	Error string `json:"error,omitempty"`
	// NoSpace is set with Error if the image does not fit.
	NoSpace *image.NoSpaceError `json:"noSpace,omitempty"`
}

// bring fetches an image to this node and reports the progress, as lines of JSON.
func (l *Local) bring(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.WriteHeader(http.StatusOK)
	lines, flush := json.NewEncoder(w), http.NewResponseController(w)
	last := time.Now()
	flush.Flush()
	l.catchUp(r.Context(), query.Get(wire.QueryIndex))
	err := wire.Follow(func(report func(image.Progress)) error {
		return l.Cfg.Images.Bring(r.Context(), query.Get("id"), query.Get("name"), disk.Purpose(query.Get("purpose")), report)
	}, func(news []image.Progress) {
		if len(news) == 0 && time.Since(last) >= Heartbeat {
			news = []image.Progress{{}}
		}
		for _, p := range news {
			lines.Encode(BringLine{Progress: p}) // an error means that the other node has gone
			last = time.Now()
		}
		if len(news) > 0 {
			flush.Flush()
		}
	})
	end := BringLine{Done: err == nil}
	if err != nil {
		end.Error = err.Error()
		end.NoSpace, _ = errors.AsType[*image.NoSpaceError](err)
	}
	lines.Encode(end)
}

// catchUp waits until this node knows the log up to the index that the other node knows, but for
// ten seconds at most: the request may succeed without that.
func (l *Local) catchUp(ctx context.Context, index string) {
	if at, err := strconv.ParseUint(index, 10, 64); err == nil {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		l.Cfg.Log.Wait(ctx, at) // an error means that the time is up
	}
}

// settle makes this engine's names of images agree with the ledger's.
func (l *Local) settle(w http.ResponseWriter, r *http.Request) {
	index, err := strconv.ParseUint(r.URL.Query().Get(wire.QueryIndex), 10, 64)
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the index to settle: %s", err)
		return
	}
	removed, err := l.Cfg.Images.SettleImages(r.Context(), index)
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	wire.Reply(w, http.StatusOK, append([]engine.RemovedImage{}, removed...))
}

// commit makes an image of a container of this node.
func (l *Local) commit(w http.ResponseWriter, r *http.Request, version string) {
	query := r.URL.Query()
	i := ledger.Image{Claim: query.Get(QueryClaim), Name: query.Get(QueryName), Owner: query.Get(QueryOwner)}
	var err error
	if i.Index, err = strconv.ParseUint(query.Get(wire.QueryIndex), 10, 64); err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the index of the claim: %s", err)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, wire.MaxBody))
	if err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the request: %s", err)
		return
	}
	for _, key := range []string{QueryClaim, QueryName, QueryOwner, wire.QueryIndex} {
		query.Del(key)
	}
	status, answer, err := l.Cfg.Images.Commit(r.Context(), i, version, query.Encode(), body)
	if err != nil {
		wire.FailWith(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(answer)
}

func (l *Local) saveFiles(w http.ResponseWriter, r *http.Request) {
	id, err := l.Cfg.Images.CommitFiles(r.URL.Query().Get("container"))
	if err != nil {
		wire.Fail(w, http.StatusInternalServerError, "%s", err)
		return
	}
	io.WriteString(w, id)
}
