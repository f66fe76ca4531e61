package agent

import (
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// submitWithVolume creates a member of a job that needs one GPU and mounts the volume "data". Marks are labels without a value.
func (s *saved) submitWithVolume(job, index string, marks ...string) {
	s.t.Helper()
	name, labels := job, map[string]string{protocol.LabelJob: job}
	if index != "" {
		name, labels[protocol.LabelJobIndex] = job+"-"+index, index
	}
	for _, label := range marks {
		labels[label] = ""
	}
	gpu := container.Resources{DeviceRequests: []container.DeviceRequest{{Count: 1, Capabilities: [][]string{{"gpu"}}}}}
	_, err := s.entry.docker().ContainerCreate(s.soon(), &container.Config{Image: busybox, Labels: labels},
		&container.HostConfig{Binds: []string{"data:/data"}, Resources: gpu}, nil, nil, name)
	s.must(err)
}

func (s *saved) hostOf(name string) *member {
	node := s.entry.placement(name).Node
	return s.hosts[slices.IndexFunc(s.hosts, func(h *member) bool { return h.inside().ID.NodeID() == node })]
}

func (s *saved) wantWhy(name, words string, never int) {
	s.t.Helper()
	var x protocol.Explanation
	s.must(s.entry.ask(http.MethodGet, protocol.FillPath(protocol.PathWhy, name), &x))
	closed := slices.DeleteFunc(x.Hosts, func(h protocol.HostReason) bool { return !h.Never })
	if !strings.Contains(x.Says, words) || len(closed) != never {
		s.t.Errorf("why %s: %s Never: %+v; want %q", name, x.Says, closed, words)
	}
}

// retryBehindAnother lets a running job fail, gives its GPU to the container "fill", and queues the job again.
func (s *saved) retryBehindAnother(name string) (home *member) {
	s.t.Helper()
	home = s.hostOf(name)
	s.exit(name, 1)
	s.entry.wantJob(10*time.Second, name, "failed: exit code 1")
	s.entry.mustRun(wanted{name: "fill", gpus: 1, on: home.name})
	s.must(s.entry.post("/ddocker/queue/"+name+"/join", nil))
	return home
}

func TestAPreemptedJobResumesOnAnotherHostWithItsFiles(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0]}
		s.must(s.entry.configure(w.soon(), `{"limits": {"*": {"grace": "1s"}}}`))
		s.submitWithVolume("train", "", protocol.LabelSpare)
		s.entry.wantJob(time.Second, "train", "runs")
		home := s.hostOf("train")
		s.write(home, s.entry.placement("train").Container, "checkpoint")
		_, err := s.entry.create(w.soon(), wanted{name: "urgent", gpus: 1, on: home.name, wait: true})
		s.must(err)
		s.eventually("train is preempted", func() bool { return s.entry.placement("train").Waits() })
		s.wantWhy("train", "it moves with its files to another host with free resources, at the earliest in", 0)
		s.entry.wantJob(5*time.Second, "train", "waits")
		ended := make(chan error, 1)
		go func() {
			logs, err := s.entry.docker().ContainerLogs(t.Context(), "train", container.LogsOptions{ShowStdout: true, Follow: true})
			if err == nil {
				_, err = io.Copy(io.Discard, logs)
				logs.Close()
			}
			ended <- err
		}()
		s.entry.wantJob(15*time.Second, "train", "runs")
		p, now := s.entry.placement("train"), s.hostOf("train")
		if s.wantFiles(now, p.Container, "checkpoint"); now == home || p.Job.Retried != 0 {
			t.Errorf("it runs on %s, after %d retries", now.name, p.Job.Retried)
		}
		if len(ended) > 0 {
			t.Fatalf("its log has ended at the move: %v", <-ended)
		}
		s.exit("train", 0)
		s.must(<-ended)
	})
}

func TestARetriedJobStaysIfItNamesItsHost(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0]}
		_, err := s.entry.create(w.soon(), wanted{name: "train", gpus: 1, on: "n2", labels: protocol.LabelJob + "=train"})
		s.must(err)
		s.entry.wantJob(time.Second, "train", "runs")
		s.retryBehindAnother("train")
		s.entry.wantJob(20*time.Second, "train", "waits")
		s.wantWhy("train", `"ddocker start --wait --move train"`, 0)
	})
}

func TestAVolumeAboveTheLimitFollowsASweepAndIsNotCalledBack(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0]}
		s.must(s.entry.configure(w.soon(), `{"volume_follow": "1kB"}`))
		s.submitWithVolume("prep", "")
		s.entry.wantJob(time.Second, "prep", "runs")
		home := s.hostOf("prep")
		data := strings.Repeat("x", 5000)
		s.write(home, s.entry.placement("prep").Container, data)
		s.exit("prep", 0)
		time.Sleep(time.Second)
		s.entry.mustRun(wanted{name: "fill", gpus: 1, on: home.name})
		s.submitWithVolume("fit", "1")
		s.submitWithVolume("fit", "2")
		s.eventually("fit-1 runs", func() bool { return s.entry.placement("fit-1").State() == ledger.StateHolding })
		queued := "waits: its volume is on host " + s.hostOf("fit-1").name
		s.exit("fill", 0)
		s.entry.wantJob(20*time.Second, "fit", "runs", queued)
		s.wantWhy("fit-2", "Volume data is in use on host", 0)
		s.exit("fit-1", 0)
		s.entry.wantJob(10*time.Second, "fit", "done", "runs")
		now := s.hostOf("fit-2")
		if text, err := os.ReadFile(s.paths(now, s.entry.placement("fit-2").Container)[1]); now == home || string(text) != data {
			t.Errorf("fit-2 runs on %s, and has %d bytes: %v", now.name, len(text), err)
		}
	})
}

func TestARetriedJobResumesElsewhereWithAVolumeThatAFinishedStepMounts(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		s := &saved{world: w, entry: w.hosts[0]}
		s.submitWithVolume("prep", "")
		s.entry.wantJob(time.Second, "prep", "runs")
		s.exit("prep", 0)
		s.entry.wantJob(time.Second, "prep", "done")
		s.submitWithVolume("train", "")
		s.entry.wantJob(time.Second, "train", "runs")
		s.write(s.hostOf("train"), s.entry.placement("train").Container, "checkpoint")
		home := s.retryBehindAnother("train")
		s.wantWhy("train", "Volume data is on host "+home.name+", and can follow it", 0)
		s.entry.wantJob(20*time.Second, "train", "runs")
		p, now := s.entry.placement("train"), s.hostOf("train")
		if s.wantFiles(now, p.Container, "checkpoint"); now == home || p.Fetched.IsZero() || !p.HeldSince().Equal(p.Fetched) {
			t.Errorf("it runs on %s, and its time counts from %v; its volume came at %v", now.name, p.HeldSince(), p.Fetched)
		}
	})
}
