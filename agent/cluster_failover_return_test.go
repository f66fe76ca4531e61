package agent

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAQueuedFailoverMayStartOnItsOldHost(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		old := o.protect(wanted{name: "train", gpus: 1})
		for _, h := range o.others() {
			o.entry.mustRun(wanted{name: "busy-" + h.name, on: h.name, gpus: 1})
		}
		s := &saved{world: o.world, entry: o.entry}
		o.split(o.doomed)
		o.wantNoSuccessor(neverAfter, "train")
		o.wantSaid(s.notices("", protocol.NoticeFailedOver), "train has failed over and is queued")
		o.net.Heal()
		if time.Sleep(neverAfter); o.runsOn("train") != o.doomed.name || o.entry.placement("train-on-"+o.doomed.name).Container != old {
			t.Errorf("train runs on %q", o.runsOn("train"))
		}
		o.wantSaid(s.notices("", protocol.NoticeFailedOver), "stopped answering, and was started there again")
	})
}

func TestAfterAQuickRebootRetriesAndRestartPoliciesStartAContainerOnItsHost(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		o.make(wanted{name: "train", labels: protocol.LabelJob + "=train&" + protocol.LabelJob + ".retries=1"})
		o.protect(wanted{name: "web"})
		o.must(o.entry.docker().ContainerUpdate(o.soon(), "web", container.UpdateConfig{RestartPolicy: container.RestartPolicy{Name: "always"}}))
		o.wantGap(protectedWithin, "train", ledger.GapNone)

		o.doomed.stop()
		o.doomed.twin.Reboot()
		o.doomed.start()
		time.Sleep(neverAfter)
		for _, name := range []string{"train", "web"} {
			if o.wantGap(0, name, ledger.GapNone); o.runsOn(name) != o.doomed.name {
				t.Errorf("%s runs on %q", name, o.runsOn(name))
			}
		}
	})
}
