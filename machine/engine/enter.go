package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine/inside"
)

// errRemote is the error for work that needs the processes of containers.
var errRemote = errors.New("the agent does not reach its Docker Engine by a unix socket: see --docker-host")

// Enter opens a running container for work inside of it. The caller closes it, and adds the
// container's name to an error.
func (e *Engine) Enter(ctx context.Context, id string) (*inside.Container, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	in, err := c.ContainerInspect(ctx, id)
	if err != nil {
		return nil, err
	}
	name := strings.TrimPrefix(in.Name, "/")
	switch {
	case in.State.Paused:
		return nil, fmt.Errorf(`it is paused: resume it with "ddocker unpause %s"`, name)
	case !in.State.Running || in.State.Restarting:
		return nil, fmt.Errorf(`it is not running: start it with "ddocker start %s"`, name)
	case !e.local:
		return nil, errRemote
	}
	var targets []string
	for _, m := range in.Mounts {
		targets = append(targets, m.Destination)
	}
	return inside.Open(inside.Config{
		ID: in.ID, Name: name, Targets: targets, PID: in.State.Pid, User: in.Config.User, Groups: in.HostConfig.GroupAdd,
		Env: in.Config.Env, Dir: in.Config.WorkingDir, SharedShm: in.HostConfig.IpcMode.IsHost(),
	})
}

// These are the errors for an exec session without a process.
var (
	ErrNotStarted = errors.New("the exec session has not started")
	ErrEnded      = errors.New("the exec session has ended")
)

// lostExitCode is what an engine gives a session whose output it could not pass on. It then takes the
// session for ended and no longer lists it, but the process goes on. A program may also really end with
// this code: signals only reach a process that is in the container.
const lostExitCode = 126

// Session returns the process of an exec session, or an error if it has certainly ended.
func (e *Engine) Session(ctx context.Context, exec string) (inside.Session, error) {
	if !e.local {
		return inside.Session{}, errRemote
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return inside.Session{}, err
	}
	in, err := c.ContainerExecInspect(ctx, exec)
	switch {
	case err != nil:
	case in.Pid == 0 && in.ExitCode == 0:
		err = ErrNotStarted
	case !in.Running && in.ExitCode != lostExitCode || in.Pid == 0:
		err = ErrEnded
	}
	return inside.Session{Container: in.ContainerID, PID: in.Pid}, err
}

// Sessions returns the exec sessions that run on this machine.
func (e *Engine) Sessions(ctx context.Context) (sessions []inside.Session, err error) {
	if !e.local {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	running, err := c.ContainerList(ctx, container.ListOptions{})
	firsts := map[string]int{}
	for _, one := range running {
		in, err := c.ContainerInspect(ctx, one.ID)
		if err != nil {
			continue // it has just been removed
		}
		firsts[in.ID] = in.State.Pid
		for _, exec := range in.ExecIDs {
			if s, err := e.Session(ctx, exec); err == nil {
				sessions = append(sessions, s)
			}
		}
	}
	for _, s := range inside.Sessions(firsts) { // also those that the engine has lost
		if !slices.Contains(sessions, s) {
			sessions = append(sessions, s)
		}
	}
	return sessions, err
}

// Mounts returns what is really mounted in the running container with this ID and first process. It fails if
// the agent cannot see the container's processes.
func (e *Engine) Mounts(id string, pid int) ([]inside.Mount, error) {
	if !e.local {
		return nil, errRemote
	}
	c, err := inside.Open(inside.Config{ID: id, PID: pid})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Mounts()
}
