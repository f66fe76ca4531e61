package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/settings"
)

func withoutSettingsFile(cfg *link.Config) { cfg.Settings = nil }

func TestAClusterIsAsSafeWithAFileAsWithout(t *testing.T) {
	for _, hasFile := range []bool{false, true} {
		t.Run(fmt.Sprint("a file: ", hasFile), func(t *testing.T) {
			inWorld(t, 1, func(t *testing.T, w *world) {
				w.admitUsers("kim")
				h := w.hosts[0]
				if hasFile {
					h.start()
					w.whole()
					h.stop()
				}
				h.start(withoutSettingsFile)
				w.whole()

				w.must(h.dockerOf("kim").ContainerCreate(w.soon(), &container.Config{Image: busybox}, nil, nil, nil, "nb"))
				pruned, err := h.docker().ContainersPrune(w.soon(), filters.Args{})
				if err != nil || len(pruned.ContainersDeleted) > 0 {
					t.Errorf("root has pruned %q: %v", pruned.ContainersDeleted, err)
				}
				if s := ledger.See(h.inside().Log, (*ledger.Ledger).Settings); s.Stopped != settings.StoppedRests {
					t.Errorf("the settings are %s", s.Format())
				}
			})
		})
	}
}

func TestAFounderThatIsToldToJoinSaysHow(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		first, tried := w.hosts[0], w.hosts[1]
		first.start()
		tried.start()
		token, own := first.token(), tried.token()
		cluster := tried.inside().ID.Cluster()
		tried.stop()

		for _, given := range []string{token, own, "nonsense", ""} {
			tried.start(joining(first, given))
			w.wantSaid(tried.refused(), "host n2 cannot join 10.0.0.1", "a cluster of its own", "ddocker dismantle --data-dir "+tried.data)
		}

		tried.start(joining(tried, own)) // as where all hosts have the same flags
		tried.token()
		w.want("its cluster", tried.inside().ID.Cluster(), cluster)
		tried.stop()

		w.must(nil, os.Rename(tried.data, tried.data+".old"))
		tried.stores = consensus.NewStores()
		tried.start(joining(first, token))
		w.whole()
	})
}

func TestAMemberRefusesOnlyTheTokenOfAnotherCluster(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		founder, h := w.hosts[0], w.hosts[1]
		founder.start()
		unused := founder.token()
		var brief struct{ Token string }
		w.must(nil, founder.post("/ddocker/tokens?life=10s", &brief))
		used := brief.Token
		h.start(joining(founder, used))
		w.whole()
		restart := func(token string) {
			h.stop()
			h.start(joining(founder, token))
			w.whole()
		}

		restart(unused)
		w.rotate(ledger.AuthorityKey)
		w.rotate(ledger.AuthorityKey)
		time.Sleep(10 * time.Second) // the used token expires
		for _, token := range []string{used, unused, "nonsense", ""} {
			restart(token)
		}
		w.must(nil, os.Remove(filepath.Join(h.data, membership.FileJoined)))
		restart(used)

		stranger := w.add()
		stranger.start()
		h.stop()
		h.start(joining(stranger, stranger.token()))
		w.wantSaid(h.refused(), "host n2 cannot join 10.0.0.3", "in another cluster", "ddocker leave")

		// The last host that is left starts with the address of a former one.
		w.eventually("n2 is removed", func() bool { return founder.ask(http.MethodDelete, "/ddocker/nodes/n2?force=1", nil) == nil })
		w.eventually("n2 is forgotten", func() bool { return len(founder.inside().Peers.Addresses()) == 0 })
		founder.stop()
		founder.start(joining(h, ""))
		founder.token()

		founder.stop()
		founder.start(joining(stranger, stranger.token()))
		w.wantSaid(founder.refused(), "a cluster of its own")
	})
}
