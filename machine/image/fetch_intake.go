package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"ddocker/internal/crash"
)

// joinTimeout is how long a receiver may take to answer whether it forwards a layer.
const joinTimeout = 5 * time.Second

// The query of a request for a layer.
const (
	asItIs   = ""          // the node may answer with the name of a node that forwards the layer
	directly = "?direct=1" // the node must send the layer itself
	joining  = "?join=1"   // the node is a receiver; it may start at its current position
)

// intake receives one layer through its flow.
type intake struct {
	*transfer
	layer Layer
	flow  *flow
}

// rest returns the part of the layer that has not arrived yet.
func (in *intake) rest() span { return span{in.flow.position(), in.layer.Size} }

// drain writes the layer to w as it arrives.
func (in *intake) drain(ctx context.Context, w io.Writer) error {
	for done := int64(0); ; {
		p, err := in.flow.next(ctx)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := w.Write(p); err != nil {
			return err
		}
		in.cfg.Crash.At(crash.ImageComing)
		in.flow.taken(len(p))
		done += int64(len(p))
		in.flight.news.move(in.layer.DiffID, done, in.layer.Size)
	}
}

// fill fetches the layer from one holder after another. Each continues at the byte where the
// previous one was lost. Only the first request may be redirected to another receiver: at that
// moment this flow has no followers yet, so receivers cannot wait for each other in a circle.
func (in *intake) fill(ctx context.Context) error {
	way := asItIs
	if in.roster.again {
		way = directly
	}
	for at := int64(0); at < in.layer.Size; at = in.flow.position() {
		node, err := in.roster.next()
		if err != nil {
			return err
		}
		err = in.stretch(ctx, node, way)
		way = directly
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			in.cfg.Logger.Debug("continuing a layer from another node", "layer", in.layer.DiffID, "lost", node, "err", err)
			in.roster.fail(node, in.flow.position()-at, err)
		default:
			in.roster.good(node)
		}
	}
	return nil
}

// stretch fetches the rest of the layer from a holder, or from the node to which the holder
// redirects.
func (in *intake) stretch(ctx context.Context, node, way string) error {
	s, err := in.open(ctx, node, in.rest(), way)
	var redirect *redirectError
	if errors.As(err, &redirect) {
		err = in.follow(ctx, node, redirect.to)
		if err == nil || ctx.Err() != nil {
			return err
		}
		in.cfg.Logger.Debug("cannot receive a layer from the node that forwards it", "layer", in.layer.DiffID, "by", redirect.to, "err", err)
		s, err = in.open(ctx, node, in.rest(), directly)
	}
	if err != nil {
		return err
	}
	defer s.Close()
	return in.pour(ctx, s, in.layer.Size)
}

// follow fetches the layer from another receiver of it. The part that has already left the
// receiver's window comes from the holder first.
func (in *intake) follow(ctx context.Context, holder, receiver string) error {
	if receiver == in.cfg.Self || in.roster.strikes[receiver] > 0 {
		return errors.New("it is this host, or it sent damaged data before")
	}
	s, err := in.open(ctx, receiver, in.rest(), joining)
	if err != nil {
		return err
	}
	defer s.Close()
	if s.at > in.flow.position() {
		before, err := in.open(ctx, holder, span{in.flow.position(), s.at}, directly)
		if err != nil {
			return err
		}
		err = in.pour(ctx, before, s.at)
		before.Close()
		if err != nil {
			return err
		}
	}
	return in.pour(ctx, s, in.layer.Size)
}

// pour copies a stream into the flow, up to a position in the layer.
func (in *intake) pour(ctx context.Context, s *stream, to int64) error {
	if !slices.Contains(in.senders, s.node) {
		in.senders = append(in.senders, s.node)
	}
	for at := in.flow.position(); at < to; {
		p, err := in.flow.space(ctx)
		if err != nil {
			return err
		}
		n, err := s.plain.Read(p[:min(int64(len(p)), to-at)])
		if n > 0 {
			in.flow.filled(n)
			at += int64(n)
		}
		if err != nil && at < to {
			return fmt.Errorf("interrupted at byte %d of %d: %w", at, to, err)
		}
	}

	// The connection serves again only after the end of the answer.
	_, _ = io.CopyN(io.Discard, s.answer, chunkSize) // the layer is here
	return nil
}

// stream is a layer that a node sends, starting at byte at.
type stream struct {
	*answer
	at    int64
	plain io.Reader // the body without its encoding
}

// redirectError means that another node forwards the layer.
type redirectError struct{ to string }

func (e *redirectError) Error() string { return "node " + e.to + " forwards it" }

// open asks a node for a part of the layer.
func (in *intake) open(ctx context.Context, node string, asked span, way string) (*stream, error) {
	q := question{
		path: "/rpc/image/" + in.image.ID + "/layer/" + in.layer.Chain + way,
		part: fmt.Sprintf("bytes=%d-%d", asked.from, asked.to-1), silence: stallTimeout,
	}
	if way == joining {
		q.silence = joinTimeout
	}
	a, err := in.get(ctx, node, q)
	if err != nil {
		return nil, err
	}
	switch to := a.Header.Get(forwarderHeader); {
	case a.StatusCode == http.StatusTemporaryRedirect && to != "" && way == asItIs:
		err = &redirectError{to}
	case a.StatusCode != http.StatusPartialContent:
		err = a.refusal()
	default:
		s := &stream{answer: a}
		if s.at, err = in.ranged(a, asked.from, way); err == nil {
			s.plain, err = encoding(a.Header.Get("Content-Encoding")).decode(a)
		}
		if err == nil {
			return s, nil
		}
	}
	a.Close()
	return nil, err
}

// ranged checks the Content-Range of an answer and returns its first byte.
func (in *intake) ranged(a *answer, from int64, way string) (at int64, err error) {
	var last, size int64
	if _, err := fmt.Sscanf(a.Header.Get("Content-Range"), "bytes %d-%d/%d", &at, &last, &size); err != nil {
		return 0, falsehood("it sends a layer with the Content-Range %.80q", a.Header.Get("Content-Range"))
	}
	switch other := at != from && (way != joining || at < from || at >= in.layer.Size); {
	case size != in.layer.Size && a.node == in.author:
		return 0, falsehood("it says that layer %s has %d bytes, and said %d before", short(in.layer.DiffID), size, in.layer.Size)
	case size != in.layer.Size:
		return 0, &disputedError{fmt.Errorf("it says that layer %s has %d bytes, node %s says %d", short(in.layer.DiffID), size, in.author, in.layer.Size)}
	case other:
		return 0, falsehood("it sends the layer from byte %d instead of %d", at, from)
	}
	return at, nil
}
