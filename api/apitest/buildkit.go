package apitest

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing/synctest"

	"ddocker/api/images/rpc"
	"ddocker/api/wire"
	"ddocker/machine/engine"
)

// Solve is the method of BuildKit that makes a whole build.
const Solve = "/moby.buildkit.v1.Control/Solve"

// FakeBuildKit lets serve answer the calls that reach the host's BuildKit.
func (h *Host) FakeBuildKit(serve func(r *http.Request, request rpc.Message) []rpc.Message) {
	h.API.Local.GRPC = wire.Forward(RoundTripFunc(func(r *http.Request) (*http.Response, error) {
		request, err := rpc.Read(r.Body)
		var body bytes.Buffer
		for _, m := range serve(r, request) {
			body.Write(m.Frame())
		}
		return &http.Response{
			StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {wire.TypeGRPC}}, Request: r, ContentLength: -1,
			Body: io.NopCloser(&body), Trailer: http.Header{"Grpc-Status": {"0"}},
		}, err
	}), "the Docker Engine", h.API.Log, new(wire.Buffers))
}

// OverUpgrade returns a transport that reaches the host's BuildKit through the route /grpc, with a connection for each call.
func (h *Host) OverUpgrade() *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{Protocols: protocols, DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		conn, err := h.Client.DialContext(h.w.Context(), "", "")
		if err != nil {
			return nil, err
		}
		return engine.Upgrade(conn, "/grpc", "h2c")
	}}
}

// AskBuildKit calls a method through the host's API, and returns the messages of the answer.
func (h *Host) AskBuildKit(way *http.Transport, method string, request rpc.Message) (answer []rpc.Message, err error) {
	err = rpc.Call(h.w.Context(), way, method, http.Header{"Content-Type": {wire.TypeGRPC}}, request, func(m rpc.Message) error {
		answer = append(answer, m)
		return nil
	})
	return answer, err
}

// SolveRequest returns the request for a build whose image gets the names, which are separated by commas.
func SolveRequest(names string) rpc.Message {
	exporter := rpc.Message{}.WithText(1, "moby").WithMap(2, map[string]string{"name": names})
	return rpc.Message{}.WithText(1, "ref").WithList(13, exporter)
}

// OpenBuild begins a build of the present caller's with BuildKit. It lasts until end is called with the image that BuildKit shall
// report, which the test has put on the engine. End returns what the client is told.
func (h *Host) OpenBuild(names string) (end func(built string) error) {
	built, ended := make(chan string, 1), make(chan error, 1)
	begun := make(chan struct{})
	h.FakeBuildKit(func(*http.Request, rpc.Message) []rpc.Message {
		close(begun)
		return []rpc.Message{rpc.Message{}.WithMap(1, map[string]string{"containerimage.digest": <-built})}
	})
	go func() {
		_, err := h.AskBuildKit(h.OverUpgrade(), Solve, SolveRequest(names))
		ended <- err
	}()

	select {
	case <-begun:
	case err := <-ended:
		h.w.Fatalf("the build of %q has not begun: %v", names, err)
	}
	finish := sync.OnceFunc(func() { close(built) })
	h.w.Cleanup(finish)
	return func(id string) error {
		built <- id
		finish()
		defer synctest.Wait()
		return <-ended
	}
}
