package ledger

import (
	"testing"
	"time"
)

func TestSharingOfImagesOutlivesTheCluster(t *testing.T) {
	for _, c := range []struct {
		saved, heir  int
		unshare      bool
		wantedStored bool
	}{{31, 32, false, true}, {32, 32, false, true}, {32, 32, true, false}, {32, 31, false, false}} {
		image := Image{Name: "env:1", ID: "sha256:aa"}
		old, heir := twoHosts(t), twoHosts(t)
		old.level, heir.level = c.saved, c.heir
		must(t, old, Command{NameImage: &NameImage{Image: Image{Name: image.Name, ID: image.ID, Node: "n1", Owner: "root"}}})
		if c.unshare {
			must(t, old, Command{ShareImage: &ShareImage{Names: []string{image.Name}, ID: image.ID}})
		}

		old.RaiseInMemory(time.Time{})
		heir.inheritImages(old.AllAsLost().Images)
		must(t, heir, Command{Observe: &Observe{Node: "n1", Images: []Holding{{ID: image.ID, Names: []string{image.Name}}}}})
		must(t, heir, Command{Merge: &Merge{Node: "n1", Images: []Image{image}}})
		if got := heir.Image(image.Name); got.Owner != "root" || got.Shared != c.wantedStored {
			t.Errorf("%+v: the heir has %+v", c, got)
		}
	}
}
