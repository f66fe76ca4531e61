package promises

import (
	"slices"
	"testing"
	"time"
)

// queued returns a job that waits for one GPU. A name with two characters is a later member of the sweep with the first.
func queued(name, account string, since time.Duration) *Work {
	return &Work{Name: name, Account: account, Request: Request{GPUs: 1}, Job: true, JobName: name[:1], Sweeps: len(name) > 1, Since: since}
}

// startFirst checks who is first, and starts that request. It ends at once.
func startFirst(t *testing.T, turns *Turns, c *Cluster, want string) {
	t.Helper()
	for _, w := range c.Waiting {
		turns.Recall(w)
	}
	first := c.First()
	if first.Name != want {
		t.Fatalf("%s is first, want %s", first.Name, want)
	}

	c.Now += 100
	turns.Start(c, first.Name)
	c.Waiting = slices.DeleteFunc(c.Waiting, func(w *Work) bool { return w == first })
}

func TestATrialUsesUpThePlaceOfItsOwnersSweep(t *testing.T) {
	c := newCluster()
	c.Waiting = []*Work{queued("s2", "alice", 10), queued("s3", "alice", 11), queued("b", "bob", 20), queued("t", "alice", 30)}
	var turns Turns
	for _, want := range []string{"t", "s2", "b", "s3"} {
		startFirst(t, &turns, c, want)
	}
}

func TestASweepThatWasPassedGoesBeforeLaterJobs(t *testing.T) {
	c := newCluster()
	c.Waiting = []*Work{queued("s2", "alice", 10), queued("t", "alice", 20), queued("u", "alice", 30)}
	var turns Turns
	startFirst(t, &turns, c, "t")

	c.Waiting = append(c.Waiting, queued("v", "alice", c.Now+1))
	for _, want := range []string{"u", "s2", "v"} {
		startFirst(t, &turns, c, want)
	}
}

func TestARequestThatJoinsAgainHasNoPast(t *testing.T) {
	c := newCluster()
	c.Waiting = []*Work{queued("s2", "alice", 10), queued("b", "bob", 20), queued("t", "alice", 30)}
	var turns Turns
	startFirst(t, &turns, c, "t")

	turns.Join("s2")
	startFirst(t, &turns, c, "s2")
}
