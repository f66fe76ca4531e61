package agent

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// unmapProgram lets go of the pages of the program's file. The start runs through much code that an
// agent never needs again, such as that of docker's commands. Pages come back from the kernel's
// cache when they are used.
func unmapProgram() error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return err
	}
	for _, r := range unchangedParts(string(smaps), program) {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, r.from, r.to-r.from, unix.MADV_DONTNEED); errno != 0 {
			return os.NewSyscallError("madvise", errno)
		}
	}
	return nil
}

type addressRange struct{ from, to uintptr }

// unchangedParts returns the read-only mappings of a file that hold nothing but the file's bytes. The
// loader and debuggers write into others, and their changes would be lost.
func unchangedParts(smaps, file string) (parts []addressRange) {
	var r addressRange
	wanted := false
	for line := range strings.Lines(smaps) {
		var rights string
		switch words := strings.Fields(line); {
		case len(words) < 2:
		case !strings.HasSuffix(words[0], ":"): // the first line of a mapping
			_, err := fmt.Sscanf(line, "%x-%x %s", &r.from, &r.to, &rights)
			wanted = err == nil && !strings.Contains(rights, "w") && strings.HasSuffix(line, " "+file+"\n")
		case words[0] == "Anonymous:":
			wanted = wanted && words[1] == "0"
		case words[0] == "Swap:" && wanted && words[1] == "0": // it follows Anonymous
			parts = append(parts, r)
		}
	}
	return parts
}
