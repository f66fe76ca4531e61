package setup

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// About one certificate in 300 has these three letters.
func TestACertificateMayContainTheWordThatEndsIt(t *testing.T) {
	function := regexp.MustCompile(`(?m)^read_first_block\(\).*`).FindString(hostScript)
	read := exec.Command("bash", "-c", function+"; read_first_block -")
	read.Stdin = strings.NewReader("-----BEGIN CERTIFICATE-----\nMIIB\nxENDx\nAA==\n-----END CERTIFICATE-----\n-----BEGIN CERTIFICATE-----\nMIIC\n")
	if got, err := read.Output(); string(got) != "MIIBxENDxAA==" {
		t.Errorf("got %q: %v", got, err)
	}
}
