package agent

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/machine/gpu"
	"ddocker/protocol"
)

// submit creates a member of a job that needs one GPU. Terms are the ends of labels and their values, such as "after=a".
func (h *member) submit(job string, index int, terms ...string) {
	h.of.t.Helper()
	want := wanted{name: protocol.MemberName(job, index), gpus: 1, labels: fmt.Sprintf("%s=%s&%s=%d", protocol.LabelJob, job, protocol.LabelJobIndex, index)}
	for _, term := range terms {
		if key, value, _ := strings.Cut(term, "="); key == "env" {
			want.env = value
		} else {
			want.labels += "&" + protocol.LabelJob + "." + term
		}
	}
	if _, err := h.create(h.of.soon(), want); err != nil {
		h.of.t.Fatalf("submit %s: %v", want.name, err)
	}
}

// exit ends a running container as its program would.
func (w *world) exit(name string, code int) {
	w.t.Helper()
	if !slices.ContainsFunc(w.hosts, func(h *member) bool { return h.twin.Exit(name, code) }) {
		w.t.Fatalf("%s does not run", name)
	}
}

// wantJob checks the members of a job after a while. Each is described by its state, and its reason if it has one.
func (h *member) wantJob(after time.Duration, name string, want ...string) {
	h.of.t.Helper()
	time.Sleep(after)
	var job protocol.Job
	if err := h.ask(http.MethodGet, protocol.PathJobs+"/"+name, &job); err != nil {
		h.of.t.Fatal(err)
	}
	var got []string
	for _, m := range job.Members {
		got = append(got, strings.TrimSuffix(string(m.State)+": "+m.Why, ": "))
	}
	if !slices.Equal(got, want) {
		h.of.t.Fatalf("job %s is %q, want %q", name, got, want)
	}
}

// atOnce is less than any tick of the agent.
const atOnce = 250 * time.Millisecond

func TestASweepAndItsSuccessorRunWithoutAClientAndThroughTheLossOfALeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		time.Sleep(time.Minute)
		h := w.hosts[0]
		for i := range 5 {
			h.submit("lr", i+1)
		}
		h.submit("report", 0, "after=lr")
		h.wantJob(time.Second, "lr", "runs", "runs", "runs", "waits", "waits")
		w.exit("lr-1", 0)
		if time.Sleep(atOnce); !slices.Equal(h.running(), []string{"lr-2", "lr-3", "lr-4"}) {
			t.Errorf("a moment after one has ended, running are %q", h.running())
		}
		if err := h.docker().ContainerRemove(w.soon(), "lr-1", container.RemoveOptions{}); err != nil {
			t.Fatal(err)
		}
		leader := w.leader()
		leader.kill()
		w.exit("lr-2", 137)
		w.exit("lr-3", 0)
		w.exit("lr-4", 0)
		time.Sleep(time.Minute)
		leader.start()
		w.whole()
		h.wantJob(time.Minute, "lr", "failed: out of memory", "done", "done", "runs")
		w.exit("lr-5", 0)
		h.wantJob(time.Minute, "report", "waits: runs after lr-2, which has failed")
		if err := h.post("/ddocker/queue/lr-2/join", nil); err != nil {
			t.Fatal(err)
		}
		h.wantJob(atOnce, "lr", "runs", "done", "done", "done")
		w.exit("lr-2", 0)
		h.wantJob(atOnce, "report", "runs")
		for _, wrong := range w.violations() {
			t.Error(wrong)
		}
	})
}

func TestAFailedJobIsRetriedUnlessAUserHasStoppedIt(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.submit("train", 0, "retries=1")
		for range 2 {
			h.wantJob(10*time.Second, "train", "runs")
			w.exit("train", 3)
		}
		h.wantJob(time.Minute, "train", "failed: exit code 3")
		h.submit("eval", 0, "retries=5")
		h.wantJob(10*time.Second, "eval", "runs")
		if err := h.post("/containers/eval/kill", nil); err != nil {
			t.Fatal(err)
		}
		h.wantJob(0, "eval", "stopped")
		h.wantJob(time.Hour, "eval", "stopped")
	})
}

func TestOnlySomeMembersRunAtOnceIfTheJobSaysSo(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h := w.hosts[0]
		for i := range 3 {
			h.submit("lr", i+1, "parallel=1")
		}
		const barred = "waits: job lr runs only 1 at a time"
		h.wantJob(time.Minute, "lr", "runs", barred, barred)
		h.mustRun(wanted{name: "other", gpus: 1})
		w.exit("lr-1", 0)
		h.wantJob(time.Minute, "lr", "done", "runs", barred)
	})
}

func TestAJobThatFailsOnABrokenGPUSaysSoAndNoOtherGetsTheGPU(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.submit("lr", 1)
		h.submit("lr", 2)
		h.wantJob(time.Minute, "lr", "runs", "waits")
		w.exit("lr-1", 1)
		time.Sleep(time.Second) // the driver is read every two seconds
		state := h.machine.gpus.State()
		state.GPUs = slices.Clone(state.GPUs)
		state.GPUs[0].Unavailable, state.GPUs[0].Fault = "Xid 79", gpu.FaultNeedsReset
		h.machine.gpus.Set(state.GPUs...)
		h.wantJob(time.Minute, "lr", "failed: lost its GPU", "waits: blocked: no host could run it, even if the host were empty "+
			`(n1 has 0× GPU free (1 unavailable: withheld: Xid 79)): see "ddocker nodes", and ask an administrator`)
	})
}

func TestAJobWhoseHostIsDownIsDispatchedElsewhereUnlessItHasASecret(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.mustRun(wanted{name: "fill-" + h.name, gpus: 1, on: h.name})
		}
		const secret = "env=HF_TOKEN=hf_0123456789"
		made := map[string][]string{} // by node
		var down *member
		for i := 1; down == nil; i++ { // until one host has both kinds
			w.hosts[0].submit("open", i, "env=SEED=1")
			w.hosts[0].submit("private", i, secret)
			time.Sleep(time.Second)
			for _, name := range []string{"open", "private"} {
				node := w.hosts[0].placement(protocol.MemberName(name, i)).Node
				if made[node] = append(made[node], name); slices.Contains(made[node], "open") && slices.Contains(made[node], "private") {
					down = w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h.inside().ID.NodeID() == node })]
				}
			}
		}
		if bytes.Contains(down.replica(), []byte("hf_0123")) {
			t.Error("the ledger has the secret")
		}
		node := down.inside().ID.NodeID()
		down.kill()
		time.Sleep(time.Minute)
		h := w.up()[0]
		for free := "fill-" + h.name; free != ""; { // runs all that can run on one GPU
			w.exit(free, 0)
			time.Sleep(time.Minute)
			free = ""
			for _, p := range h.placements() {
				if p.Job != nil && p.State() == ledger.StateHolding {
					free = p.Name
				}
			}
		}
		for _, p := range h.placements() {
			if p.Job != nil && p.Succeeded() == (p.Job.Name == "private" && p.Node == node) {
				t.Errorf("%s is %s: %s", p.Name, p.State(), p.Why)
			}
			if p.Waits() { // a stop needs no host either
				if err := h.post("/containers/"+p.Name+"/stop", nil); err != nil || h.placement(p.Name).HasQueueEntry() {
					t.Errorf("stop %s: %v", p.Name, err)
				}
			}
		}
		down.start()
		w.whole()
		w.eventually("what was left behind is gone", func() bool { return len(h.list()) == len(h.placements()) })
		for _, wrong := range w.violations() {
			t.Error(wrong)
		}
	})
}
