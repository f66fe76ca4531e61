package setup

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"sync"
	"time"

	"ddocker/cli/platform"
)

//go:embed host.sh
var hostScript string

// remoteCommand becomes root and reads host.sh. It means the same in sh, csh and fish.
const remoteCommand = `sh -c 'exec 2>&1; s=; [ "$(id -u)" = 0 ] || s="sudo -S -p ` + passwordMark + `"; exec $s bash -c "$0"' ` +
	`'echo ddocker-setup:ready; IFS= read -r -d "" s && eval "$s"'`

// opener starts a session with a host. A silent one asks the user no questions.
type opener func(h Host, silent bool) (*session, error)

// connector opens sessions, many at a time, but with one question to the user at a time.
type connector struct {
	open      opener
	ask       func(ctx context.Context, login string, again bool) (string, error)
	terminal  sync.Mutex        // also guards passwords
	passwords map[string]string // by user: the last that sudo has accepted
}

func sshArguments(h Host, silent bool) []string {
	args := []string{"-T", "-o", "ServerAliveInterval=15", "-o", "RemoteCommand=none", "-o", "ClearAllForwardings=yes"}
	if silent {
		args = append(args, "-o", "BatchMode=yes", "-o", "ConnectTimeout=15")
	}
	if h.User != "" {
		args = append(args, "-l", h.User)
	}
	return append(args, "--", h.machine(), remoteCommand)
}

func (c *connector) connect(ctx context.Context, h Host) (*session, error) {
	s, mark, err := c.login(ctx, h, true)
	if err != nil && regexp.MustCompile(`(?i)permission denied|host key|authentication`).MatchString(err.Error()) {
		c.terminal.Lock()
		s, mark, err = c.login(ctx, h, false)
		c.terminal.Unlock()
	}
	if err != nil {
		return nil, err
	}
	if mark == passwordMark {
		err = c.answerSudo(ctx, s, h)
	}
	if err == nil {
		_, err = io.WriteString(s.in, hostScript+"\x00")
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func startSSH(h Host, silent bool) (*session, error) {
	ssh := exec.Command("ssh", sshArguments(h, silent)...)
	if silent {
		platform.Detach(ssh) // BatchMode does not reach the ssh to a jump host
	}
	return startSession(ssh)
}

// login opens a session and waits for the host's first mark.
func (c *connector) login(ctx context.Context, h Host, silent bool) (*session, string, error) {
	if err := ctx.Err(); err != nil {
		return nil, "", err
	}
	s, err := c.open(h, silent)
	if err != nil {
		return nil, "", err
	}
	mark, err := s.greeting(ctx, h)
	return s, mark, err
}

// greeting waits until sudo asks or the host is ready. Otherwise it closes the session.
func (s *session) greeting(ctx context.Context, h Host) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	defer context.AfterFunc(ctx, s.close)()
	said, mark := s.readUntil(passwordMark, readyMark)
	if mark != "" {
		return mark, nil
	}
	s.close()
	switch {
	case ctx.Err() != nil:
		return "", fmt.Errorf("no answer in two minutes: try \"ssh %s sudo true\"", h.login())
	case said != "":
		return "", fmt.Errorf("cannot run bash as root (%s): set \"user\" to root, or to a user who may use sudo", lastLines(said))
	}
	return "", fmt.Errorf("no login (%s): try \"ssh %s\"", lastLines(string(s.complaints)), h.login())
}

// answerSudo offers the password that another host has accepted, and else asks for one.
func (c *connector) answerSudo(ctx context.Context, s *session, h Host) (err error) {
	c.terminal.Lock()
	defer c.terminal.Unlock()
	password, known := c.passwords[h.User]
	for try := range 3 {
		if try > 0 || !known {
			if password, err = c.ask(ctx, h.login(), try > 0); err != nil {
				return err
			}
		}
		io.WriteString(s.in, password+"\n") // if this fails, no greeting comes
		mark, err := s.greeting(ctx, h)
		if err != nil {
			return err
		}
		if mark == readyMark {
			c.passwords[h.User] = password
			return nil
		}
	}
	return errors.New("sudo does not accept the password")
}
