package setup

import (
	"slices"
	"testing"
)

func (s *site) wantAdmins(want ...string) {
	s.t.Helper()
	if slices.Sort(s.admins); !slices.Equal(s.admins, want) {
		s.t.Errorf("the admins are %q, want %q", s.admins, want)
	}
}

func TestWhoeverFoundsAClusterAdministersIt(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.host("a").more, s.host("b").more = []string{"account=admin"}, []string{"account=ubuntu"} // c is entered as root
		s.caller = caller{account: "ann", mark: "b"}
		s.succeeds(Options{Version: "v1", DryRun: true}, "will administer the cluster: admin, ann, ubuntu")
		s.wantAdmins()

		s.succeeds(Options{Version: "v1"})
		s.wantAdmins("admin on a", "ann on b", "ubuntu on b")
	})
}

func TestTheAccountOfALaptopGetsNoRole(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.caller = caller{account: "ann"}
		s.succeeds(Options{Version: "v1"})
		s.wantAdmins()
	})
}

func TestSetupChangesNoRoleInAnExistingCluster(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.host("a").more = []string{"account=demoted"}
		s.hosts = append(s.hosts, &fakeHost{name: "d", more: []string{"account=student"}})
		s.caller = caller{account: "ann", mark: "d"}
		s.succeeds(Options{Version: "v1"}, "d joined")
		s.wantAdmins()
	})
}

func TestARoleThatWasNotGivenGetsItsCommand(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.host("a").more = []string{"account=admin"}
		s.mishap, s.mishapAt = fails, "a admin"
		s.succeeds(Options{Version: "v1"}, "Run there: sudo ddocker user role admin admin")
		s.wantMembers("a=v1 b=v1 c=v1")
	})
}
