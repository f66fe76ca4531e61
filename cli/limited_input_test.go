package cli

import (
	"bufio"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

func TestOversizedInputIsRefusedBeforeItIsExpanded(t *testing.T) {
	g, file := newAgent(t), filepath.Join(writeCode(t, map[string]int64{"env": requestLimit + 1}), "env")
	var keys, each string
	for i := range 300 {
		keys, each = keys+fmt.Sprintf(`"k%d":1,`, i), each+fmt.Sprintf("--each k%d=1 ", i)
	}
	for line, want := range map[string]string{
		"run --env-file " + file:                              "too much for variables",
		"submit --label-file " + file:                         "too much for variables",
		"run " + strings.Repeat("-p 1-65535:1-65535/udp ", 4): "262140 ports",
		"submit " + each:                                      "300 times",
		"submit --runs -":                                     "more than 256 keys",
	} {
		g.runs(t, "{"+keys+`"z":1}`, strings.Fields(line+" img")...).wants(t, 125, "", want)
	}
	p := prompt{in: bufio.NewReader(strings.NewReader(strings.Repeat("y", 2*maxAnswer)))}
	if _, err := p.line(t.Context()); !errors.Is(err, errTooLarge) {
		t.Errorf("an endless answer gives %v", err)
	}
}
