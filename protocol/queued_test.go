package protocol

import "testing"

func TestOnlyTheCommandsOfDdockerGetTheReleasedWarning(t *testing.T) {
	const released, read = `nb waits for room, 2nd in line: see "ddocker queue"`, `nb is 2nd in the queue: see "ddocker queue"`
	for agent, want := range map[string]string{"ddocker/0+533faef": released, "Docker-Client/28.0.1 (linux)": read} {
		if got := QueuedWarning("nb", "2nd", agent); got != want || RewordQueued(got) != read {
			t.Errorf("%s gets %q, which is shown as %q", agent, got, RewordQueued(got))
		}
	}
}
