package user_test

import (
	"net/http"
	"slices"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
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

func TestUserRmHasTheAgentPurgeWhatThePlanHasShown(t *testing.T) {
	job := protocol.Effect{Change: protocol.ChangeRemoved, Kind: protocol.ItemContainer, Name: "job", Owner: "kim", Hosts: []string{"gpu1"}, State: "1"}
	next := protocol.Effect{Change: protocol.ChangeKept, Kind: protocol.ItemContainer, Name: "next", Hosts: []string{"gpu2"}, Detail: "host gpu2 is down"}
	lost := protocol.Effect{Change: protocol.ChangeLost, Kind: protocol.ItemVolume, Name: "data", Hosts: []string{"gpu1"}}
	forAll := protocol.Effect{Change: protocol.ChangeKept, Kind: protocol.ItemVolume, Name: "sets"}
	const purge = "POST /ddocker/users/kim/purge"

	for _, c := range []struct {
		done  []protocol.Effect
		code  int
		words []string
	}{
		{[]protocol.Effect{job, job.Backup(), lost, forAll}, 0, []string{
			"Deleted:\n  1 container: job on gpu1\n", "backups of kim:\n  1 container: job\n", "again:\n  1 volume: data on gpu1\n", "leaves behind:\n  1 volume: sets",
		}},
		{[]protocol.Effect{job, next}, 1, []string{"next was not deleted, because host gpu2 is down", "leaves behind:\n  1 container: next on gpu2\n"}},
	} {
		g := clitest.NewAgent(t)
		g.Answers(protocol.PathPlan, http.StatusOK, clitest.AsJSON(protocol.Plan{Effects: []protocol.Effect{job, next}}))
		g.Answers("GET /ddocker/users/kim/things", http.StatusOK, "{}")
		g.Answers("DELETE /ddocker/users/kim", http.StatusNoContent, "")
		g.Answers(purge, http.StatusOK, clitest.AsJSON(protocol.Plan{Effects: c.done}))
		g.Runs(t, "y\n", "user", "rm", "--purge", "kim").Wants(t, c.code, "kim\n", c.words...)

		var asked protocol.Prune
		g.Body(t, purge, &asked)
		if !slices.Equal(asked.Only, []string{job.RemovalKey()}) {
			t.Errorf("it has approved %q", asked.Only)
		}
	}
}

func TestAPurgeWithoutAPlanChangesNothing(t *testing.T) {
	g := clusterWithLee(t)
	g.Answers(protocol.PathPlan, http.StatusServiceUnavailable, `{"message":"no leader"}`)
	g.Types(t, `user rm --purge --yes LAB\lee`).Wants(t, 1, "", "no leader")
	if changes := g.Changes(); len(changes) > 0 {
		t.Errorf("it has asked for %v", changes)
	}
}

func TestChownListsWhatItHasGiven(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/chown", http.StatusOK, `{"Things":[{"Kind":"volume","Name":"data--lee","Called":"data"}],"Warnings":["job cannot start"]}`)
	g.Runs(t, "", "chown", "-y", "bob", "volume").Wants(t, 1, "", "--from")
	g.Runs(t, "", "chown", "-y", "bob", "job", "--from", "lee").Wants(t, 1, "", `invalid kind "job"`)
	g.Runs(t, "", "chown", "-y", "bob", "volume", "data", "--from", "lee").Wants(t, 0, "volume data--lee\n", "For bob, volume data--lee is called data", "WARNING: job cannot start")
}
