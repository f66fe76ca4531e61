package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ddocker/internal/crash"
)

const (
	// mostStreams is how many layers may be sent at the same time.
	mostStreams = 64
	// interimEvery is how often a node sends an interim response while it works on an answer.
	interimEvery = 10 * time.Second
	// forwarderHeader names the node that forwards a layer.
	forwarderHeader = "Ddocker-Forwarder"
)

// Handler serves this host's images to other nodes:
//
//	GET /rpc/image/{id}                an Image, as JSON
//	GET /rpc/image/{id}/layer/{chain}  bytes of a layer, by Range
//
// With measure=1, the image has no guessed sizes. The bytes may have a Content-Encoding.
//
// If another node is receiving the layer and forwards it, the answer to the second request is 307
// with the name of that node in the header Ddocker-Forwarder. With direct=1 this host always
// sends the layer itself.
//
// A host that is still receiving the layer serves the bytes in its window. With join=1 it also
// answers if the requested bytes have left the window: it then starts at its current position,
// which is in Content-Range. It also has the small layers of the last few seconds then.
func (m *Mover) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /rpc/image/{id}", m.serveImage)
	mux.HandleFunc("GET /rpc/image/{id}/layer/{chain}", m.serveLayer)
	return mux
}

func (m *Mover) serveImage(w http.ResponseWriter, r *http.Request) {
	im, err := m.lookUp(w, r)
	if err != nil {
		refuse(w, err)
		return
	}
	m.cfg.Crash.At(crash.ImageDescribing)
	text, err := json.Marshal(im)
	if err != nil {
		refuse(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(text) // an error means that the client is gone
}

// lookUp returns the image of a request. That may take the engine a long time.
func (m *Mover) lookUp(w http.ResponseWriter, r *http.Request) (*Image, error) {
	id := r.PathValue("id")
	if !isDigest(id) {
		return nil, fmt.Errorf("%w %.80q", ErrNotFound, id)
	}
	return patiently(w, r, func(ctx context.Context) (*Image, error) {
		if r.URL.Query().Has("measure") {
			if err := m.measure(ctx, id); err != nil {
				return nil, err
			}
		}

		im, err := m.cfg.Backend.Image(ctx, id)
		if !errors.Is(err, ErrNotFound) || m.cfg.Restore == nil || m.isFetching(id) {
			return im, err
		}

		if err := m.cfg.Restore(ctx, id); err != nil {
			return nil, err
		}
		return m.cfg.Backend.Image(ctx, id)
	})
}

// isFetching reports whether this host asks others for an image. Two such hosts must not wait for each other.
func (m *Mover) isFetching(id string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.flights[id] != nil && m.flights[id].recipe == nil
}

// patiently waits for the result of do, and sends interim responses to the client meanwhile. It
// waits for do even if the client is gone.
func patiently[T any](w http.ResponseWriter, r *http.Request, do func(context.Context) (T, error)) (T, error) {
	var result T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		result, err = do(r.Context())
	}()
	tick := time.NewTicker(interimEvery)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return result, err
		case <-tick.C:
			w.WriteHeader(http.StatusProcessing)
		}
	}
}

// refuse answers with an error as plain text.
func refuse(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, ErrNotFound):
		status = http.StatusNotFound
	case errors.Is(err, errPassed):
		status = http.StatusRequestedRangeNotSatisfiable
	case errors.Is(err, errBusy):
		status = http.StatusServiceUnavailable
	}
	http.Error(w, err.Error(), status)
}
