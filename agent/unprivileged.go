package agent

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/protocol/home"
)

// The paths of an agent that runs as root.
const (
	systemDataDir = "/var/lib/ddocker"
	systemSocket  = "/run/ddocker/ddocker.sock"
)

// defaultDataDir returns the system's data directory if this user may write to it, and otherwise one in the user's home.
func defaultDataDir() string {
	if mayWrite(systemDataDir) {
		return systemDataDir
	}
	return cmp.Or(home.DataDir(os.Getenv), systemDataDir)
}

// defaultSocket returns the system's socket if this user may create it or systemd has done so, and otherwise one in the user's home.
func defaultSocket() string {
	if mayWrite(filepath.Dir(systemSocket)) || os.Getenv("LISTEN_FDS") != "" {
		return systemSocket
	}
	return cmp.Or(home.Socket(os.Getenv), systemSocket)
}

func mayWrite(dir string) bool { return os.Geteuid() == 0 || unix.Access(dir, unix.W_OK) == nil }

// prepareWithoutRoot checks that this user can run an agent, records the user in cfg, and logs what the agent cannot do.
func prepareWithoutRoot(cfg *link.Config) error {
	cfg.User = strconv.Itoa(os.Geteuid()) // a number without a name is its own name, as at the socket
	if account, err := user.LookupId(cfg.User); err == nil {
		cfg.User = account.Username
	}
	docker := cmp.Or(strings.TrimPrefix(cfg.DockerHost, "unix://"), "/var/run/docker.sock")
	if os.IsPermission(unix.Access(docker, unix.W_OK)) {
		return fmt.Errorf(`user %s may not use the Docker Engine at %s: run "sudo ddocker agent", or join the group docker and log in again`, cfg.User, docker)
	}
	for _, dir := range []string{cfg.DataDir, filepath.Dir(cfg.Socket)} {
		mode := os.FileMode(0o755)
		if dir == cfg.DataDir || dir == home.DataDir(os.Getenv) {
			mode = 0o700
		}
		if err := os.MkdirAll(dir, mode); err != nil {
			return fmt.Errorf(`%w: set --data-dir and --socket to paths that user %s may write to, or run "sudo ddocker agent"`, err, cfg.User)
		}
	}
	cfg.Logger.Warn("without root, this host has no moves, backups, multi-host networks, ssh or forward, and cannot enforce GPU shares",
		"data-dir", cfg.DataDir, "socket", cfg.Socket)
	if os.Getenv("DOCKER_HOST") != "" {
		cfg.Logger.Warn("ddocker's commands follow DOCKER_HOST; to reach this agent, run: export DDOCKER_HOST=unix://" + cfg.Socket)
	}
	return nil
}

// warnOfRole tells the user of an agent without root if they are no administrator. Only founding a cluster gives that role:
// it holds for their name on all hosts, so in a cluster that they have joined, the administrators decide.
func (a *agent) warnOfRole() {
	role := ledger.See(a.Log, func(l *ledger.Ledger) ledger.Role { return l.RoleOf(a.Cfg.User) })
	if a.Cfg.User != "" && role != ledger.Admin {
		a.Cfg.Logger.Warn(`this agent's user does not administer the cluster; an administrator can change that with "ddocker user role NAME admin"`, "user", a.Cfg.User)
	}
}
