package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// wantClients wants the hosts to have these clients, as "clients=v1 deb=v1 =".
func (s *site) wantClients(want string) {
	s.t.Helper()
	var got []string
	for _, h := range s.hosts {
		got = append(got, h.clientKind+"="+h.clients)
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("the hosts have the clients %v, want %s", got, want)
	}
}

func TestClientsComeWithTheProgramOrLater(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.succeeds(Options{Version: "v1"}, "No clients for laptops of version v1 are available for a, b, c", "make clients")
		s.clients = []string{clientFiles}
		s.succeeds(Options{Version: "v1", DryRun: true}, "stay a member, and get the clients for laptops")
		s.wantClients("= = =")
		s.succeeds(Options{Version: "v1"}, "c got the clients for laptops")
		s.wantSteps("b", "receive install")
		s.succeeds(Options{Version: "v1"}, "Nothing to do")
		s.succeeds(Options{Version: "v2"}, "Nothing to do") // members keep the clients of their own version
		s.wantClients("clients=v1 clients=v1 clients=v1")
		s.succeeds(Options{Version: "v2", Upgrade: true}, "upgraded to v2, got the clients for laptops")
		s.wantClients("clients=v2 clients=v2 clients=v2")
	})
}

func TestFilesNeverReplaceAPackageOfClients(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.clients, s.host("b").more = []string{clientFiles, "deb"}, []string{"format=deb"}
		s.succeeds(Options{Version: "v1"}, "joined, got the clients for laptops")
		s.wantClients("clients=v1 deb=v1 clients=v1")
		s.clients = []string{clientFiles}
		s.succeeds(Options{Version: "v2", Upgrade: true}, "available for b.", "--packages")
		s.wantClients("clients=v2 deb=v1 clients=v2")
	})
}

func TestClientsThatDidNotArriveComeWithTheNextRun(t *testing.T) {
	inCluster(t, func(t *testing.T, s *site) {
		s.clients, s.mishap, s.mishapAt = []string{clientFiles}, fails, "b install"
		s.refuses(Options{Version: "v1"}, "failed to get the clients for laptops: No space left", "not done on b")
		s.wantClients("clients=v1 = clients=v1")
		s.succeeds(Options{Version: "v1"})
		s.wantSteps("a", "")
		s.wantClients("clients=v1 clients=v1 clients=v1")
	})
}

func TestOnlyClientsOfThisVersionAreAtHand(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	for file, text := range map[string]string{
		one + "/VERSION": "v1\n", one + "/SHA256SUMS": "1", one + "/ddocker-clients_v1_all.deb": "", two + "/VERSION": "v2\n", two + "/SHA256SUMS": "2",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	find := func(version string) clientSet {
		return findClients(Options{Version: version, Packages: one}, filepath.Join(one, "missing"), one, two)
	}
	v1, v2, v3 := find("v1"), find("v2"), find("v3")
	if len(v1.archives) != 2 || v1.archives["deb"] == nil || len(v2.archives) != 1 || v1.sum == v2.sum || len(v3.archives) != 0 {
		t.Errorf("found %v, %v and %v", v1, v2, v3)
	}
	rebuilt := &release{version: "v2", clients: v2}
	if kind, _ := rebuilt.clientsFor(facts{clients: clientFacts{version: "v2", sum: v1.sum}}); kind != clientFiles {
		t.Errorf("a host with another build of this version gets %q", kind)
	}
}
