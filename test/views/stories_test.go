package views

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine/enginetest"
	machinegpu "ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/settings"
)

// Parts of a create. Only n1 and n2 have GPUs, so backups and standbys of n2 are always on n1.
const (
	gpu       = `"DeviceRequests":[{"Driver":"nvidia","Count":1,"Capabilities":[["gpu"]]}]`
	volume    = `,"Binds":["pages:/data"]`
	onN2      = `"ddocker.node":"n2"`
	waits     = `,"ddocker.wait":"true"`
	inCompose = `,"com.docker.compose.project":"shop","com.docker.compose.service":"web","com.docker.compose.container-number":"1"`
)

func (r *recorder) create(who reader, name, labels, hostConfig string) {
	r.Helper()
	r.do(who, "POST /containers/create?name="+name, `{"Image":"busybox","Labels":{`+labels+`},"HostConfig":{`+hostConfig+`}}`)
}

func (r *recorder) run(who reader, name, labels, hostConfig string) {
	r.Helper()
	r.create(who, name, labels, hostConfig)
	r.do(who, "POST /containers/"+name+"/start", "")
}

func (r *recorder) backUp(name string) {
	r.Helper()
	r.do(owner, "POST /ddocker/containers/"+name+"/backup?every=1h&now=1", "")
}

func (r *recorder) restore(name string) {
	r.Helper()
	var offer protocol.RestoreOffer
	r.decode(r.send(owner, "GET /ddocker/containers/"+name+"/revive", "").Body.Bytes(), &offer)
	r.do(owner, fmt.Sprint("POST /ddocker/containers/", name, "/revive?copy=", offer.Copy), "")
}

// unplug makes n2 silent, and keeps it from writing to the ledger.
func (r *recorder) unplug() {
	r.Settle()
	r.n2.Fail()
	r.n2.Replica.Cut(true)
}

func (r *recorder) plugIn() {
	r.n2.Replica.Cut(false)
	r.n2.Return()
	time.Sleep(2 * time.Minute)
}

// tryRoutes records how the routes treat web while no engine answers for it.
func (r *recorder) tryRoutes() {
	for _, request := range []string{
		"POST /containers/web/start", "POST /containers/web/kill?signal=HUP", "GET /containers/web/top", "GET /containers/web/logs?stdout=1",
		"POST /commit?container=web", "GET /ddocker/containers/web/backup", "GET /ddocker/containers/web/revive", "GET /volumes/pages",
	} {
		r.try(request, owner, admin, other)
	}
}

func TestPlainContainer(t *testing.T) {
	record(t, func(r *recorder) {
		resume := r.n2.PauseAt(crash.CreateMaking)
		go r.send(owner, "POST /containers/create?name=web", `{"Image":"busybox","Labels":{`+onN2+`,"ddocker.time":"2h"},"HostConfig":{`+gpu+`}}`)
		r.step("being created")
		resume()
		r.step("created")
		r.do(owner, "POST /containers/web/start", "")
		r.step("running")
		r.n2.Twin.Exit("web", 3)
		r.step("failed")
		r.do(owner, "POST /containers/web/start", "")
		r.n2.Twin.Exit("web", 137)
		r.step("out of memory")
		r.unplug()
		r.step("ended, on a silent host")
		r.plugIn()
		r.step("the host is back")
		r.try("DELETE /containers/web", other, admin)
		r.n2.CreateOutside("web")
		r.step("removed by an administrator, and created with plain docker")
		r.unplug()
		r.step("unmanaged, on a silent host")
	})
}

func TestQueueAndPreemption(t *testing.T) {
	record(t, func(r *recorder) {
		r.configure(settings.Limits{settings.Everybody: {GPUs: new(1.0), Notice: 2 * time.Minute}})
		r.run(other, "rival", onN2, gpu)
		r.create(owner, "web", onN2+waits+`,"ddocker.spare":"true"`, gpu)
		r.do(owner, "POST /ddocker/queue/web/join", "")
		r.step("queued")
		resume := r.n2.PauseAt(crash.QueueDispatched)
		r.do(other, "POST /containers/rival/stop", "")
		r.step("dispatched")
		resume()
		r.step("running as a spare")
		r.do(other, "POST /ddocker/queue/rival/join", "")
		time.Sleep(3 * time.Minute)
		r.step("preempted")
		r.unplug()
		r.step("queued for a silent host")
		r.plugIn()
		r.n2.Twin.Refuse(enginetest.Start)
		r.n2.Twin.Exit("rival", 0)
		time.Sleep(2 * time.Minute)
		r.step("its start has failed")
	})
}

func TestQueuedInVain(t *testing.T) {
	record(t, func(r *recorder) {
		r.Allow(settings.AllowRDMA)
		r.SetVisibility("own")
		r.watched = []string{"train-0"}
		r.Propose(ledger.Command{Survey: &ledger.Survey{Node: r.n2.ID, RDMA: true}})
		r.run(other, "rival", onN2, gpu)
		const gang = `,"ddocker.job":"train","ddocker.job.index":"1","ddocker.job.nodes":"1","ddocker.job.rdma":"true"`
		r.create(owner, "train-0", onN2+gang, gpu)
		r.Propose(ledger.Command{Survey: &ledger.Survey{Node: r.n2.ID}})
		r.step("its host has lost its RDMA port")
		r.Allow()
		r.SetVisibility("own")
		r.step("its right is withdrawn")
	})
}

func TestDrainedGPU(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, gpu)
		r.try("POST /ddocker/nodes/n2/drain?gpu=0&reason=fan", other, admin)
		r.step("it holds a drained GPU")

		r.do(owner, "POST /containers/web/stop", "")
		r.try("POST /containers/web/start", owner)
		r.step("its host has no other")
	})
}

func TestShareOfAGPU(t *testing.T) {
	record(t, func(r *recorder) {
		const share = `"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]],"Options":{"share":"8g"}}]`
		r.run(owner, "web", onN2, share)
		r.create(other, "rival", onN2, share)
		used := r.n2.Machine.GPUs().GPUs[0]
		used.Processes = []machinegpu.Process{{PID: 100, Container: r.Placement("web").Container, Memory: 20 << 30}}
		r.n2.Machine.Plug(used)
		r.step("over its share")

		r.do(other, "POST /containers/rival/start", "")
		r.step("stopped for that")
	})
}

// move records the steps of web's move from n2 to n1.
func (r *recorder) move() {
	steps := []crash.Step{crash.MigrateCopied, crash.MigrateAside, crash.MigrateSwitched, crash.MigrateMade, crash.MigrateArrived}
	var resume []func()
	for i, host := range []*apitest.Host{r.n1, r.n2, r.n1, r.n1, r.n1} {
		resume = append(resume, host.PauseAt(steps[i]))
	}
	r.do(owner, "POST /ddocker/containers/web/move", `{"host":"n1"}`)
	for i, step := range steps {
		r.step(string(step))
		resume[i]()
	}
}

func TestMoveWhileRunning(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, gpu+volume)
		resume := r.n1.PauseAt(crash.QueueDispatched)
		r.move()
		r.step("about to start")
		resume()
		r.step("moved")
	})
}

func TestMoveAfterItsEnd(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, gpu+volume)
		r.backUp("web")
		r.n2.Twin.Exit("web", 3)
		r.Settle()
		r.move()
		r.step("moved")
		r.do(owner, "POST /ddocker/volumes/pages/move", `{"host":"n3"}`)
		r.step("its volume has left")
		resume := r.n1.PauseAt(crash.TransferCopied)
		r.do(owner, "POST /ddocker/queue/web/join", "")
		r.step("waiting for its volume")
		resume()
		r.step("running with its volume")
	})
}

func TestGivenUp(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2+inCompose, gpu+volume)
		r.step("running")
		r.n2.StopAgent()
		r.step("the agent is away")
		r.try("DELETE /containers/web?force=1", owner)
		r.unplug()
		r.step("the machine is silent")
		r.tryRoutes()
		r.try("DELETE /containers/web", owner)
		r.try("POST /containers/web/stop", other, owner)
		r.step("stopped without its host")
		r.try("DELETE /containers/web", other, owner, owner)
		r.step("given up")
		r.watched = []string{"web-on-n2"}
		r.plugIn()
		r.step("the host is back")
		r.try("DELETE /containers/web?v=1", other, owner, owner)
		r.try("DELETE /volumes/pages", owner)
		r.step("its volumes are given up")
		r.n2.KillEngine()
		r.step("the engine is down")
	})
}

func TestStoppedBeforeItsHostDies(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, "")
		r.do(owner, "POST /containers/web/stop", "")
		r.unplug()
		r.step("it had no resources to give back")
	})
}

func TestRestoredFromItsBackup(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, gpu+volume)
		r.backUp("web")
		r.step("backed up")
		r.unplug()
		r.step("the machine is silent")
		resume := r.n1.PauseAt(crash.MigrateMade)
		go r.restore("web")
		r.step("being restored")
		resume()
		r.step("restored")
		r.watched = append(r.watched, "web-on-n2")
		r.n2.Disks.SetFull(true)
		r.plugIn()
		r.send(owner, "POST /ddocker/containers/web/backup?now=1", "")
		r.step("the host is back, with a full disk")
	})
}

func TestMissingFromItsEngine(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, gpu+volume)
		r.backUp("web")
		r.n2.Twin.SwapDisk(nil)
		r.step("lost")
		r.tryRoutes()
		r.try("POST /containers/web/stop", owner, admin)
		r.try("DELETE /containers/web", other, admin, owner)
		r.step("only its backup is left")
		r.create(other, "web", `"ddocker.node":"n3"`, "")
		r.try("GET /ddocker/containers/web/backup", owner, admin, other)
		r.try("DELETE /ddocker/containers/web/backup", owner)
	})
}

func TestHostRemoved(t *testing.T) {
	record(t, func(r *recorder) {
		r.do(admin, "POST /ddocker/nodes/n3/drain", "")
		r.run(owner, "web", onN2+inCompose, gpu+volume)
		r.do(owner, "POST /ddocker/volumes/pages/backup?every=1h&now=1", "")
		r.unplug()
		r.Settle()
		r.try("POST /containers/web/start", owner)
		r.Propose(ledger.Command{Remove: &ledger.Remove{Node: r.n2.ID, Force: true}})
		r.step("lost")
		r.tryRoutes()
		r.try("POST /containers/web/stop", other, owner, admin)
		r.try("DELETE /containers/web", owner)
		r.try("DELETE /volumes/pages", other, owner)
		r.step("given up")
	})
}

func TestFailover(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2+`,"ddocker.failover":"1m"`, gpu)
		time.Sleep(time.Minute)
		r.step("protected")
		resume := r.n1.PauseAt(crash.MigrateMade)
		r.unplug()
		r.step("the machine is silent")
		time.Sleep(40 * time.Second)
		r.step("failing over")
		resume()
		r.step("failed over")
		r.plugIn()
		time.Sleep(10 * time.Minute)
		r.step("the host is back")
		r.n1.Twin.SwapDisk(nil)
		r.step("the new container is lost")
		r.n2.Twin.SwapDisk(nil)
		r.step("the old one, too")
	})
}

func TestPipeline(t *testing.T) {
	record(t, func(r *recorder) {
		r.watched = []string{"fit", "plot"}
		r.create(owner, "fit", onN2+`,"ddocker.job":"fit"`, gpu)
		r.create(owner, "plot", `"ddocker.node":"n1","ddocker.job":"plot","ddocker.job.after":"fit"`, "")
		r.step("one job waits for the other")
		r.n2.Twin.Exit("fit", 137)
		r.step("failed and blocked")
		r.do(owner, "POST /ddocker/queue/fit/join", "")
		r.Settle()
		r.backUp("fit")
		r.unplug()
		r.step("retried, on a silent host")
		r.Propose(ledger.Command{Remove: &ledger.Remove{Node: r.n2.ID, Force: true}})
		r.step("lost")
		r.try("DELETE /containers/fit", owner)
		r.do(owner, "POST /ddocker/queue/plot/unblock", "")
		r.Settle()
		r.n1.Twin.Exit("plot", 0)
		r.step("given up, and done")
	})
}

func TestEndsOfAJob(t *testing.T) {
	record(t, func(r *recorder) {
		r.watched = []string{"fit"}
		retry := func() {
			r.do(owner, "POST /ddocker/queue/fit/join", "")
			r.Settle()
		}

		r.create(owner, "fit", onN2+`,"ddocker.job":"fit","ddocker.job.time-limit":"5m"`, gpu)
		time.Sleep(6 * time.Minute)
		r.step("at its time limit")

		retry()
		r.n2.Twin.HandleTerm(func(enginetest.Term) {})
		if err := r.n2.Docker.Stop(r.Context(), "fit", nil); err != nil {
			r.Fatal(err)
		}
		r.step("stopped by its engine")

		retry()
		r.n2.Twin.Starve("fit")
		r.n2.Twin.Exit("fit", 0)
		r.step("exit code 0, but a process ran out of memory")

		retry()
		p := r.Placement("fit")
		r.n2.Twin.Hang() // so that the runner does not record the end first
		r.n2.Twin.Exit("fit", 0)
		end := &ledger.End{At: time.Now(), Starved: true}
		r.Propose(ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Node: p.Node, Container: p.Container, Run: p.Run, End: end}})
		r.n2.Twin.Unhang()
		r.step("such an end from before level 36")
	})
}

func TestFailingHardware(t *testing.T) {
	record(t, func(r *recorder) {
		r.run(owner, "web", onN2, gpu)
		r.n2.Disks.SetFull(true)
		time.Sleep(time.Minute)
		r.n2.Twin.Exit("web", 1)
		r.step("failed on a full disk")

		r.n2.Disks.SetFull(false)
		time.Sleep(2 * time.Minute)
		r.do(owner, "POST /containers/web/start", "")
		broken := r.n2.Machine.GPUs().GPUs[0]
		broken.Unavailable, broken.Fault = "Xid 79", machinegpu.FaultNeedsReset
		r.n2.Machine.Plug(broken)
		r.n2.Twin.Exit("web", 1)
		r.step("failed with its GPU")
	})
}

func TestFailedGang(t *testing.T) {
	record(t, func(r *recorder) {
		r.watched = []string{"train-1"}
		for _, h := range r.Hosts {
			r.Propose(ledger.Command{Survey: &ledger.Survey{Node: h.ID}})
		}
		const gang = `"ddocker.job":"train","ddocker.job.nodes":"2",`
		r.create(owner, "train-0", gang+`"ddocker.job.index":"1"`, gpu)
		r.create(owner, "train-1", gang+`"ddocker.job.index":"2"`, gpu)
		r.step("running")

		r.Host(r.Placement("train-0").Node).Twin.Exit("train-0", 1)
		time.Sleep(time.Minute)
		r.step("the other member has failed")
	})
}

func TestRemovedDataset(t *testing.T) {
	record(t, func(r *recorder) {
		r.watched = []string{"web", "fit"}
		const mounts = `,"ddocker.data":"words:/data"`
		words := r.n2.AddDataset("words", owner.user, map[string]string{"first": "one"})
		r.run(owner, "web", onN2+mounts, "")
		r.do(owner, "POST /containers/web/stop", "")
		r.create(owner, "count", onN2+`,"ddocker.job":"count","ddocker.job.output":"counts:/out"`, "")
		r.create(owner, "fit", onN2+`,"ddocker.job":"fit","ddocker.data":"counts:/data"`, "")
		r.step("a job waits for the output of another")

		r.Propose(ledger.Command{RemoveDataset: &ledger.RemoveDataset{IDs: []string{words.ID}}})
		r.step("the dataset of web is removed")
	})
}

func TestRestoredVolume(t *testing.T) {
	record(t, func(r *recorder) {
		r.do(admin, "POST /ddocker/nodes/n3/drain", "")
		r.run(owner, "web", onN2, gpu+volume)
		r.n2.FillVolume("pages")
		r.do(owner, "POST /ddocker/volumes/pages/backup?every=1h&now=1", "")

		const restore = protocol.PathVolumeRestores + "?name=pages&at=latest"
		var offer protocol.VolumeRestore
		r.decode(r.send(owner, "GET "+restore, "").Body.Bytes(), &offer)
		r.n2.Twin.RefuseIf(func(req *http.Request) string {
			if strings.HasSuffix(req.URL.Path, "/containers/create") {
				return "a plugin denies the request"
			}
			return ""
		})
		r.do(owner, "POST "+restore+"&plan="+offer.Plan, "")
		r.step("it cannot be recreated")

		r.n2.Twin.RefuseIf(func(*http.Request) string { return "" })
		r.do(owner, "POST /containers/web/start", "")
		r.step("running with the restored volume")

		r.watched = append(r.watched, "compare")
		r.run(owner, "compare", onN2, `"Binds":["pages-on-n2:/old"]`)
		r.step("another container mounts the old volume")
	})
}

func TestInconsistentBackup(t *testing.T) {
	record(t, func(r *recorder) {
		// No program writes in these engines, so the story changes the backup host's report.
		r.n1.Replica.Before(func(c ledger.Command) {
			if c.Deposit != nil && c.Deposit.Copy != nil {
				c.Deposit.Copy.Consistency, c.Deposit.Copy.Changed = protocol.Inconsistent, "bank.db"
			}
		})
		r.run(owner, "web", onN2, gpu)
		r.backUp("web")
		r.step("a file has changed during the backup")
	})
}

// The backup of a container includes the volumes whose names are those of anonymous ones.
func TestSuspendedBackup(t *testing.T) {
	record(t, func(r *recorder) {
		name := strings.Repeat("a", 64)
		r.run(owner, "web", onN2, gpu+`,"Binds":["`+name+`:/data"]`)
		r.backUp("web")
		r.do(owner, "POST /containers/web/stop", "")
		r.Settle()
		r.do(owner, "POST /ddocker/volumes/"+name+"/move", `{"host":"n3"}`)
		r.step("its volume has left")
	})
}
