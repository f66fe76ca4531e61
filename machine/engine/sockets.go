package engine

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"golang.org/x/sys/unix"
)

// RenewSocket updates the containers that mount a unix socket of this machine. A mount refers to
// the file, and a process that listens again creates a new file at the same path. So RenewSocket
// mounts the current file in each running container. It also starts the containers that the engine
// could not start while the socket was missing, if their restart policy wants that and checkStart
// agrees. The error names the containers that it could not update.
func (e *Engine) RenewSocket(ctx context.Context, socket string, checkStart func(container string) error) error {
	if !e.local {
		return nil // the containers may be on another machine
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return err
	}
	list, err := c.ContainerList(ctx, container.ListOptions{All: true})
	if err != nil {
		return fmt.Errorf("list containers: %w", err)
	}
	var faults []error
	for _, one := range list {
		for _, m := range one.Mounts {
			if m.Type != mount.TypeBind || m.Source != socket {
				continue
			}
			in, err := c.ContainerInspect(ctx, one.ID)
			switch {
			case err != nil:
			case in.State.Running:
				err = e.remount(in.State.Pid, socket, m.Destination)
			case strings.Contains(in.State.Error, socket) && !in.HostConfig.RestartPolicy.IsNone():
				if err = checkStart(one.ID); err == nil {
					err = c.ContainerStart(ctx, one.ID, container.StartOptions{})
				}
			}
			if err != nil {
				faults = append(faults, fmt.Errorf("container %s: %w", strings.Join(one.Names, " "), err))
			}
		}
	}
	return errors.Join(faults...)
}

// IsMounted reports whether a container, running or not, mounts this path of the machine.
func (e *Engine) IsMounted(ctx context.Context, path string) (bool, error) {
	sources, err := e.BindSources(ctx, true)
	_, isMounted := sources[path]
	return isMounted, err
}

// BindSources returns the paths of the machine that containers mount, and for each path whether such a container runs.
func (e *Engine) BindSources(ctx context.Context, withStopped bool) (map[string]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return nil, err
	}
	list, err := c.ContainerList(ctx, container.ListOptions{All: withStopped})
	sources := map[string]bool{}
	for _, s := range list {
		runs := s.State == container.StateRunning || s.State == container.StatePaused || s.State == container.StateRestarting
		for _, m := range s.Mounts {
			if m.Type == mount.TypeBind {
				sources[m.Source] = sources[m.Source] || runs
			}
		}
	}
	return sources, err
}

// Socket returns the path of the engine's unix socket, or "" if the engine is reached in another way.
func (e *Engine) Socket() string { return e.socket }

// remount replaces a socket in the mount namespace of a process with the socket that is now at that
// path on this machine.
func (e *Engine) remount(pid int, socket, target string) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread enters the other namespace, and ends with the goroutine
		done <- func() error {
			tree, err := unix.OpenTree(unix.AT_FDCWD, socket, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
			if err != nil {
				return fmt.Errorf("open %s to mount it: %w", socket, err)
			}
			defer unix.Close(tree)
			files, err := unix.Open(filepath.Join(e.root, "proc", strconv.Itoa(pid), "ns/mnt"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
			if err != nil {
				return fmt.Errorf("open its mount namespace: %w", err)
			}
			defer unix.Close(files)
			if err := errors.Join(unix.Unshare(unix.CLONE_FS), unix.Setns(files, unix.CLONE_NEWNS)); err != nil {
				return fmt.Errorf("enter its mount namespace: %w", err)
			}
			var now, has unix.Stat_t
			if err := errors.Join(unix.Fstat(tree, &now), unix.Stat(target, &has)); err != nil {
				return fmt.Errorf("read status of %s: %w", target, err)
			}
			switch {
			case now.Dev == has.Dev && now.Ino == has.Ino:
				return nil
			case has.Mode&unix.S_IFMT != unix.S_IFSOCK:
				return fmt.Errorf("%s is not a socket in the container: restart the container", target)
			}
			if err := errors.Join(unix.Unmount(target, unix.MNT_DETACH), unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH)); err != nil {
				return fmt.Errorf("remount %s: %w", target, err)
			}
			return nil
		}()
	}()
	return <-done
}
