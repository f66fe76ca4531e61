//go:build release

package release

import (
	"os"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// backupRelease is the first release that made backups of containers.
const backupRelease = "f36cac6d"

// TestBackupsOfAnOlderReleaseAreReadAndRestored restores one copy while an old host is in the cluster, and another after the upgrade.
func TestBackupsOfAnOlderReleaseAreReadAndRestored(t *testing.T) {
	old := buildRelease(t, backupRelease)
	if err := lab.Build(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	current := os.Getenv("DDOCKER_BIN")
	t.Setenv("DDOCKER_BIN", old)
	l := lab.StartForTest(t, 3)
	l.Cluster(t)
	asked, keeper, holder := l.Host(1), l.Host(2), l.Host(3)
	asked.DDocker(t, "node", "drain", asked.Name())
	for _, name := range []string{"early", "late", "renewed"} {
		asked.DDocker(t, "run", "-d", "--init", "--name", name, "--label", "ddocker.node=h3", "--backup", "24h", "-v", name+":/data", "busybox", "sleep", "1d")
		asked.DDocker(t, "exec", name, "sh", "-c", "echo layer >/file; echo "+name+" >/data/file")
		asked.DDocker(t, "backup", name, "now")
	}
	upgradeHost := func(h *lab.Host) {
		t.Setenv("DDOCKER_BIN", current)
		h.StopAgent(t)
		h.StartAgent(t)
	}
	wantSaid := func(h *lab.Host, words string, args ...string) {
		t.Helper()
		eventually(t, strings.Join(args, " "), func() string {
			if got := h.Run(append([]string{"ddocker"}, args...)...); got.Code != 0 || !strings.Contains(got.Stdout, words) {
				return "it says: " + got.Stdout + got.Stderr
			}
			return ""
		})
	}
	restore := func(name string) {
		t.Helper()
		wantSaid(keeper, name, "start", "--from-backup", name)
		wantSaid(keeper, "layer\n"+name+"\n", "exec", name, "cat", "/file", "/data/file")
	}

	upgradeHost(keeper)
	wantSaid(keeper, "early\n", "cp", "--from-backup", "early:/data/file", "-")
	wantSaid(keeper, "unverified", "backup", "renewed", "now") // from an old holder
	holder.StopAgent(t)
	restore("early")

	holder.StartAgent(t)
	upgradeHost(asked)
	eventually(t, "the cluster verifies new copies", func() string {
		if got := asked.Run("ddocker", "backup", "renewed", "now"); got.Code != 0 || strings.Contains(got.Stdout, "unverified") {
			return got.Stdout + got.Stderr
		}
		return ""
	})
	holder.StopAgent(t)
	wantSaid(keeper, "unverified", "backup", "late")
	restore("late")
	t.Setenv("DDOCKER_BIN", old) // as a client
	restore("renewed")
}
