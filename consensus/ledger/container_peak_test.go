package ledger

import "testing"

func TestThePeaksOfARunAreLeftOutWhileANodeWouldDropThem(t *testing.T) {
	end := &End{Code: 3, Starved: true, Peak: Peak{Memory: 5}}
	rest, inherit := Command{Rest: &Rest{End: end}}, Command{Inherit: &Inherit{Things: Things{Containers: []LostEntry{{Placement: Placement{End: end}}}}}}
	older := rest.At(level21)
	if *older.Rest.End != (End{Code: 3}) || older.Since() > level21 {
		t.Errorf("at level 21 the end is %+v", older.Rest.End)
	}
	if rest = rest.At(level22); rest.Since() != level22 || inherit.Since() != level22 || rest.Rest.End.Peak.Memory != 5 {
		t.Errorf("a rest needs version %d, and a restore %d", rest.Since(), inherit.Since())
	}
}
