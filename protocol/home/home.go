// Package home says where an agent that runs without root keeps its files, so that its user's client finds the socket.
package home

import (
	"os"
	"path/filepath"
	"strings"
)

// DataDir returns the agent's data directory for the user with this environment, or "" if the user has no home.
// The path has the machine's name, because machines often share their homes.
func DataDir(getenv func(string) string) string {
	state := getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		state = filepath.Join(getenv("HOME"), ".local", "state")
	}
	host, err := os.Hostname()
	if err != nil || !filepath.IsAbs(state) {
		return ""
	}
	host, _, _ = strings.Cut(host, ".")
	return filepath.Join(state, "ddocker", host)
}

// Socket returns the path of the agent's socket, or "" if the user has no home. XDG_RUNTIME_DIR would not do: it is
// deleted at logout, while the agent may keep running.
func Socket(getenv func(string) string) string {
	dir := DataDir(getenv)
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "ddocker.sock")
}
