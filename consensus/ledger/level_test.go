package ledger

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ddocker/sched"
	"ddocker/settings"
)

// verbs4 are the verbs of version 4. Never add any.
var verbs4 = []string{
	"Register", "Observe", "Reserve", "Confirm", "Release", "Rename", "Limit", "Configure", "AddToken", "UseToken", "Revoke", "Drain", "LabelNode",
	"Claim", "Unclaim", "NameImage", "Merge", "Unname", "Evict", "Define", "Made", "Unmade", "Undefine", "Attach", "Move",
}

func TestEveryVerbSaysWhichVersionKnowsIt(t *testing.T) {
	shape := reflect.TypeFor[Command]()
	for i := range shape.NumField() {
		f := shape.Field(i)
		if f.Type.Kind() != reflect.Pointer {
			continue
		}
		var c Command
		reflect.ValueOf(&c).Elem().Field(i).Set(reflect.New(f.Type.Elem()))
		if old := slices.Contains(verbs4, f.Name); old != (c.Since() == 4) || c.Since() > Version {
			t.Errorf("%s is of version %d", f.Name, c.Since())
		}
		var entry struct{ V int }
		if data, err := Encode(c); err != nil || json.Unmarshal(data, &entry) != nil || entry.V != c.Since() {
			t.Errorf("%s is written as %s, %v", f.Name, data, err)
		}
	}
}

// A replica that reads only version 4 drops fields that it does not know. Another replica would
// keep them, and the two would differ. So a new field in an old verb needs a new version, unless
// replicas need not agree on it.
func TestEntriesOfVersion4HaveNoNewFields(t *testing.T) {
	var got []string
	for _, name := range verbs4 {
		f, _ := reflect.TypeFor[Command]().FieldByName(name)
		got = append(got, fields(name, f.Type)...)
	}
	slices.Sort(got)
	later := []string{
		"Merge.Images.Registry",    // never set there
		"NameImage.Image.Registry", // see Command.At

		"Claim.Private", "NameImage.Private", // without effect below level 32
		"Merge.Images.Shared", "NameImage.Image.Shared", // only the ledger sets it

		"Confirm.Written",      // of version 7
		"Configure.Allow",      // see Settings.NeedsLevel5
		"Configure.BindRoots",  // likewise
		"Configure.Caches",     // see sinceOfFields
		"Configure.Visibility", // likewise
		"Configure.Relays",     // see sinceOfFields
		"Configure.Stopped",    // see sinceOfFields
		"Move.Beside.Mounted",  // not stored
		"Move.Beside.Asked",    // not stored
		"Move.Beside.Caches",   // not stored
		"Move.Beside.Labels",   // not stored
		"Move.Beside.Request.Ports.End",
		"Observe.Mounts.Path",                     // see Observe.At
		"Observe.Mounts.Source",                   // likewise
		"Observe.Mounts.Address",                  // likewise
		"Observe.Addresses",                       // see Observe.At
		"Observe.Ports.IP",                        // likewise
		"Move.Beside.Request.Requires.Terms",      // see sinceOfFields
		"Move.Beside.Request.Requires.Variable",   // see sinceOfFields
		"Reserve.Request.Requires.Terms",          // see sinceOfFields
		"Reserve.Request.Requires.Variable",       // see sinceOfFields
		"Register.Capacity.GPUs.Traits.Arch",      // see sinceOfFields
		"Register.Capacity.GPUs.Traits.Brand",     // see sinceOfFields
		"Register.Capacity.GPUs.Traits.CUDA",      // see sinceOfFields
		"Register.Capacity.GPUs.Traits.Driver",    // see sinceOfFields
		"Register.Capacity.GPUs.Traits.Unchecked", // see sinceOfFields

		"Register.About",         // see sinceOfFields
		"Register.Key",           // see Command.At
		"Register.Speaks",        // see Behind
		"Release.Unseen",         // see since and Command.At
		"Release.Unasked",        // see sinceOfFields
		"Reserve.Asked",          // see Command.At
		"Reserve.LabVolumes",     // likewise
		"Undefine.Index",         // likewise
		"Move.Beside.LabVolumes", // not stored
		"Reserve.Caches",         // likewise
		"Reserve.Labels",         // likewise
		"Reserve.Mounted",        // see since and Command.At
		"Reserve.Request.Ports.End",
		"Reserve.Wait",      // see sinceOfFields
		"Reserve.Time",      // see Command.At
		"Reserve.Spare",     // likewise
		"Move.Beside.Wait",  // not stored
		"Move.Beside.Time",  // not stored
		"Move.Beside.Spare", // not stored
		"Move.Beside.Start", // not stored
		"Reserve.Start",     // see since and Command.At
	}
	later = append(later, "Configure.NetworkPort", "Configure.NetworkPlain", "Configure.OptionsForRun", "Made.Block", "Reserve.Spread", "Move.Beside.Spread") // see sinceOfFields
	later = append(later, "Reserve.Backup", "Move.Beside.Backup", "Reserve.Failover", "Move.Beside.Failover")                                                 // see since; not stored
	later = append(later, "Reserve.UsualDelay", "Move.Beside.UsualDelay")                                                                                     // likewise
	later = append(later, "Define.Subnets.Chosen", "Define.Confined")                                                                                         // see Command.At
	later = append(later, "Reserve.Request.Only.Weak", "Reserve.Request.Prefer.Weak", "Move.Beside.Request.Only.Weak", "Move.Beside.Request.Prefer.Weak")     // not in the JSON
	later = append(append(later, "Configure.Notify"), fields("Configure.Limits", reflect.TypeFor[settings.Limits]())...)                                      // see sinceOfFields
	later = append(later, "Drain.Move.Due", "Drain.Move.Typed", "Drain.Stay", "Drain.Archived")                                                               // see sinceOfFields
	later = append(later, "Reserve.AutoRemove", "Move.Beside.AutoRemove")                                                                                     // see Command.At; not stored
	later = append(later, "Reserve.Follow", "Move.Beside.Follow", "Configure.VolumeFollow", "Configure.VolumeBackup")                                         // see sinceOfFields
	later = append(later, "Reserve.VolumeBackups", "Move.Beside.VolumeBackups", "Undefine.Missing", "Define.BackedUp")                                        // see sinceOfFields
	later = append(later, "Reserve.Filled", "Move.Beside.Filled", "Reserve.InUse", "Move.Beside.InUse", "Move.Follow")                                        // see sinceOfFields
	later = append(later, "Reserve.Excluded", "Move.Beside.Excluded")                                                                                         // not in the JSON
	later = append(later, "Reserve.Keep", "Move.Beside.Keep", "Reserve.VolumeKeeps", "Move.Beside.VolumeKeeps", "Configure.BackupKeep")                       // see sinceOfFields
	later = append(later, "Reserve.Resolved", "Move.Beside.Resolved")                                                                                         // see sinceOfFields
	later = append(later, "Reserve.Pause", "Move.Beside.Pause", "Reserve.VolumePauses", "Move.Beside.VolumePauses")                                           // see sinceOfFields
	later = append(later, "Reserve.Account", "Reserve.Request.GPUs.Share", "Register.Capacity.GPUs.Sharing", "Configure.Types.Share")                         // see sinceOfFields
	later = append(later, "Register.Capacity.GPUs.Nominal", "Register.Capacity.GPUs.Overhead")                                                                // see sinceOfFields
	later = append(later, "Configure.AdminPrune", "Observe.GPUs.OverusedSince")                                                                               // see sinceOfFields
	later = append(later, "Configure.Buffer.Disk", "NameImage.Renew", "Unname.Created")                                                                       // see sinceOfFields
	later = append(later, "Reserve.Maintenance", "Move.Beside.Maintenance")                                                                                   // see Command.At; not stored
	for _, field := range []string{"Words", "Paths", "User", "Approved"} {                                                                                    // see sinceOfFields
		later = append(later, "Reserve.Privileges."+field, "Move.Beside.Privileges."+field)
	}
	later = append(later, "Move.Beside.Account", "Move.Beside.Request.GPUs.Share")                        // see sinceOfFields
	later = append(later, "Observe.Containers.Grant.Share.Bytes", "Observe.Containers.Grant.Share.Total") // see sinceOfFields
	later = append(later, "Register.Capacity.GPUs.Reserved")                                              // not in the JSON
	for _, at := range []string{"Reserve.Endpoints", "Move.Beside.Endpoints", "Attach.Endpoint"} {
		later = append(later, fields(at, reflect.TypeFor[Endpoint]())...) // see sinceOfFields
	}
	for _, at := range []string{"Reserve.Avoids", "Move.Beside.Avoids"} {
		later = append(later, fields(at, reflect.TypeFor[Avoid]())...) // see since; not stored
	}
	for _, at := range []string{"Reserve.ImageMounts", "Move.Beside.ImageMounts"} {
		later = append(later, fields(at, reflect.TypeFor[ImageMount]())...) // see sinceOfFields
	}
	for _, at := range []string{"Reserve.Data", "Move.Beside.Data"} {
		later = append(later, fields(at, reflect.TypeFor[DataMount]())...) // see sinceOfFields
	}
	for _, name := range fields("Job", reflect.TypeFor[Job]()) {
		later = append(later, "Reserve."+name, "Move.Beside."+name) // see since; not stored
	}
	later = append(later, "Merge.Images.Used", "NameImage.Image.Used") // only the ledger sets it: see setImage
	got = slices.DeleteFunc(got, func(name string) bool { return slices.Contains(later, name) })
	want, err := os.ReadFile("testdata/version4.fields")
	if err != nil {
		t.Fatal(err)
	}
	if d := difference(string(want), strings.Join(got, "\n")+"\n"); d != "" {
		t.Errorf("the fields differ from those of version 4:\n%s", d)
	}
}

// fields lists the exported fields of a struct, and of those in it, by their path.
func fields(at string, of reflect.Type) (list []string) {
	switch of.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Array:
		return fields(at, of.Elem())
	case reflect.Struct:
	default:
		return []string{at}
	}
	if of == reflect.TypeFor[sched.CPUSet]() || of == reflect.TypeFor[sched.Unavailability]() || of.PkgPath() == "time" { // one value each, or not in the JSON
		return []string{at}
	}
	for i := range of.NumField() {
		if f := of.Field(i); f.IsExported() {
			list = append(list, fields(at+"."+f.Name, f.Type)...)
		}
	}
	return list
}

func TestSettingsThatVersion4DidNotKnowNeedVersion5(t *testing.T) {
	for _, c := range []struct {
		s    settings.Settings
		want int
	}{
		{settings.Default(), 4},
		{settings.Settings{Visibility: "own"}, 5},
		{settings.Settings{BindRoots: []string{"/home/{user}"}}, 5},
		{settings.Settings{Allow: []string{"build"}}, 5},
		{settings.Settings{Caches: []string{"ollama"}}, 7},
		{settings.Settings{Stopped: settings.StoppedRests}, 8},
		{settings.Settings{Relays: []string{}}, 12},
		{settings.Settings{NetworkPlain: true}, 13},
		{settings.Settings{OptionsForRun: new(false)}, 19},
		{settings.Settings{Relays: []string{"10.0.0.0/8"}, Stopped: settings.StoppedRests}, 12},
	} {
		if got := (&Command{Configure: &c.s}).Since(); got != c.want {
			t.Errorf("%+v: version %d, want %d", c.s, got, c.want)
		}
	}
}

func TestAddressesAndRangesOfPortsNeedVersion7(t *testing.T) {
	at := func(w ...sched.PortRequest) *Reserve { return &Reserve{Request: sched.Request{Ports: w}} }
	one, of := sched.PortRequest{IP: "127.0.0.1", Host: 80, Proto: "tcp"}, sched.PortRequest{Host: 80, End: 90, Proto: "tcp"}
	all, some := sched.Socket{Number: 53, Proto: "udp"}, sched.Socket{Number: 53, Proto: "udp", IP: "127.0.0.53"}
	for _, c := range []struct {
		c    Command
		want int
	}{
		{Command{Reserve: at(one)}, 4},
		{Command{Reserve: at(one, of)}, 7},
		{Command{Move: &Move{Beside: at(one)}}, 4},
		{Command{Move: &Move{Beside: at(of)}}, 7},
		{Command{Observe: &Observe{Ports: []sched.Socket{all}}}, 4},
		{Command{Observe: &Observe{Ports: []sched.Socket{all, some}}}, 7},
		{Command{Observe: &Observe{Addresses: []string{"10.0.0.1"}}}, 7},
	} {
		if got := c.c.Since(); got != c.want {
			t.Errorf("%+v: version %d, want %d", c.c, got, c.want)
		}
	}
	told := Observe{Node: "n1", Ports: []sched.Socket{all, some}, Addresses: []string{"10.0.0.1"}}
	if got, want := told.At(6), (Observe{Node: "n1", Ports: []sched.Socket{all}}); !reflect.DeepEqual(got, want) {
		t.Errorf("reported to older ddockers: %+v", got)
	}
	if got := told.At(7); !reflect.DeepEqual(got, told) || told.Ports[1].IP == "" {
		t.Errorf("reported to new ddockers: %+v of %+v", got, told)
	}
}

func TestTheLevelRisesOnlyAndIsKeptInSnapshots(t *testing.T) {
	l := New()
	for i, c := range []struct{ to, want int }{{4, 4}, {5, 5}, {4, 5}, {Version + 1, 5}} {
		data, err := json.Marshal(Command{Version: 4, Raise: &Raise{To: c.to}})
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Apply(uint64(i+1), start(), data); l.Level() != c.want || (r.Refusal != nil) != (c.to > Version) {
			t.Errorf("raised to %d: level %d, %v", c.to, l.Level(), r.Refusal)
		}
		if again := restored(t, l); again.Level() != c.want {
			t.Errorf("restored at level %d, want %d", again.Level(), c.want)
		}
	}
}

// The snapshots of an older ddocker, and those of a cluster that still has one, have version 4.
func TestSnapshotsAreOfTheLevel(t *testing.T) {
	l := New()
	if text := string(saved(t, l)); !strings.HasPrefix(text, `{"v":4,`) {
		t.Errorf("written as %s", text)
	}
	l.raise(&Raise{To: 5})
	if text := string(saved(t, l)); !strings.HasPrefix(text, `{"v":5,`) {
		t.Errorf("written as %s", text)
	}
}

func TestARegistrationTellsOfItsKeyWhenAllWouldKeepIt(t *testing.T) {
	c := Command{Register: &Register{Node: "n1", Key: "k"}}
	if c.At(4).Register.Key != "" || c.At(5).Register.Key != "k" || c.Register.Key != "k" {
		t.Errorf("%+v %+v %+v", c.At(4).Register, c.At(5).Register, c.Register)
	}
}

// If some nodes cannot store the mounted images, containers are created without recording them.
func TestAReservationDoesWithoutMountsThatNotAllWouldKeep(t *testing.T) {
	c := Command{Reserve: &Reserve{Name: "web", Mounted: []string{"sha256:a"}}}
	if less := c.At(6); c.Since() != 7 || less.Since() != 4 || less.Reserve.Mounted != nil || len(c.Reserve.Mounted) != 1 || len(c.At(7).Reserve.Mounted) != 1 {
		t.Errorf("%+v", c.Reserve)
	}
}

// An older replica would take the volume along.
func TestAVolumeThatStaysBehindNeedsVersion21(t *testing.T) {
	for _, stays := range []bool{false, true} {
		volumes := []MountedVolume{{Name: "data", Stays: stays}}
		for _, c := range []Command{{Migrate: &Migrate{Volumes: volumes}}, {Wake: &Wake{Relocation: &Relocation{Volumes: volumes}}}} {
			if (c.Since() == level21) != stays {
				t.Errorf("%+v needs version %d", volumes, c.Since())
			}
		}
	}
}

func TestTraitsAndRequirementsNeedVersion12(t *testing.T) {
	r := &Reserve{Request: sched.Request{Requires: []sched.Requirement{{Variable: "NVIDIA_REQUIRE_CUDA", Terms: "cuda>=12"}}}}
	gpus := Capacity{GPUs: []sched.GPU{{}, {Traits: sched.Traits{CUDA: "12.4"}}}}
	for i, c := range []Command{{Reserve: r}, {Move: &Move{Beside: r}}, {Register: &Register{Capacity: gpus, About: "x"}}} {
		if got := c.Since(); got != 12 {
			t.Errorf("command %d has version %d", i, got)
		}
	}
}

func TestInheritedApprovalsNeedLevel32(t *testing.T) {
	for _, things := range []Things{
		{Containers: []LostEntry{{Placement: Placement{Privileges: Privileges{Approved: Approval{}}}}}},
		{Objects: []LostObject{{Object: Object{Approved: Approval{}}}}},
	} {
		if got := sinceOfFields(&Command{Inherit: &Inherit{Things: things}}); got != level32 {
			t.Errorf("level %d takes %+v", got, things)
		}
	}
}
