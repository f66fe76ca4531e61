package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"ddocker/agent/checkup"
	"ddocker/agent/link"
	"ddocker/agent/membership"
)

// maxCall limits the size of a message between the logs of two nodes, in bytes.
const maxCall = 4 << 20

// rpcHandler serves the other nodes. Only clients with a node's certificate of this cluster get
// here.
func (a *agent) rpcHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /rpc/raft", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCall))
		if err == nil {
			body, err = a.Log.Serve(r.Context(), link.CallerNode(r.Context()), body)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Write(body)
	})
	mux.HandleFunc("POST /rpc/renew", serveJSON(a.members.SignRenewal))
	mux.HandleFunc("POST /rpc/ca-key", serveJSON(a.members.SendKey))
	mux.HandleFunc("POST /rpc/ca-key/keep", serveJSON(a.members.StoreKey))
	mux.HandleFunc("POST /rpc/next-key", serveJSON(a.members.StoreNextKey))
	mux.HandleFunc("POST /rpc/standing", serveJSON(a.members.KeyStatus))
	mux.HandleFunc("POST /rpc/boot", serveJSON(a.members.SendRunID))
	mux.HandleFunc("POST "+pathLoopback, a.serveLoopback)
	mux.HandleFunc("POST "+pathFirewall, serveJSON(a.serveFirewall))
	mux.HandleFunc("POST "+pathFirewallChanged, serveJSON(a.hearFirewall))
	mux.HandleFunc("POST "+pathNetworks, serveJSON(a.serveNetworks))
	mux.Handle("/", a.onlyAtWork(a.workHandler()))
	return mux
}

// workHandler has the routes for other nodes that a waiting agent does not serve.
func (a *agent) workHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /rpc/join", serveJSON(a.members.AdmitHere))
	mux.HandleFunc("POST /rpc/rotate-ca", serveJSON(a.members.RotateCA))
	mux.HandleFunc("POST "+pathLeader, serveJSON(a.serveLeader))
	mux.HandleFunc("POST "+pathHalt, serveJSON(a.hearHalt))
	mux.HandleFunc("POST "+checkup.PathReport, serveJSON(a.checkup.Report))
	mux.HandleFunc("POST "+checkup.PathEcho, serveJSON(a.checkup.Echo))
	mux.Handle("/rpc/image/", a.mover.Handler())
	mux.Handle("/rpc/files/", a.files.Handler())
	mux.Handle("/rpc/dataset/", a.data.Handler())
	mux.Handle("/", a.api.ForNodes())
	return mux
}

// serveJSON serves a function whose message and reply are sent as JSON. Its errors have status 403.
func serveJSON[Q, R any](carryOut func(context.Context, Q) (R, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var message Q
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, link.MaxMessage)).Decode(&message)
		var reply R
		if err == nil {
			reply, err = carryOut(r.Context(), message)
		}
		w.Header().Set("Content-Type", "application/json")
		if err != nil {
			w.WriteHeader(http.StatusForbidden)
			json.NewEncoder(w).Encode(map[string]string{"message": err.Error()})
			return
		}
		json.NewEncoder(w).Encode(reply)
	}
}

// publicHandler serves clients over TLS. The API identifies its clients itself. Two other routes
// are open to all: the request to join, which needs a token, and the hello of nodes, whose
// certificates may have expired.
func (a *agent) publicHandler() http.Handler {
	join := a.recordedJoin(a.members.Admit)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		open := map[string]http.HandlerFunc{"/ddocker/join": join, membership.PathHello: a.members.HelloHandler}[r.URL.Path]
		if open == nil || r.Method != http.MethodPost {
			defer a.watchKey(r)()
			a.serveClient(w, r)
			return
		}
		// This client is not identified yet, so do not wait long for its request.
		if err := http.NewResponseController(w).SetReadDeadline(time.Now().Add(headerTimeout)); err != nil {
			a.Cfg.Logger.Debug("cannot limit the time for an unidentified client's request", "err", err)
		}
		open(w, r)
	})
}

// forward sends a message of the log to another node.
func (a *agent) forward(ctx context.Context, id string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/rpc/raft", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := link.NodeTransport{Transport: a.Transport, ID: id}.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	reply, err := io.ReadAll(io.LimitReader(resp.Body, maxCall))
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("node %s: %s", id, reply)
	}
	return reply, nil
}
