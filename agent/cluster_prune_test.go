package agent

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"ddocker/protocol"
)

// pruneFilters returns the filters of a prune that takes all that the user may take. Without a name, that is root.
func pruneFilters(user string, more ...filters.KeyValuePair) filters.Args {
	if user == "" || user == administrator {
		more = append(more, filters.Arg("label", protocol.LabelAllUsers))
	}
	return filters.NewArgs(more...)
}

// pruneQuery is pruneFilters as the query of a route.
func pruneQuery(user string, more ...filters.KeyValuePair) string {
	return "?filters=" + url.QueryEscape(must(filters.ToJSON(pruneFilters(user, more...))))
}

func (h *member) postJSON(user, path string, body, into any) error {
	return h.send(h.of.soon(), user, http.MethodPost, path, bytes.NewReader(must(json.Marshal(body))), into)
}

// prune asks for the plan of a prune, has all of it carried out, and returns it.
func (h *member) prune(user, route string) (plan protocol.Plan) {
	h.of.t.Helper()
	h.of.must(nil, h.postJSON(user, protocol.PathPlan, []protocol.PlannedRequest{{Method: http.MethodPost, URL: route}}, &plan))
	h.of.must(nil, h.postJSON(user, route, protocol.Prune{Only: plan.Keys()}, nil))
	return plan
}

// pruneAll is an administrator's prune of all containers, networks and volumes.
func (s *saved) pruneAll() {
	s.t.Helper()
	admin := s.entry.dockerOf("")
	s.world.must(admin.ContainersPrune(s.soon(), pruneFilters("")))
	s.world.must(admin.NetworksPrune(s.soon(), pruneFilters("")))
	s.world.must(admin.VolumesPrune(s.soon(), pruneFilters("", filters.Arg("all", "true"))))
	time.Sleep(sweptWithin)
}

func (s *saved) wantRemovalsTold(words ...string) {
	s.t.Helper()
	told := s.notices("kim", protocol.NoticeRemoved)
	for _, want := range words {
		if !strings.Contains(told, want) {
			s.t.Errorf("kim's notices lack %q:\n%s", want, told)
		}
	}
}

func TestAContainerIsRestoredAfterAnAdministratorsPrune(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		kim, backupHost := s.entry.dockerOf("kim"), s.backupHost()
		s.must(kim.ContainerStop(s.soon(), "nb", container.StopOptions{}))
		s.pruneAll()
		s.wantRemovalsTold("container nb on n4 was removed by", `"ddocker start --from-backup nb"`, `"ddocker volume restore data"`, "There is no backup of it")
		s.world.must(s.restore())
		s.eventually("nb runs", func() bool { return s.start() == nil })
		s.wantFiles(backupHost, "nb", "first")
		if told := s.notices("kim", protocol.NoticeRemoved); strings.Contains(told, "volume data") {
			t.Errorf("after the restore kim is told: %s", told)
		}

		s.must(kim.ContainerRemove(s.soon(), "nb", container.RemoveOptions{Force: true}))
		s.must(s.entry.send(s.soon(), "kim", http.MethodDelete, protocol.FillPath(protocol.PathBackup, "nb")+"?force=1", nil, nil))
		for _, name := range []string{"data", "sets"} { // their backups outlive the container
			s.must(kim.VolumeRemove(s.soon(), name, false))
		}
		s.endVolumeBackups()
		time.Sleep(sweptWithin)
		s.wantStages()
		if told := s.notices("kim", protocol.NoticeRemoved); strings.Contains(told, "container nb") {
			t.Errorf("after her own removal kim is told: %s", told)
		}
	})
}

func TestAVolumeIsRestoredAfterAnAdministratorsPrune(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		s.removeUsersOfHome()
		s.pruneAll()
		s.wantRemovalsTold("volume home on n3 was removed by", `"ddocker volume restore home"`)
		offer := s.restoreHome()
		s.must(s.runAtHome("nb", "", "off"))
		s.wantThesis(s.thesis(s.named(offer.To), "nb"), "first")
		if told := s.notices("kim", protocol.NoticeRemoved); told != "" {
			t.Errorf("kim is still told: %s", told)
		}
	})
}

func TestARepeatedPurgeDeletesTheBackupsThatAnInterruptedOneHasLeft(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		s.removeUsersOfHome()
		s.must(s.entry.docker().VolumeRemove(s.soon(), "home", false))
		_ = s.entry.ask(http.MethodDelete, protocol.FillPath(protocol.PathUser, "kim"), nil) // she may never have been added

		if _, kept := s.purge("kim"); len(kept) > 0 {
			t.Errorf("the purge keeps %q", kept)
		}
		time.Sleep(sweptWithin)
		s.wantStages()
	})
}

func TestAnOwnerIsToldWhenAnAdministratorEndsHerBackup(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		s.must(s.entry.send(s.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathBackup, "nb"), nil, nil))
		s.must(s.entry.send(s.soon(), "", http.MethodDelete, protocol.FillPath(protocol.PathVolumeBackup, "data"), nil, nil))

		s.wantRemovalsTold("has removed your backup nb (", "volume backup data")
		told := s.notices("kim", protocol.NoticeChanged)
		if !strings.Contains(told, "has ended the backups of your container nb, volume data") || !strings.Contains(told, `"ddocker backup nb 24h"`) {
			t.Errorf("kim is told: %s", told)
		}
	})
}

func TestAnOwnerIsToldOfRemovalsWithAHostsOwnDocker(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		for _, name := range []string{"nb", "twin"} {
			s.must(s.far.engine().ContainerRemove(s.soon(), name, container.RemoveOptions{Force: true}))
		}
		s.must(s.far.engine().VolumeRemove(s.soon(), "home", false))
		time.Sleep(sweptWithin)
		s.wantRemovalsTold("container nb on n3 was removed, probably with the host's own Docker. There is no backup", "volume home on n3 was removed", `"ddocker volume restore home"`)
	})
}

func TestAnOwnerIsToldWhatAnAdministratorHasGivenUp(t *testing.T) {
	withVolumeBackup(t, func(t *testing.T, s *saved) {
		s.split(s.far)
		time.Sleep(20 * time.Second) // until the machine counts as silent
		admin := s.entry.dockerOf("")
		for _, name := range []string{"nb", "twin"} {
			s.must(admin.ContainerRemove(s.soon(), name, container.RemoveOptions{Force: true}))
		}
		s.must(admin.VolumeRemove(s.soon(), "home", false))
		s.wantRemovalsTold("lists it as nb-on-n3", `"ddocker volume restore home"`)
		s.must(s.aboutHome("kim", http.MethodGet, protocol.PathVolumeRestore, "", &protocol.RestoreOffer{}))
	})
}
