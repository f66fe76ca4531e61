package agent

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// storeOutside creates the volume home with a host's own engine.
func (s storeroom) storeOutside(h *member, text string) {
	_, err := h.engine().VolumeCreate(s.soon(), volume.CreateOptions{Name: "home", Labels: map[string]string{"of": h.name}})
	s.must(err)
	s.must(os.WriteFile(s.fileOf(h, "home"), []byte(text), 0o600))
}

func (s storeroom) mountOutside(h *member) {
	_, err := h.engine().ContainerCreate(s.soon(), &container.Config{Image: busybox}, &container.HostConfig{Binds: []string{"home:/data"}}, nil, nil, "legacy")
	s.must(err)
}

func (s storeroom) chownVolume(query string) error {
	return s.entry.ask(http.MethodPost, protocol.PathChown+"?kind=volume&"+query, nil)
}

// wantFailedTransfer begins a transfer without the API's checks, as the queue does.
func (s storeroom) wantFailedTransfer(to *member) {
	_, _, err := s.entry.inside().Log.Propose(s.soon(), ledger.Command{StartTransfer: &ledger.StartTransfer{Volumes: []string{"home"}, To: s.idOf(to)}})
	s.must(err)
	s.eventually("the transfer has ended", func() bool { return s.object("home").Transferred != nil })
	time.Sleep(sweptWithin)
	s.wantOn(s.far, "home")
}

func TestAnAdoptedVolumeMovesWithoutHarmToOldContainersAndNamesakes(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		n2 := s.hosts[1]
		s.storeOutside(s.far, "home")
		s.storeOutside(n2, "home--bob")
		s.mountOutside(s.far)
		s.must(s.chownVolume("to=kim&names=n3/home"))
		_, err := s.move("kim", http.MethodPost, "home", `{}`)
		s.wantError(err, "recreated through the cluster")
		s.wantFailedTransfer(s.entry)

		s.must(s.far.engine().ContainerRemove(s.soon(), "legacy", container.RemoveOptions{}))
		_, err = s.move("kim", http.MethodPost, "home", `{"host":"n2"}`)
		s.wantError(err, "volume n2/home")
		s.remove("kim", s.createWith("kim", "nb", "home", s.entry, nil))
		s.wantOn(s.entry, "home")

		s.wantError(s.chownVolume("to=bob&names=n2/home"), "add --rename")
		s.must(s.chownVolume("to=bob&names=n2/home&rename=1"))
		_, err = s.move("kim", http.MethodPost, "home", `{"host":"n2"}`)
		s.must(err)
		s.wantOn(n2, "home")
		_, err = s.move("bob", http.MethodPost, "home", `{"host":"n3"}`)
		s.must(err)
		s.wantOn(s.far, "home--bob")

		s.createWith("kim", "nb", "home", nil, nil)
		time.Sleep(sweptWithin)
		s.must(s.entry.send(s.soon(), "kim", http.MethodPost, protocol.FillPath(protocol.PathMove, "nb"), strings.NewReader(`{"host":"n1"}`), nil))
		time.Sleep(sweptWithin)
		s.wantOn(s.entry, "home")
		if is, err := s.entry.engine().VolumeInspect(s.soon(), "home"); is.Labels["of"] != "n3" {
			t.Errorf("after a move with its container, the volume has the labels %v: %v", is.Labels, err)
		}
	})
}

func TestAVolumeDoesNotMoveIntoTheEmptyVolumeOfAnOldContainer(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.store("home", "")
		s.mountOutside(s.entry)
		s.wantFailedTransfer(s.entry)
		s.must(s.entry.engine().ContainerStart(s.soon(), "legacy", container.StartOptions{}))
	})
}

func TestAnAdoptedVolumeIsRestoredBesideItsNamesake(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		s.storeOutside(s.far, "home--kim")
		s.storeOutside(s.hosts[0], "other")
		s.storeOutside(s.hosts[1], "other")
		s.must(s.chownVolume("to=kim&names=n3/home"))
		s.must(s.aboutHome("kim", http.MethodPost, protocol.PathVolumeBackup, "every=1h", nil))
		backupHost := s.copyHome()
		s.split(s.far)
		time.Sleep(20 * time.Second)
		s.restoreHome()
		if text, err := os.ReadFile(s.fileOf(backupHost, "home")); string(text) != "other" {
			t.Errorf("the namesake has %q: %v", text, err)
		}
		s.wantError(s.entry.docker().VolumeRemove(s.soon(), "home", false), "home--kim or n1/home or n2/home")
		s.must(s.entry.docker().VolumeRemove(s.soon(), backupHost.name+"/home", false))
		s.wantOn(backupHost, "home--kim")
	})
}

func TestNoEmptyVolumeTakesTheNameOfOneOnASilentHost(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		mount := func(user, name, source string) error {
			_, err := s.entry.dockerOf(user).ContainerCreate(s.soon(), &container.Config{Image: busybox},
				&container.HostConfig{Binds: []string{source + ":/data"}}, nil, nil, name)
			return err
		}
		s.storeOutside(s.far, "results")
		_, err := s.far.engine().VolumeCreate(s.soon(), volume.CreateOptions{Name: "vscode"})
		s.must(err)
		time.Sleep(2 * time.Minute)
		s.split(s.far)
		time.Sleep(sweptWithin)

		s.wantError(mount("", "db", "home"), "n3 is unreachable (only n3 will do: volume home is there)")
		_, err = s.entry.dockerOf("").VolumeCreate(s.soon(), volume.CreateOptions{Name: "home"})
		s.wantError(err, "host n3 does not answer")
		s.wantError(s.entry.dockerOf("").VolumeRemove(s.soon(), "home", false), "host n3 does not answer")
		s.wantError(s.chownVolume("to=kim&names=home"), "host n3 does not answer")
		s.wantError(mount("kim", "nb", "home"), "would be new and empty")
		s.must(mount("", "other", "other"))
		s.must(mount("", "editor", "vscode")) // a cache
		if o := s.object("home"); o != nil {
			t.Fatalf("a volume of %q has taken the name", o.Owner)
		}

		s.net.Heal()
		time.Sleep(sweptWithin)
		if is, err := s.entry.dockerOf("").VolumeInspect(s.soon(), "home"); is.Labels["of"] != "n3" {
			t.Errorf("the name leads to a volume with the labels %v: %v", is.Labels, err)
		}

		// The name is free at once after a removal.
		s.must(s.entry.dockerOf("").VolumeRemove(s.soon(), "home", false))
		s.split(s.far)
		time.Sleep(sweptWithin)
		s.must(mount("", "db", "home"))
	})
}

func TestASilentHostKeepsTheNamesThatDoNotFitIntoItsReport(t *testing.T) {
	withStoreroom(t, func(t *testing.T, s storeroom) {
		create := func(h *member, name string) {
			_, err := h.engine().VolumeCreate(s.soon(), volume.CreateOptions{Name: name})
			s.must(err)
		}
		for i := range ledger.MaxReportedVolumes {
			create(s.far, fmt.Sprintf("home-%04d", i))
		}
		create(s.far, "work--2")
		s.storeOutside(s.hosts[0], "first")
		s.storeOutside(s.hosts[1], "second")
		s.must(s.chownVolume("to=kim&names=n1/home"))
		create(s.hosts[0], "runs")
		create(s.hosts[1], "runs")
		s.must(s.chownVolume("to=kim&names=n1/runs"))
		time.Sleep(2 * time.Minute)
		s.split(s.far)
		time.Sleep(sweptWithin)

		_, err := s.entry.dockerOf("").VolumeCreate(s.soon(), volume.CreateOptions{Name: "work--2"})
		s.wantError(err, "host n3 does not answer")
		s.wantError(s.chownVolume("to=bob&names=n2/runs&rename=1"), "that runs--bob may be one of them")
		s.must(s.chownVolume("to=bob&names=n2/home&rename=1")) // home--bob would be in the report

		s.net.Heal()
		time.Sleep(sweptWithin)
		s.must(s.chownVolume("to=bob&names=n2/runs&rename=1"))
	})
}
