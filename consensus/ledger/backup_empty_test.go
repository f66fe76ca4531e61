package ledger

import (
	"testing"
	"time"
)

func TestTheFirstBackupOfANewVolumeIsRenewedEarly(t *testing.T) {
	for _, c := range []struct {
		bytes     int64
		age, want time.Duration // of the backup when the copy was made, and until the next copy
	}{
		{0, time.Second, time.Minute},
		{0, 3 * time.Hour, 3 * time.Hour},
		{0, 1000 * time.Hour, 24 * time.Hour},
		{1 << 30, time.Second, time.Minute},
		{1 << 30, 1000 * time.Hour, 24 * time.Hour},
	} {
		l := newBackedUpCluster(t)
		l.create("home", labelledDaily)
		l.do(Command{Entrust: &Entrust{Volume: "home", Node: "a", BackupHost: "b"}})
		next := l.NextStage(l.Object(Volume, "home").Backup)
		data, _ := Encode(Command{Deposit: &Deposit{Volume: "home", BackupHost: next, Directory: Directory{"a", "1"}, Copy: &Copy{Bytes: c.bytes}}})
		l.Apply(l.Index()+1, start().Add(c.age), data)
		o, due := l.Object(Volume, "home"), start().Add(c.age+c.want)
		if l.IsBackupDue(o, due.Add(-time.Second)) || !l.IsBackupDue(o, due) {
			t.Errorf("a copy of %d bytes that was made after %v is not renewed %v later", c.bytes, c.age, c.want)
		}
	}
}
