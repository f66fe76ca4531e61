package ledger

import (
	"slices"
	"strings"
	"testing"
)

func TestSharingLastsAsLongAsItsJobAndItsOwner(t *testing.T) {
	const third = `reserve c a-3 on=n1 job=a/index=3 wait;`
	for steps, want := range map[string]string{
		``:                             "",
		`sharejob a a`:                 "a b",
		`sharejob a a; unsharejob a b`: "",
		`sharejob a a;` + third:        "a b c",
		`sharejob a a; wake b on=n1; rest b cb on=n1 exit=0`:     "a b",
		`sharejob a a; miss n1 root=b a b;` + third:              "a b c",
		`miss n1 root=b b; sharejob a b`:                         "a b",
		`sharejob a a; miss n1 root=b b; unsharejob a a`:         "",
		`sharejob a a; release a; release b;` + third:            "",
		`sharejob a a; chown eve kind=container key=b`:           "a",
		`sharejob a a; rerun a a`:                                "a b",
		`sharejob a a; rerun a a;` + third + `unsharejob a c`:    "",
		`rerun a a;` + third + `sharejob a c`:                    "c",
		`rerun a a;` + third + `sharejob a a ! submitted again`:  "",
		`sharejob a a owner=eve ! given away by another command`: "",
	} {
		l := playJobs(t, strings.TrimSuffix(sweepRuns+sweepEnds+steps, ";"))
		var shared []string
		for _, id := range []string{"a", "b", "c"} {
			if l.ContentsOf(l.FindPlacement(id).Target).IsReadBy("bob", "") {
				shared = append(shared, id)
			}
		}
		if !slices.Equal(shared, strings.Fields(want)) {
			t.Errorf("after %q, a colleague reads %v, want %q", steps, shared, want)
		}
	}
}

func TestAPackedJobIsSharedAndFound(t *testing.T) {
	l := manyHosts(1)
	node := l.NodeIDs()[0]
	apply := func(c Command) { // the checks of must take a packed member for one that is gone
		data, _ := Encode(c) // a failure becomes a refusal
		if r := l.Apply(l.Index()+1, start(), data).Refusal; r != nil {
			t.Fatalf("%s: %v", data, r)
		}
	}
	reserve := pipelineMember(l, hexID("train", 1)[:32], "train", 1, node)
	reserve.Job.Output = nil
	p := must(t, l, Command{Reserve: reserve})
	p = must(t, l, Command{Confirm: &Confirm{Placement: p.ID, Container: hexID(p.ID)}})
	apply(Command{Begin: &Begin{Placement: p.ID, Node: node}})
	apply(Command{Rest: &Rest{Placement: p.ID, Node: node, Container: p.Container, Run: p.Run, End: &End{At: l.at}}})
	apply(Command{Archive: &Archive{Node: node, Placement: p.ID, Container: p.Container}})

	for _, isPrivate := range []bool{false, true} {
		apply(Command{ShareJob: &ShareJob{Job: "train", Owner: "ann", Placement: p.ID, Private: isPrivate}})
		if l.placements[p.ID] != nil {
			t.Fatal("the member is not packed")
		}
		if l.SharedJobs()[JobKey{"train", "ann"}] == isPrivate || l.Placement(p.ID).IsShared() == isPrivate {
			t.Errorf("with Private %v, the shared jobs are %v", isPrivate, l.SharedJobs())
		}
	}
}
