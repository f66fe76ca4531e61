package ledger

import (
	"slices"
	"testing"

	"ddocker/protocol"
)

func TestOldPointsGiveWayAsWholeMoments(t *testing.T) {
	l := newBackedUpClusterAt(t, 30)
	for _, name := range []string{"data", "wal"} {
		l.create(name, `{"Labels": {"ddocker.backup": "24h", "ddocker.backup.keep": "9"}}`)
	}
	for day, is := range []protocol.Consistency{protocol.Consistent, protocol.Consistent, protocol.Consistent, protocol.Inconsistent, protocol.Inconsistent} {
		l.passAt(24*day, "", "data", is, "wal")
	}
	points := l.PointsOf(l.Object(Volume, "wal"))
	l.do(Command{Verify: &Verify{Volume: "wal", BackupHost: points[2].BackupHost, Loss: CopyDamaged}})
	if got, want := l.sparePoints("b"), []uint64{points[4].Index, points[1].Index}; !slices.Equal(got, want) || len(l.sparePoints("a")) > 0 {
		t.Errorf("spare are %v, want %v", got, want)
	}
	for _, c := range points {
		l.do(Command{Shorten: &Shorten{Node: "b", Point: c.Index}})
	}
	for _, o := range l.BackedUpVolumes() {
		if l.wantHours(o, "96/period 48/period 24/period"); o.Backup.Shortened.IsZero() {
			t.Errorf("%s is not marked as shortened", o.Name)
		}
	}
}

func TestAVolumeAndItsBackupSwapHosts(t *testing.T) {
	for isLinked, points := range map[bool]string{false: "0/period", true: ""} {
		l := newBackedUpClusterAt(t, 30)
		l.create("home", labelledDaily)
		l.passAt(0, "", "home", protocol.Consistent)
		l.do(Command{StartTransfer: &StartTransfer{Volumes: []string{"home"}, To: "b"}})
		for range 3 {
			is := l.Object(Volume, "home").Transfer
			l.do(Command{AdvanceTransfer: &AdvanceTransfer{Volume: "home", Transfer: is.ID, Node: is.Turn(), To: is.Stage.Next(), Linked: isLinked}})
		}
		if l.wantHours(l.Object(Volume, "home"), points); l.HandoverStage("home", "a") == "" {
			t.Errorf("the old home does not keep the files: %+v", l.Object(Volume, "home").Backup)
		}
	}
}
