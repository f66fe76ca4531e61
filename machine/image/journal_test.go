package image

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The agent may die while it writes a record. The half-written file does not count, and it is
// removed.
func TestWhatWasHalfNotedIsRemoved(t *testing.T) {
	j := journal{dir: t.TempDir()}
	kept := record{ID: "sha256:" + "11aa", Used: time.Now()}
	if err := j.write(kept); err != nil {
		t.Fatal(err)
	}
	half := filepath.Join(j.dir, "22bb.json.new")
	if err := os.WriteFile(half, []byte(`{"id":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := j.tidy(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(half); err == nil {
		t.Error("the half-written file is still there")
	}
	if _, err := os.Stat(j.path(kept.ID)); err != nil {
		t.Errorf("the other record is gone: %v", err)
	}
}
