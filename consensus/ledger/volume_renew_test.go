package ledger

import "testing"

func TestAContainerThatIsBeingCreatedWithARemovedVolumeGetsANewOne(t *testing.T) {
	reserve := Command{Reserve: &Reserve{Placement: "p", Name: "fit", Owner: "kim", Candidates: []string{"a"}, Volumes: []string{"home"}}}
	remove := Command{Undefine: &Undefine{Kind: Volume, Name: "home", ID: "home", Done: []string{"a"}}}

	l := newBackedUpCluster(t)
	l.create("home", labelledDaily)
	l.do(reserve)
	l.do(remove)
	o := l.Object(Volume, "home")
	if o == nil || o.Owner != "kim" || o.Home != "a" {
		t.Fatalf("the volume is %+v, want one of kim on a", o)
	}
	if len(o.On)+len(o.Spec) > 0 || o.Backup != nil {
		t.Errorf("the new volume has something of the old one: %+v", o)
	}
	if l.do(Command{Release: &Release{Placement: "p"}}); l.Object(Volume, "home") != nil {
		t.Error("the volume stays although the create has failed")
	}

	// The engine has removed the volume, so a container that was made with it has gone, too.
	l.create("home", `{}`)
	l.do(reserve)
	l.do(Command{Confirm: &Confirm{Placement: "p", Container: "c"}})
	if l.do(remove); l.Object(Volume, "home") != nil {
		t.Error("the volume stays for a container that is gone")
	}
}
