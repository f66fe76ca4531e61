package agent

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

func TestAFailoverWaitsWhileTheOwnerLacksARight(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		const allowed = `{"allow": ["cap-add=SYS_PTRACE"]}`
		w.admitUsers("kim")
		w.found()
		o := &mortal{world: w, entry: w.hosts[0], doomed: w.hosts[2]}
		o.check(o.entry.configure(o.soon(), allowed))
		config := &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelFailover: "10s", protocol.LabelNode: o.doomed.name}}
		_, err := o.entry.dockerOf("kim").ContainerCreate(o.soon(), config, &container.HostConfig{CapAdd: []string{"SYS_PTRACE"}}, nil, nil, "web")
		o.check(err)
		o.startProtected("web")
		o.check(o.entry.configure(o.soon(), `{}`))
		var in struct {
			Ddocker struct{ Failover protocol.Failover }
		}
		o.check(o.entry.ask(http.MethodGet, "/containers/web/json", &in))
		if is := in.Ddocker.Failover; is.State != protocol.FailoverUnprotected || !strings.Contains(is.Why, "SYS_PTRACE") {
			t.Errorf("the failover is %+v", is)
		}
		o.split(o.doomed)
		if o.wantBlocker(neverAfter, "web", ledger.FailoverBlockerForbidden); len(o.entry.placement("web").Failovers) > 0 {
			t.Fatal("a failover was tried")
		}
		o.check(o.entry.configure(o.soon(), allowed))
		if time.Sleep(backWithin); o.entry.placement("web").LastFailover().Started.IsZero() {
			t.Error("the container has not failed over although the right is back")
		}
	})
}
