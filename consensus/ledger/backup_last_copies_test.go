package ledger

import (
	"strconv"
	"strings"
	"testing"
)

func TestTheLimitOnLostContainersForgetsNoCopy(t *testing.T) {
	l := New()
	l.level = 16
	l.addLost(LostEntry{Placement: Placement{ID: "copied", Backup: &Backup{Copy: &Copy{}}}, Quiet: true})
	others := make([]LostEntry, maxLost+1)
	for i := range others {
		others[i].Placement.ID = strconv.Itoa(i)
	}
	l.addLost(others...)
	if len(l.lost) != maxLost+1 || l.lost[0].Placement.ID != "copied" || l.lost[1].Placement.ID != "1" {
		t.Errorf("%d are remembered, first %s and %s", len(l.lost), l.lost[0].Placement.ID, l.lost[1].Placement.ID)
	}
}

func TestACopyOutlivesOnlyARemovalThatNobodyHasAskedFor(t *testing.T) {
	unasked, asked, unseen := Release{Unasked: true}, Release{}, Release{Unseen: true}
	for name, c := range map[string]struct {
		moving   bool
		releases []Release
		stays    bool
	}{
		"the engine reports it":        {releases: []Release{unasked}, stays: true},
		"during a move":                {releases: []Release{unasked}, stays: true, moving: true},
		"after a look has missed it":   {releases: []Release{unseen, unasked}, stays: true},
		"the engine's report is first": {releases: []Release{unasked, asked}},
		"the request is first":         {releases: []Release{asked, unasked}},
	} {
		s := &script{t: t, ledger: New(), at: start()}
		apply := func(c Command) {
			data, _ := Encode(c)
			s.apply(data)
		}
		for _, line := range []string{"raise 16", "register n1 gpu1 cores=0-3 memory=64", "register n2 gpu2 cores=0-3 memory=64"} {
			s.run(strings.Fields(line))
		}
		apply(Command{Reserve: &Reserve{Placement: "p1", Name: "db", Candidates: []string{"n1"}}})
		for _, line := range []string{"confirm p1 c1", "backup p1 60", "entrust p1 to=n2", "deposit p1"} {
			s.run(strings.Fields(line))
		}
		if c.moving {
			apply(Command{Migrate: &Migrate{Placement: "p1", Container: "c1", Candidates: []string{"n2"}}})
		}
		if p := s.ledger.Placement("p1"); s.ledger.CopyOf(p) == nil || p.IsMigrating() != c.moving {
			t.Fatalf("%s: the container is %+v", name, p)
		}
		for _, release := range c.releases {
			release.Placement, release.Node = "p1", "n1"
			apply(Command{Release: &release})
		}
		if copies, listed := s.ledger.LastCopies(), s.ledger.Records(Lost); (len(copies) == 1) != c.stays || len(listed) > 0 {
			t.Errorf("%s: %d copies stay, and %d containers are listed as lost", name, len(copies), len(listed))
		}
	}
}

func TestARestoreDisplacesTheContainerThatComposeHasCreatedMeanwhile(t *testing.T) {
	s := &script{t: t, ledger: New(), at: start()}
	run := func(lines ...string) {
		for _, line := range lines {
			if said := s.run(strings.Fields(line)); !strings.HasPrefix(said, "ok") {
				t.Fatalf("%s: %s", line, said)
			}
		}
	}
	create := func(id, name, node, number string) {
		labels := map[string]string{labelProject: "wiki", labelService: "db", "com.docker.compose.container-number": number, "com.docker.compose.oneoff": "False"}
		if strings.Contains(name, "-run-") {
			labels["com.docker.compose.oneoff"] = "True"
		}
		data, _ := Encode(Command{Reserve: &Reserve{Placement: id, Name: name, Owner: "kim", Candidates: []string{node}, Labels: labels}})
		s.apply(data)
		run("confirm " + id + " c" + id)
	}
	run("raise 16", "register n1 gpu1 cores=0-3 memory=64", "register n2 gpu2 cores=0-3 memory=64")
	create("p0", "db-run-7", "n2", "1")
	create("p1", "db-1", "n1", "1")
	create("p2", "db-2", "n2", "2")
	run("backup p1 60", "entrust p1 to=n2", "deposit p1", "miss n1 p1", "forget p1")
	create("p3", "db-1", "n2", "1")
	run("rename p3 aside", "revive p1", "advanceto p1 done new=c4")
	for id, want := range map[string]bool{"p0": false, "p1": false, "p2": false, "p3": true} {
		if got := s.ledger.Placement(id).Displaced; got != want {
			t.Errorf("%s is displaced: %t", id, got)
		}
	}
}
