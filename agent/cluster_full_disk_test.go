package agent

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// setFull fills a host's disk to the last byte, or frees it. A writer has taken the ballast, so only removals work.
func (h *member) setFull(isFull bool) {
	h.disks.SetFull(isFull)
	h.twin.RefuseIf(func(r *http.Request) string {
		if isFull && slices.Contains([]string{"create", "start", "changes", "rename"}, path.Base(r.URL.Path)) {
			return "no space left on device"
		}
		return ""
	})
}

func TestASweepEndsWellAlthoughADiskFills(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		const size = 100
		h, full := w.hosts[0], w.hosts[1]
		var names, failed []string
		for index := 1; index <= size; index++ {
			h.submit("sweep", index, "retries=1")
			names = append(names, protocol.MemberName("sweep", index))
		}
		time.Sleep(time.Second)
		runs := func(name string) bool { return h.placement(name).State() == ledger.StateHolding }
		full.setFull(true)
		for _, name := range names {
			if runs(name) && w.holderOf(name) == full {
				w.must(nil, os.WriteFile(w.checkpointOf(name), []byte("epoch 3"), 0o600))
				w.exit(name, 1)
				failed = append(failed, name)
			}
		}
		if len(failed) == 0 {
			t.Fatal("no member has run on the full host")
		}
		w.eventually("all members have run on the other host", func() bool {
			names = slices.DeleteFunc(names, func(name string) bool { return runs(name) && h.twin.Exit(name, 0) })
			return len(names) == 0
		})
		h.wantJob(5*time.Second, "sweep", slices.Repeat([]string{"done"}, size)...)
		for _, name := range failed {
			w.wantCheckpoint(name)
		}
	})
}

func TestAMemberThatFailedOnAFullDiskSaysSoAndIsRetriedElsewhere(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		w.runTraining("")
		full := w.holderOf("train")
		full.setFull(true)
		w.exit("train", 1)
		note := "the disk of " + full.name + " was full"
		h.wantJob(10*time.Second, "train", "failed: "+note)
		w.wantSaid(h.get(protocol.FillPath(protocol.PathWhy, "train")), note)
		h.mustPost("/ddocker/queue/train/join")
		w.wantAttempt("train", 2, "a")
		w.wantCheckpoint("train")
	})
}

func TestARetryLeavesTheDiskThatItsProgramHasFilledAndFreed(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		w.runTraining(protocol.LabelJobRetries + "=1")
		first := w.holderOf("train")
		first.setFull(true)
		time.Sleep(15 * time.Second)
		first.setFull(false)
		w.exit("train", 1)
		if w.wantAttempt("train", 2, "a"); w.holderOf("train") == first {
			t.Error("the retry runs on the same disk")
		}
	})
}

func TestAStartOnAFullDiskLeavesAMemberInTheQueue(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		var hasFailed atomic.Bool
		h.twin.RefuseIf(func(r *http.Request) string {
			if path.Base(r.URL.Path) != "start" || hasFailed.Swap(true) {
				return ""
			}
			h.disks.SetFull(true)
			return "no space left on device"
		})
		h.submit("sweep", 1)
		time.Sleep(time.Second)
		h.submit("sweep", 2)
		const reason = `its disk is full (see "ddocker system df -v")`
		const waits = "waits: no host can take it (n1: " + reason + ")"
		h.wantJob(20*time.Second, "sweep", waits, waits)
		_, err := h.create(w.soon(), wanted{name: "plain", on: h.name, remove: true})
		w.wantSaid(fmt.Sprint(err), "n1", reason)
		h.setFull(false)
		h.wantJob(15*time.Second, "sweep", "runs", "waits") // the host has only one GPU
	})
}

func TestAGangWaitsForTheFullHostThatHasItsFiles(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		_, second := w.runningGang("llm", "retries=1")
		second.setFull(true)
		w.exit("llm-1", 1)
		time.Sleep(time.Minute)
		w.wantSaid(second.get(protocol.PathQueue), "the disk of "+second.name+" is full")
		second.setFull(false)
		second.wantJob(20*time.Second, "llm", "runs", "runs")
	})
}
