package cluster

import (
	"testing"

	"ddocker/consensus/ledger"
)

func TestFilesThatRestorePointsShareCountOnce(t *testing.T) {
	point := func(node string, bytes, written int64) *ledger.Copy {
		return &ledger.Copy{BackupHost: ledger.BackupHost{Node: node}, Bytes: bytes, Written: written}
	}
	for want, points := range map[int64][]*ledger.Copy{
		102: {point("a", 100, 502), point("b", 100, 100), point("a", 100, 501), point("a", 100, 500)},
		200: {point("a", 100, 400), point("a", 100, 100)}, // all was rewritten, also in points that have gone
		100: {point("a", 0, 100), point("a", 100, 100)},   // all was deleted
		120: {point("a", 120, 0), point("a", 100, 0)},     // of an older release
	} {
		if got := sumPoints(points, "a"); got != want {
			t.Errorf("the sum is %d, want %d", got, want)
		}
	}
}
