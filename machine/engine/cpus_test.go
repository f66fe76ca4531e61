package engine

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestCPUsSurviveFormatting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := rapid.SliceOfDistinct(rapid.IntRange(0, 8191), rapid.ID[int]).Draw(t, "ids")
		slices.Sort(ids)
		if got, err := parseCPUs(formatCPUs(ids)); err != nil || !slices.Equal(got, ids) {
			t.Fatalf("%v became %v, %v", ids, got, err)
		}
	})
}
