package agent

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/trust/identity"
)

// recovers runs "ddocker raft recover" on a machine whose agent is stopped.
func (h *member) recovers(stdin string, force bool) (said string, err error) {
	h.of.t.Helper()
	id, err := identity.Load(filepath.Join(h.data, link.TLSDir))
	if err != nil {
		h.of.t.Fatal(err)
	}
	net := h.of.net.Boot(h.ip)
	defer h.of.net.Kill(net)
	var out strings.Builder
	r := membership.Recovery{ID: id, Stores: h.stores, Net: net, In: strings.NewReader(stdin), Out: &out, Force: force}
	err = r.Run(h.of.soon())
	return out.String(), err
}

func TestAMachineRecoversTheClusterWhenMostVotersAreLost(t *testing.T) {
	inCluster(t, 4, func(t *testing.T, w *world) { // three voters
		var voters []*member
		for _, h := range w.hosts {
			if h.votes() {
				voters = append(voters, h)
			}
		}
		by, lost, last := voters[0], voters[1], voters[2]
		made := map[string]string{"kept": by.mustRun(wanted{name: "kept", on: by.name})}
		w.alike()
		by.stop()
		if said, err := by.recovers("y\n", false); err == nil || !strings.Contains(err.Error(), " still answers, so the cluster may have a quorum") ||
			!strings.Contains(err.Error(), lost.name) || !strings.Contains(err.Error(), last.name) || strings.Contains(said, "sure") {
			t.Errorf("while the others run it says %q, %v", said, err)
		}
		lost.kill()
		<-lost.ended
		if _, err := by.recovers("y\n", false); err == nil || !strings.HasPrefix(err.Error(), last.name+" still answers") {
			t.Errorf("while one runs it says %v", err)
		}
		last.kill()
		<-last.ended
		for answer, want := range map[string]string{"n\n": "nothing was changed: answer y, or give --yes", "": "nothing was changed: answer y, or give --yes"} {
			if said, err := by.recovers(answer, false); err == nil || err.Error() != want || !strings.Contains(said, by.name+" will be the only voter. Changes after entry ") {
				t.Errorf("after the answer %q it says %q, %v", answer, said, err)
			}
		}
		if said, err := by.recovers("y\n", false); err != nil || !strings.HasSuffix(said, "Done. Start the agent again, here first: systemctl start ddocker\n") {
			t.Fatalf("it says %q, %v", said, err)
		}
		by.start()
		w.eventually("it leads", func() bool { return w.leader() == by })
		made["anew"] = by.mustRun(wanted{name: "anew", on: by.name})
		last.start() // it was not lost
		w.hosts = slices.DeleteFunc(w.hosts, func(h *member) bool { return h == lost })
		w.eventually("the lost host is known to be down", func() bool {
			return by.ask(http.MethodDelete, "/ddocker/nodes/"+lost.name, nil) == nil
		})
		w.whole()
		made["later"] = last.mustRun(wanted{name: "later", on: last.name})
		w.settles()
		w.judge(made)
	})
}

// onDisk makes an agent keep its log in its data directory.
func onDisk(cfg *link.Config) { cfg.Stores = nil }

func TestAMachineWithATornLogJoinsAgainAsANewServer(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		h, torn := w.hosts[0], w.hosts[2]
		h.start()
		w.hosts[1].start(joining(h, h.token()))
		torn.start(joining(h, h.token()), onDisk)
		w.whole()
		old := w.idOf(torn)
		made := map[string]string{"there": h.mustRun(wanted{name: "there", on: "n2"})}
		torn.stop()
		log := filepath.Join(torn.data, membership.DirRaft, "raft.db")
		text, err := os.ReadFile(log)
		if err == nil {
			clear(text[2*os.Getpagesize():]) // everything except bolt's first two pages
			err = os.WriteFile(log, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		torn.start(onDisk)
		if said := torn.refused(); !strings.Contains(said, "is damaged (") || !strings.Contains(said, "and was moved to "+filepath.Join(torn.data, membership.DirRaft)) {
			t.Errorf("with a damaged log it says: %s", said)
		}
		torn.start(onDisk)
		if said := torn.refused(); !strings.Contains(said, "belonged to a cluster, but its certificates are gone") {
			t.Errorf("after another start it says: %s", said)
		}
		torn.start(joining(h, h.token()), onDisk)
		if said := torn.refused(); !strings.Contains(said, `run "ddocker node rm n3" on n1 and join again`) {
			t.Errorf("when it joins with its old name it says: %s", said)
		}
		if err := h.ask(http.MethodDelete, "/ddocker/nodes/n3", nil); err != nil {
			t.Fatal(err)
		}
		torn.start(joining(h, h.token()), onDisk)
		w.whole()
		if id := w.idOf(torn); id == old {
			t.Errorf("it is %s again, with a log that may lack a vote", id)
		}
		for _, s := range h.inside().Log.Servers() {
			if s.ID == old {
				t.Errorf("its old ID is still a server: %+v", s)
			}
		}
		made["new"] = h.mustRun(wanted{name: "new", on: "n3"})
		w.settles()
		w.judge(made)
	})
}
