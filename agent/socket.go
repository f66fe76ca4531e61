package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/systemd"
	"ddocker/machine/accounts"
)

// renewSocket replaces the socket in containers that mount the one of an earlier agent. It waits
// until the engine answers.
func (a *agent) renewSocket(ctx context.Context) {
	for {
		err := a.engine.RenewSocket(ctx, a.Cfg.Socket, func(container string) error { return a.api.Local.Check(ctx, container, ledger.OnPolicy) })
		if err == nil || ctx.Err() != nil {
			return
		}
		if _, down := a.engine.Capacity(ctx); down == nil {
			a.Cfg.Logger.Warn("cannot replace the cluster's socket in containers; restart those that use it", "err", err)
			return
		}
		select {
		case <-time.After(clock.Until(time.Second)):
		case <-ctx.Done():
		}
	}
}

// listenSockets opens the socket for local clients, or takes it from systemd. systemd's socket
// outlives the agent: clients wait while the agent restarts, and containers that mount the socket
// can continue to use it. If systemd's socket has another path than the given one, the agent serves
// both.
func listenSockets(path string, book *accounts.Book) (all []net.Listener, err error) {
	pathServed := false
	for _, ln := range takeListeners() {
		if ln == nil || ln.Addr().Network() != "unix" {
			return nil, errors.New("take the socket from systemd: ddocker.socket must have ListenStream= with a path, and nothing else")
		}
		at := ln.Addr().String()
		pathServed = pathServed || sameFile(at, path)
		if err := allowGroup(at, book); err != nil {
			return nil, err
		}
		all = append(all, ln)
	}
	if pathServed {
		return all, nil
	}
	ln, err := listenSocket(path, book)
	return append(all, ln), err
}

// takeListeners returns the sockets of ddocker.socket, once. What is no listener is nil.
func takeListeners() (all []net.Listener) {
	for _, file := range systemd.TakeSockets() {
		ln, _ := net.FileListener(file)
		file.Close()
		all = append(all, ln)
	}
	return all
}

func sameFile(a, b string) bool {
	x, err := os.Stat(a)
	y, fault := os.Stat(b)
	return err == nil && fault == nil && os.SameFile(x, y)
}

// refusalTime is how long clients of systemd's socket are told that the agent does not start.
const refusalTime = time.Second

// refuseClients tells the clients that wait at systemd's socket why the agent does not start.
// Without an answer, they would continue to wait. It returns false if there is no such socket, or
// if the agent has taken it already.
func refuseClients(why error) (given bool) {
	reply, _ := json.Marshal(map[string]string{"message": "the ddocker agent of this host does not start: " + why.Error()})
	s := http.Server{ReadHeaderTimeout: refusalTime, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		w.Write(reply)
	})}
	for _, ln := range takeListeners() {
		if ln != nil {
			given = true
			go s.Serve(ln)
		}
	}
	if given {
		time.Sleep(refusalTime)
		s.Close()
	}
	return given
}

// listenSocket opens a socket. It replaces the socket of an agent that has ended, but not one that
// another agent serves.
func listenSocket(path string, book *accounts.Book) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
		c.Close()
		return nil, fmt.Errorf("another agent already listens on %s: stop that agent, or use another --socket", path)
	}
	// If a container that mounts the socket starts first, the engine creates an empty directory in
	// its place.
	if old, err := os.Lstat(path); err == nil && old.Mode().Type() != fs.ModeSocket && !old.IsDir() {
		return nil, fmt.Errorf("--socket %s: this path exists and is not a socket", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("--socket %s: %w", path, err)
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := allowGroup(path, book); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return ln, nil
}

// allowGroup lets root and the group ddocker use a socket. It is no error if the group does not
// exist.
func allowGroup(path string, book *accounts.Book) error {
	if err := os.Chmod(path, 0o660); err != nil {
		return err
	}
	number, err := book.Group(accounts.SocketGroup)
	if err != nil {
		return nil
	}
	gid, err := strconv.Atoi(number)
	if err == nil {
		err = os.Chown(path, -1, gid)
	}
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0 {
		return os.Chmod(path, 0o600) // the agent's user is not in the group
	}
	if err != nil {
		return fmt.Errorf("give %s to group %s: %w", path, accounts.SocketGroup, err)
	}
	return nil
}
