package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/docker/docker/api"
	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/versions"
	"github.com/docker/docker/client"

	"ddocker/internal/clock"
)

// dialect has the API versions of the engine, and a client for them.
type dialect struct {
	min, max string // API versions the engine speaks
	client   *client.Client
}

// tag identifies the engine in the headers that every reply has. It changes when the engine is
// upgraded or downgraded.
type tag struct{ api, server string }

// Ping returns an error if the engine does not answer within two seconds.
func (e *Engine) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err == nil {
		_, err = c.Ping(ctx)
	}
	if err != nil {
		return fmt.Errorf("ping engine: %w", err)
	}
	return nil
}

// WhileAnswering returns a context for work that takes long on a busy engine. The context ends when the engine fails a ping.
// An engine also answers pings while its containerd hangs, so slow work raises a doubt: see [Engine.Doubts].
func (e *Engine) WhileAnswering(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		defer time.AfterFunc(SlowAnswer, e.Doubt).Stop()
		for clock.Sleep(ctx, SlowAnswer/2) && e.Ping(ctx) == nil {
		}
	}()
	return ctx, cancel
}

// Versions returns the oldest and the newest API version that the engine supports, such as "1.12"
// and "1.41". The result is cached until a call fails to reach the engine, or a reply comes from
// another version of it.
func (e *Engine) Versions(ctx context.Context) (oldest, newest string, err error) {
	d, err := e.speak(ctx)
	if err != nil {
		return "", "", err
	}
	return d.min, d.max, nil
}

// speak returns the current dialect, and asks the engine for its versions if necessary. The Docker
// client's own negotiation is not used, because it holds a mutex while it waits, and ignores that
// the engine does not answer.
func (e *Engine) speak(ctx context.Context) (*dialect, error) {
	e.mu.Lock()
	known := e.dialect
	e.mu.Unlock()
	if known != nil {
		return known, nil
	}
	v, err := e.askVersion(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask engine version: %w", err)
	}
	d := &dialect{min: v.MinAPIVersion, max: v.APIVersion}
	version := d.max
	if versions.GreaterThan(version, api.DefaultVersion) {
		version = api.DefaultVersion
	}
	// Neither WithHost nor WithDialContext: both would replace our transport.
	d.client, err = client.NewClientWithOpts(client.WithVersion(version),
		client.WithHTTPClient(&http.Client{Transport: ownTransport{e.RoundTripper()}, CheckRedirect: client.CheckRedirect}))
	if err != nil {
		return nil, fmt.Errorf("make docker client: %w", err)
	}
	e.mu.Lock()
	e.dialect = d
	e.mu.Unlock()
	return d, nil
}

func (e *Engine) askVersion(ctx context.Context) (v types.Version, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://docker/version", nil)
	if err != nil {
		return v, err
	}
	resp, err := e.RoundTripper().RoundTrip(req)
	if err != nil {
		return v, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return v, fmt.Errorf("engine answered %s", resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxReply)).Decode(&v); err != nil {
		return v, fmt.Errorf("decode version: %w", err)
	}
	if v.APIVersion == "" {
		return v, errors.New("the engine's reply has no API version")
	}
	return v, nil
}

// observe notices in a reply's headers that the engine's version has changed.
func (e *Engine) observe(h http.Header) {
	seen := tag{h.Get("Api-Version"), h.Get("Server")}
	if seen.api == "" {
		return // some error replies carry no version
	}
	e.mu.Lock()
	before := e.tag
	e.tag = seen
	if before != (tag{}) && before != seen {
		e.dialect = nil
	}
	e.mu.Unlock()
	if before != (tag{}) && before != seen {
		e.log.Info("engine version changed", "from", before.server, "to", seen.server, "api", seen.api)
	}
}

// forget drops the dialect, so that the next call asks for the versions again.
func (e *Engine) forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dialect = nil
}

// docker returns the Docker client for the engine's dialect.
func (e *Engine) docker(ctx context.Context) (*client.Client, error) {
	d, err := e.speak(ctx)
	if err != nil {
		return nil, err
	}
	return d.client, nil
}

// Client returns Docker's own client of the engine, for the packages below this one. The caller does not
// close it.
func (e *Engine) Client(ctx context.Context) (*client.Client, error) { return e.docker(ctx) }
