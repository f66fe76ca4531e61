package ledger

import (
	"testing"
	"time"
)

func TestAnUpgradeKeepsWhoSeesAnImage(t *testing.T) {
	l := twoHosts(t)
	l.level = 31
	must(t, l, Command{AddUser: &AddUser{Name: "bob", Role: Member}})
	images := map[string]Image{
		"root": {Name: "roots:1", ID: "sha256:aa"},
		"bob":  {Name: "bobs:1", ID: "sha256:bb"},
	}
	for owner, image := range images {
		image.Node, image.Owner = "n1", owner
		must(t, l, Command{NameImage: &NameImage{Image: image}})
	}

	l.RaiseInMemory(time.Time{})
	for owner, image := range images {
		if got := l.Image(image.Name); got.Shared != (owner == "root") {
			t.Errorf("the image of %s is %+v", owner, got)
		}
	}
}
