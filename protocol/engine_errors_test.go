package protocol_test

import (
	"testing"

	"ddocker/protocol"
)

func TestANestedErrorKeepsItsLastClause(t *testing.T) {
	const cause = `exec: "python train.py": executable file not found in $PATH (on host h3)`
	for _, layers := range []string{
		"failed to create task for container: failed to create shim task: OCI runtime create failed: runc create failed: " +
			"unable to start container process: error during container init: ",
		"failed to create shim: OCI runtime create failed: container_linux.go:380: starting container process caused: ",
		"failed to set up container networking: driver failed programming external connectivity on endpoint web (0123abcd): ",
		"",
	} {
		if got := protocol.TrimEngineLayers("could not start: " + layers + cause); got != "could not start: "+cause {
			t.Errorf("got %q", got)
		}
	}
}
