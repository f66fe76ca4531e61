package ledger

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// backedUpCluster has the hosts a, b and c.
type backedUpCluster struct {
	*Ledger
	t *testing.T
}

func newBackedUpCluster(t *testing.T) backedUpCluster { return newBackedUpClusterAt(t, Version) }

func newBackedUpClusterAt(t *testing.T, level int) backedUpCluster {
	l := backedUpCluster{New(), t}
	l.do(Command{Raise: &Raise{To: level}})
	for _, name := range []string{"a", "b", "c"} {
		l.do(Command{Register: &Register{Node: name, Name: name, Capacity: Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 64 << 30}}})
	}
	return l
}

// do applies a command, and goes on with the ledger of a snapshot.
func (l backedUpCluster) do(c Command) {
	l.t.Helper()
	data, _ := Encode(c)
	if refusal := l.Apply(l.Index()+1, start(), data).Refusal; refusal != nil {
		l.t.Fatal(refusal)
	}
	var saved bytes.Buffer
	l.Snapshot().WriteTo(&saved)
	if err := l.Restore(&saved); err != nil {
		l.t.Fatal(err)
	}
}

func (l backedUpCluster) create(name, spec string) {
	l.t.Helper()
	l.do(Command{Define: &Define{Kind: Volume, Name: name, Owner: "kim", Home: "a", Spec: json.RawMessage(spec)}})
	l.do(Command{Made: &Made{Kind: Volume, Name: name, Node: "a", ID: name}})
}

// copy lets b copy a volume from a directory of a, and returns the stage.
func (l backedUpCluster) copy(name, directory string, is protocol.Consistency) string {
	l.t.Helper()
	l.do(Command{Entrust: &Entrust{Volume: name, Node: "a", BackupHost: "b"}})
	next := l.NextStage(l.Object(Volume, name).Backup)
	l.do(Command{Deposit: &Deposit{Volume: name, BackupHost: next, Directory: Directory{"a", directory}, Copy: &Copy{Consistency: is}}})
	return next.Stage
}

const labelledDaily = `{"Labels": {"ddocker.backup": "24h"}}`

func TestWhichVolumesTheSettingBacksUp(t *testing.T) {
	l := newBackedUpCluster(t)
	configure := func(every time.Duration) {
		s := settings.Default()
		s.VolumeBackup = every
		l.do(Command{Configure: &s})
	}
	want := func(periods string) {
		t.Helper()
		var got []string
		for _, o := range l.BackedUpVolumes() {
			got = append(got, o.Name+"="+o.Backup.Every.String())
		}
		if strings.Join(got, " ") != periods {
			t.Errorf("the backups are %q, want %s", got, periods)
		}
	}
	l.create("old", `{}`)
	l.create("daily", labelledDaily)
	l.create("off", `{"Labels": {"ddocker.backup": "off"}}`)
	l.create("nfs", `{"DriverOpts": {"device": ":/x"}}`)
	l.create("plugin", `{"Driver": "rclone"}`)
	l.create(strings.Repeat("a", 64), `{}`)
	configure(time.Hour)
	l.do(Command{Reserve: &Reserve{
		Placement: "p", Name: "nb", Candidates: []string{"a"}, Volumes: []string{"cache", "new", "old", "own", "scratch"}, Caches: []string{"cache"},
		VolumeBackups: map[string]time.Duration{"own": 2 * time.Hour, "scratch": 0, "old": 0},
	}})
	want("daily=24h0m0s new=1h0m0s old=1h0m0s own=2h0m0s")
	l.do(Command{SetBackup: &SetBackup{Volume: "new", Off: true}})
	configure(3 * time.Hour)
	want("daily=24h0m0s old=3h0m0s own=2h0m0s")

	l.copy("old", "1", protocol.Consistent)
	configure(0)
	if o := l.Object(Volume, "old"); l.CopyOf(o) == nil || l.IsBackupDue(o, start().Add(1000*time.Hour)) {
		t.Errorf("until its home answers, the backup is %+v", o.Backup)
	}
	end := Command{Entrust: &Entrust{Volume: "old", Node: "a"}}
	l.do(end)
	want("daily=24h0m0s old=0s own=2h0m0s")
	data, _ := Encode(end)
	l.Apply(l.Index()+1, l.Object(Volume, "old").Backup.Expires(), data)
	want("daily=24h0m0s own=2h0m0s")
}

func TestACopyOutlivesItsVolume(t *testing.T) {
	for name, c := range map[string]struct {
		commands     []Command
		staysForGood bool
	}{
		"volume rm":             {[]Command{{Undefine: &Undefine{Kind: Volume, Name: "home", ID: "home"}}}, false},
		"rm of a missing one":   {[]Command{{Undefine: &Undefine{Kind: Volume, Name: "home", ID: "home", Missing: true}}}, true},
		"plain docker's rm":     {[]Command{{Unmade: &Unmade{Kind: Volume, Name: "home", Node: "a", ID: "home"}}}, true},
		"node rm and volume rm": {[]Command{{Remove: &Remove{Node: "a"}}, {ForgetVolume: &ForgetVolume{Name: "home", Owner: "kim"}}}, true},
		"an empty disk": {[]Command{
			{Miss: &Miss{Node: "a", Objects: []ObjectRef{{Volume, "home", "home"}}}},
			{Miss: &Miss{Node: "a", Removed: []LostRef{{ObjectRef: ObjectRef{Volume, "home", "home"}, Host: "a"}}}},
		}, true},
	} {
		l := newBackedUpCluster(t)
		l.create("home", labelledDaily)
		stage := l.copy("home", "1", protocol.Consistent)
		for _, command := range c.commands {
			l.do(command)
		}
		if plan, _ := l.planRestore(stage); plan == nil || plan.Called != "home" || plan.Of.Backup.Expires().IsZero() != c.staysForGood {
			t.Errorf("after %s the restore is %+v", name, plan)
		}
		if l.do(Command{SetBackup: &SetBackup{Volume: "home", Last: stage, Off: true}}); len(l.LastVolumeCopies()) > 0 {
			t.Errorf("after %s the copy cannot be deleted", name)
		}
	}
}

func TestAGoodCopyIsNotReplacedByOneOfOtherFiles(t *testing.T) {
	l := newBackedUpCluster(t)
	l.create("home", labelledDaily)
	good := l.copy("home", "1", protocol.Consistent)
	recreated := l.copy("home", "2", protocol.Consistent)
	if last := l.LastVolumeCopies(); len(last) != 1 || l.CopyOf(last[0].Object).Stage != good {
		t.Fatalf("the last copies are %+v", last)
	}
	l.do(Command{StartTransfer: &StartTransfer{Volumes: []string{"home"}, To: "c"}})
	if l.copy("home", "2", protocol.Consistent); l.CopyOf(l.Object(Volume, "home")).Stage != recreated {
		t.Error("a copy was recorded while the volume moves")
	}
}

func TestARestoredVolumeTakesTheNameAndKeepsTheBackup(t *testing.T) {
	for _, isRemoved := range []bool{false, true} {
		l := newBackedUpClusterAt(t, 28)
		l.create("home", labelledDaily)
		l.do(Command{Reserve: &Reserve{Placement: "p", Name: "nb", Owner: "kim", Candidates: []string{"a"}, Volumes: []string{"home"}}})
		l.do(Command{Confirm: &Confirm{Placement: "p", Container: "c1"}})
		sound, newest := l.copy("home", "1", protocol.Consistent), l.copy("home", "1", protocol.Inconsistent)
		if isRemoved {
			l.do(Command{Remove: &Remove{Node: "a"}})
		}
		l.do(Command{RestoreVolume: &RestoreVolume{Stage: sound}})
		o := l.Object(Volume, "home--kim")
		if *o.Transfer.Restore != (Restore{Stage: sound, Other: newest}) || !o.IsAwayFrom("b") || l.AdminVolumeNames()[o.Name] != "home" {
			t.Fatalf("the restored volume is %+v", o)
		}
		if old := l.LeftVolume("home"); old == nil || old.Alias != "home-on-a" || old.Backup != nil {
			t.Errorf("the old volume is %+v", old)
		}
		if l.NameHeld("nb") || l.Has("nb", Lost) || l.DisplacedAs("c1") == nil {
			t.Error("the container of the old volume was not given up")
		}
		l.do(Command{AdvanceTransfer: &AdvanceTransfer{Volume: o.Name, Transfer: o.Transfer.ID, Node: "b", To: TransferDone}})
		if o = l.Object(Volume, o.Name); o.Backup.Every != 24*time.Hour || o.Backup.Copy != nil || !l.IsBackupDue(o, start()) {
			t.Errorf("its backup is %+v", o.Backup)
		}
		if last := l.LastVolumeCopies(); len(last) != 1 || last[0].Object.Backup.Copy.Stage != newest {
			t.Errorf("the other copies are %+v", last)
		}
	}
}

func TestAnotherClusterInheritsTheCopiesOfVolumes(t *testing.T) {
	saved, heir := newBackedUpCluster(t), newBackedUpCluster(t)
	saved.create("home", labelledDaily)
	stage := saved.copy("home", "1", protocol.Consistent)
	heir.do(Command{Remove: &Remove{Node: "b"}})
	heir.do(Command{Inherit: &Inherit{Things: saved.AllAsLost()}})
	heir.do(Command{Adopt: &Adopt{Node: "c", Copies: heir.StrayCopies()}})
	if plan, refusal := heir.planRestore(stage); refusal != nil || plan.Copy.Node != "c" {
		t.Errorf("the restore is %+v, %v", plan, refusal)
	}
}

func TestARestoreOnlyStopsJobsOnOtherHostsAndQueuedContainers(t *testing.T) {
	l := newBackedUpClusterAt(t, 28)
	l.create("home", labelledDaily)
	home, stage := []string{"home"}, l.copy("home", "1", protocol.Consistent)
	for _, c := range []Reserve{
		{Name: "nb", Candidates: []string{"a"}},
		{Name: "done", Candidates: []string{"c"}, Job: &Job{Name: "done"}, Wait: true, Follow: home},
		{Name: "queued", Candidates: []string{"c"}, Wait: true, Follow: home},
		{Name: "next", Candidates: []string{"a"}, Job: &Job{Name: "next", After: []Dependency{{Job: "done"}}}, Wait: true},
		{Name: "unmade", Candidates: []string{"c"}, Wait: true, Follow: home},
	} {
		c.Placement, c.Owner, c.Volumes = c.Name, "kim", home
		l.do(Command{Reserve: &c})
	}
	for _, id := range []string{"nb", "done", "queued", "next"} { // until now, nb has kept the volume from following
		l.do(Command{Confirm: &Confirm{Placement: id, Container: "c-" + id}})
	}
	l.do(Command{Rest: &Rest{Placement: "done", Node: "c", Container: "c-done", Quit: true}})
	l.do(Command{RestoreVolume: &RestoreVolume{Stage: stage}})
	if l.Placement("nb") != nil || l.Placement("unmade") != nil || l.Placement("done") == nil {
		t.Errorf("the old volume has the users %+v", l.UsersOf(l.Object(Volume, "home")))
	}
	for _, id := range []string{"queued", "next"} {
		if p := l.Placement(id); p.State() != StateResting || !p.Stopped {
			t.Errorf("%s could run on the old volume unasked: %+v", id, p)
		}
	}
}

func TestARestoreGivesUpTheContainersOfANewerVolumeOfTheName(t *testing.T) {
	l := newBackedUpClusterAt(t, 28)
	l.create("home", labelledDaily)
	stage := l.copy("home", "1", protocol.Consistent)
	l.copy("home", "2", protocol.Consistent) // the engine has created the volume again
	l.do(Command{Reserve: &Reserve{Placement: "p", Name: "nb", Owner: "kim", Candidates: []string{"a"}, Volumes: []string{"home"}}})
	l.do(Command{Confirm: &Confirm{Placement: "p", Container: "c1"}})
	l.do(Command{RestoreVolume: &RestoreVolume{Stage: stage}})
	if l.NameHeld("nb") || l.DisplacedAs("c1") == nil || !l.Object(Volume, "home").IsLeft() {
		t.Errorf("nb goes on with the renamed volume: %+v", l.Placement("p"))
	}
}
