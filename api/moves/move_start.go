package moves

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

const (
	// startWatch is how long a container must run after its move before the move counts as a success.
	startWatch = 5 * time.Second
	// shortRun is how long a run may last whose failure is still blamed on the move.
	shortRun = time.Minute
)

// describeRun adds what has become of a container that its move has started.
func (a *Moves) describeRun(ctx context.Context, p *ledger.Placement, m *protocol.Move) {
	var in struct {
		State        container.State
		RestartCount int
	}
	if err := a.ReadInspection(ctx, p.Node, p.Container, &in); err != nil {
		m.Unstarted = "host " + m.Host + " does not report whether the container is running"
		return
	}
	started, _ := time.Parse(time.RFC3339Nano, in.State.StartedAt) // engines write the zero time if there is none
	finished, _ := time.Parse(time.RFC3339Nano, in.State.FinishedAt)
	age := min(time.Since(started), time.Since(m.Ended)) // the host's clock may be behind
	logs := fmt.Sprintf(` (see "ddocker logs %s")`, p.Name)
	switch m.Runs = in.State.Running; {
	case p.Stopped, p.WasPreempted():
	case in.State.Restarting, m.Runs && in.RestartCount > 0 && age < shortRun:
		m.Unstarted = "it keeps exiting, and its restart policy keeps restarting it" + logs
	case m.Runs:
		m.Watched = age < startWatch && time.Since(m.Ended) < startPatience
	case p.Job != nil && in.State.ExitCode == 0: // only a job is meant to end
	case finished.Sub(started) < shortRun:
		m.Unstarted = fmt.Sprintf("it exited with code %d right after its start%s", in.State.ExitCode, logs)
		m.Succeeded = in.State.ExitCode == 0
	}
}
