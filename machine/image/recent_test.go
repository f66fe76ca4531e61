package image

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRecentLayersAreLimitedInSizeAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recentLayers
		for _, chain := range []string{"a", "b", "c"} {
			r.add(part{chain: chain}, make([]byte, maxRecent/2))
			time.Sleep(time.Second)
		}
		for _, want := range []string{"bc", "c", ""} {
			kept := ""
			for _, chain := range []string{"a", "b", "c"} {
				if r.find(part{chain: chain}) != nil {
					kept += chain
				}
			}
			if kept != want {
				t.Errorf("%q are kept, not %q", kept, want)
			}
			time.Sleep(linger - 2*time.Second)
			synctest.Wait()
		}
	})
}
