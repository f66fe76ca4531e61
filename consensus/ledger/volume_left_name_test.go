package ledger

import "testing"

func TestAReplacedVolumeAvoidsTheNameOfAKeptOneOnARemovedHost(t *testing.T) {
	l := newBackedUpCluster(t)
	l.create("home", labelledDaily)
	l.create("second", labelledDaily)
	choice := Choice{Owner: "kim", Name: "home", Volume: "second", Replaces: l.OwnVolume("kim", "home").Identity()}
	l.do(Command{ChooseVolumes: &ChooseVolumes{Choices: []Choice{choice}}})
	l.do(Command{Remove: &Remove{Node: "a"}})

	older, newer := l.LeftVolume("home").Alias, l.NameOnceLeft(l.OwnVolume("kim", "home"), "home")
	if older != "home-on-a" || newer != "home-on-a-2" {
		t.Errorf("the older volume is kept as %s, and the newer one as %s", older, newer)
	}
}
