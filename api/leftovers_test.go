package api_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

// takeBack gives db up while n2 is down, and creates it again with its volume when n2 is back.
func (s *shop) takeBack() {
	s.Helper()
	s.far.FailAndSettle()
	s.down("")
	s.far.Return()
	time.Sleep(2 * time.Minute)
	s.up(http.StatusCreated, "")
}

// wantMove moves a container, and checks that it arrives with its file.
func (s *shop) wantMove(name, host string) {
	s.Helper()
	s.do(wire.Post, "/ddocker/containers/"+name+"/move", `{"host":"`+host+`"}`)
	time.Sleep(2 * time.Minute)
	if m := s.Placement(name).Migrated; m.To != host || m.Why != "" || !s.hasFile(name) {
		s.Fatalf("%s has not moved to %s with its file: %+v", name, host, m)
	}
}

func TestAServiceThatHasTakenItsVolumeBackMovesAwayAndBack(t *testing.T) {
	for _, role := range []ledger.Role{ledger.Member, ledger.Admin} {
		t.Run(fmt.Sprint(role), func(t *testing.T) {
			withShop(t, "rows", func(s *shop) {
				s.As("carol", role)
				volumes := []string{"rows"}
				for _, left := range []string{"rows-on-n2", "rows-on-n2-2", "rows-on-n2-3"} {
					s.takeBack()
					s.wantMove("db", "n3")
					volumes = append(volumes, left)
					apitest.WantList(t, "volumes", s.h.Volumes(), volumes...)
					s.wantMove("db", "n2")
					s.wantFiles(left)
				}
				s.wantFiles("rows")
				s.down("")
				s.do(wire.Del, "/volumes/rows", "")
				apitest.WantList(t, "volumes", s.h.Volumes(), volumes[1:]...)
				if s.up(http.StatusCreated, ""); s.hasFile("db") || !s.hasFile("db-on-n2") {
					t.Error("after the removal of its volume, the service has old files, or the old container has none")
				}
			})
		})
	}
}

func TestACancelledMoveLeavesASharedVolumeAsItWas(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.takeBack()
		resume := s.Hosts[2].PauseAt(crash.MigrateInstalled)
		s.do(wire.Post, "/ddocker/containers/db/move", `{"host":"n3"}`)
		time.Sleep(10 * time.Second)
		if p := s.Placement("db"); !p.HasReached(ledger.MigrationSwitched) {
			t.Fatalf("the move is at %+v", p.Migration)
		}
		s.do(wire.Del, "/ddocker/containers/db/move", "")
		resume()
		time.Sleep(2 * time.Minute)
		apitest.WantList(t, "volumes", s.h.Volumes(), "rows")
		if p := s.Placement("db"); !slices.Equal(p.Volumes, []string{"rows"}) || slices.Contains(s.Hosts[2].ObjectNames(), "rows--carol") {
			t.Errorf("db has the volumes %v, and n3 has %v", p.Volumes, s.Hosts[2].ObjectNames())
		}
		s.wantMove("db", "n3")
	})
}

func TestABackupFromBeforeAMoveIsRestoredAsTheVolumeThatHasMoved(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.takeBack()
		s.do(wire.Post, "/ddocker/containers/db/backup?every=24h", "")
		time.Sleep(10 * time.Minute) // the copies of a new backup are renewed before the move has ended
		s.do(wire.Post, "/ddocker/containers/db/backup?now=1", "")
		kept := s.Placement("db").Backup.Copy
		target, name := s.Hosts[2], "n3"
		if kept.Node == target.ID {
			target, name, s.h = s.Hosts[0], "n1", target
		}
		s.wantMove("db", name)
		target.FailAndSettle()
		s.h.Want(http.StatusOK, "", wire.Post, fmt.Sprint("/ddocker/containers/db/revive?copy=", kept.Index), "")
		target.Return()
		time.Sleep(2 * time.Minute)
		apitest.WantList(t, "volumes", s.h.Volumes(), slices.Sorted(slices.Values([]string{"rows", "rows-on-" + name, "rows-on-n2"}))...)
		if p := s.Placement("db"); len(p.Volumes) != 1 || !s.hasFile("db") {
			t.Errorf("db lacks its file, or has the volumes %v", p.Volumes)
		}
		s.wantFiles("rows")
	})
}

func TestARestoredContainerIsBackedUpToItsOldHostAndMovesBack(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		o := &owned{World: w}
		s := &shop{owned: o, h: w.Hosts[0]}
		w.Led.Store(true)
		w.RunAs("carol", "diary", `{"Image":"busybox","Env":["constraint:node==n2"],"HostConfig":{"Binds":["pages:/data"]}}`)
		w.CopyFile("diary", "/data")
		o.displace()
		time.Sleep(time.Minute)
		s.h.Want(http.StatusOK, `"Host":"n2"`, wire.Post, "/ddocker/containers/diary/backup?now=1", "")
		s.wantMove("diary", "n2")
		apitest.WantList(t, "volumes", s.h.Volumes(), "pages", "pages-on-n2")
		o.wantFiles("pages-on-n2")
		o.do(wire.Del, "/containers/diary-on-n2?v=1", "")
		apitest.WantList(t, "volumes", s.h.Volumes(), "pages")
		o.wantFiles("pages")
	})
}

func TestARestoreKeepsASharedVolumeAndItsOtherUserOnTheOldHost(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.h.Create("reader", apitest.BodyWithVolume("rows"))
		s.do(wire.Post, "/ddocker/containers/db/backup?every=24h&now=1", "")
		s.far.FailAndSettle()
		s.do(wire.Post, fmt.Sprint("/ddocker/containers/db/revive?copy=", s.Placement("db").Backup.Copy.Index), "")
		s.comeBack()
		s.do(wire.Del, "/containers/reader-on-n2", "")
		s.wantFiles("rows")
		s.wantFiles("rows-on-n2")
	})
}

func TestAnOldContainerIsMarkedAndHoldsNeitherAnImagesNameNorItsHost(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.takeBack()
		for _, row := range apitest.Read[[]struct {
			ID      string
			Ddocker protocol.ContainerExtra
		}](s.World, s.do(wire.Get, "/containers/json?all=1", "")) {
			if row.Ddocker.Old != (row.ID == s.old) {
				t.Errorf("the list has %+v", row)
			}
		}
		mayLeave := func(l *ledger.Ledger) *ledger.Refusal { return l.MayRemove(&ledger.Remove{Node: s.far.ID, Left: true}) }
		s.As("root", ledger.Admin)
		s.h.Want(http.StatusConflict, "container db on host n2", wire.Del, "/images/busybox", "")
		if ledger.See(s.h.Replica, mayLeave) == nil {
			t.Error("n2 may leave with db")
		}
		s.down("")
		s.do(wire.Del, "/images/busybox", "")
		time.Sleep(2 * time.Minute)
		s.h.Want(http.StatusNotFound, "", wire.Get, "/images/busybox/json", "")
		if refusal := ledger.See(s.h.Replica, mayLeave); refusal != nil || !s.hasFile("db-on-n2") {
			t.Errorf("the old container has lost its file, or n2 may not leave: %v", refusal)
		}
	})
}
