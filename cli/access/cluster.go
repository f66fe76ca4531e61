package access

import (
	"context"
	"io"
	"maps"
	"net"
	"net/url"
	"time"

	"github.com/docker/docker/client"

	"ddocker/protocol"
)

// callTimeout bounds a request that is not a stream.
const callTimeout = 30 * time.Second

// Stream is a connection whose directions end one by one.
type Stream interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// Cluster is the connection to the agents.
type Cluster struct {
	Docker *client.Client
	// Open sends a request that becomes a raw stream. Ctx only bounds the opening.
	Open func(ctx context.Context, path string, query url.Values) (Stream, error)
	// Describe turns an error into the sentence that the user reads.
	Describe func(error) string
	// ExplainStop returns a line if the container is being preempted or has been, and otherwise "". It may be nil.
	ExplainStop func(ctx context.Context, container string) string
	// Lasting reports whether the cluster has refused for a reason that waiting does not change.
	Lasting func(error) bool

	owner string // see withOwnerOf
}

// withOwnerOf returns a Cluster whose ways lead only to containers of this container's owner. An administrator's
// connections would otherwise follow the name to any user who takes it later.
func (c Cluster) withOwnerOf(ctx context.Context, container string) Cluster {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if is, err := c.Docker.ContainerInspect(ctx, container); err == nil && is.Config != nil { // otherwise the first way says why
		c.owner = is.Config.Labels[protocol.LabelOwner]
	}
	return c
}

// way opens one of the ways into a container.
func (c Cluster) way(ctx context.Context, container, path string, query url.Values) (Stream, error) {
	all := url.Values{"owner": {c.owner}}
	maps.Copy(all, query)
	return c.Open(ctx, protocol.FillPath(path, container), all)
}

// join copies between the user's side and the container's until both directions have ended, one side
// is broken, or ctx ends. Then it closes both. It closes sent when the direction to far has ended.
func join(ctx context.Context, near, far Stream, sent chan struct{}) {
	end := func() {
		near.Close()
		far.Close()
	}
	defer end()
	defer context.AfterFunc(ctx, end)()
	go func() {
		defer close(sent)
		if broken, _ := pass(far, near); broken != nil { // if far takes no more, it may still have an answer
			end()
		}
	}()
	linger(near, 0) // until far has ended its half, any end is an error for the user's program
	if broken, refused := pass(near, far); broken == nil && refused == nil {
		linger(near, -1)
		<-sent
	}
}

// linger calls SetLinger if the stream is a TCP connection.
func linger(s Stream, seconds int) {
	if tcp, ok := s.(*net.TCPConn); ok {
		tcp.SetLinger(seconds)
	}
}

// pass copies one direction and its end. It tells errors of reading from those of writing.
func pass(to Stream, from io.Reader) (reading, writing error) {
	p := make([]byte, 64<<10)
	for reading == nil && writing == nil {
		var n int
		if n, reading = from.Read(p); n > 0 {
			_, writing = to.Write(p[:n])
		}
	}
	if reading == io.EOF && writing == nil {
		return nil, to.CloseWrite()
	}
	return reading, writing
}
