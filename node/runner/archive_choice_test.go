package runner

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"ddocker/consensus/ledger"
)

func TestTheLastMembersAndLastUsersStayInTheEngine(t *testing.T) {
	const code = "code.ddocker/kim:0123456789abcdef"
	ended := []*ledger.Placement{
		{Container: "first with the image", Image: "torch", ImageID: "torch"},
		{Container: "last with the image", Image: "torch", ImageID: "torch"},
		{Container: "only one with its code", Image: code, ImageID: "other"},
		{Container: "half archived", Image: "torch", ImageID: "torch"},
	}
	for i := range KeptMembers {
		ended = append(ended, &ledger.Placement{Container: strconv.Itoa(i), Image: code})
	}
	for i, p := range ended {
		p.End = &ledger.End{At: time.Unix(int64(i), 0)}
	}

	var got []string
	isBegun := func(id string) bool { return id == "half archived" }
	isCodeDoubled := func(p *ledger.Placement) bool { return p.Container == "3" }
	for _, p := range ChooseForArchive(ended, isBegun, isCodeDoubled) {
		got = append(got, p.Container)
	}
	if want := []string{"first with the image", "only one with its code", "half archived", "3"}; !slices.Equal(got, want) {
		t.Errorf("archived are %q, want %q", got, want)
	}
}
