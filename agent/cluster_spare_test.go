package agent

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestWithoutLimitsASpareContainerYieldsAndRunsAgain(t *testing.T) {
	for kind, labels := range map[string]string{"container": protocol.LabelSpare, "job": protocol.LabelSpare + "&" + protocol.LabelJob + "=filler"} {
		t.Run(kind, func(t *testing.T) {
			inWorld(t, 2, func(t *testing.T, w *world) {
				w.found()
				h, holder := w.hosts[0], w.hosts[1]
				why := func(name string) string { return h.get(protocol.FillPath(protocol.PathWhy, name)) }
				runs := func(name string) bool { return h.placement(name).State() == ledger.StateHolding }
				queue := func(name, labels string) {
					_, err := h.create(w.soon(), wanted{name: name, gpus: 1, on: holder.name, labels: labels, wait: true})
					w.must(nil, err)
				}

				queue("filler", labels)
				if kind == "container" {
					h.mustPost("/containers/filler/start")
				}
				time.Sleep(5 * time.Second)
				w.wantSaid(why("filler"), `"Reasons":["spare"]`)

				// Nothing is preempted for a spare request, and it does not stand before a later one that is not spare.
				queue("other", protocol.LabelSpare)
				time.Sleep(time.Minute)
				if !runs("filler") || h.placement("filler").Preemption != nil {
					t.Fatalf("for a spare request, filler is %s", describePlacement(h.placement("filler")))
				}
				w.wantSaid(h.get(protocol.PathQueue), `"Spare":true`)

				queue("urgent", "")
				w.eventually("urgent has the GPU", func() bool { return runs("urgent") && h.placement("filler").Waits() })
				if by := h.placement("filler").Preemption; by.Reason != ledger.ReasonSpare || by.Grace != settings.DefaultGrace {
					t.Errorf("filler was preempted with %+v", by)
				}
				w.wantSaid(why("filler"), `"MadeWay":{"Stage":"stopped","Reason":"spare"`)
				w.wantSaid(h.get(protocol.PathQueue), `"For":"urgent"`)
				w.wantSaid(h.get(protocol.PathNotices), "filler was preempted for")

				h.mustPost("/containers/urgent/stop")
				w.eventually("filler runs again", func() bool { return runs("filler") })
				time.Sleep(5 * time.Second)
				w.wantSaid(h.get("/containers/filler/json"), `"Running":true`)
			})
		})
	}
}

func TestWithoutLimitsNothingElseIsPreempted(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.found()
		h := w.hosts[0]
		h.mustRun(wanted{name: "filler", gpus: 1, on: "n1", labels: protocol.LabelSpare})
		h.mustRun(wanted{name: "late", gpus: 1, on: "n2", time: "1m"})
		_, err := h.create(w.soon(), wanted{name: "urgent", gpus: 1, on: "n2", wait: true})
		w.must(nil, err)

		time.Sleep(3 * time.Minute)
		for _, name := range []string{"filler", "late"} {
			if p := h.placement(name); p.Preemption != nil {
				t.Errorf("%s is %s", name, describePlacement(p))
			}
		}
		w.wantSaid(h.get(protocol.FillPath(protocol.PathWhy, "urgent")), "Nothing can be preempted for it now: too few containers are spare.")
	})
}
