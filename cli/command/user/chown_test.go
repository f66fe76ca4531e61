package user_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

const leesThings = `{"Things":[
	{"Kind":"container","Name":"job","Host":"gpu1","Ref":"c1"},{"Kind":"container","Name":"next","Host":"gpu2","Ref":"c2","Waits":true},
	{"Kind":"volume","Name":"data--lee","Host":"gpu1","Ref":"data--lee","Called":"data"},{"Kind":"volume","Name":"sets","Host":"gpu1","Ref":"sets","Shared":true},
	{"Kind":"image","Name":"lab/app:1","Ref":"lab/app:1"}]}`

// clusterWithLee returns an agent whose user LAB\lee can be removed.
func clusterWithLee(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers(`GET /ddocker/users/LAB%5Clee/things`, http.StatusOK, leesThings)
	g.Answers(`DELETE /ddocker/users/LAB%5Clee`, http.StatusNoContent, "")
	return g
}

func TestUserRmSaysWhatIsLeftBehind(t *testing.T) {
	clusterWithLee(t).Runs(t, "", "user", "rm", "-y", `LAB\lee`).Wants(t, 0, "LAB\\lee\n",
		"Removed from the queue: next on gpu2\n", "2 containers: job on gpu1, next on gpu2\n", "1 image: lab/app:1\n",
		`ddocker chown USER --from 'LAB\lee'`, `gpasswd -d 'LAB\lee' ddocker`)

	failing := clitest.NewAgent(t)
	failing.Answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	failing.Answers("GET /ddocker/users/kim/things", http.StatusServiceUnavailable, `{"message":"no leader"}`)
	failing.Runs(t, "", "user", "rm", "-y", "kim").Wants(t, 0, "kim\n", "cannot list what kim leaves behind")
}

func TestUserRmChangesNothingIfItCannotHandOver(t *testing.T) {
	g := clusterWithLee(t)
	g.Answers("GET /ddocker/chown", http.StatusNotFound, `{"message":"No such user: bbo"}`)
	g.Runs(t, "", "user", "rm", "-y", `LAB\lee`, "--to", "bbo").Wants(t, 1, "", "No such user: bbo")
	g.Runs(t, "", "user", "rm", "-y", `LAB\lee`, "--to", "bob", "--purge").Wants(t, 1, "", "cannot be combined")
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("it has asked for %v", changes)
	}

	g = clusterWithLee(t)
	g.Answers("/ddocker/chown", http.StatusOK, leesThings)
	g.Runs(t, "", "user", "rm", "-y", `LAB\lee`, "--to", "bob").Wants(t, 0, "LAB\\lee\n", "bob now has:\n  2 containers")
}

func TestUserRmPurgesAllButWhatEverybodyUses(t *testing.T) {
	g := clusterWithLee(t)
	g.Answers("DELETE /containers/c1", http.StatusNoContent, "")
	g.Answers("DELETE /containers/c2", http.StatusServiceUnavailable, `{"message":"host gpu2 is down"}`)
	g.Answers("DELETE /volumes/data--lee", http.StatusNoContent, "")
	g.Answers("DELETE /images/lab/app:1", http.StatusOK, "[]")
	g.Runs(t, "", "user", "rm", "-y", "--purge", `LAB\lee`).Wants(t, 1, "LAB\\lee\n", "host gpu2 is down",
		"Deleted:\n  1 container: job on gpu1\n  1 volume: data--lee on gpu1\n  1 image", "leaves behind:\n  1 container: next on gpu2\n  1 volume: sets on gpu1\n")
	if slices.ContainsFunc(g.Changes(), func(r string) bool { return strings.Contains(r, "sets") }) {
		t.Errorf("it has asked for %v", g.Changes())
	}
}

func TestAPurgeWithoutAPlanUsesListedNamesAndSparesADownHost(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/users/kim/things", http.StatusOK, `{"Things":[
		{"Kind":"volume","Name":"data-on-gpu1","Host":"gpu1","Ref":"data"},{"Kind":"volume","Name":"away","Host":"gpu2","Ref":"away"},
		{"Kind":"container","Name":"given-up","Host":"gpu2","Ref":"c1","Lost":true,"Backup":true}]}`)
	g.Answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"gpu2","State":"down"}]`)
	g.Answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	g.Answers("DELETE /volumes/data-on-gpu1", http.StatusNotFound, `{"message":"no such volume"}`)
	g.Runs(t, "", "user", "rm", "-y", "--purge", "kim").Wants(t, 1, "kim\n", "with their containers:\n  1 volume: data-on-gpu1", "leaves behind:\n  1 container: given-up on gpu2\n  1 volume: away")
	if len(g.Changes()) != 2 || !g.Received("DELETE /volumes/data-on-gpu1?expect-identity=&expect-owner=kim") {
		t.Errorf("it has asked for %v", g.Changes())
	}
}

func TestUserRmDoesNotCallDeletedWhatIsLost(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/users/kim/things", http.StatusOK, `{"Things":[{"Kind":"volume","Name":"data","Host":"gpu1","Ref":"data","Lost":true}]}`)
	g.Answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	g.Answers("DELETE /volumes/data", http.StatusNoContent, "")
	g.Answers("GET /ddocker/volume-backups", http.StatusOK, "[]")
	g.Answers("GET /ddocker/backups", http.StatusOK, "[]")
	g.Runs(t, "", "user", "rm", "-y", "--purge", "kim").Wants(t, 0, "kim\n", "Not deleted, because", "again:\n  1 volume: data on gpu1\n")
}

func TestUserRmPurgesTheCopyOfALostContainer(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/users/kim/things", http.StatusOK, `{"Things":[{"Kind":"container","Name":"nb","Ref":"c1","Lost":true,"Backup":true}]}`)
	g.Answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	g.Answers("DELETE /ddocker/containers/c1/backup", http.StatusNoContent, "")
	if g.Runs(t, "", "user", "rm", "-y", "kim").Wants(t, 0, "kim\n", "1 container: nb"); len(g.Changes()) > 1 {
		t.Errorf("without --purge it has asked for %v", g.Changes())
	}
	if g.Runs(t, "", "user", "rm", "-y", "--purge", "kim"); !g.Received("DELETE /ddocker/containers/c1/backup?expect-owner=kim&force=1") {
		t.Errorf("it has asked for %v", g.Changes())
	}
}

func TestChownListsWhatItHasGiven(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/chown", http.StatusOK, `{"Things":[{"Kind":"volume","Name":"data--lee","Called":"data"}],"Warnings":["job cannot start"]}`)
	g.Runs(t, "", "chown", "-y", "bob", "volume").Wants(t, 1, "", "--from")
	g.Runs(t, "", "chown", "-y", "bob", "job", "--from", "lee").Wants(t, 1, "", `invalid kind "job"`)
	g.Runs(t, "", "chown", "-y", "bob", "volume", "data", "--from", "lee").Wants(t, 0, "volume data--lee\n", "For bob, volume data--lee is called data", "WARNING: job cannot start")
}
