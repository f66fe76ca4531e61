package cli

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

const leesThings = `{"Things":[
	{"Kind":"container","Name":"job","Host":"gpu1","Ref":"c1"},{"Kind":"container","Name":"next","Host":"gpu2","Ref":"c2","Waits":true},
	{"Kind":"volume","Name":"data--lee","Host":"gpu1","Ref":"data--lee","Called":"data"},{"Kind":"volume","Name":"sets","Host":"gpu1","Ref":"sets","Shared":true},
	{"Kind":"image","Name":"lab/app:1","Ref":"lab/app:1"}]}`

// clusterWithLee returns an agent whose user LAB\lee can be removed.
func clusterWithLee(t *testing.T) *agent {
	g := newAgent(t)
	g.answers(`GET /ddocker/users/LAB%5Clee/things`, http.StatusOK, leesThings)
	g.answers(`DELETE /ddocker/users/LAB%5Clee`, http.StatusNoContent, "")
	return g
}

func TestUserRmSaysWhatIsLeftBehind(t *testing.T) {
	clusterWithLee(t).runs(t, "", "user", "rm", `LAB\lee`).wants(t, 0, "LAB\\lee\n",
		"Removed from the queue: next on gpu2\n", "2 containers: job on gpu1, next on gpu2\n", "1 image: lab/app:1\n",
		`ddocker chown USER --from 'LAB\lee'`, `gpasswd -d 'LAB\lee' ddocker`)

	older := newAgent(t)
	older.answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	older.answers("GET /ddocker/users/kim/things", http.StatusNotFound, `{"message":"page not found"}`)
	older.runs(t, "", "user", "rm", "kim").wants(t, 0, "kim\n", "cannot list what kim leaves behind")
}

func TestUserRmChangesNothingIfItCannotHandOver(t *testing.T) {
	g := clusterWithLee(t)
	g.answers("GET /ddocker/chown", http.StatusNotFound, `{"message":"No such user: bbo"}`)
	g.runs(t, "", "user", "rm", `LAB\lee`, "--to", "bbo").wants(t, 1, "", "No such user: bbo")
	g.runs(t, "", "user", "rm", `LAB\lee`, "--to", "bob", "--purge").wants(t, 1, "", "cannot be combined")
	if changes := g.changes(); len(changes) > 0 {
		t.Errorf("it has asked for %v", changes)
	}

	g = clusterWithLee(t)
	g.answers("/ddocker/chown", http.StatusOK, leesThings)
	g.runs(t, "", "user", "rm", `LAB\lee`, "--to", "bob").wants(t, 0, "LAB\\lee\n", "bob now has:\n  2 containers")
}

func TestUserRmPurgesAllButWhatEverybodyUses(t *testing.T) {
	g := clusterWithLee(t)
	g.answers("DELETE /containers/c1", http.StatusNoContent, "")
	g.answers("DELETE /containers/c2", http.StatusServiceUnavailable, `{"message":"host gpu2 is down"}`)
	g.answers("DELETE /volumes/data--lee", http.StatusNoContent, "")
	g.answers("DELETE /images/lab/app:1", http.StatusOK, "[]")
	g.runs(t, "", "user", "rm", "--purge", `LAB\lee`).wants(t, 1, "LAB\\lee\n", "host gpu2 is down",
		"Deleted:\n  1 container: job on gpu1\n  1 volume: data--lee on gpu1\n  1 image", "leaves behind:\n  1 container: next on gpu2\n  1 volume: sets on gpu1\n")
	if slices.ContainsFunc(g.changes(), func(r string) bool { return strings.Contains(r, "sets") }) {
		t.Errorf("it has asked for %v", g.changes())
	}
}

func TestAPurgeThroughAnOlderAgentUsesListedNamesAndSparesADownHost(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /ddocker/users/kim/things", http.StatusOK, `{"Things":[
		{"Kind":"volume","Name":"data-on-gpu1","Host":"gpu1","Ref":"data"},{"Kind":"volume","Name":"away","Host":"gpu2","Ref":"away"},
		{"Kind":"container","Name":"given-up","Host":"gpu2","Ref":"c1","Lost":true,"Backup":true}]}`)
	g.answers("GET /ddocker/nodes", http.StatusOK, `[{"Name":"gpu2","State":"down"}]`)
	g.answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	g.answers("DELETE /volumes/data-on-gpu1", http.StatusNotFound, `{"message":"no such volume"}`)
	g.runs(t, "", "user", "rm", "--purge", "kim").wants(t, 1, "kim\n", "with their containers:\n  1 volume: data-on-gpu1", "leaves behind:\n  1 container: given-up on gpu2\n  1 volume: away")
	if len(g.changes()) != 2 || !g.received("DELETE /volumes/data-on-gpu1?expect-identity=&expect-owner=kim") {
		t.Errorf("it has asked for %v", g.changes())
	}
}

func TestUserRmDoesNotCallDeletedWhatIsLost(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /ddocker/users/kim/things", http.StatusOK, `{"Things":[{"Kind":"volume","Name":"data","Host":"gpu1","Ref":"data","Lost":true}]}`)
	g.answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	g.answers("DELETE /volumes/data", http.StatusNoContent, "")
	g.answers("GET /ddocker/volume-backups", http.StatusOK, "[]")
	g.answers("GET /ddocker/backups", http.StatusOK, "[]")
	g.runs(t, "", "user", "rm", "--purge", "kim").wants(t, 0, "kim\n", "Not deleted, because", "again:\n  1 volume: data on gpu1\n")
}

func TestUserRmPurgesTheCopyOfALostContainer(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /ddocker/users/kim/things", http.StatusOK, `{"Things":[{"Kind":"container","Name":"nb","Ref":"c1","Lost":true,"Backup":true}]}`)
	g.answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
	g.answers("DELETE /ddocker/containers/c1/backup", http.StatusNoContent, "")
	if g.runs(t, "", "user", "rm", "kim").wants(t, 0, "kim\n", "1 container: nb"); len(g.changes()) > 1 {
		t.Errorf("without --purge it has asked for %v", g.changes())
	}
	if g.runs(t, "", "user", "rm", "--purge", "kim"); !g.received("DELETE /ddocker/containers/c1/backup?expect-owner=kim&force=1") {
		t.Errorf("it has asked for %v", g.changes())
	}
}

func TestChownListsWhatItHasGiven(t *testing.T) {
	g := newAgent(t)
	g.answers("POST /ddocker/chown", http.StatusOK, `{"Things":[{"Kind":"volume","Name":"data--lee","Called":"data"}],"Warnings":["job cannot start"]}`)
	g.runs(t, "", "chown", "bob", "volume").wants(t, 1, "", "--from")
	g.runs(t, "", "chown", "bob", "job", "--from", "lee").wants(t, 1, "", `invalid kind "job"`)
	g.runs(t, "", "chown", "bob", "volume", "data", "--from", "lee").wants(t, 0, "volume data--lee\n", "For bob, volume data--lee is called data", "WARNING: job cannot start")
}

func TestSSHTakesTheNamesOfADomain(t *testing.T) {
	for text, want := range map[string]string{
		`ssh://LAB\lee@gpu1`: "LAB%5Clee@gpu1", "ssh://LAB%5Clee@gpu1": "LAB%5Clee@gpu1", "ssh://kim@lab.example@gpu1:22": "kim%40lab.example@gpu1:22", "ssh://bob@gpu1/a@b": "bob@gpu1/a@b",
	} {
		if e, err := parseHost(text); err != nil || e.address != want {
			t.Errorf("%s: %v, %v, want %s", text, e, err, want)
		}
	}
}
