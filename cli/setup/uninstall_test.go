package setup

import "testing"

func (s *site) wantUninstalled(hosts ...string) {
	s.t.Helper()
	for _, name := range hosts {
		if h := s.host(name); h.installed != "" || h.running != "" || h.enabled {
			s.t.Errorf("%s still has ddocker: %+v", name, h)
		}
	}
}

func TestAnUninstallWarnsFirstAndSetupUndoesIt(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("b").warnings = []string{"container nb cannot start"}
		s.succeeds(Options{Uninstall: true, DryRun: true}, "b: WARNING: container nb cannot start")
		s.succeeds(Options{Remove: "b", Force: true, DryRun: true}, "b: WARNING: container nb cannot start")
		s.host("b").moving = 1
		s.refuses(Options{Uninstall: true}, "volumes are moving")
		s.host("b").moving = 0
		s.wantMembers("a=v1 b=v1 c=v1")
		s.succeeds(Options{Uninstall: true}, "c uninstalled ddocker")
		s.wantUninstalled("a", "b", "c")
		s.succeeds(Options{Uninstall: true}, "nothing is installed")
		s.wantNoSteps()
		s.succeeds(Options{Version: "v2"})
		s.wantMembers("a=v2 b=v2 c=v2")
	})
}

func TestAnUninstallLeavesNoHostBehindUnasked(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		c := s.host("c")
		c.more = []string{"hands-back="}
		s.refuses(Options{Uninstall: true}, "First run setup with --upgrade", "nothing was changed")
		c.off = true
		s.refuses(Options{Uninstall: true}, "because of c")
		s.hosts = s.hosts[:2]
		s.refuses(Options{Uninstall: true}, "lacks the cluster's host c")
		s.wantMembers("a=v1 b=v1 c=v1")

		s.hosts = append(s.hosts, c)
		s.refuses(Options{Uninstall: true, Force: true}, "not done on c")
		s.wantUninstalled("a", "b")
		c.off, c.more = false, nil
		s.succeeds(Options{Uninstall: true})
		s.wantUninstalled("c")
	})
}

func TestAnInterruptedUninstallGoesOn(t *testing.T) {
	for _, step := range []string{"stop", "dismantle", "uninstall"} {
		for _, happens := range []mishap{interrupted, cutOff, fails} {
			inCluster(t, func(t *testing.T, s *site) {
				s.mishap, s.mishapAt = happens, "a "+step
				s.refuses(Options{Uninstall: true}, "run the same command again")
				s.succeeds(Options{Uninstall: true})
				s.wantUninstalled("a", "b", "c")
			})
		}
	}
}

func TestThePlanSaysWhatBecomesOfExistingThings(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.host("b").more = []string{"inventory=3 2 8"}
		s.succeeds(Options{Version: "v1", DryRun: true}, "b: its Docker is in use (containers: 3, volumes: 2, images: 8)", "ddocker chown", "second host's disk")
	})
}
