package notice

import (
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
)

func TestFailingBackupsAreNewsAtOnceAndThenDaily(t *testing.T) {
	since := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for failing, want := range map[time.Duration]time.Duration{time.Second: 0, time.Minute: backupPatience, 24 * time.Hour: backupPatience, 26 * time.Hour: 24*time.Hour + backupPatience} {
		p := &ledger.Placement{Name: "nb", Backup: &ledger.Backup{Every: 24 * time.Hour, Failure: &ledger.BackupFailure{Since: since, At: since.Add(failing)}}}
		got := tellBackupFailure(ledger.New(), p, since.Add(failing))
		if len(got) == 0 != (want == 0) || want != 0 && (got[0].At.Sub(since) != want || !strings.HasSuffix(got[0].Text.String(), `and it has no backup. See "ddocker backup nb"`)) {
			t.Errorf("after %v: %v", failing, got)
		}
	}
}
