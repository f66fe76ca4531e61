package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/protocol"
)

// onSite runs a test in virtual time, with the bare hosts a, b and c.
func onSite(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) { test(t, newSite(t, "a", "b", "c")) })
}

// inCluster is like onSite, with hosts that are a cluster of version v1.
func inCluster(t *testing.T, test func(*testing.T, *site)) {
	onSite(t, func(t *testing.T, s *site) {
		s.succeeds(Options{Version: "v1"})
		test(t, s)
	})
}

// succeeds runs setup, and wants these words in its output.
func (s *site) succeeds(o Options, words ...string) {
	s.t.Helper()
	said, err := s.setup(o)
	if err != nil {
		s.t.Fatalf("%v\n%s", err, said)
	}
	s.wantWords(said, words)
}

// refuses runs setup, and wants an error, and these words in it or in the output.
func (s *site) refuses(o Options, words ...string) {
	s.t.Helper()
	said, err := s.setup(o)
	if err == nil {
		s.t.Fatalf("no error:\n%s", said)
	}
	s.wantWords(said+err.Error(), words)
}

func (s *site) wantWords(said string, words []string) {
	s.t.Helper()
	for _, w := range words {
		if !strings.Contains(strings.Join(strings.Fields(said), " "), w) {
			s.t.Errorf("%q is missing in:\n%s", w, said)
		}
	}
}

// wantMembers wants one cluster whose members run these versions, as "a=v1 b=v1", and are not paused.
func (s *site) wantMembers(want string) {
	s.t.Helper()
	var got []string
	for _, m := range s.members {
		got = append(got, m.name+"="+m.running)
		if m.paused || !m.enabled {
			s.t.Errorf("%s is paused: %t; starts at boot: %t", m.name, m.paused, m.enabled)
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want || s.founded != min(len(got), 1) {
		s.t.Errorf("%d clusters were founded, with the members %v; want %s", s.founded, got, want)
	}
}

// wantSteps wants that the last run has done only these steps on a host, besides reading and knocking.
func (s *site) wantSteps(host, want string) {
	s.t.Helper()
	var got []string
	for _, entry := range s.log {
		if step, ok := strings.CutPrefix(entry, host+" "); ok && !slices.Contains([]string{"look", "nodes", "knock", "doctor"}, step) {
			got = append(got, step)
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("%s did %v, want %s", host, got, want)
	}
}

func (s *site) wantNoSteps() {
	s.t.Helper()
	for _, h := range s.hosts {
		s.wantSteps(h.name, "")
	}
}

func TestTheFirstHostFoundsAndTheOthersJoin(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.succeeds(Options{Version: "v1"}, "a founded the cluster b joined c joined", "Try: ssh a ddocker nodes")
		s.wantMembers("a=v1 b=v1 c=v1")
		s.wantSteps("a", "receive install listen enter token token")
		s.wantSteps("b", "dial receive install source listen enter")
		for name, want := range map[string]string{"a": "DDOCKER_ADVERTISE=", "b": "DDOCKER_JOIN=a:7722"} {
			if h := s.host(name); h.config != infoJSON || !slices.Equal(h.variables, []string{want}) {
				t.Errorf("%s has %s and %v", name, h.config, h.variables)
			}
		}
		s.succeeds(Options{Version: "v1"}, "Nothing to do")
		s.wantNoSteps()
	})
}

func TestANewHostJoinsAndAStoppedAgentStarts(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.hosts = append(s.hosts, &fakeHost{name: "d"})
		s.host("a").running = ""
		s.succeeds(Options{Version: "v1"}, "a started its agent b nothing c nothing d joined")
		s.wantMembers("a=v1 b=v1 c=v1 d=v1")
		s.wantSteps("c", "")
	})
}

func TestNothingChangesWithoutConsent(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.succeeds(Options{Version: "v1", DryRun: true}, "found the cluster")
		var plan []PlanRow
		s.succeeds(Options{Version: "v1", DryRun: true, PrintPlan: func(row PlanRow) error { plan = append(plan, row); return nil }})
		if len(plan) != 3 || plan[0].Will != "found the cluster" || !plan[0].WillChange || plan[0].IsRefused {
			t.Errorf("the plan as data: %+v", plan)
		}
		s.wantNoSteps()
		s.refuses(Options{Version: "v1", Confirm: func(context.Context, bool) (bool, error) { return false, nil }}, "nothing was changed")
		s.wantNoSteps()
	})
}

func TestNoClusterIsFoundedWhileAHostIsOff(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.host("c").off = true
		s.refuses(Options{Version: "v1"}, "no login (No route to host)", "c may already be in one")
		s.wantNoSteps()
	})
}

func TestAHostBehindAClosedPortStaysOut(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.host("a").firewalled = true
		s.refuses(Options{Version: "v1"}, "a:7722 is not reached from b, c over TCP and UDP; open the port on a: sudo ufw allow 7722")
		s.wantMembers("")
		s.host("a").firewalled, s.host("b").firewalled = false, true
		s.refuses(Options{Version: "v1"}, "b:7722 is not reached from a", "not done on b:")
		s.wantMembers("a=v1 c=v1")
		s.host("a").firewalled, s.host("b").firewalled = true, false
		s.refuses(Options{Version: "v1"}, "b failed: it does not reach a at a:7722")
		s.wantSteps("b", "dial")
	})
}

func TestAFailingStepIsShownAndStopsOnlyItsHost(t *testing.T) {
	for happens, words := range map[mishap]string{
		fails:  "b failed: No space left on device",
		cutOff: `b failed: the connection of ssh has ended in the step "install"`,
		hangs:  `the step "install" took more than 3m0s`,
	} {
		onSite(t, func(t *testing.T, s *site) {
			s.mishap, s.mishapAt = happens, "b install"
			s.refuses(Options{Version: "v1"}, words, "c joined", "not done on b:")
			s.wantMembers("a=v1 c=v1")
			s.wantSteps("b", "dial receive install")
		})
	}
}

func TestSudoIsAnsweredOnceForAllHosts(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		for _, h := range s.hosts {
			h.password = "right"
		}
		asked := 0
		s.succeeds(Options{Version: "v1", Password: func(_ context.Context, _ string, again bool) (string, error) {
			asked++
			return map[bool]string{false: "wrong", true: "right"}[again], nil
		}})
		if s.wantMembers("a=v1 b=v1 c=v1"); asked != 2 {
			t.Errorf("asked %d times, want once, and again after the wrong password", asked)
		}
		s.refuses(Options{Version: "v1", Password: func(context.Context, string, bool) (string, error) { return "wrong", nil }}, "sudo does not accept the password")
	})
}

func TestAnUpgradeRestartsAllAgentsTogetherWhileAllPause(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.succeeds(Options{Version: "v2"}, "--upgrade installs v2")
		s.wantNoSteps()
		s.succeeds(Options{Version: "v2", Upgrade: true}, "a upgraded to v2 b upgraded to v2 c upgraded to v2")
		s.wantMembers("a=v2 b=v2 c=v2")
		s.wantPhases("receive", "streams", "install", "pause", "restart", "resume")
	})
}

func TestTheNewClientWaitsFromItsInstallationIfTheLevelRises(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.installEarlierLevel()
		s.succeeds(Options{Version: "v2", Upgrade: true}, "a upgraded to v2 b upgraded to v2 c upgraded to v2")
		s.wantMembers("a=v2 b=v2 c=v2")
		s.wantPhases("receive", "streams", "pause_level", "install", "pause", "restart", "resume")
	})
}

func TestCommandsWaitOnlyForThePauseOfTheirOwnLevel(t *testing.T) {
	for level, waits := range map[int]bool{protocol.Level: true, protocol.Level + 1: false} {
		path := filepath.Join(t.TempDir(), "paused")
		if err := os.WriteFile(fmt.Sprint(path, "-", level), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		if Paused(path) != waits {
			t.Errorf("during a pause for level %d, commands wait: %t", level, !waits)
		}
	}
}

// wantPhases wants all hosts to finish each of these steps before one begins the next.
func (s *site) wantPhases(steps ...string) {
	s.t.Helper()
	var got, want []string
	for _, entry := range s.log {
		if _, step, _ := strings.Cut(entry, " "); !slices.Contains([]string{"look", "nodes", "doctor"}, step) {
			got = append(got, step)
		}
	}
	for _, step := range steps {
		want = append(want, slices.Repeat([]string{step}, len(s.hosts))...)
	}

	if !slices.Equal(got, want) {
		s.t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAnUpgradeNamesAnAgentThatDoesNotComeBack(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("b").broken = true
		s.refuses(Options{Version: "v2", Upgrade: true}, "a upgraded to v2 b failed", "c upgraded to v2")
		s.wantMembers("a=v2 b= c=v2")
	})
}

func (s *site) installEarlierLevel() {
	for _, h := range s.hosts {
		h.installed, h.running = "v0", "v0"
	}
}

func TestADeadHostIsUpgradedLater(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.installEarlierLevel()
		s.host("c").off = true
		s.refuses(Options{Version: "v2", Upgrade: true}, "a upgraded to v2 b upgraded to v2", "c still has v0", "not done on c")

		s.host("c").off = false
		s.succeeds(Options{Version: "v2", Upgrade: true}, "c upgraded to v2")
		s.wantMembers("a=v2 b=v2 c=v2")
	})
}

func TestNoUpgradeBeginsThatCannotFinish(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.installEarlierLevel()
		all := s.hosts
		s.hosts = all[:2]
		s.refuses(Options{Version: "v2", Upgrade: true}, "all other hosts would wait for c")
		s.wantNoSteps()

		s.hosts = all
		s.host("b").off, s.host("c").off = true, true
		s.refuses(Options{Version: "v2", Upgrade: true}, "the cluster has no quorum")
		s.wantNoSteps()
	})
}

func TestNoHostJoinsAClusterOfAnEarlierLevel(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.installEarlierLevel()
		s.hosts = append(s.hosts, &fakeHost{name: "d"})
		s.refuses(Options{Version: "v2"}, "Run setup with --upgrade first")
		s.wantNoSteps()
	})
}

func TestAnUpgradeWaitsForAnAgentThatHasJustStarted(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("c").unseenUntil = time.Now().Add(5 * time.Second)
		if _, err := s.setup(Options{Version: "v2", Upgrade: true}); err != nil {
			t.Fatal(err)
		}
		s.wantMembers("a=v2 b=v2 c=v2")
	})
}

func TestAHostLeavesAndJoinsAgain(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("b").containers = true
		s.refuses(Options{Version: "v1", Remove: "b"}, "remove b: it still has containers")
		s.refuses(Options{Version: "v1", Remove: "x"}, `neither info.json nor the cluster has a host "x"`)
		s.wantMembers("a=v1 b=v1 c=v1")
		s.succeeds(Options{Version: "v1", Remove: "b", Force: true}, "b is out of the cluster", "Take b out of info.json")
		s.wantMembers("a=v1 c=v1")
		s.succeeds(Options{Version: "v1"}, "join again")
		s.wantMembers("a=v1 b=v1 c=v1")
	})
}

func TestAHostThatIsOffIsRemovedByAnother(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("a").off = true
		s.succeeds(Options{Version: "v1", Remove: "a"}, "be removed while it is down")
		s.wantMembers("b=v1 c=v1")
		s.wantSteps("b", "forget")
	})
}

// Each kind of run is played once for every step that it has on every host, and every mishap.
func TestTheSameCommandFinishesAfterAMishapAtAnyStep(t *testing.T) {
	for name, c := range map[string]struct {
		begin func(*testing.T, func(*testing.T, *site))
		Options
		want string
	}{
		"found":         {onSite, Options{Version: "v1"}, "a=v1 b=v1 c=v1"},
		"upgrade":       {inCluster, Options{Version: "v2", Upgrade: true}, "a=v2 b=v2 c=v2"},
		"remove":        {inCluster, Options{Version: "v1", Remove: "b"}, "a=v1 c=v1"},
		"remove master": {inCluster, Options{Version: "v1", Remove: "a"}, "b=v1 c=v1"},
	} {
		var steps []string
		c.begin(t, func(t *testing.T, s *site) {
			s.succeeds(c.Options)
			steps = slices.Compact(slices.Sorted(slices.Values(s.log)))
		})
		for _, step := range steps {
			for _, happens := range []mishap{interrupted, cutOff, fails} {
				t.Run(fmt.Sprint(name, "/", step, "/", happens), func(t *testing.T) {
					c.begin(t, func(t *testing.T, s *site) {
						s.mishap, s.mishapAt = happens, step
						said, err := s.setup(c.Options)
						switch {
						case s.mishapAt != "":
							t.Fatalf("the run did not come to the step:\n%s", said)
						case err == nil: // setup has got over it
							s.wantMembers(c.want)
						case happens == interrupted && c.Remove == "" && !errors.Is(err, context.Canceled):
							t.Errorf("%v\n%s", err, said)
						}
						s.succeeds(c.Options)
						s.wantMembers(c.want)
					})
				})
			}
		}
	}
}

func TestSetupNamesTheRuleThatRelaysLack(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.doctorSays = "\n" + `finding={"Check":"relay-ports","Host":"b","Problem":"it blocks","Command":"ufw allow 1/tcp && ufw allow 1/udp","Advice":"ufw does not protect"}`
		s.succeeds(Options{Version: "v1"}, "b: it blocks; open them there: sudo ufw allow 1/tcp && sudo ufw allow 1/udp", "Note: ufw does not protect.")
	})
}

func TestSetupSaysWhatKeepsNetworksFromSpreading(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.doctorSays = `finding={"Check":"network-port","Host":"b","Problem":"it blocks","Command":"ufw allow 7723/udp","Advice":"keys only","Note":true}
finding={"Check":"network-host","Host":"c","Problem":"it takes no part","Advice":"mend it"}`
		s.succeeds(Options{Version: "v1"}, "b: it blocks; run there: sudo ufw allow 7723/udp c: it takes no part Note: keys only. Note: mend it.")
	})
}

func TestAHostWhoseAgentIsStoppedLosesItsDevicesWhenItIsRemoved(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("c").running = ""
		s.succeeds(Options{Version: "v1", Remove: "c"}, "be removed while it is down")
		s.wantSteps("c", "dismantle")
	})
}
