package agent

import (
	"io/fs"
	"testing"
	"testing/fstest"
)

func TestCommandsWithoutTheAgentFindItsDataAsItsUnitDoes(t *testing.T) {
	files := fstest.MapFS{
		"etc/default/ddocker": {Data: []byte("#DDOCKER_DATA_DIR=/commented\r\nBASE=/base\r\n")},
		"etc/own":             {Data: []byte(`DDOCKER_DATA_DIR = "/own file"`)},
	}
	readFile := func(path string) ([]byte, error) { return fs.ReadFile(files, path[1:]) }

	const start = "ExecStart=/usr/bin/ddocker agent"
	for unit, want := range map[string]string{
		"":                                   "",
		start:                                "",
		start + " --data-dir /a":             "/a",
		start + " --debug --data-dir=/a":     "/a",
		start + ` --data-dir "/a b"`:         "/a b",
		start + " --data-dir ${BASE}/a":      "/base/a",
		start + " \\\n# why\n --data-dir /a": "/a",
		start + " --data-dir /a\nExecStart=\n" + start:                                          "",
		`Environment=A=1 "DDOCKER_DATA_DIR=/a b"`:                                               "/a b",
		"; Environment=DDOCKER_DATA_DIR=/a":                                                     "",
		"EnvironmentFile=-/etc/own\nEnvironmentFile=-/missing\nEnvironment=DDOCKER_DATA_DIR=/a": "/own file",
		"EnvironmentFile=/etc/own\n" + start + " --data-dir /a":                                 "/a",
	} {
		if got := parseUnit(unit, readFile)["DDOCKER_DATA_DIR"]; got != want {
			t.Errorf("the unit %q has its data in %q, want %q", unit, got, want)
		}
	}
}
