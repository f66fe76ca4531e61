package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/runner"
	"ddocker/protocol"
)

// rankOf returns a member of a gang that needs one GPU. Terms are the ends of further labels, such as "retries=1".
func rankOf(job string, rank, size int, terms ...string) wanted {
	want := wanted{name: protocol.RankName(job, rank), gpus: 1, labels: fmt.Sprintf("%s=%s&%s=%d&%s=%d", protocol.LabelJob, job, protocol.LabelJobIndex, rank+1, protocol.LabelJobNodes, size)}
	for _, term := range terms {
		want.labels += "&" + protocol.LabelJob + "." + term
	}
	return want
}

func (h *member) submitGang(job string, size int, terms ...string) {
	h.of.t.Helper()
	for rank := range size {
		h.of.must(h.create(h.of.soon(), rankOf(job, rank, size, terms...)))
	}
}

// runningGang submits a gang of two, and returns its machines by rank when it runs.
func (w *world) runningGang(job string, terms ...string) (first, second *member) {
	w.t.Helper()
	w.hosts[0].submitGang(job, 2, terms...)
	w.hosts[0].wantJob(5*time.Second, job, "runs", "runs")
	return w.holderOf(job + "-0"), w.holderOf(job + "-1")
}

// inspectOwn returns a container as the machine's engine has it.
func (h *member) inspectOwn(name string) container.InspectResponse {
	h.of.t.Helper()
	in, err := h.engine().ContainerInspect(h.of.soon(), name)
	h.of.must(nil, err)
	return in
}

// leftOfGangs returns the networks of gangs that engines still have, although their rounds are over.
func (w *world) leftOfGangs() (wrong []string) {
	for _, h := range w.hosts {
		list, _ := h.engine().NetworkList(w.soon(), network.ListOptions{}) // other judges find an engine that is down
		for _, n := range list {
			if ledger.IsJobNetwork(n.Name) && ledger.See(h.inside().Log, func(l *ledger.Ledger) bool {
				return !ledger.HasRound(l.Peers(l.GangNamed(strings.TrimPrefix(n.Name, ledger.JobNetwork("")))))
			}) {
				wrong = append(wrong, h.name+" still has network "+n.Name)
			}
		}
	}
	return wrong
}

// judgeGangs is for a cluster whose gangs have all ended.
func (w *world) judgeGangs() {
	w.t.Helper()
	time.Sleep(30 * time.Second)
	w.want("devices", w.spread(), "")
	for _, wrong := range slices.Concat(w.leftOfGangs(), w.violations()) {
		w.t.Error(wrong)
	}
}

func TestAGangWaitsAsOneRunsOnItsOwnNetworkAndLeavesNothing(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.mustRun(wanted{name: "fill-1", gpus: 1, on: "n1", time: "1h"})
		h.mustRun(wanted{name: "fill-2", gpus: 1, on: "n2"})
		w.must(h.create(w.soon(), rankOf("my_llm", 0, 2)))
		h.wantJob(time.Minute, "my_llm", "waits: lacks my_llm-1: the same submit with --name my_llm adds it")
		w.must(h.create(w.soon(), rankOf("my_llm", 1, 2)))
		h.submit("report", 0, "after=my_llm")
		time.Sleep(2 * time.Second)
		w.wantSaid(h.get("/ddocker/queue"), `"Name":"my_llm"`, "it needs 2 hosts, and 1 has enough free resources; reserved for it: n1, n3")
		w.wantSaid(h.get("/ddocker/why/my_llm"), "It is next in the queue. It is rank 0 of job my_llm: it needs 2 hosts")
		_, err := h.create(w.soon(), wanted{name: "long", gpus: 1})
		w.wantSaid(err, "reserved for")
		h.mustRun(wanted{name: "short", gpus: 1, time: "10m"})
		w.exit("short", 0)
		w.exit("fill-1", 0)
		h.wantJob(5*time.Second, "my_llm", "runs", "runs")

		first, second := w.holderOf("my_llm-0"), w.holderOf("my_llm-1")
		w.want("devices", w.spread(), "n1:n3 n3:n1")
		w.want("rank 0", second.resolve("ddocker.job.my_llm", "my-llm-0"), "172.31.255.194")
		w.wantSaid(second.inspectOwn("my_llm-1").Config.Env, "PET_MASTER_ADDR=my-llm-0", "PET_NODE_RANK=1", "PET_NNODES=2")
		w.wantSaid(h.get("/ddocker/why/my_llm-1"), "which spans the hosts "+first.name+", "+second.name)
		w.judgeNetworks()
		w.exit("my_llm-1", 0)
		h.wantJob(time.Minute, "my_llm", "runs", "done")
		h.wantJob(0, "report", "waits: runs after my_llm")
		w.exit("my_llm-0", 0)
		h.wantJob(time.Second, "report", "runs")
		w.judgeGangs()
	})
}

func TestAGangThatCouldNeverRunIsRefused(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		tied, alone := rankOf("g", 0, 2), rankOf("g", 0, 2)
		tied.on, alone.network = "n1", "none"
		for words, want := range map[string]wanted{
			"job g needs 3 hosts, and only 2 could ever": rankOf("g", 0, 3),
			"no active RDMA port":                        rankOf("g", 0, 2, "rdma="),
			"tied to host n1":                            tied,
			"could not reach each other on network":      alone,
			"from 0 to 64":                               rankOf("g", 0, 65),
		} {
			_, err := h.create(w.soon(), want)
			w.wantSaid(err, words)
		}
	})
}

func TestAFailedMemberEndsItsGangWithoutAQuorum(t *testing.T) {
	inCluster(t, 5, func(t *testing.T, w *world) {
		first, second := w.runningGang("llm")
		w.split(first, second)
		time.Sleep(10 * time.Second)
		w.exit("llm-1", 3)
		if time.Sleep(2 * time.Second); first.inspectOwn("llm-0").State.Running {
			t.Error("the other member still runs")
		}
		w.net.Heal()
		first.wantJob(time.Minute, "llm", "stopped: ended because of llm-1", "failed: exit code 3")
		w.wantSaid(first.get("/ddocker/jobs"), `"FailedFirst":"llm-1"`, "llm-1 failed first, on "+second.name+": exit code 3")
		w.judgeGangs()
	})
}

func TestAGangOutlivesAnAgentButNotAMachine(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		first, second := w.runningGang("llm")
		second.off()
		<-second.ended
		first.wantJob(2*runner.SilentFor, "llm", "runs", "runs: host "+second.name+" does not answer")
		second.kill()
		first.wantJob(runner.SilentFor+15*time.Second, "llm", "stopped: ended because of llm-1", "failed: host "+second.name+" did not answer")
		second.start()
		w.whole()
		if time.Sleep(10 * time.Second); second.inspectOwn("llm-1").State.Running {
			t.Error("the member on the host that is back still runs")
		}
		w.judgeGangs()
	})
}

func (k kernelOf) ping(ctx context.Context, node string) error {
	works := false
	if k.kernel.change(func() { works = k.kernel.pings }); !works {
		return errors.New("no answer")
	}
	return k.Probe(ctx, node)
}

func TestAGangWithRetriesWaitsForItsMachineAndAStoppedOneIsNotDone(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		first, second := w.runningGang("llm", "retries=1")
		second.kill()
		first.wantJob(runner.SilentFor+15*time.Second, "llm", "waits: its other members are ending", "waits: host "+second.name+" did not answer, and the retry waits for it")
		second.start()
		w.whole()
		first.wantJob(time.Minute, "llm", "runs", "runs")

		first.mustPost("/ddocker/nodes/" + second.name + "/drain")
		w.wantSaid(first.docker().ContainerRestart(w.soon(), "llm", container.StopOptions{}), "host "+second.name+", which has llm-1, is drained")
		w.exit("llm-1", 0)
		first.wantJob(time.Minute, "llm", "runs", "done")
		first.halt("llm")
		first.wantJob(0, "llm", "stopped", "stopped")
	})
}

// By that time, jobs fetch tells which members have files.
func TestOnlyAQueuedGangThatHasRunHasAStartTime(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h, _ := w.runningGang("llm", "retries=1")
		h.submit("next", 0)
		w.exit("llm-0", 1)
		h.wantJob(time.Minute, "next", "runs")
		h.submitGang("new", 2)
		for name, hasRun := range map[string]bool{"llm": true, "new": false} {
			var job protocol.Job
			w.must(nil, h.ask(http.MethodGet, protocol.PathJobs+"/"+name, &job))
			if job.Waits != 2 || slices.ContainsFunc(job.Members, func(m protocol.Member) bool { return m.Started.IsZero() == hasRun }) {
				t.Errorf("job %s is %+v", name, job)
			}
		}
	})
}

func TestAGangThatEndsHoldsItsPlacesOnlyAsLongAsTheLimitsAllow(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		first, second := w.runningGang("llm")
		w.must(nil, first.configure(w.soon(), `{"limits": {"*": {"grace": "1s", "max_grace": "10s"}}}`))
		second.twin.HandleTerm(func(enginetest.Term) {})
		go first.docker().ContainerStop(w.soon(), "llm-0", container.StopOptions{Timeout: new(-1)})
		for _, runs := range []bool{true, false} {
			if time.Sleep(8 * time.Second); second.inspectOwn("llm-1").State.Running != runs {
				t.Errorf("it runs: %t", !runs)
			}
		}
	})
}

func TestAGangGoesOnWhileOnlyItsAgentsAreApart(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		first, second := w.runningGang("llm")
		for _, h := range w.hosts {
			h.kernel.change(func() { h.kernel.pings = true })
		}
		w.split(second)
		time.Sleep(runner.SilentFor + time.Minute)
		w.net.Heal()
		first.wantJob(time.Minute, "llm", "runs", "runs")
	})
}

func TestWhatIsDoneToOneMemberIsDoneToItsGang(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		first, _ := w.runningGang("llm", "retries=1")
		w.exit("llm-1", 1)
		h.wantJob(10*time.Second, "llm", "runs", "runs")
		w.judgeNetworks()
		h.mustPost("/containers/llm-1/stop")
		h.wantJob(0, "llm", "stopped", "stopped")
		h.mustPost("/containers/llm/start")
		h.wantJob(time.Second, "llm", "runs", "runs")
		began := first.inspectOwn("llm-0").State.StartedAt
		h.mustPost("/containers/llm-1/restart")
		if h.wantJob(time.Second, "llm", "runs", "runs"); first.inspectOwn("llm-0").State.StartedAt == began {
			t.Error("the other member was not restarted")
		}
		h.mustPost("/containers/llm/kill")
		h.wantJob(5*time.Second, "llm", "stopped", "stopped")
		h.mustPost("/ddocker/queue/llm-0/join")
		h.wantJob(5*time.Second, "llm", "runs", "runs")
		w.must(nil, h.docker().ContainerRemove(w.soon(), "llm-1", container.RemoveOptions{Force: true}))
		time.Sleep(time.Minute)
		w.want("running", fmt.Sprint(h.running()), "[]")
		w.judgeGangs()
	})
}

func TestAGangOnTheHostsNetworkKnowsTheirAddressesAndAReservedPort(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		w.hosts[1].kernel.change(func() { w.hosts[1].kernel.unable = "its kernel has no VXLAN" })
		for rank := range 2 {
			want := rankOf("llm", rank, 2)
			want.network, want.env = "host", "NPROC_PER_NODE=3"
			w.must(h.create(w.soon(), want))
		}
		h.wantJob(5*time.Second, "llm", "runs", "runs")
		in, port := w.holderOf("llm-1").inspectOwn("llm-1"), h.placement("llm-0").Grant.Ports[0].Host
		w.wantSaid(in.Config.Env, fmt.Sprint("PET_MASTER_PORT=", port), "PET_NPROC_PER_NODE=3")
		w.want("names", strings.Join(in.HostConfig.ExtraHosts, " "), "llm-0:"+w.holderOf("llm-0").ip+" llm-1:"+w.holderOf("llm-1").ip)
		w.want("devices", w.spread(), "")
	})
}

func TestAGangRunsOnANetworkOfItsUser(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.mustCreateNetwork("shop", network.CreateOptions{})
		h.mustRun(wanted{name: "db", network: "shop"})
		for rank := range 2 {
			want := rankOf("llm", rank, 2)
			want.network = "shop"
			w.must(h.create(w.soon(), want))
		}
		h.wantJob(5*time.Second, "llm", "runs", "runs")
		w.want("rank 0", w.holderOf("llm-1").resolve("shop", "llm-0"), "172.31.252.3")
		w.judgeNetworks()
	})
}

func TestAGangBehindAFirewallFailsWithTheRemedyAndHoldsNothing(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.kernel.change(func() { h.kernel.blocked = true })
		h.submitGang("llm", 2)
		time.Sleep(time.Minute)
		w.wantSaid(h.get("/ddocker/jobs/llm"), "ufw allow 7723/udp", `"Runs":0`, `"Waits":0`)
		w.judgeGangs()
	})
}

func TestAFailureInARoundThatWasCalledOffDoesNotEndTheGang(t *testing.T) {
	for _, slow := range []string{"llm-0", "llm-1"} {
		t.Run(slow, func(t *testing.T) {
			inCluster(t, 2, func(t *testing.T, w *world) {
				h := w.hosts[0]
				h.kernel.change(func() { h.kernel.blocked = true })
				h.submitGang("llm", 2)
				time.Sleep(time.Second) // the holders wait for packets
				p := h.placement(slow)
				_, _, err := h.inside().Log.Propose(w.soon(), ledger.Command{Halt: &ledger.Halt{Placement: p.ID, Woke: p.Woke, Kind: ledger.OutcomeAgain}})
				w.must(nil, err)
				h.wantJob(30*time.Second, "llm", "waits", "waits")
				h.kernel.change(func() { h.kernel.blocked = false })
				h.wantJob(time.Minute, "llm", "runs", "runs")
			})
		})
	}
}

// The holder of one member dies at a step, and stays away until the others have acted. Its member has to be carried there.
func TestAGangRunsOnceWhicheverStepItsHolderOrLeaderDiesAt(t *testing.T) {
	for _, step := range []crash.Step{crash.QueueDispatched, crash.CreateMaking, crash.CreateMade, crash.CreateConfirmed, crash.QueueCarried, crash.QueueStarted} {
		for _, leads := range []bool{false, true} {
			t.Run(fmt.Sprint(step, " leads=", leads), func(t *testing.T) {
				inCluster(t, 3, func(t *testing.T, w *world) {
					victim := w.follower()
					if leads {
						victim = w.leader()
					}
					others := slices.DeleteFunc(slices.Clone(w.hosts), func(h *member) bool { return h == victim })
					h := others[0]
					h.mustRun(wanted{name: "fill-1", gpus: 1, on: victim.name})
					h.mustRun(wanted{name: "fill-2", gpus: 1, on: others[1].name})
					h.submitGang("llm", 2)
					died := w.crashAt(step, 1, victim)
					w.exit("fill-1", 0)
					<-died
					time.Sleep(time.Minute)
					if p := h.placement("llm-0"); !p.Rests() && !p.Gang().IsLaunched() {
						t.Error("it holds places while it waits for a dead host")
					}
					victim.start()
					w.whole()
					h.wantJob(3*time.Minute, "llm", "runs", "runs")
					w.exit("llm-0", 0)
					w.exit("llm-1", 0)
					h.wantJob(10*time.Second, "llm", "done", "done")
					w.judgeGangs()
				})
			})
		}
	}
}

func TestAGangWithRDMAGetsTheDevicesOfAHostWithAnActivePort(t *testing.T) {
	devices := fstest.MapFS{"dev/infiniband/uverbs0": {}, "sys/class/infiniband/mlx5_0/ports/1/state": {Data: []byte("1: DOWN\n")}}
	if hasActiveRDMA(devices) {
		t.Error("a port that is down counts")
	}
	if devices["sys/class/infiniband/mlx5_1/ports/1/state"] = (&fstest.MapFile{Data: []byte("4: ACTIVE\n")}); !hasActiveRDMA(devices) {
		t.Error("an active port does not count")
	}
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.kill()
		h.kernel.change(func() { h.kernel.rdma = true })
		h.start()
		w.whole()
		h.submitGang("llm", 1, "rdma=")
		h.wantJob(5*time.Second, "llm", "runs")
		in := h.inspectOwn("llm-0").HostConfig
		w.want("its devices and limits", fmt.Sprint(in.Devices, in.Ulimits), "[{/dev/infiniband /dev/infiniband rwm}] [memlock=-1:-1]")
		w.must(nil, h.ask(http.MethodDelete, "/containers/llm-0?force=1", nil))
		w.judgeGangs()
	})
}
