package local

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"ddocker/api/wire"
)

// deafProgram is the connection to a program that has ended without reading its input. A write
// blocks until the connection is closed.
type deafProgram struct{ closed chan struct{} }

func (deafProgram) Read([]byte) (int, error) { return 0, io.EOF }

func (p deafProgram) Write([]byte) (int, error) {
	<-p.closed
	return 0, errors.New("closed")
}

func (p deafProgram) Close() error {
	select {
	case <-p.closed:
	default:
		close(p.closed)
	}
	return nil
}

func TestAClientThatSendsMoreThanAProgramTakesIsReadToItsEnd(t *testing.T) {
	way := wire.NewHijackedConn(&input{ReadWriteCloser: deafProgram{make(chan struct{})}, local: new(Local), presence: new(presence), reading: make(chan struct{}, 1)}, new(wire.Buffers))
	sent := make(chan error)
	client := bytes.NewReader(make([]byte, 1<<20))
	go func() {
		_, err := way.ReadFrom(client)
		sent <- err
	}()
	if _, err := way.WriteTo(io.Discard); err != nil {
		t.Error(err)
	}
	if err := <-sent; err != nil || client.Len() > 0 {
		t.Errorf("%d bytes were not read: %v", client.Len(), err)
	}
}
