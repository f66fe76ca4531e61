package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/internal/crash"
	"ddocker/protocol"
)

// rot changes the content of the backed-up files of volumes that have this text, but not their sizes and times.
func (s *saved) rot(text string) {
	s.t.Helper()
	for _, path := range must(filepath.Glob(filepath.Join(s.dir, "engine-*", "ddocker-stages", "*", "*", "volume", "*"))) {
		if info := must(os.Stat(path)); string(must(os.ReadFile(path))) == text {
			s.must(os.WriteFile(path, []byte(strings.ToUpper(text)), 0o600))
			s.must(os.Chtimes(path, time.Time{}, info.ModTime()))
		}
	}
}

func TestADamagedPointReplacesNothingAndNamesASoundOne(t *testing.T) {
	withBackup(t, func(t *testing.T, s *saved) {
		s.remove("kim", "reader") // a container that shares a volume cannot go back by itself
		var sound, damaged protocol.RestoreOffer
		s.must(s.call(http.MethodGet, protocol.PathRestoreContainer, "at=latest", &sound))
		s.write(s.far, s.old, "second")
		s.copyNow()
		s.must(s.call(http.MethodGet, protocol.PathRestoreContainer, "at=latest", &damaged))
		before := must(s.far.engine().ContainerInspect(s.soon(), "nb"))
		s.rot("second")

		at := fmt.Sprint("at=", damaged.Copy)
		_, err := s.choose("kim", "name=data&"+at)
		s.wantError(err, "the checksum is wrong for")
		s.wantError(err, fmt.Sprint("ddocker volume restore data --at ", sound.Copy))

		err = s.call(http.MethodPost, protocol.PathRestoreContainer, fmt.Sprint(at, "&copy=", damaged.Copy), nil)
		s.wantError(err, "/work")
		s.wantError(err, fmt.Sprint("ddocker start --from-backup nb --at ", sound.Copy))

		_, err = s.readBackup("kim", "nb", "/data/work&"+at)
		s.wantError(err, "/data/work")
		s.wantError(err, fmt.Sprint("ddocker cp --from-backup nb:PATH . --at ", sound.Copy))
		s.wantInBackup("nb", "/work&"+at, "second")
		s.wantInBackup("nb", fmt.Sprint("/data/work&at=", sound.Copy), "first")

		time.Sleep(3 * time.Second) // long before the next regular check
		if s.must(s.call(http.MethodGet, protocol.PathRestoreContainer, at, &damaged)); !damaged.Damaged {
			t.Errorf("the point is not marked: %+v", damaged)
		}
		if now := must(s.far.engine().ContainerInspect(s.soon(), "nb")); !now.State.Running || now.State.StartedAt != before.State.StartedAt {
			t.Errorf("the container was stopped: %+v", now.State)
		}
		s.wantFiles(s.far, s.old, "second")
	})
}

func TestAFailoverStartsNoDamagedFilesAndSaysWhy(t *testing.T) {
	withMortal(t, false, func(t *testing.T, o *mortal) {
		labels := map[string]string{protocol.LabelNode: "=~" + o.doomed.name, protocol.LabelFailover: "10s", protocol.LabelBackup: "1h"}
		made, err := o.entry.docker().ContainerCreate(o.soon(), &container.Config{Image: busybox, Labels: labels}, &container.HostConfig{Binds: []string{"data:/data"}}, nil, nil, "db")
		o.check(err)
		time.Sleep(5 * time.Second) // the copy from before its start does not count
		o.check(os.WriteFile(o.file(o.doomed, made.ID, "/data"), []byte("rows"), 0o600))
		o.startProtected("db")

		o.setOnStep(func(_ *member, at crash.Step) {
			if at == crash.MigrateSwitched { // too late for a regular check
				(&saved{world: o.world}).rot("rows")
			}
		})
		o.split(o.doomed)
		o.wantNoSuccessor(90*time.Second, "db")
		p := o.entry.placement("db")
		if why := p.LastFailover().Why; len(p.Failovers) != 1 || !strings.Contains(why, "the checksum is wrong") || !strings.Contains(why, "--from-backup db") {
			t.Errorf("its failovers are %+v", p.Failovers)
		}
	})
}
