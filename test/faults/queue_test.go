//go:build faults

package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/test/lab"
)

// lived is when a container ran, and with which GPU.
type lived struct {
	name, gpu string
	from, to  time.Time
}

// Thirty containers wait for four GPUs while agents, the leader's among them, and an engine die. Each
// runs once, and no GPU ever belongs to two of them.
func TestThirtyWaitForFourGPUs(t *testing.T) {
	const waiting = 30
	l := lab.StartForTest(t, 3)
	for _, h := range l.Hosts()[:2] {
		h.GPUs(t, "gpu model=NVIDIA TITAN Xp", "gpu model=NVIDIA TITAN Xp")
	}
	l.Cluster(t)
	lab.Eventually(t, time.Minute, func() error {
		if free := l.Host(3).Run("ddocker", "nodes", "--format", "{{.GPUs}}").Stdout; strings.Count(free, "2/2") != 2 {
			return errors.New(free)
		}
		return nil
	})
	var clients sync.WaitGroup
	for i := range waiting {
		clients.Go(func() {
			// The client may lose its agent; its container waits all the same if it was made.
			lab.Eventually(t, 2*time.Minute, func() error {
				h := l.Host(1 + i%3)
				name := fmt.Sprint("job", i)
				got := h.Run("docker", "-H", h.Agent(), "create", "--name", name, "--label", "ddocker.wait", "--gpus", "1", "busybox",
					"sh", "-c", "nvidia-smi --query-gpu=uuid >>/ran; sleep 3")
				if got.Code != 0 && !strings.Contains(got.Stderr, "already in use") {
					return errors.New(got.Stderr)
				}
				h.Run("timeout", "5", "docker", "-H", h.Agent(), "start", name)
				return nil
			})
		})
	}
	clients.Wait()
	for i, h := range []*lab.Host{l.Host(1), l.Host(2), l.Host(3), l.Host(1)} {
		time.Sleep(5 * time.Second)
		h.KillAgent(t)
		if i == 3 {
			h.RestartEngine(t, "KILL")
		}
		time.Sleep(2 * time.Second)
		h.StartAgent(t)
	}
	defer func() {
		for _, h := range l.Hosts() {
			if t.Failed() {
				t.Logf("the agent of %s:\n%s", h.Name(), h.AgentLog())
			}
		}
	}()
	var all []lived
	lab.Eventually(t, 4*time.Minute, func() error {
		all = all[:0]
		for i := range waiting {
			one, err := life(l.Host(3), fmt.Sprint("job", i))
			if err != nil {
				return err
			}
			all = append(all, one)
		}
		return nil
	})
	slices.SortFunc(all, func(a, b lived) int { return a.from.Compare(b.from) })
	last := map[string]lived{}
	for _, one := range all {
		if before, ok := last[one.gpu]; ok && one.from.Before(before.to) {
			t.Errorf("%s got %s at %s, while %s ran until %s", one.name, one.gpu, one.from, before.name, before.to)
		}
		last[one.gpu] = one
	}
	if len(last) != 4 {
		t.Errorf("they ran on %d GPUs", len(last))
	}
}

// life returns when the container ran. It is an error if it has not ended, or ran more than once.
func life(h *lab.Host, name string) (lived, error) {
	got := h.Run("docker", "-H", h.Agent(), "inspect", name)
	var in []struct {
		State struct {
			Status                string
			StartedAt, FinishedAt time.Time
		}
	}
	if err := json.Unmarshal([]byte(got.Stdout), &in); err != nil || len(in) != 1 {
		return lived{}, fmt.Errorf("%s: %s", name, got.Stderr)
	}
	if in[0].State.Status != "exited" {
		return lived{}, fmt.Errorf("%s is %s", name, in[0].State.Status)
	}
	// A file, because the logs lack what a container prints while its engine is dead.
	ran := strings.Fields(h.Run("sh", "-c", `docker -H "$1" cp "$2:/ran" - | tar -xO`, "sh", h.Agent(), name).Stdout)
	if len(ran) != 1 {
		return lived{}, fmt.Errorf("%s ran with %v", name, ran)
	}
	return lived{name, ran[0], in[0].State.StartedAt, in[0].State.FinishedAt}, nil
}
