package volume_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestVolumeMoveSaysWhatStaysBehindAndHowItEnds(t *testing.T) {
	const path = " /ddocker/volumes/home/move"
	g := clitest.NewAgent(t)
	g.Answers("POST"+path, http.StatusOK, `{"id":7,"name":"home","from":"h1","to":"h2","bytes":2000000000,"behind":["nb"]}`)
	g.Answers("GET"+path, http.StatusOK, `{"id":7,"stage":"done","from":"h1","to":"h2","host":"h2"}`)
	g.Runs(t, "", "volume", "move", "home").Wants(t, 0,
		"home moves from h1 to h2: 2GB of files\nStopped containers that use it stay on h1, and need it back to start: nb.\nhome is on h2\n")
	g.Runs(t, "", "volume", "move", "--cancel", "home").Wants(t, 0, "home is on h2, and is not moving\n")
	g.Runs(t, "", "volume", "move", "--cancel", "home", "h2").Wants(t, 125, "", "only the name")
	g.Answers("GET /ddocker/volumes/big/move", http.StatusOK, `{"host":"h1","with":"train"}`)
	g.Runs(t, "", "volume", "move", "--cancel", "big").Wants(t, 1, "", `"ddocker move --cancel train"`)
}

func TestVolumeListKeepsDockersColumnsInAPipe(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /volumes", http.StatusOK, `{"Volumes":[{"Name":"v10","Driver":"local"},
		{"Name":"v9","Driver":"local","Ddocker":{"Node":"h1","Owner":"kim","Move":{"Volume":"v9","To":"h2","Received":1,"Bytes":4}}}]}`)
	g.Runs(t, "", "volume", "ls").Wants(t, 0, "DRIVER    VOLUME NAME\nlocal     v9\nlocal     v10\n", "volume v9 is moving to h2 (25%)")
	g.Runs(t, "", "volume", "ls", "--format", "{{.Name}} {{.Host}} {{.Owner}} {{.Move}}").Wants(t, 0, "v9 h1 kim moving to h2 (25%)\nv10   \n")
}

func TestADrainWaitsForVolumesAndFailsIfOneStays(t *testing.T) {
	t.Parallel()
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"IdleVolumes":[{"Name":"db","User":"eve","State":"moves","To":"h2"}]}`)
	g.Answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Volumes":[{"Name":"big","User":"bob"}],
		"IdleVolumes":[{"Name":"big","User":"bob","State":"stays","Why":"no room"},{"Name":"db","User":"eve","State":"moved","To":"h2"}]}`)
	g.Runs(t, "", "node", "drain", "h1", "--move").Wants(t, 1, `h1 is drained, and its containers move when they have stopped.
volume db (eve) is moving to h2
volume db (eve) has moved to h2
h1 has no containers left.
CANNOT GO    USER   HOST   REASON
volume big   bob    h1     no room
`, "1 volume cannot move")
}
