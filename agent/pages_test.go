package agent

import (
	"fmt"
	"slices"
	"testing"
)

func TestOnlyUnchangedPagesOfTheProgramAreLetGo(t *testing.T) {
	const program = "/opt/my tools/ddocker (deleted)"
	smaps := ""
	for i, m := range []struct {
		rights, file    string
		anonymous, swap int
	}{
		{"r-xp", program, 0, 0},
		{"r--p", program, 4, 0}, // relocated by the loader
		{"r--p", program, 0, 4}, // the same, in swap
		{"rw-p", program, 0, 0},
		{"r--p", "/other" + program, 0, 0},
		{"r--s", "/var/lib/ddocker/raft/raft.db", 0, 0},
		{"---p", "", 0, 0},
		{"r--p", program, 0, 0},
	} {
		smaps += fmt.Sprintf("%08x-%08x %s 00000000 fe:00 77      %s\nRss:  8 kB\nAnonymous:  %d kB\nSwap:  %d kB\nSwapPss:  0 kB\nVmFlags: rd mr\n",
			i<<16, (i+1)<<16, m.rights, m.file, m.anonymous, m.swap)
	}
	if got, want := unchangedParts(smaps, program), []addressRange{{0, 1 << 16}, {7 << 16, 8 << 16}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
	if err := unmapProgram(); err != nil { // and this process goes on
		t.Error(err)
	}
}
