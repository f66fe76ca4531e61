package node_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestADrainIsFollowedUntilAllHaveMovedOrCannot(t *testing.T) {
	t.Parallel()
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Containers":[
		{"Name":"nb","User":"bob","State":"runs"},{"Name":"old","User":"bob","State":"moved","To":"h2"},{"Name":"db","User":"eve","State":"next"}]}`)
	g.Answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Containers":[
		{"Name":"nb","User":"bob","State":"moved","To":"h3"},{"Name":"old","User":"bob","State":"moved","To":"h2"},{"Name":"db","User":"eve","State":"stays","Why":"it is \u001btied"}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 1, `h1 is drained, and its containers move when they have stopped.
nb (bob) is running, and moves when stopped
old (bob) has moved to h2
nb (bob) has moved to h3
CANNOT GO   USER   HOST   REASON
db          eve    h1     it is ?tied
`, "1 container cannot move. The files are safe on the host")
}

func TestADrainIsCompleteWithoutAContainerThatWasGivenUp(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Containers":[{"Name":"db-on-h1","User":"eve","State":"stays","Why":"tied","Old":true}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 0, `h1 is drained, and its containers move when they have stopped.
Containers that were given up or replaced stay on h1: db-on-h1 (eve). They are stopped, and keep their files.
`)
}

func TestADrainCountsArchivedMembers(t *testing.T) {
	t.Parallel()
	const drained = "h1 is drained, and its containers move when they have stopped.\n"
	const answer = `{"Host":"h1","Order":{"By":"ann"},"Containers":[{"Name":"900 archived job members","Archived":900,`
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, answer+`"State":"stays","Old":true}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 0, drained+`h1 keeps 900 archived job members, whose logs and files are out of reach while the host is off. `+
		`To take them along, run "ddocker node drain h1 --move --archived".`+"\nh1 has no other containers left.\n")
	g.Runs(t, "", "node", "drain", "h1", "--move", "--format", "{{.IsDone}} {{.Archived}} {{.Containers}}").Wants(t, 0, "true 900 []\n", "h1 keeps 900")

	g = clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, answer+`"State":"next"}]}`)
	g.Answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"}}`)
	g.Runs(t, "", "node", "drain", "h1", "--move", "--archived").Wants(t, 0, drained+"h1 has 900 archived job members left to move\nh1 has no containers left.\n")
	if !g.Received("POST /ddocker/nodes/h1/evacuation?archived=1") {
		t.Errorf("sent %q", g.Changes())
	}
}

func TestADrainTellsWhatHasNotStartedAndWhatElseStays(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Volumes":[{"Name":"sets","User":"bob"},{"Name":"plain"}],"Backups":[{"Name":"db","User":"eve"}],
		"Containers":[{"Name":"nb","User":"bob","State":"moved","To":"h2","Why":"no such device\nh2 has no containers left."}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 1, `h1 is drained, and its containers move when they have stopped.
nb (bob) has moved to h2, but did not start again: no such device?h2 has no containers left.
h1 has no containers left.
Volumes that stay on h1: sets (bob), plain. They keep their files. A named volume from outside the cluster moves after "ddocker chown USER volume HOST/NAME".
Backups are still on h1: db (eve). They keep their files: see "ddocker backup" and "ddocker volume backup".
`, `moved but did not restart: nb. To retry, run "ddocker start nb"`)
}

func TestTheFlagsOfADrain(t *testing.T) {
	g := clitest.NewAgent(t)
	const empty = `{"Host":"h1","Order":{"By":"ann","Due":"2020-01-01T18:00:00Z","Typed":"2020-01-01 18:00"}}`
	g.Answers("/ddocker/nodes/h1/evacuation", http.StatusOK, empty)
	for words, flags := range map[string][]string{
		"need --move": {"--by", "2h"}, "either": {"--move", "--cancel"}, "write it like 18:00": {"--move", "--by", "18"},
		"is in the past": {"--move", "--by", "2020-01-02 18:00"}, "invalid --by": {"--move", "--by", ""},
	} {
		g.Runs(t, "", append([]string{"node", "drain", "h1"}, flags...)...).Wants(t, 125, "", words)
	}
	if changes := g.Changes(); len(changes) > 0 {
		t.Fatalf("refused commands have sent %q", changes)
	}
	const drained = "h1 is drained, and its containers move, including the running ones.\n"
	g.Runs(t, "", "node", "drain", "h1", "--move", "--by", "2020-01-01 18:00").Wants(t, 0, drained+"h1 has no containers left.\n")
	g.Runs(t, "", "node", "drain", "h1", "--move", "--by", "never", "-d").Wants(t, 0, drained)
	g.Runs(t, "", "node", "drain", "h1", "--cancel").Wants(t, 0, "h1\n")
	if !g.Received("POST /ddocker/nodes/h1/evacuation?by=never&typed=never") || !g.Received("DELETE /ddocker/nodes/h1/evacuation") {
		t.Errorf("sent %q", g.Changes())
	}
}

func TestADrainFailsIfADatasetHasNoOtherCopy(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Datasets":[
		{"Name":"a@1","User":"bob","State":"moved","To":"h2, h3"},{"Name":"b@1","User":"eve","State":"stays","Why":"full"}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 1, `h1 is drained, and its containers move when they have stopped.
dataset a@1 (bob) is also on h2, h3
h1 has no containers left.
CANNOT GO     USER   HOST   REASON
dataset b@1   eve    h1     full
`, "1 dataset cannot move")
}

func TestADrainFollowsImagesAndTheVote(t *testing.T) {
	t.Parallel()
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Images":[
		{"Name":"a:1","State":"moved","To":"h2"},{"Name":"b:1","User":"bob","State":"moves","To":"h3"}]}`)
	g.Answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Vote":{"IsNeeded":true},"OtherImages":[{"Name":"old:1"}],"Images":[
		{"Name":"b:1","User":"bob","State":"moved","To":"h3"},{"Name":"c:1","User":"eve","State":"stays","Why":"full"}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 1, `h1 is drained, and its containers move when they have stopped.
image b:1 (bob) is being copied to h3
image b:1 (bob) is also on h3
h1 has no containers left.
Images on h1 that no active host has: old:1. To copy an image, run "ddocker image replicate --hosts HOST IMAGE".
CANNOT GO   USER   HOST   REASON
image c:1   eve    h1     full
`, "no quorum while all drained hosts are off", "1 image cannot move")
}

func TestADrainWaitsForTheVoteToMove(t *testing.T) {
	t.Parallel()
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Vote":{"MayPass":true}}`)
	g.Answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"}}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 0, "h1 is drained, and its containers move when they have stopped.\nh1 has no containers left.\n")
	if !g.Received("GET /ddocker/nodes/h1/evacuation") {
		t.Error("the command has ended while the host was a voter")
	}
}

func TestADrainWaitsForRestorePoints(t *testing.T) {
	const begun = `h1 is drained, and its containers move when they have stopped.
backup of db (eve) has 3 restore points to move from h1
`
	run := func(t *testing.T, then string, code int, out string, errs ...string) {
		t.Parallel()
		g := clitest.NewAgent(t)
		g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{},"RestorePoints":[{"Name":"db","User":"eve","State":"next","Points":3}]}`)
		g.Answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, then)
		g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, code, begun+out, errs...)
	}

	t.Run("they move", func(t *testing.T) {
		run(t, `{"Host":"h1","Order":{}}`, 0, "h1 has no restore points left.\nh1 has no containers left.\n")
	})
	t.Run("two cannot", func(t *testing.T) {
		run(t, `{"Host":"h1","Order":{},"Backups":[{"Name":"db","User":"eve"}],"RestorePoints":[{"Name":"db","User":"eve","State":"stays","Why":"full","Points":2}]}`,
			1, `h1 has no containers left.
CANNOT GO      USER   HOST   REASON
backup of db   eve    h1     full
`, "2 restore points cannot move")
	})
}
