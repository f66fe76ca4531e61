package consensus

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// bridge passes raft's log messages to slog. Raft's information and warnings repeat what this
// package logs itself, or appear whenever a peer is away: they become debug messages. Errors
// become warnings, except those that are expected.
type bridge struct{ to *slog.Logger }

func newRaftLogger(to *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(bridge{to})
	return l
}

// Accept implements hclog.SinkAdapter.
func (b bridge) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Error && !expected(msg) {
		to = slog.LevelWarn
	}
	if b.to.Enabled(context.Background(), to) {
		b.to.Log(context.Background(), to, "raft: "+msg, args...)
	}
}

// expected reports whether raft logs msg as an error whenever a peer is away or no longer leads,
// or whenever this host's disk is full, which patientStore reports itself.
func expected(msg string) bool {
	switch msg {
	case "failed to appendEntries to",
		"failed to heartbeat to",
		"failed to make requestVote RPC",
		"failed to send snapshot to",
		"failed to install snapshot",
		"peer has newer term, stopping replication",
		"failed to decode incoming command",
		"failed to flush response",
		"failed to accept connection",
		"failed to append to logs":
		return true
	}
	return false
}
