package agent

import (
	"io/fs"
	"testing"
	"testing/fstest"
)

func TestCommandsWithoutTheAgentFindItsDataAsItsUnitDoes(t *testing.T) {
	files := fstest.MapFS{
		"etc/default/ddocker": {Data: []byte("#DDOCKER_DATA_DIR=/commented\r\nBASE=/base\r\nOPTS=\"--data-dir /opts\"\r\n")},
		"etc/own":             {Data: []byte(`DDOCKER_DATA_DIR = "/own file"`)},
	}
	readFile := func(path string) ([]byte, error) { return fs.ReadFile(files, path[1:]) }

	start := func(flags string) string {
		return "ExecStart={ path=/usr/bin/ddocker ; argv[]=/usr/bin/ddocker agent" + flags + " ; ignore_errors=no ; pid=0 }\n"
	}
	const ownFile = "EnvironmentFiles=/etc/own (ignore_errors=yes)\nEnvironmentFiles=/missing (ignore_errors=yes)\n"
	for _, c := range []struct{ shown, want string }{
		{"", ""},
		{start(""), ""},
		{start(" --data-dir /a"), "/a"},
		{start(" --debug --data-dir=/a b --name h1"), "/a b"},
		{start(" --data-dir ${BASE}/a"), "/base/a"},
		{start(" $OPTS"), "/opts"},
		{`Environment=A=1 "DDOCKER_DATA_DIR=/a b"`, "/a b"},
		{ownFile + "Environment=DDOCKER_DATA_DIR=/a", "/own file"},
		{start(" --data-dir /a") + ownFile, "/a"},
	} {
		if got := parseUnit(c.shown, readFile)["DDOCKER_DATA_DIR"]; got != c.want {
			t.Errorf("the unit %q has its data in %q, want %q", c.shown, got, c.want)
		}
	}
}

func TestCommandsWithoutTheAgentPreferTheCallersSettingsToTheUnits(t *testing.T) {
	type variables = map[string]string
	defaults := variables{"DOCKER_HOST": "unix:///defaults"}
	unit := variables{"DDOCKER_DATA_DIR": "/unit", "DDOCKER_SOCKET": "/unit.sock", "DOCKER_HOST": "unix:///unit"}

	for _, c := range []struct {
		dataDir   string
		own, unit variables
		want      agentSettings
	}{
		{"", nil, unit, agentSettings{dataDir: "/unit", socket: "/unit.sock", engine: "unix:///unit"}},
		{"/unit/", variables{"DOCKER_HOST": "unix:///own"}, unit, agentSettings{dataDir: "/unit/", socket: "/unit.sock", engine: "unix:///unit"}},
		{"", variables{"DDOCKER_SOCKET": "/own.sock", "DDOCKER_DOCKER_HOST": "unix:///own"}, unit, agentSettings{dataDir: "/unit", socket: "/own.sock", engine: "unix:///own"}},
		{"/other", nil, unit, agentSettings{dataDir: "/other", engine: "unix:///defaults"}},
		{"", variables{"DOCKER_HOST": "unix:///own"}, nil, agentSettings{engine: "unix:///own"}},
		{"", variables{"DOCKER_HOST": "unix:///run/ddocker.sock"}, nil, agentSettings{}},
	} {
		getenv := func(name string) string { return c.own[name] }
		if got := chooseSettings(c.dataDir, getenv, c.unit, defaults); got != c.want {
			t.Errorf("--data-dir %q with %v and the unit %v gives %+v, want %+v", c.dataDir, c.own, c.unit, got, c.want)
		}
	}
}
