package ledger

import (
	"reflect"
	"testing"
	"time"

	"ddocker/sched"
	"ddocker/settings"
)

// rights lists every verb in its variants, and whether the leader accepts it from node "a", the
// holder, and from node "b".
var rights = []struct {
	name string
	c    Command
	a, b bool
}{
	{"a registers", Command{Register: &Register{Node: "a"}}, true, false},
	{"a confirms for b too", Command{Confirms: &Confirms{{Node: "a"}, {Node: "b"}}}, false, false},
	{"a confirms two", Command{Confirms: &Confirms{{Node: "a"}, {Node: "a"}}}, true, false},
	{"a amends", Command{Amend: &Amend{Node: "a"}}, true, false},
	{"a observes", Command{Observe: &Observe{Node: "a"}}, true, false},
	{"a reservation on a", Command{Reserve: &Reserve{Placement: "q", Candidates: []string{"a"}}}, true, true},
	{"a confirms", Command{Confirm: &Confirm{Placement: "p", Node: "a"}}, true, false},
	{"a confirms, unnamed", Command{Confirm: &Confirm{Placement: "p"}}, true, false},
	{"a confirms what is not known", Command{Confirm: &Confirm{Placement: "x"}}, true, true},
	{"a releases", Command{Release: &Release{Placement: "p", Node: "a"}}, true, false},
	{"a releases, unnamed", Command{Release: &Release{Placement: "p"}}, true, false},
	{"a finds it expired", Command{Release: &Release{Placement: "p", Node: "a", Expired: true}}, true, false},
	{"it is abandoned", Command{Release: &Release{Placement: "p", Expired: true}}, true, true},
	{"a rename", Command{Rename: &Rename{Placement: "p", Name: "n"}}, true, true},
	{"a has archived a member", Command{Archive: &Archive{Placement: "p", Node: "a"}}, true, false},
	{"a container of a rests", Command{Rest: &Rest{Placement: "p", Node: "a"}}, true, false},
	{"it is called", Command{Dispatch: &Dispatch{Placement: "p"}}, true, true},
	{"it runs", Command{Begin: &Begin{Placement: "p", Node: "a"}}, true, false},
	{"it is ready on a", Command{Ready: &Ready{Placement: "p", Node: "a"}}, true, false},
	{"its round ends", Command{Halt: &Halt{Placement: "p"}}, true, true},
	{"others make way for it", Command{Preempt: &Preempt{For: "p"}}, true, true},
	{"a has looked once more", Command{Yield: &Yield{For: "p", Node: "a"}}, true, false},
	{"its notice ends", Command{Reprieve: &Reprieve{Placement: "p"}}, true, true},
	{"a does not stop it", Command{Reprieve: &Reprieve{Placement: "p", Node: "a"}}, true, false},
	{"it is needed", Command{Keep: &Keep{Placement: "p"}}, true, true},
	{"it moves with its files", Command{Migrate: &Migrate{Placement: "p"}}, true, true},
	{"a has done its part of that", Command{Proceed: &Proceed{Placement: "p", Node: "a"}}, true, false},
	{"it does not move after all", Command{Abort: &Abort{Placement: "p"}}, true, true},
	{"a has made a dataset", Command{AddDataset: &AddDataset{Node: "a"}}, true, false},
	{"a has a copy of a dataset", Command{ReportCopy: &ReportCopy{Node: "a"}}, true, false},
	{"a has deleted restore points", Command{ConfirmDiscards: &ConfirmDiscards{Node: "a"}}, true, false},
	{"a has found restore points", Command{ReportPoints: &ReportPoints{Node: "a"}}, true, false},
	{"a has fetched a restore point", Command{MovePoint: &MovePoint{Node: "a"}}, true, false},
	{"backups expire", Command{ExpireBackups: &ExpireBackups{}}, true, true},
	{"a deletes old restore points", Command{Shorten: &Shorten{Node: "a"}}, true, false},
	{"a evicts a dataset", Command{EvictCopy: &EvictCopy{Node: "a"}}, true, false},
	{"share a dataset", Command{ShareDataset: &ShareDataset{}}, true, true},
	{"remove datasets", Command{RemoveDataset: &RemoveDataset{}}, true, true},
	{"inherit datasets", Command{InheritDatasets: &InheritDatasets{}}, true, true},
	{"a cannot collect an output", Command{FailOutput: &FailOutput{Node: "a"}}, true, false},
	{"a has remounted a container", Command{ReportRemount: &ReportRemount{Node: "a"}}, true, false},
	{"a has a full disk", Command{ReportDisk: &ReportDisk{Node: "a"}}, true, false},
	{"a has volumes", Command{ReportVolumes: &ReportVolumes{Node: "a"}}, true, false},
	{"a has a namesake", Command{ReportNamesake: &ReportNamesake{Node: "a"}}, true, false},
	{"a has removed what was left", Command{Sweep: &Sweep{Node: "a"}}, true, false},
	{"restore points are extracted", Command{ExtractPoints: &ExtractPoints{}}, true, true},
	{"volumes get names", Command{ChooseVolumes: &ChooseVolumes{}}, true, true},
	{"a volume is restored", Command{RestoreVolume: &RestoreVolume{Stage: "s"}}, true, true},
	{"a volume is to move", Command{StartTransfer: &StartTransfer{To: "a"}}, true, true},
	{"a has done its part of that move", Command{AdvanceTransfer: &AdvanceTransfer{Node: "a"}}, true, false},
	{"a cannot put its files in place", Command{AbortTransfer: &AbortTransfer{Node: "a"}}, true, false},
	{"the volume does not move after all", Command{AbortTransfer: &AbortTransfer{}}, true, true},
	{"volumes may follow a queued container", Command{AllowFollow: &AllowFollow{Placements: []string{"p"}}}, true, true},
	{"a job is updated", Command{UpdateJob: &UpdateJob{Placement: "p"}}, true, true},
	{"a member gets new code", Command{Recode: &Recode{Placement: "p"}}, true, true},
	{"a queued job may leave its host", Command{AllowRelocation: &AllowRelocation{Placement: "p"}}, true, true},
	{"it is to have a backup", Command{SetBackup: &SetBackup{Placement: "p"}}, true, true},
	{"a has chosen its keeper", Command{Entrust: &Entrust{Placement: "p", Node: "a"}}, true, false},
	{"a has a copy", Command{Deposit: &Deposit{Placement: "p", BackupHost: BackupHost{Node: "a"}}}, true, false},
	{"a has lost a copy", Command{Verify: &Verify{Placement: "p", BackupHost: BackupHost{Node: "a"}}}, true, false},
	{"a has seen its container run", Command{ReportState: &ReportState{Placement: "p", Node: "a"}}, true, false},
	{"a user fails a container over", Command{FailOver: &FailOver{Placement: "p"}}, true, true},
	{"a knows that a container runs on", Command{CountLag: &CountLag{Placement: "p", Node: "a"}}, true, false},
	{"a takes a container over", Command{RestoreContainer: &RestoreContainer{Placement: "p", Standby: "a"}}, true, false},
	{"its copy is to start", Command{RestoreContainer: &RestoreContainer{Placement: "p"}}, true, true},
	{"a has stopped the old one", Command{Retire: &Retire{Node: "a"}}, true, false},
	{"a user stops a container", Command{Stop: &Stop{Placement: "p"}}, true, true},
	{"a removal is announced", Command{Announce: &Announce{}}, true, true},
	{"a container of a is above its share", Command{Outgrow: &Outgrow{Node: "a"}}, true, false},
	{"a has a member with an unused GPU", Command{ReportUnused: &ReportUnused{Node: "a"}}, true, false},
	{"an owner is notified", Command{Notify: &Notify{}}, true, true},
	{"a has killed a container", Command{ReportKill: &ReportKill{Node: "a"}}, true, false},
	{"a has given a restart policy back", Command{Policy: &Policy{Node: "a"}}, true, false},
	{"a has a stray", Command{Enlist: &Enlist{Node: "a"}}, true, false},
	{"it cannot be called", Command{Arrange: &Arrange{Placement: "p"}}, true, true},
	{"it ends soon", Command{Terms: &Terms{Placement: "p", Time: 1}}, true, true},
	{"its job is shared", Command{ShareJob: &ShareJob{Placement: "p"}}, true, true},
	{"its job is renamed", Command{RenameJob: &RenameJob{Placement: "p"}}, true, true},
	{"a has renamed it", Command{ConfirmName: &ConfirmName{Node: "a", Placement: "p"}}, true, false},
	{"it is unblocked", Command{Unblock: &Unblock{Placement: "p"}}, true, true},
	{"its output is retried", Command{RetryOutput: &RetryOutput{Placement: "p"}}, true, true},
	{"it is about to restart", Command{ExpectStart: &ExpectStart{Placement: "p"}}, true, true},
	{"it is first", Command{First: &First{Placement: "p"}}, true, true},
	{"a client waits for it", Command{CountClient: &CountClient{Placement: "p"}}, true, true},
	{"its start has arrived", Command{TakeStart: &TakeStart{Placement: "p"}}, true, true},
	{"it waits no more", Command{Rest: &Rest{Placement: "p", Quit: true}}, true, true},
	{"it is to wait", Command{Wake: &Wake{Placement: "p", Node: "a", Wait: true}}, true, true},
	{"it starts again", Command{Wake: &Wake{Placement: "p", Node: "a"}}, true, false},
	{"a limits", Command{Limit: &Limit{Placement: "p"}}, true, false},
	{"settings", Command{Configure: &settings.Settings{}}, true, true},
	{"a token", Command{AddToken: &Token{}}, true, true},
	{"a joiner's token", Command{UseToken: &UseToken{}}, true, true},
	{"a token's end", Command{Revoke: &Revoke{}}, true, true},
	{"a container of a cannot go", Command{Detain: &Detain{Node: "a"}}, true, false},
	{"a is drained", Command{Drain: &Drain{Node: "a"}}, true, true},
	{"a GPU of a is drained", Command{DrainGPUs: &DrainGPUs{Node: "a"}}, true, true},
	{"a is labelled", Command{LabelNode: &LabelNode{Node: "a"}}, true, true},
	{"a claim of an image that a makes", Command{Claim: &Claim{Node: "a"}}, true, true},
	{"a claim given up", Command{Unclaim: &Unclaim{}}, true, true},
	{"a names what it has", Command{NameImage: &NameImage{Image: Image{Node: "a"}}}, true, false},
	{"a name for what was seen", Command{NameImage: &NameImage{}}, true, true},
	{"a merges", Command{Merge: &Merge{Node: "a"}}, true, false},
	{"an image shared", Command{ShareImage: &ShareImage{}}, true, true},
	{"an image recorded", Command{RecordImage: &RecordImage{}}, true, true},
	{"a name taken", Command{Unname: &Unname{}}, true, true},
	{"a evicts", Command{Evict: &Evict{Node: "a"}}, true, false},
	{"an object on a", Command{Define: &Define{Home: "a"}}, true, true},
	{"a made what is new", Command{Made: &Made{Kind: Network, Name: "new", Node: "a", ID: "1"}}, true, true},
	{"a made it, told again", Command{Made: &Made{Kind: Network, Name: "old", Node: "a", ID: "1"}}, true, true},
	{"a made another", Command{Made: &Made{Kind: Network, Name: "old", Node: "a", ID: "2"}}, true, false},
	{"a found it", Command{Made: &Made{Kind: Network, Name: "new", Node: "a", ID: "1", Found: true}}, true, false},
	{"a has it no more", Command{Unmade: &Unmade{Kind: Network, Name: "old", Node: "a", ID: "1"}}, true, false},
	{"an object ends", Command{Undefine: &Undefine{Done: []string{"a"}}}, true, true},
	{"a connection", Command{Attach: &Attach{Placement: "p"}}, true, true},
	{"a move to a", Command{Move: &Move{Candidates: []string{"a"}}}, true, true},
	{"the level that there is", Command{Raise: &Raise{To: Version}}, true, true},
	{"a level that none reads", Command{Raise: &Raise{To: Version + 1}}, false, false},
	{"a user", Command{AddUser: &AddUser{}}, true, true},
	{"a restore", Command{Inherit: &Inherit{}}, true, true},
	{"a role", Command{ChangeUser: &ChangeUser{}}, true, true},
	{"a user's end", Command{RemoveUser: &RemoveUser{}}, true, true},
	{"a user's return", Command{ReadmitUser: &ReadmitUser{}}, true, true},
	{"approved paths", Command{Approve: &Approve{}}, true, true},
	{"another owner", Command{Chown: &Chown{}}, true, true},
	{"a key", Command{AddKey: &AddKey{}}, true, true},
	{"a login", Command{AddLogin: &AddLogin{}}, true, true},
	{"a login's change", Command{ChangeLogin: &ChangeLogin{}}, true, true},
	{"a key's end", Command{RevokeKey: &RevokeKey{}}, true, true},
	{"a's vote", Command{Vote: &Vote{Node: "a"}}, true, true},
	{"a leaves", Command{Remove: &Remove{Node: "a", Left: true}}, true, false},
	{"a is removed", Command{Remove: &Remove{Node: "a"}}, true, true},
	{"what was lost", Command{Forget: &Forget{}}, true, true},
	{"a surveys its networks", Command{Survey: &Survey{Node: "a"}}, true, false},
	{"a mutes containers", Command{Mute: &Mute{Node: "a"}}, true, false},
	{"a misses things", Command{Miss: &Miss{Node: "a"}}, true, false},
	{"a adopts things", Command{Adopt: &Adopt{Node: "a"}}, true, false},
	{"a says why images left", Command{SettleLostImages: &SettleLostImages{Node: "a"}}, true, false},
	{"a volume is given up", Command{ForgetVolume: &ForgetVolume{}}, true, true},
	{"a container is given up", Command{Displace: &Displace{}}, true, true},
	{"a new key", Command{Rotate: &Rotate{}}, true, true},
	{"its next stage", Command{Advance: &Advance{}}, true, true},
	{"a newer entry", Command{Version: Version + 1, Revoke: &Revoke{}}, false, false},
	{"nothing", Command{ID: "r"}, false, false},
	{"two verbs", Command{Revoke: &Revoke{}, Observe: &Observe{Node: "a"}}, true, false},
	{"two nodes' words", Command{Observe: &Observe{Node: "b"}, Evict: &Evict{Node: "a"}}, false, false},
}

// told returns a ledger with a placement p on node a, a network "old" that a has, and a network
// "new" that is only defined.
func told(t *testing.T) *Ledger {
	t.Helper()
	l := New()
	at := uint64(0)
	for _, c := range []Command{
		{Raise: &Raise{To: Version}},
		{Register: &Register{Node: "a", Name: "a", Capacity: Capacity{Cores: sched.CPUs(0), Memory: 1 << 30}}},
		{Register: &Register{Node: "b", Name: "b"}},
		{Reserve: &Reserve{Placement: "p", Name: "p", Candidates: []string{"a"}}},
		{Define: &Define{Kind: Network, Name: "new", Home: "a"}},
		{Define: &Define{Kind: Network, Name: "old", Home: "a"}},
		{Made: &Made{Kind: Network, Name: "old", Node: "a", ID: "1"}},
	} {
		at++
		data, err := Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		if r := l.Apply(at, time.Unix(1, 0), data); r.Refusal != nil {
			t.Fatalf("%s: %v", data, r.Refusal)
		}
	}
	return l
}

func TestANodeProposesOnlyWhatIsForItToSay(t *testing.T) {
	l := told(t)
	for _, r := range rights {
		for from, want := range map[string]bool{"a": r.a, "b": r.b} {
			if no := l.MayPropose(from, &r.c); (no == nil) != want {
				t.Errorf("%s, proposed by %s: %v", r.name, from, no)
			}
		}
	}
}

func TestEveryVerbHasARuleForWhoProposesIt(t *testing.T) {
	shape := reflect.TypeFor[Command]()
	for i := range shape.NumField() {
		f := shape.Field(i)
		if f.Type.Kind() != reflect.Pointer {
			continue
		}
		said := 0
		for _, r := range rights {
			if c := (Command{Version: r.c.Version}); !reflect.ValueOf(r.c).Field(i).IsNil() && r.a {
				reflect.ValueOf(&c).Elem().Field(i).Set(reflect.ValueOf(r.c).Field(i))
				if reflect.DeepEqual(c, r.c) {
					said++
				}
			}
		}
		if said == 0 {
			t.Errorf("%s is in no row of rights", f.Name)
		}
	}
}
