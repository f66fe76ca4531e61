package inside

import (
	"cmp"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"ddocker/protocol"
)

// Login returns what a session needs to know. The user is named as for "docker exec --user"; "" is the container's own.
func (c *Container) Login(user string) (l protocol.SessionLogin, err error) {
	err = c.once(user, func(t *thread) error {
		shells := []string{t.shell, "/bin/bash", "/usr/bin/bash", "/usr/local/bin/bash", "/bin/sh", "/busybox/sh"}
		if base := path.Base(t.shell); base == "nologin" || base == "false" {
			shells = shells[1:]
		}
		l = protocol.SessionLogin{ID: c.ID, Name: t.name, Shell: usable(unix.X_OK, false, shells...), Temp: t.findTemp(c)}
		if l.Name == "" && t.Uid == 0 {
			l.Name = "root"
		}
		l.Dir = t.findHome(c)
		l.Env = append(parseEnvironment(t.text("/etc/environment")+"\n"+t.text("/etc/default/locale"), c.Env), "HOME="+t.Home)
		return nil
	})
	return l, err
}

// assignment matches a line of the files that PAM reads at a login: see pam_env(8).
var assignment = regexp.MustCompile(`(?m)^[ \t]*(?:export )?([A-Za-z_]\w*)=["']?([^\x00\n]*?)["']?$`)

// maxEnvironment is how many bytes of these files count.
const maxEnvironment = 64 << 10

// parseEnvironment returns the variables of such a file that the container does not have. The later of two
// lines wins.
func parseEnvironment(text string, has []string) (env []string) {
	seen := map[string]bool{"PATH": true, "HOME": true} // the engine always sets them
	for _, setting := range has {
		name, _, _ := strings.Cut(setting, "=")
		seen[name] = true
	}
	for _, line := range slices.Backward(assignment.FindAllStringSubmatch(text[:min(len(text), maxEnvironment)], -1)) {
		if !seen[line[1]] {
			seen[line[1]], env = true, append(env, line[1]+"="+line[2])
		}
	}
	return env
}

// findTemp returns a directory in which the user can write, or "".
func (t *thread) findTemp(c *Container) string {
	temps := []string{"/tmp", t.Home, "/dev/shm"}
	if c.SharedShm {
		temps = temps[:2]
	}
	return usable(unix.W_OK|unix.X_OK, true, temps...)
}

// findHome returns where sessions begin: in the user's home, or else in the container's working directory.
//
// The engine gives a user without an entry in /etc/passwd the home "/", in which no editor can write. For such a
// user, findHome sets Home to the owner's mounted home, or else to a directory that it makes.
func (t *thread) findHome(c *Container) string {
	if t.name == "" && t.Uid != 0 && t.Home == "/" {
		mounted := slices.IndexFunc(c.Targets, func(dir string) bool { return path.Base(dir) == c.Owner && t.ownsDir(dir) })
		if mounted >= 0 {
			t.Home = c.Targets[mounted]
		} else if temp := t.findTemp(c); temp != "" {
			made := path.Join(temp, fmt.Sprint("home-", t.Uid))
			if os.Mkdir(made, 0o700); t.ownsDir(made) {
				t.Home = made
				return cmp.Or(usable(unix.X_OK, true, strings.TrimSuffix(c.Dir, "/")), made)
			}
		}
	}
	return cmp.Or(usable(unix.X_OK, true, strings.TrimSuffix(t.Home, "/"), c.Dir), "/")
}

// ownsDir reports whether the file is a directory of the user.
func (t *thread) ownsDir(file string) bool {
	is, err := os.Lstat(file)
	return err == nil && is.IsDir() && int(is.Sys().(*syscall.Stat_t).Uid) == t.uids.onHost(t.Uid)
}

// usable returns the first of the files or directories to which the calling thread has this access.
func usable(access uint32, dir bool, paths ...string) string {
	for _, p := range paths {
		if is, err := os.Stat(p); err == nil && path.IsAbs(p) && is.IsDir() == dir && unix.Faccessat(unix.AT_FDCWD, p, access, unix.AT_EACCESS) == nil {
			return p
		}
	}
	return ""
}

//go:embed keep_path.sh
var keepPath string

// keepPathName is the name of that script in /etc/profile.d, where it is the first.
const keepPathName = "00-ddocker-path.sh"

// KeepPath reports whether a login shell that has the variable DDOCKER_PATH keeps that as its PATH. If /etc/profile
// replaces PATH, it adds a script to /etc/profile.d: nothing else reaches the login shells that tmux and editors start. The
// script is one of the container's own files, so a diff shows it and a commit keeps it. It cannot be added to a read-only
// container, whose sessions then get no login shell.
func (c *Container) KeepPath() bool {
	return c.once("0", func(t *thread) error {
		switch profile := t.text("/etc/profile"); {
		case !strings.Contains(profile, "PATH="):
			return nil
		case !strings.Contains(profile, "/etc/profile.d"):
			return errors.ErrUnsupported
		case t.text("/etc/profile.d/"+keepPathName) == keepPath:
			return nil
		}
		return addOwnFile("/etc/profile.d", keepPathName, keepPath)
	}) == nil
}

// addOwnFile writes a file as a whole or not at all. It fails in a mounted directory, which is not the
// container's own. It also fails before Linux 5.6, which lacks openat2.
func addOwnFile(dir, name, text string) error {
	at, err := unix.Openat2(unix.AT_FDCWD, dir, &unix.OpenHow{Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_XDEV})
	if err != nil {
		return err
	}
	defer unix.Close(at)
	draft := ".ddocker-" + rand.Text()
	file, err := openAt(at, draft, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer unix.Unlinkat(at, draft, 0)
	_, err = file.WriteString(text)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return unix.Renameat(at, draft, at, name)
}
