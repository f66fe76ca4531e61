package agent

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/events"
)

func TestEventsAndNamesDropASilentMachineButNotAnAgentThatIsAway(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		n1, n2 := w.hosts[0], w.hosts[1]
		n1.mustRun(wanted{name: "web", on: n2.name})
		node := n2.inside().ID.NodeID()
		time.Sleep(time.Second)
		stream, _ := n1.docker().Events(t.Context(), events.ListOptions{})
		want := func(when string, action events.Action, within time.Duration) {
			t.Helper()
			var got events.Message
			select {
			case got = <-stream:
			case <-time.After(within):
			}
			if got.Action != action {
				t.Fatalf("%s: %+v, want %q", when, got, action)
			}
			if answers := n1.inside().carriesPackets(node); answers == (action == "health_status: unreachable") {
				t.Errorf("%s: names lead there: %t", when, answers)
			}
		}
		want("at rest", "", 5*time.Second)
		n2.off()
		<-n2.ended
		want("the agent is away", "", 5*time.Minute)
		n2.kill()
		want("the machine is off", "health_status: unreachable", 5*time.Second)
		n2.start()
		want("it is back", "health_status: reachable", 10*time.Second)
		for quiet := false; !quiet; {
			select {
			case <-stream:
			case <-time.After(time.Minute):
				quiet = true
			}
		}
		w.split(n2)
		want("its cable is cut", "health_status: unreachable", 3100*time.Millisecond)
		w.net.Heal()
		want("the cable is mended", "health_status: reachable", 5*time.Second)
	})
}
