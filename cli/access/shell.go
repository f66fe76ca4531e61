package access

import (
	"context"
	"fmt"
	"io"

	"github.com/docker/docker/api/types/container"

	"ddocker/protocol"
)

// Shell is a container's shell on a terminal, as ssh would start it.
type Shell struct {
	io.Reader // the terminal's output
	io.Writer // its keyboard
	session   *session
	id        string
}

// OpenShell starts a shell. It is hung up when ctx ends.
func OpenShell(ctx context.Context, c Cluster, name string) (*Shell, error) {
	s := &session{server: &server{Cluster: c.withOwnerOf(ctx, name), name: name}}
	s.programOptions = programOptions{size: &[2]uint{24, 80}, env: []string{"TERM=xterm-256color"}, stty: []string{"iutf8"}}
	id, err := s.create(ctx, "")
	if err != nil {
		return nil, err
	}
	signals, err := c.Open(ctx, protocol.FillPath(protocol.PathSignals, id), nil)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { signals.Close() }) // the holder then hangs up
	program, err := c.Docker.ContainerExecAttach(ctx, id, container.ExecAttachOptions{Tty: true, ConsoleSize: s.size})
	if err != nil {
		return nil, fmt.Errorf("start the shell: %w", err)
	}
	context.AfterFunc(ctx, program.Close)
	return &Shell{program.Reader, program.Conn, s, id}, nil
}

// HasEnded reports whether the shell is known to have ended. Its output also ends when the connection is lost.
func (s *Shell) HasEnded(ctx context.Context) bool {
	_, err := s.session.exitCode(ctx, s.id)
	return err == nil
}

// Resize sets the size of the terminal.
func (s *Shell) Resize(ctx context.Context, rows, columns uint) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_ = s.session.Docker.ContainerExecResize(ctx, s.id, container.ResizeOptions{Height: rows, Width: columns}) // fails if it has ended
}
