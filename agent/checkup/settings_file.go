package checkup

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/internal/clock"
	"ddocker/internal/durable"
	"ddocker/protocol"
	"ddocker/settings"
)

// A settings file that differs from the cluster's settings proves no edit: "ddocker config edit" leaves every file behind. So
// the agent keeps a copy, [link.SeenSettingsFile], and reports only the fields that differ from both the copy and the cluster.

// settingsPause is how often the cluster's settings are checked for a change.
const settingsPause = 2 * time.Second

// watchSettingsFile logs an edit at the agent's start. Then it notices when an edit is applied, before a later change of the
// same setting can hide that.
func (c *Checkup) watchSettingsFile(ctx context.Context) {
	cfg := &c.links.Cfg
	if cfg.InfoFile == "" {
		if !link.FileExists(cfg.DataDir, link.SeenSettingsFile) { // all of a file that is named later is an edit
			c.keepSettingsFile([]byte("{}"))
		}
		return
	}

	if cfg.IsFirstStart { // a copy may be left of an earlier membership
		if text, err := cfg.ReadInfoFile(); err == nil {
			c.keepSettingsFile(text)
		}
	}

	known := ledger.See(c.links.Log, (*ledger.Ledger).Settings)
	if edit := c.findSettingsEdit(); edit != nil {
		x := edit.Explain()
		cfg.Logger.Warn("the settings file is not applied", "host", cfg.Name, "problem", x.Problem, "command", x.Command, "advice", x.Advice)
	}

	for clock.Sleep(ctx, clock.Until(settingsPause)) {
		if now := ledger.See(c.links.Log, (*ledger.Ledger).Settings); !reflect.DeepEqual(now, known) {
			known = now
			c.findSettingsEdit()
		}
	}
}

// findSettingsEdit returns [doctor.Facts.SettingsEdit]. If there is none, it renews the copy.
func (c *Checkup) findSettingsEdit() *doctor.SettingsEdit {
	cfg := &c.links.Cfg
	if cfg.InfoFile == "" {
		return nil
	}
	c.settingsFile.Lock()
	defer c.settingsFile.Unlock()

	edit := &doctor.SettingsEdit{File: cfg.InfoFile}
	if whole, err := filepath.Abs(cfg.InfoFile); err == nil {
		edit.File = whole
	}
	text, err := cfg.ReadInfoFile()
	if err != nil {
		edit.Mistake = err.Error()
		return edit
	}

	seen, err := os.ReadFile(filepath.Join(cfg.DataDir, link.SeenSettingsFile))
	switch {
	case errors.Is(err, fs.ErrNotExist): // as after an upgrade: nothing tells an edit from a stale file
		if _, err := cfg.ParseInfoFile(text); err != nil {
			edit.Mistake = err.Error()
		}
	case err != nil:
		cfg.Logger.Warn("cannot tell whether the settings file was edited", "err", err)
		return nil
	case bytes.Equal(seen, text):
		return nil
	default:
		if err := c.compareSettings(edit, seen, text); err != nil {
			edit.Mistake = err.Error()
		}
	}
	if edit.Mistake != "" || len(edit.Fields) > 0 {
		return edit
	}

	c.keepSettingsFile(text)
	return nil
}

// compareSettings fills in the fields of an edit that has turned the text seen into text.
func (c *Checkup) compareSettings(edit *doctor.SettingsEdit, seen, text []byte) error {
	if _, err := c.links.Cfg.ParseInfoFile(text); err != nil {
		return err
	}
	before, err := settings.Parse(link.SeenSettingsFile, seen)
	if err != nil {
		return nil // a broken file was repaired, and what else has changed is unknown
	}

	edited, err := settings.Compare(before.Format(), text)
	if err != nil {
		return err
	}
	differing, err := settings.Compare(ledger.See(c.links.Log, (*ledger.Ledger).Settings).Format(), text)
	if err != nil {
		return err
	}

	for _, change := range differing {
		if slices.ContainsFunc(edited, func(e protocol.SettingChange) bool { return e.Field == change.Field }) {
			edit.Fields = append(edit.Fields, change.Field)
		} else {
			edit.Stale = append(edit.Stale, change.Field)
		}
	}
	return nil
}

func (c *Checkup) keepSettingsFile(text []byte) {
	if err := durable.Write(filepath.Join(c.links.Cfg.DataDir, link.SeenSettingsFile), text); err != nil {
		c.links.Cfg.Logger.Warn("cannot keep a copy of the settings file, by which to notice edits", "err", err)
	}
}
