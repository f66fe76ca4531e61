package images

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ddocker/consensus/ledger"
)

// A container that the agent pauses for a commit has a note in Cfg.CommitDir, so that the next agent resumes it. No pause outlasts
// the machine, so the note needs no sync.

const pausedSuffix = ".paused"

func (n *Images) pauseNote(container string) string {
	return filepath.Join(n.Cfg.CommitDir, container+pausedSuffix)
}

// pause pauses a container if it runs. The caller must call resume, also after an error.
func (n *Images) pause(ctx context.Context, container string) error {
	o, err := n.Cfg.Engine.Overlay(ctx, container)
	if err != nil || !o.IsWriting {
		return err
	}
	if err := os.WriteFile(n.pauseNote(container), nil, 0o600); err != nil {
		return err
	}

	// If it has ended or its user has paused it meanwhile, there is nothing to resume.
	isOurs, err := n.Cfg.Engine.PauseForCommit(ctx, container)
	if err == nil && !isOurs {
		return os.Remove(n.pauseNote(container))
	}
	return err
}

// resume ends a pause that has a note. It works also while the agent stops.
func (n *Images) resume(container string) {
	_, err := os.Stat(n.pauseNote(container))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}

	if err = n.Cfg.Engine.ResumeAfterCommit(context.WithoutCancel(n.Life), container); err == nil {
		err = os.Remove(n.pauseNote(container))
	}
	if err != nil {
		n.Log.Warn("a container may still be paused for a commit; will retry", "container", ledger.Short(container), "err", err)
		n.Kick()
	}
}

// RepairLoads removes what the commits and copies of an earlier agent have left, beside the images that the Mover removes.
func (n *Images) RepairLoads(ctx context.Context) error {
	err := n.repairCommits()
	if !n.hasNoOldLeases {
		failure := n.Cfg.Engine.EndOldLeases(ctx)
		n.hasNoOldLeases, err = failure == nil, errors.Join(err, failure)
	}
	return err
}

// repairCommits resumes the containers of interrupted commits, and removes their other files.
func (n *Images) repairCommits() error {
	files, err := os.ReadDir(n.Cfg.CommitDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	for _, file := range files {
		container, _, _ := strings.Cut(file.Name(), ".")
		done, isRunning := n.reading.Try(container)
		if isRunning != nil {
			continue
		}

		if strings.HasSuffix(file.Name(), pausedSuffix) {
			n.resume(container)
		} else {
			err = errors.Join(err, os.RemoveAll(filepath.Join(n.Cfg.CommitDir, file.Name())))
		}
		done()
	}
	return err
}
