//go:build faults

package faults

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"ddocker/internal/crash"
	"ddocker/machine/files/filestest/specimen"
	"ddocker/protocol"
	"ddocker/test/judge"
	"ddocker/test/lab"
)

// TestABackupSurvivesEveryStep kills the backup host while it makes and removes a copy, and the old host when it comes back after
// the copy was started.
func TestABackupSurvivesEveryStep(t *testing.T) {
	t.Parallel()
	v := newTraveller(t)
	v.addSpecimens()
	v.Host(asked).DDocker(t, "backup", "nb", "24h")
	for _, step := range []crash.Step{crash.BackupBegun, crash.BackupCopied} {
		v.play(string(step), func() {
			backupHost := v.backUp()
			v.change("echo " + string(step) + " >>/layer/steps")
			v.crashBackupHost(backupHost, step, "now")
		})
	}
	for _, step := range []crash.Step{crash.RetireFound, crash.RetireStopped, crash.RetireRenamed} {
		v.play(string(step), func() { v.replaceByCopy(step) })
	}
	v.play(string(crash.BackupDropping), func() {
		v.crashBackupHost(v.backUp(), crash.BackupDropping, "off")

		// The points of the named volume stay until its own backup is removed.
		saved := v.Host(asked).DDocker(v.t, "volume", "cp", "--from-backup", "named:/steps", "-")
		if !strings.Contains(saved, string(crash.RetireRenamed)) {
			v.t.Errorf("the volume's restore point lacks the last step: %q", saved)
		}
		v.Host(asked).DDocker(v.t, "volume", "backup", "named", "off", "--force")

		v.judged = time.Now() // a host that is cut off goes on running the container
		v.checkOn(v.at)
	})
}

// backUp renews the copy, and returns its backup host.
func (v *traveller) backUp() int {
	var is protocol.Backup
	lab.Eventually(v.t, settled, func() error {
		if got := v.Host(asked).Run("ddocker", "backup", "nb", "now"); got.Code != 0 {
			return errors.New(got.Stderr)
		}
		return judge.New(v.Lab).Agent(asked).Ask(v.t.Context(), "GET", protocol.FillPath(protocol.PathBackup, "nb"), nil, &is)
	})
	return v.number(is.Host)
}

// crashBackupHost types "ddocker backup nb" with a word, after which the backup host dies at the step and starts again.
func (v *traveller) crashBackupHost(backupHost int, step crash.Step, word string) {
	v.arm(backupHost, step)
	os.Remove(v.flag(backupHost))
	client := v.Host(v.at).Command(v.t.Context(), "ddocker", "backup", "nb", word, "--yes")
	if err := client.Start(); err != nil {
		v.t.Fatal(err)
	}
	v.awaitDeath(backupHost, step)
	v.Host(backupHost).StartAgent(v.t)
	client.Wait() // it may have failed
	v.whole(3)
}

// replaceByCopy cuts the container's host off and starts the copy. That host dies at the step when it is back.
func (v *traveller) replaceByCopy(step crash.Step) {
	v.change("echo " + string(step) + " >>/named/steps")
	old, backupHost := v.at, v.backUp()
	v.docker(asked, "exec", "nb", "sh", "-c", "echo newer >/named/newer")
	v.arm(old, step)
	os.Remove(v.flag(old))
	v.Host(old).Cut(v.t)
	lab.Eventually(v.t, settled, func() error {
		if got := v.Host(backupHost).Run("ddocker", "start", "--from-backup", "nb"); got.Code != 0 {
			return errors.New(got.Stderr)
		}
		return nil
	})
	v.at = backupHost
	v.Host(old).Mend(v.t)
	v.awaitDeath(old, step)
	v.Host(old).StartAgent(v.t)
	v.whole(3)
	retired := "nb-on-" + v.Host(old).Name()
	lab.Eventually(v.t, settled, func() error {
		if got := v.ask("inspect", "-f", "{{.State.Running}} {{.HostConfig.RestartPolicy.Name}}", retired); got.Stdout != "false no\n" {
			return fmt.Errorf("%s: %+v", retired, got)
		}
		return nil
	})
	if diff := specimen.Compare(v.want, v.fingerprint()); diff != "" {
		v.t.Error(diff)
	}
	if !strings.Contains(v.Host(old).Docker(v.t, "cp", retired+":/named/newer", "-"), "newer\n") {
		v.t.Error("the old container has lost what it wrote after the backup")
	}
	v.Host(old).Docker(v.t, "rm", "-v", retired)
	v.docker(asked, "volume", "rm", "named-on-"+v.Host(old).Name())
}
