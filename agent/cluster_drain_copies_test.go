package agent

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

// drainFully orders hosts to be emptied, and returns their states as soon as `node drain --move` would end.
func (s *saved) drainFully(names ...string) []protocol.Evacuation {
	s.t.Helper()
	by := s.up()[0]
	for _, name := range names {
		by.evacuate(s.named(name), time.Second)
	}

	all := make([]protocol.Evacuation, len(names))
	s.eventually("the drains have ended", func() bool {
		for i, name := range names {
			var e protocol.Evacuation
			s.must(by.ask(http.MethodGet, protocol.FillPath(protocol.PathEvacuation, name), &e))
			awaitsVote := e.Vote != nil && e.Vote.MayPass
			if e.IsUnderWay() || awaitsVote {
				return false
			}
			all[i] = e
		}
		return true
	})
	return all
}

func (s *saved) voterNames() (names []string) {
	voters := s.leader().inside().Log.Status().Voters
	for _, h := range s.up() {
		if slices.Contains(voters, h.inside().ID.NodeID()) {
			names = append(names, h.name)
		}
	}
	return names
}

// buildOnFar makes the image mine:1 as plain docker would, while the other hosts have so many units free.
func (s *saved) buildOnFar(free int64) {
	leaveUnitsFree(s.hosts[0], free)
	leaveUnitsFree(s.hosts[1], free)
	s.far.twin.AddLayered("mine:1", randomUnits(5))
	time.Sleep(20 * time.Second)
}

func TestDrainedHostsCanBeSwitchedOff(t *testing.T) {
	for name, choose := range map[string]func(*saved) []string{
		"one holder":            func(s *saved) []string { return []string{s.hosts[4].name} },
		"the image's holders":   func(s *saved) []string { return s.imageHosts("mine:1") },
		"the dataset's holders": func(s *saved) []string { return s.datasetHosts("set") },
		"two voters":            func(s *saved) []string { return s.voterNames()[:2] },
	} {
		t.Run(name, func(t *testing.T) {
			withCountedDisks(t, 5, func(s *saved) {
				s.commitOn(s.hosts[4])
				s.uploadUnits(s.hosts[4], "set", 1)

				drained := choose(s)
				s.drainFully(drained...)
				for _, name := range drained {
					s.named(name).kill()
				}
				time.Sleep(15 * time.Second)

				running := slices.DeleteFunc(s.imageHosts("mine:1"), func(name string) bool { return slices.Contains(drained, name) })
				if len(running) != 2 {
					s.t.Errorf("without %v, the image is on %v", drained, running)
				}
				s.up()[0].mustRun(wanted{name: "fit", image: "mine:1", labels: protocol.LabelData + "=kim/set:/data"})
			})
		})
	}
}

func TestTheKeyOfTheCAOutlastsTheDrainOfAllVoters(t *testing.T) {
	withCountedDisks(t, 6, func(s *saved) {
		drained := s.voterNames()
		s.drainFully(drained...)
		for _, name := range drained {
			s.named(name).kill()
		}

		for _, h := range s.up() {
			if h.inside().members.CA() == nil {
				s.t.Errorf("%s lacks the CA's key", h.name)
			}
		}
		s.up()[0].mustRun(wanted{name: "web"})
	})
}

func TestADrainedLeaderOfThreeHandsOverAndKeepsItsVote(t *testing.T) {
	withCountedDisks(t, 3, func(s *saved) {
		first := s.leader()
		if vote := s.drainFully(first.name)[0].Vote; vote == nil || vote.IsNeeded {
			s.t.Errorf("the vote of one drained host: %+v", vote)
		}
		time.Sleep(5 * time.Second)
		if s.leader() == first || len(s.voterNames()) != 3 {
			s.t.Fatalf("%s leads, and %v vote", s.leader().name, s.voterNames())
		}

		if vote := s.drainFully(s.leader().name)[0].Vote; vote == nil || !vote.IsNeeded {
			s.t.Errorf("the vote of a second drained host: %+v", vote)
		}
	})
}

func TestARebootCopiesNothing(t *testing.T) {
	withCountedDisks(t, 3, func(s *saved) {
		s.commitOn(s.far)
		s.uploadUnits(s.far, "set", 1)
		holders := func() string { return fmt.Sprint(s.imageHosts("mine:1"), s.datasetHosts("set")) }
		before := holders()

		s.far.stop()
		time.Sleep(2 * time.Minute)
		s.far.start()
		time.Sleep(30 * time.Second)
		s.want("the hosts of the image and the dataset", holders(), before)
	})
}

func TestADrainedHostHandsOutItsImage(t *testing.T) {
	for name, use := range map[string]wanted{
		"container": {name: "fit", image: "mine:1"},
		"job":       {name: "fit", image: "mine:1", gpus: 1, wait: true, labels: protocol.LabelJob + "=fit"},
	} {
		t.Run(name, func(t *testing.T) {
			withCountedDisks(t, 3, func(s *saved) {
				s.buildOnFar(350)
				e := s.drainFully(s.far.name)[0]
				if !slices.Equal(e.OtherImages, []protocol.Belonging{{Name: "mine:1"}}) {
					s.t.Errorf("the drain names %v", e.OtherImages)
				}
				time.Sleep(10 * time.Second)
				s.want("the hosts of the unused image", strings.Join(s.imageHosts("mine:1"), " "), s.far.name)

				_, err := s.entry.create(s.soon(), use)
				s.must(err)
				s.eventually("another host has the image", func() bool { return len(s.imageHosts("mine:1")) > 1 })
			})
		})
	}
}

func TestAHostLeavesOnlyWhenItsUsedImageIsElsewhere(t *testing.T) {
	withCountedDisks(t, 3, func(s *saved) {
		s.buildOnFar(80)
		s.must(s.useOnce(wanted{on: s.far.name, image: "mine:1"}))
		s.far.stop() // the use must outlast the agent
		s.far.start()
		s.whole()

		images := s.drainFully(s.far.name)[0].Images
		if len(images) != 1 || images[0].State != protocol.EvacueeStays || !strings.Contains(images[0].Why, "copying the image needs") {
			s.t.Errorf("the drain without space: %+v", images)
		}
		if err := s.far.post(protocol.PathLeave, new(protocol.Departure)); err == nil || !strings.Contains(err.Error(), "mine:1") {
			s.t.Fatalf("the leave with the last copy: %v", err)
		}

		// This is too little for an ordinary second copy.
		leaveUnitsFree(s.entry, 140)
		time.Sleep(2*time.Minute + 10*time.Second)
		s.must(s.far.post(protocol.PathLeave, new(protocol.Departure)))
		<-s.far.ended
		s.far.forget()
		s.must(s.useOnce(wanted{image: "mine:1"}))
	})
}

func TestAnImageThatPlainDockerHasJustMadeRunsOnAnotherHost(t *testing.T) {
	withCountedDisks(t, 3, func(s *saved) {
		s.far.twin.AddLayered("mine:1", randomUnits(1))
		s.must(s.useOnce(wanted{on: s.entry.name, image: "mine:1"}))
	})
}
