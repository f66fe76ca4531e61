package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// largeSettings returns a file of settings that fills most of the 1 MiB that is allowed with one list or map.
// Each element is made from the format and its number.
func largeSettings(start, format, end string) []byte {
	file := bytes.NewBufferString(start)
	for i := 0; file.Len() < 1<<20-200; i++ {
		fmt.Fprintf(file, format+",\n", i)
	}
	file.WriteString(end)
	return file.Bytes()
}

// runConfig runs a subcommand of "ddocker config".
func (c *cluster) runConfig(ctx context.Context, input []byte, args ...string) ([]byte, error) {
	command := exec.CommandContext(ctx, c.bin, append([]string{"-H", "unix://" + c.entry().socket, "config"}, args...)...)
	command.Stdin = bytes.NewReader(input)
	return command.CombinedOutput()
}

// config measures "config apply" with the largest files, and then restores the settings.
func (b *bench) config(ctx context.Context, c *cluster) error {
	usual, err := c.runConfig(ctx, nil, "show")
	if err != nil {
		return fmt.Errorf("%w: %s", err, usual)
	}

	failure := b.withBefore(ctx, c, b.compareConfig)
	if out, err := c.runConfig(ctx, usual, "apply", "--yes", "-"); err != nil {
		return errors.Join(failure, fmt.Errorf("restore the settings: %w: %s", err, out))
	}
	return failure
}

// compareConfig reports the kind of file that takes our program longest, and all kinds together.
func (b *bench) compareConfig(ctx context.Context, sides [2]*cluster) error {
	var worst, all [2]sample
	var worstKind string
	for _, kind := range []struct{ name, start, format, end, refusal string }{
		{"types", `{"type": {`, `"t%-50d": [1, 1, ""]` + strings.Repeat(" ", 40), `}}`, ""},
		{"too many types", `{"type": {`, `"t%d": [1, 1, ""]`, `}}`, "remove some"},
		{"options", `{"additional_options": [`, `"-e V%d=1"`, `]}`, ""},
		{"options on two lines", `{"additional_options": [`, `"-v", "/d/%[1]d:/%[1]d"`, `]}`, ""},
		{"a bad option", `{"additional_options": [`, `"-e V%d=1"`, `"--device /dev/nvidia0"]}`, "every create would fail"},
		{"words in allow", `{"allow": [`, `"sysctl=%d"`, `]}`, ""},
		{"unknown words", `{"allow": [`, `"word%d"`, `]}`, "more mistakes"},
		{"bind_roots", `{"bind_roots": [`, `"/r/%d"`, `]}`, ""},
	} {
		file := largeSettings(kind.start, kind.format, kind.end)
		var took [2]sample
		err := alternate(b.size(5, 1), func(side int) error {
			return timed(&took[side], func() error {
				out, err := sides[side].runConfig(ctx, file, "apply", "-")
				if (err == nil) != (kind.refusal == "") || !strings.Contains(string(out), kind.refusal) {
					return fmt.Errorf("apply %s: %v: %.300s", kind.name, err, out)
				}
				return nil
			})
		})
		if err != nil {
			return err
		}
		b.say("%s: %s ÷ %s", kind.name, took[0], took[1])
		if worstKind == "" || took[0].median() > worst[0].median() {
			worst, worstKind = took, kind.name
		}
		for side := range all {
			all[side].values = append(all[side].values, took[side].values...)
		}
	}
	b.paired("ddocker config apply, 1 MiB, the slowest of 8 kinds of file ("+worstKind+")", worst)
	b.paired("  all kinds", all)
	return nil
}
