package streams

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/internal/clock"
)

// openTimeout is how long the holder may take to open a way.
const openTimeout = 20 * time.Second

// containerWay serves a raw stream into a container. The last word of the route names the way. It waits for the end of a
// move's pause.
func (a *Streams) containerWay(w http.ResponseWriter, c *fleet.Call) error {
	ctx, cancel := context.WithTimeout(c.Context(), openTimeout)
	defer cancel()
	t, err := a.Reach(w, c, a.AwaitResumed(ctx, c.Container.Target))
	if err == nil {
		err = a.CheckEntry(c, t)
	}
	if err != nil {
		return err
	}
	if owner := c.URL.Query().Get("owner"); owner != "" && t.Placement != nil && t.Placement.Owner != owner {
		return wire.Forbidden("the name %s now belongs to a container of %s: connect again if you mean that container", t.Name, t.Placement.Owner)
	}
	return a.serveWay(w, c, t.Node, t.Container, "container "+t.Name)
}

// sessionWay serves a raw stream to an exec session.
func (a *Streams) sessionWay(w http.ResponseWriter, c *fleet.Call) error {
	at, err := a.findExec(c.Context(), c.Ref)
	if err != nil {
		return err
	}
	return a.serveWay(w, c, at.Node, c.Ref, "the exec session")
}

// serveWay joins the client with the node. Unlike sendStream it never adds an explanation: the bytes
// are in a protocol that it does not know.
func (a *Streams) serveWay(w http.ResponseWriter, c *fleet.Call, node, id, what string) error {
	if !strings.EqualFold(c.Header.Get("Upgrade"), "tcp") || c.ContentLength != 0 {
		return wire.Refusef(http.StatusBadRequest, `this route becomes a raw stream: send "Connection: Upgrade" and "Upgrade: tcp", and no body`)
	}
	// The request's context would end with the client's half of the stream.
	ctx, cut := context.WithCancelCause(context.WithoutCancel(c.Context()))
	s := &Stream{api: a, Call: c, node: node, Cancel: cut}
	a.Open.Add(s)
	defer a.Open.Remove(s)
	defer s.spare.Wait()
	defer cut(nil)
	far, err := s.openWay(ctx, id)
	if err != nil {
		return fmt.Errorf("%s on host %s: %w", what, a.Hosts.Name(node), err)
	}
	s.preconnect(ctx)
	s.spare.Go(func() {
		for clock.Sleep(ctx, DeadEvery/2) { // OpenStreams.Run may be waiting for a dead node
			s.checkRight(a)
		}
	})
	wire.ServeRaw(ctx, w, far, a.Local.Buffers)
	return nil
}

func (s *Stream) openWay(ctx context.Context, id string) (io.ReadWriteCloser, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	way, query := path.Base(s.Call.Row.Path), s.Call.URL.Query()
	if s.node == s.api.Cfg.Self {
		return s.api.Local.OpenWay(ctx, way, id, query)
	}
	query.Set("way", way)
	query.Set("id", id)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://ddocker"+local.PathWay+"?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	resp, err := s.api.Cfg.Peer(s.node).RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("the agent there does not answer (%w): see \"ddocker nodes\"", err)
	}
	if far, ok := resp.Body.(io.ReadWriteCloser); ok && resp.StatusCode == http.StatusSwitchingProtocols {
		return far, nil
	}
	defer resp.Body.Close()
	return nil, wire.ReadError(resp)
}
