package cli

import (
	"net/http"
	"testing"
)

func TestVolumeMoveSaysWhatStaysBehindAndHowItEnds(t *testing.T) {
	const path = " /ddocker/volumes/home/move"
	g := newAgent(t)
	g.answers("POST"+path, http.StatusOK, `{"id":7,"name":"home","from":"h1","to":"h2","bytes":2000000000,"behind":["nb"]}`)
	g.answers("GET"+path, http.StatusOK, `{"id":7,"stage":"done","from":"h1","to":"h2","host":"h2"}`)
	g.runs(t, "", "volume", "move", "home").wants(t, 0,
		"home moves from h1 to h2: 2GB of files\nStopped containers that use it stay on h1, and need it back to start: nb.\nhome is on h2\n")
	g.runs(t, "", "volume", "move", "--cancel", "home").wants(t, 0, "home is on h2, and is not moving\n")
	g.runs(t, "", "volume", "move", "--cancel", "home", "h2").wants(t, 125, "", "only the name")
	g.answers("GET /ddocker/volumes/big/move", http.StatusOK, `{"host":"h1","with":"train"}`)
	g.runs(t, "", "volume", "move", "--cancel", "big").wants(t, 1, "", `"ddocker move --cancel train"`)
}

func TestVolumeListKeepsDockersColumnsInAPipe(t *testing.T) {
	g := newAgent(t)
	g.answers("GET /volumes", http.StatusOK, `{"Volumes":[{"Name":"v10","Driver":"local"},
		{"Name":"v9","Driver":"local","Ddocker":{"Node":"h1","Owner":"kim","Move":{"Volume":"v9","To":"h2","Received":1,"Bytes":4}}}]}`)
	g.runs(t, "", "volume", "ls").wants(t, 0, "DRIVER    VOLUME NAME\nlocal     v9\nlocal     v10\n", "volume v9 is moving to h2 (25%)")
	g.runs(t, "", "volume", "ls", "--format", "{{.Name}} {{.Host}} {{.Owner}} {{.Move}}").wants(t, 0, "v9 h1 kim moving to h2 (25%)\nv10   \n")
}

func TestADrainWaitsForVolumesAndFailsIfOneStays(t *testing.T) {
	t.Parallel()
	g := newAgent(t)
	g.answers("POST /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"IdleVolumes":[{"Name":"db","User":"eve","State":"moves","To":"h2"}]}`)
	g.answers("GET /ddocker/nodes/h1/evacuation", http.StatusOK, `{"Host":"h1","Order":{"By":"ann"},"Volumes":[{"Name":"big","User":"bob"}],
		"IdleVolumes":[{"Name":"big","User":"bob","State":"stays","Why":"no room"},{"Name":"db","User":"eve","State":"moved","To":"h2"}]}`)
	g.runs(t, "", "node", "drain", "h1", "--move").wants(t, 1, `h1 is drained, and its containers move when they have stopped.
volume db (eve) is moving to h2
volume db (eve) has moved to h2
h1 has no containers left.
CANNOT GO    USER   HOST   REASON
volume big   bob    h1     no room
`, "1 volume cannot move")
}
