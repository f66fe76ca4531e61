package access

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"
	"golang.org/x/crypto/ssh"

	"ddocker/cli/platform"
	"ddocker/protocol"
)

const (
	// failed is ssh's exit code for its own errors.
	failed = 255
	// brokenPipe is the exit code after Linux's SIGPIPE.
	brokenPipe = 128 + 13
	// neverTyped stands in for the keys that detach from a terminal, which engines cannot turn off. By
	// default they would hold back Ctrl-P.
	neverTyped = "ctrl-@,ctrl-^,ctrl-_,ctrl-],ctrl-^,ctrl-],ctrl-_,ctrl-^,q,z"
	// exitTimeout is how long an engine may take to learn the exit code after the output has ended.
	exitTimeout = 2 * time.Second
)

// errUnread is the error for output that the client does not want.
var errUnread = errors.New("the client has closed its output")

// session is a shell, a command or sftp.
type session struct {
	*server
	channel  ssh.Channel
	requests <-chan *ssh.Request
	programOptions
	useAgent bool
	unread   atomic.Bool // the client throws the output away
}

// session collects the client's requests until one says what to run, and runs that.
func (s *server) session(ctx context.Context, request ssh.NewChannel) {
	channel, requests, err := request.Accept()
	if err != nil {
		return
	}
	defer ssh.DiscardRequests(requests)
	defer channel.Close()
	one := &session{server: s, channel: channel, requests: requests}
	for r := range requests {
		var what struct{ Text string }
		named := ssh.Unmarshal(r.Payload, &what) == nil
		code := 0
		switch {
		case r.Type == "shell", r.Type == "exec" && named:
			r.Reply(true, nil)
			code, err = one.run(ctx, what.Text)
		case r.Type == "subsystem" && what.Text == "sftp":
			r.Reply(true, nil)
			err = one.sftp(ctx)
		default:
			r.Reply(one.prepare(r), nil)
			continue
		}
		if err != nil {
			code = failed
		}
		if s.ExplainStop != nil && (code > 128 || one.size != nil) { // a signal may have ended it, or a person reads it
			if line := s.ExplainStop(ctx, s.name); line != "" {
				err = errors.New(line)
			}
		}
		if err != nil {
			s.complain(channel.Stderr(), err)
		}
		// In this order: at the end of the output, a client without input closes the channel at once.
		channel.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{uint32(code)}))
		channel.CloseWrite()
		return
	}
}

// prepare takes note of a request for the program, and reports whether it is granted.
func (s *session) prepare(r *ssh.Request) bool {
	var terminal struct {
		Name                         string
		Columns, Rows, Width, Height uint32
		Modes                        []byte
	}
	var window struct{ Columns, Rows, Width, Height uint32 }
	var variable struct{ Name, Value string }
	switch {
	case r.Type == "pty-req" && ssh.Unmarshal(r.Payload, &terminal) == nil:
		s.size, s.stty = &[2]uint{uint(terminal.Rows), uint(terminal.Columns)}, parseModes(terminal.Modes)
		if terminal.Name != "" {
			s.env = append(s.env, "TERM="+terminal.Name)
		}
	case r.Type == "window-change" && s.size != nil && ssh.Unmarshal(r.Payload, &window) == nil:
		s.size = &[2]uint{uint(window.Rows), uint(window.Columns)}
	case r.Type == "env" && ssh.Unmarshal(r.Payload, &variable) == nil:
		s.setVariable(variable.Name, variable.Value)
	case r.Type == "auth-agent-req@openssh.com":
		s.useAgent = true
	default:
		return false
	}
	return true
}

func (s *session) sftp(ctx context.Context) error {
	go ssh.DiscardRequests(s.requests)
	far, err := s.way(ctx, s.name, protocol.PathSFTP, s.asUser(url.Values{}))
	if err != nil {
		return err
	}
	defer far.Close()
	sent := make(chan struct{})
	go func() {
		if _, err := io.Copy(far, s.channel); err == nil {
			close(sent)
			far.CloseWrite()
		}
	}()
	io.Copy(s.channel, far)
	select {
	case <-sent:
		return nil
	default:
		return s.lost()
	}
}

// create creates the exec session for a command.
func (s *session) create(ctx context.Context, command string) (id string, err error) {
	l, err := s.login(ctx, url.Values{"profile": {"1"}})
	if err != nil {
		return "", err
	}
	socket := ""
	if s.useAgent {
		if socket, err = s.forwardAgent(ctx, l); err != nil {
			socket = ""
			s.complain(s.channel.Stderr(), err)
		}
	}
	args, env, err := s.planProgram(s.name, l, socket, command)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	made, err := s.Docker.ContainerExecCreate(ctx, l.ID, container.ExecOptions{
		User: s.user, Cmd: args, Env: env, WorkingDir: l.Dir, Tty: s.size != nil, ConsoleSize: s.size,
		AttachStdin: true, AttachStdout: true, AttachStderr: true, DetachKeys: neverTyped,
	})
	return made.ID, err
}

// run runs a command and returns its exit code.
func (s *session) run(ctx context.Context, command string) (int, error) {
	id, err := s.create(ctx, command)
	if err != nil {
		return 0, err
	}
	signals, err := s.Open(ctx, protocol.FillPath(protocol.PathSignals, id), nil)
	if err != nil {
		return 0, err
	}
	defer signals.Close()
	terminal := s.size != nil
	program, err := s.Docker.ContainerExecAttach(ctx, id, container.ExecAttachOptions{Tty: terminal, ConsoleSize: s.size})
	if err != nil {
		return 0, err
	}
	defer program.Close()
	// The output ends in the same way when an agent dies. The stream for signals tells the difference.
	var cut atomic.Bool
	go func() {
		io.Copy(io.Discard, signals)
		cut.Store(true)
		program.Close()
	}()
	go func() {
		s.control(ctx, id, signals)
		program.Close()
	}()
	go func() {
		io.Copy(program.Conn, s.channel) // a broken connection also shows in the output
		if !terminal {                   // there, the engine would end the output, too
			program.CloseWrite()
		}
	}()
	if terminal {
		_, err = io.Copy(s, program.Reader)
	} else {
		_, err = stdcopy.StdCopy(s, s.channel.Stderr(), program.Reader)
	}
	if errors.Is(err, errUnread) {
		return brokenPipe, nil
	}
	code, fault := s.exitCode(ctx, id)
	broken := err != nil && !errors.Is(err, platform.ErrReset) // a reset follows input that was not read
	if (broken || cut.Load() || fault != nil) && !s.Lasting(fault) {
		fault = s.lost()
	}
	return code, fault
}

// Write sends output of the program to the client. Like a pipe, it fails if that has no reader.
func (s *session) Write(p []byte) (int, error) {
	if s.unread.Load() {
		return 0, errUnread
	}
	return s.channel.Write(p)
}

// control passes on signals and the size of the window until the channel is closed.
func (s *session) control(ctx context.Context, id string, signals io.Writer) {
	resize := func() {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		s.Docker.ContainerExecResize(ctx, id, container.ResizeOptions{Height: s.size[0], Width: s.size[1]}) // fails if it has ended
	}
	if s.size != nil {
		resize() // engines before 23 ignore the size at the start
	}
	for r := range s.requests {
		var signal struct{ Name string }
		switch {
		case r.Type == "window-change" && s.prepare(r):
			resize()
		case r.Type == "signal" && ssh.Unmarshal(r.Payload, &signal) == nil:
			fmt.Fprintln(signals, signal.Name)
		case r.Type == "eow@openssh.com": // the client's output is closed, as in "ssh NAME yes | head"
			s.unread.Store(true)
		default:
			r.Reply(false, nil)
			continue
		}
		r.Reply(true, nil)
	}
}

// exitCode returns the exit code of a program whose output has ended. If it goes on running, the
// stream was cut, which must not look like success.
func (s *session) exitCode(ctx context.Context, id string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for end := time.Now().Add(exitTimeout); time.Now().Before(end); time.Sleep(exitTimeout / 50) {
		if is, err := s.Docker.ContainerExecInspect(ctx, id); err != nil || !is.Running {
			return is.ExitCode, err
		}
	}
	return 0, s.lost()
}
