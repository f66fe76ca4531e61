package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/volume"

	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// snapshot sends a request about snapshots to the agent's socket, and returns the answer.
func (h *member) snapshot(ctx context.Context, method string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+net.JoinHostPort(h.ip, socketPort)+"/ddocker/raft/snapshot?report=1", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := h.of.web.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(string(text))
	}
	return text, err
}

func (w *world) must(_ any, err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (h *member) save() []byte {
	h.of.t.Helper()
	saved, err := h.snapshot(h.of.soon(), http.MethodGet, nil)
	h.of.must(nil, err)
	return saved
}

// restore restores a snapshot. The report must have the words.
func (h *member) restore(saved []byte, words ...string) {
	h.of.t.Helper()
	report, err := h.snapshot(h.of.soon(), http.MethodPut, saved)
	h.of.must(nil, err)
	for _, word := range words {
		if !bytes.Contains(report, []byte(word)) {
			h.of.t.Errorf("the report lacks %q: %s", word, report)
		}
	}
	if bytes.Contains(report, []byte("still restoring the owners")) {
		h.of.t.Errorf("%s", report)
	}
}

// equip makes a running container with a GPU, a volume, a network and an image on h, all with this name,
// and gives them to the user of that name.
func (h *member) equip(name string) {
	w, on := h.of, map[string]string{protocol.LabelNode: h.name}
	w.t.Helper()
	w.must(h.docker().VolumeCreate(w.soon(), volume.CreateOptions{Name: name, Labels: on}))
	w.must(h.docker().NetworkCreate(w.soon(), name, network.CreateOptions{Labels: on}))
	h.runWithVolume(name, name, 1)
	h.mustCommit(name, name)
	_, _, err := h.inside().Log.Propose(w.soon(), ledger.Command{Chown: &ledger.Chown{From: "root", To: name}})
	w.must(nil, err)
}

func (h *member) runWithVolume(name, volume string, gpus int) {
	h.of.t.Helper()
	hc := &container.HostConfig{Binds: []string{volume + ":/data"}}
	if gpus > 0 {
		hc.DeviceRequests = []container.DeviceRequest{{Count: gpus, Capabilities: [][]string{{"gpu"}}}}
	}
	h.of.must(h.docker().ContainerCreate(h.of.soon(), &container.Config{Image: busybox, Labels: map[string]string{protocol.LabelNode: h.name}}, hc, nil, nil, name))
	h.of.must(nil, h.docker().ContainerStart(h.of.soon(), name, container.StartOptions{}))
}

// belongings returns the kinds and names of what a user has, without lost containers.
func (h *member) belongings(user string) string {
	h.of.must(nil, h.inside().Log.Read(h.of.soon()))
	var list []string
	for _, b := range ledger.See(h.inside().Log, func(l *ledger.Ledger) []ledger.Belonging { return l.Belongings(user) }) {
		if !b.Lost {
			list = append(list, fmt.Sprint(b.Kind, " ", b.Name))
		}
	}
	return strings.Join(list, ", ")
}

func equipment(name string) string {
	return fmt.Sprintf("container %[1]s, volume %[1]s, network %[1]s, image %[1]s:latest", name)
}

func (h *member) wantEquipped(names ...string) {
	h.of.t.Helper()
	for _, name := range names {
		if got := h.belongings(name); got != equipment(name) || !slices.Contains(h.running(), name) {
			h.of.t.Errorf("%s has %s, and %v run", name, got, h.running())
		}
	}
}

// hours returns the seconds that GPUs were held, by host.
func (h *member) hours() map[string]float64 {
	h.of.t.Helper()
	var answer protocol.Usage
	h.of.must(nil, h.ask(http.MethodGet, "/ddocker/usage?by=host", &answer))
	held := map[string]float64{}
	for _, r := range answer.Rows {
		held[r.Host] += r.Held
	}
	return held
}

// loseData ends the agent and deletes its data. The engine goes on.
func (h *member) loseData() {
	h.stop()
	h.of.must(nil, os.RemoveAll(h.data))
	h.stores = consensus.NewStores()
}

func TestARestoreKeepsWhatCameSinceAndBringsNothingBack(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.equip("ann")
		w.must(nil, h.post("/ddocker/users?name=eve&role=admin", nil))
		w.hosts[1].runWithVolume("removed", "removed", 0)
		saved := h.save()

		w.must(nil, h.docker().ContainerRemove(w.soon(), "removed", container.RemoveOptions{Force: true}))
		w.must(nil, h.docker().VolumeRemove(w.soon(), "removed", false))
		w.must(nil, h.ask(http.MethodDelete, "/ddocker/users/eve", nil))
		late := w.add()
		late.start(joining(h, h.token()))
		w.whole()
		late.equip("bob")
		_, _, err := h.inside().Log.Propose(w.soon(), ledger.Command{Chown: &ledger.Chown{From: "ann", To: "kim"}})
		w.must(nil, err)

		for _, o := range w.hosts { // whichever leads
			o.restore(saved, "removed, and stay removed: eve (admin)", "n3 (not in the snapshot)", "none to restore")
		}
		time.Sleep(70 * time.Second)
		h.wantEquipped("bob")
		if got := h.belongings("kim"); got != equipment("ann") || h.belongings("root") != "" {
			t.Errorf("kim has %s, and root %s", got, h.belongings("root"))
		}
		if role := ledger.See(h.inside().Log, func(l *ledger.Ledger) ledger.Role { return l.RoleOf("eve") }); role != ledger.Member {
			t.Errorf("eve is %s", role)
		}
		h.runWithVolume("removed", "removed", 0)
		w.judge(nil)
	})
}

func TestABackupBringsALostClusterBack(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		n1, n2, n3 := w.hosts[0], w.hosts[1], w.hosts[2]
		n2.equip("ann")
		n3.equip("bob")
		w.must(nil, n1.post("/ddocker/users?name=ann&role=admin", nil))
		n2.runWithVolume("removed", "removed", 0)
		time.Sleep(30 * time.Second)
		before, saved := n1.hours(), n1.save()
		w.must(nil, n1.docker().ContainerRemove(w.soon(), "removed", container.RemoveOptions{Force: true}))
		w.must(nil, n1.docker().VolumeRemove(w.soon(), "removed", false))
		n2.runWithVolume("later", "later", 0)
		// A container that is made outside the cluster has the labels of its image.
		w.must(n2.engine().ContainerCreate(w.soon(), &container.Config{Image: "ann"}, nil, nil, nil, "outside"))

		for _, h := range w.hosts {
			h.loseData()
		}
		w.hosts = []*member{n1, n2}
		w.add()
		w.found()
		token := n1.token()
		w.hosts[2].restore(saved, `"Hosts matched","How":"n1, n2"`, "n4 (not in the snapshot)", "have not joined: n3", `"Admins","How":"ann"`)
		n1.wantEquipped("ann")
		if got := n1.belongings("root"); got != "container later, volume later" {
			t.Errorf("root has %s", got)
		}
		if after := n1.hours(); before["n3"] < 28 || after["n3"] < before["n3"] || after["n3"] > before["n3"]+2 || after["n2"] < before["n2"] {
			t.Errorf("the hours were %v, and are %v", before, after)
		}
		_, err := n1.docker().ContainerCreate(w.soon(), &container.Config{Image: busybox}, &container.HostConfig{Binds: []string{"bob:/data"}}, nil, nil, "")
		if err == nil || !strings.Contains(err.Error(), "volume bob is on host n3") {
			t.Errorf("a create with the volume of an absent host: %v", err)
		}

		w.rejoin(n3, n1, token)
		w.whole()
		w.eventually("bob has his things", func() bool { return n1.belongings("bob") == equipment("bob") })
		n2.restore(saved, "none to restore")
		n1.wantEquipped("ann", "bob")
		if _, err := n1.create(w.soon(), wanted{name: "second", on: "n3", gpus: 1}); err == nil {
			t.Error("the GPU of bob's container was granted again")
		}
		n1.runWithVolume("removed", "removed", 0)
		w.alike()
	})
}

// The new cluster does not know by which rules a run was admitted.
func TestARunOfALostClusterGoesOnAfterARestore(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		h.equip("ann")
		_, _, err := h.inside().Log.Propose(w.soon(), ledger.Command{Chown: &ledger.Chown{From: "ann", Kind: ledger.Volume, To: "kim"}})
		w.must(nil, err)
		saved := h.save()
		h.loseData()
		w.found()
		time.Sleep(time.Minute)
		h.restore(saved, "1 container")
		time.Sleep(6 * time.Minute)
		if got := h.running(); !slices.Contains(got, "ann") {
			t.Errorf("%v run", got)
		}
	})
}

func TestHoursStayWhenTheirHostLeavesAndCountOnceWhenItIsBack(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h, leaver := w.hosts[0], w.hosts[2]
		id := h.mustRun(wanted{name: "job", on: leaver.name, gpus: 1})
		time.Sleep(10 * time.Second)
		w.must(nil, h.docker().ContainerRemove(w.soon(), id, container.RemoveOptions{Force: true}))
		time.Sleep(3 * time.Second)
		want := h.hours()[leaver.name]
		w.must(nil, leaver.post("/ddocker/leave", nil))
		w.awaitEnd(leaver)
		if got := h.hours()[leaver.name]; got != want || want < 8 {
			t.Errorf("it has left with %v seconds, and has %v", want, got)
		}
		w.rejoin(leaver, h, h.token())
		w.whole()
		if got := h.hours()[leaver.name]; got != want {
			t.Errorf("it has left with %v seconds, and is back with %v", want, got)
		}
		h.mustRun(wanted{name: "last", on: leaver.name, gpus: 1})
		time.Sleep(10 * time.Second)
		leaver.stop()
		if got := h.hours()[leaver.name]; got < want+8 {
			t.Errorf("its agent has stopped, and its last 10 seconds are not in %v", got)
		}
	})
}

func TestWhatIsNoSnapshotChangesNothing(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, w *world) {
		h := w.hosts[0]
		time.Sleep(5 * time.Second)
		saved := h.save()
		for want, text := range map[string][]byte{
			"ends too early":      saved[:len(saved)-9],
			"it has no nodes":     []byte(`{"v":4}`),
			"upgrade ddocker":     []byte(`{"v":99}`),
			"more records than i": append(slices.Clone(saved), "{}"...),
		} {
			if _, err := h.snapshot(w.soon(), http.MethodPut, text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		plain, err := (&http.Client{Transport: w.web}).Get("http://" + net.JoinHostPort(h.ip, socketPort) + "/ddocker/raft/snapshot?usage=0")
		w.must(nil, err)
		defer plain.Body.Close()
		w.must(nil, ledger.New().Restore(plain.Body))                        // it is the ledger alone
		h.restore(append(bytes.Repeat([]byte(" "), wire.MaxBody), saved...)) // it may be larger than other bodies
	})
}
