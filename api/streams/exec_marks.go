package streams

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// A client that reads slowly may ask for a program's exit code only when the next agent runs, and must not take a part
// of the output for the whole. So each exec session whose stream passes through this agent has an empty file.

// markLife is the age at which such a file is removed although its client has not asked.
const markLife = 7 * 24 * time.Hour

// RecallExecs notes that the streams which were open at the end of the previous agent have broken off.
func (a *Streams) RecallExecs() {
	if a.Cfg.ExecsDir == "" {
		return
	}
	made := os.MkdirAll(a.Cfg.ExecsDir, 0o700)
	marks, err := os.ReadDir(a.Cfg.ExecsDir)
	if err := errors.Join(made, err); err != nil {
		a.Cfg.Logger.Warn("an exec that ends with this agent may not report that", "err", err)
	}
	why := fmt.Sprintf(`ddocker: the agent of host %s was restarted, so the output is not complete; the program may still run: see "ddocker top"`, a.Cfg.Name)
	for _, mark := range marks {
		a.execs.setFailure(mark.Name(), why)
		if about, err := mark.Info(); err == nil && time.Since(about.ModTime()) > markLife {
			a.unmarkExec(mark.Name())
		}
	}
}

func (a *Streams) markExec(id string) {
	if file := a.locateMark(id); file != "" {
		os.WriteFile(file, nil, 0o600) // exec must work on a full disk, too
	}
}

func (a *Streams) unmarkExec(id string) {
	if file := a.locateMark(id); file != "" {
		os.Remove(file) // after an error, a later agent refuses one inspect
	}
}

// locateMark returns the path of a session's file, or "" if it can have none.
func (a *Streams) locateMark(id string) string {
	if _, err := hex.DecodeString(id); err != nil || id == "" || a.Cfg.ExecsDir == "" {
		return ""
	}
	return filepath.Join(a.Cfg.ExecsDir, id)
}
