package protocol

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseDataLabel(t *testing.T) {
	for label, want := range map[string]string{
		"":                                      "[]",
		"a:/data/, b@2:/my in:ro\r\nc:/x/../y,": "[a:/data b@2:/my in c:/y]",
		"a":                                     "as in a:/data",
		"a:data":                                "absolute path",
		"./dir:/data":                           "ddocker dataset create",
		"a@0:/data":                             "invalid version",
		":/data":                                "invalid dataset name",
		"a:/data:rw":                            "never changes",
		"a:/data:scratch":                       "[a:/data:scratch]",
		"a:/x/..":                               "its own /:",
		"a:/proc/x":                             "its own /proc",
		"a:/x\x00":                              "control characters",
	} {
		if got := fmt.Sprint(ParseDataLabel(label)); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", label, got, want)
		}
	}
}
