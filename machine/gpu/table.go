package gpu

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"
)

// none is shown for a missing reading, as nvidia-smi does.
const none = "N/A"

// draw writes the state as a table that resembles nvidia-smi's.
func draw(w io.Writer, s *State) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Driver Version: %s   CUDA Version: %s\n", cmp.Or(s.Driver, none), cmp.Or(s.CUDA, none))
	var gpus, processes [][]string
	for i := range s.GPUs {
		g := &s.GPUs[i]
		memory := none
		if g.Memory > 0 {
			memory = fmt.Sprintf("%s / %s", mib(g.Used), mib(g.Memory))
		}
		gpus = append(gpus, []string{
			g.Index, g.Model, cmp.Or(g.Bus, none), amount(g.Temperature, 1, "C"), amount(g.Power, 1000, "W"), memory, amount(g.Utilization, 1, "%"),
		})
		for _, p := range g.Processes {
			const short = 12 // length of an ID as docker prints it
			memory := none
			if p.Memory != Unread {
				memory = mib(p.Memory)
			}
			processes = append(processes, []string{
				g.Index, strconv.Itoa(p.PID), cmp.Or(p.Container[:min(short, len(p.Container))], none), p.User, p.Command, memory,
			})
		}
	}
	grid(&b, []string{"GPU", "Name", "Bus-Id", "Temp", "Power", "Memory-Usage", "GPU-Util"}, gpus)
	if len(processes) == 0 {
		b.WriteString("\nNo running processes found\n")
	} else {
		b.WriteString("\nProcesses:\n")
		grid(&b, []string{"GPU", "PID", "Container", "User", "Command", "GPU Memory"}, processes)
	}
	if s.Reason != "" {
		fmt.Fprintf(&b, "\nNot shown: %s\n", s.Reason)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// amount formats a reading in a unit that has this many parts.
func amount(value, parts int, unit string) string {
	if value == Unread {
		return none
	}
	return strconv.Itoa(value/parts) + unit
}

func mib(bytes int64) string { return strconv.FormatInt(bytes>>20, 10) + "MiB" }

// grid draws a table with borders.
func grid(b *strings.Builder, head []string, rows [][]string) {
	widths := make([]int, len(head))
	for _, row := range append([][]string{head}, rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	line := func(fill string) {
		for _, n := range widths {
			b.WriteString("+" + strings.Repeat(fill, n+2))
		}
		b.WriteString("+\n")
	}
	write := func(row []string) {
		for i, cell := range row {
			fmt.Fprintf(b, "| %-*s ", widths[i], cell)
		}
		b.WriteString("|\n")
	}
	line("-")
	write(head)
	line("=")
	for _, row := range rows {
		write(row)
	}
	line("-")
}
