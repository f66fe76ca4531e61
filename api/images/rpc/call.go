package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"ddocker/api/wire"
)

// maxMessage is BuildKit's own limit.
const maxMessage = 16 << 20

// The headers that end a call.
const (
	headerStatus  = "Grpc-Status"
	headerMessage = "Grpc-Message"
	headerDetails = "Grpc-Status-Details-Bin"
)

// Frame returns the message as it is sent in a body.
func (m Message) Frame() []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(m))), m...)
}

// Read returns the next message of a body, or io.EOF at its end.
func Read(body io.Reader) (Message, error) {
	var head [5]byte
	if _, err := io.ReadFull(body, head[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint32(head[1:]))
	if isCompressed := head[0] != 0; isCompressed || size > maxMessage {
		return nil, errors.New("a message of gRPC is compressed, or larger than 16 MiB")
	}

	var text bytes.Buffer // it grows with what really arrives
	if _, err := io.CopyN(&text, body, size); err != nil {
		return nil, fmt.Errorf("a message of gRPC is incomplete: %v", err)
	}
	_, err := Message(text.Bytes()).split()
	return text.Bytes(), err
}

// Failure is a server's answer that a call has failed.
type Failure struct{ ending http.Header }

// Error returns the server's words.
func (f *Failure) Error() string {
	text, _ := url.PathUnescape(f.ending.Get(headerMessage)) // servers encode it
	return text
}

// Call sends a request of one message, and calls each for the messages of the answer.
func Call(ctx context.Context, server http.RoundTripper, method string, header http.Header, request Message, each func(Message) error) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://ddocker"+method, bytes.NewReader(request.Frame()))
	if err != nil {
		return err
	}
	r.Header = header.Clone()
	for _, name := range []string{"Grpc-Encoding", "Grpc-Accept-Encoding", "Content-Length"} {
		r.Header.Del(name)
	}

	answer, err := server.RoundTrip(r)
	if err != nil {
		return &wire.StatusError{Status: http.StatusBadGateway, Message: "BuildKit does not answer: " + err.Error()}
	}
	defer answer.Body.Close()

	for {
		m, err := Read(answer.Body)
		if err == io.EOF {
			break
		}
		if err == nil {
			err = each(m)
		}
		if err != nil {
			return err
		}
	}

	ending := answer.Trailer
	if ending.Get(headerStatus) == "" { // an answer without messages may have only a header
		ending = answer.Header
	}
	switch ending.Get(headerStatus) {
	case "0":
		return nil
	case "":
		return fmt.Errorf("BuildKit has answered %s, without a status of gRPC", answer.Status)
	}
	return &Failure{ending}
}

// Reply answers a client's call.
type Reply struct {
	W       http.ResponseWriter
	isBegun bool
}

func (r *Reply) begin() {
	if !r.isBegun {
		r.isBegun = true
		r.W.Header().Set("Content-Type", wire.TypeGRPC)
		r.W.WriteHeader(http.StatusOK)
	}
}

// Send sends a message at once.
func (r *Reply) Send(m Message) error {
	r.begin()
	if _, err := r.W.Write(m.Frame()); err != nil {
		return err
	}
	return http.NewResponseController(r.W).Flush()
}

// End ends the call with its result. It returns an error that can still be answered as a refusal, which the audit log notes.
func (r *Reply) End(err error) error {
	ending := http.Header{headerStatus: {"0"}}
	failure, isServers := errors.AsType[*Failure](err)
	switch {
	case isServers:
		ending = failure.ending
	case err != nil && !r.isBegun:
		return err
	case err != nil:
		ending = http.Header{headerStatus: {"2"}, headerMessage: {url.PathEscape(err.Error())}}
	}

	r.begin()
	_ = http.NewResponseController(r.W).Flush() // nobody is left to tell
	for _, name := range []string{headerStatus, headerMessage, headerDetails} {
		if values := ending[name]; values != nil {
			r.W.Header()[http.TrailerPrefix+name] = values
		}
	}
	return nil
}
