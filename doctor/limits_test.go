package doctor

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
	"ddocker/settings"
)

// agingCluster has one host, ten ports and eight subnets, of which a route takes three.
type agingCluster struct {
	*testing.T
	ledger *ledger.Ledger
}

func newAgingCluster(t *testing.T) agingCluster {
	c, set := agingCluster{t, ledger.New()}, settings.Default()
	set.Stopped, set.StartPort, set.NetworkPool = settings.StoppedRests, 32758, netip.MustParsePrefix("10.8.0.0/19")
	routes := []ledger.Taken{{Prefix: netip.MustParsePrefix("10.8.0.0/21")}, {Prefix: netip.MustParsePrefix("10.8.13.0/24")}}

	c.do(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	c.do(ledger.Command{Configure: &set})
	c.do(ledger.Command{Register: &ledger.Register{Node: "a", Name: "a", Speaks: ledger.Version, Capacity: ledger.Capacity{Cores: sched.CPUs(0), Memory: 8}}})
	c.do(ledger.Command{Observe: &ledger.Observe{Node: "a"}})
	c.do(ledger.Command{Survey: &ledger.Survey{Node: "a", Taken: routes}})
	return c
}

func (c agingCluster) do(command ledger.Command) {
	c.Helper()
	data, err := ledger.Encode(command)
	if err != nil {
		c.Fatal(err)
	}
	if r := c.ledger.Apply(c.ledger.Index()+1, time.Unix(1, 0), data); r.Refusal != nil {
		c.Fatalf("%s: %v", data, r.Refusal)
	}
}

func (c agingCluster) addStopped(name string, request sched.Request) {
	c.do(ledger.Command{Reserve: &ledger.Reserve{Placement: name, Name: name, Candidates: []string{"a"}, Request: request}})
	c.do(ledger.Command{Confirm: &ledger.Confirm{Node: "a", Placement: name, Container: name}})
	c.do(ledger.Command{Rest: &ledger.Rest{Node: "a", Placement: name, Container: name}})
}

func (c agingCluster) complaints() []complaint {
	return nearLimits(&Cluster{Limits: MeasureLimits(c.ledger, "a", time.Unix(1, 0)), Hosts: []*Host{{Ended: CountEnded(c.ledger, "a")}}})
}

func TestALimitIsAnnouncedAtFourFifths(t *testing.T) {
	for _, row := range []struct {
		count int
		want  string
		add   func(c agingCluster, name string)
	}{
		{4, "4 of at most 5 subnets", func(c agingCluster, name string) {
			c.do(ledger.Command{Define: &ledger.Define{Kind: ledger.Network, Name: name, Home: "a", Subnets: []ledger.Subnet{ledger.AnySubnet(ledger.SubnetBits)}}})
		}},
		{8, "8 of at most 10 host ports", func(c agingCluster, name string) {
			c.addStopped(name, sched.Request{Ports: []sched.PortRequest{{Proto: "tcp"}}})
		}},
		{1000, `1000 belong to no job: "ddocker container prune --all-users --dry-run"`, func(c agingCluster, name string) { c.addStopped(name, sched.Request{}) }},
	} {
		c := newAgingCluster(t)
		for i := range row.count - 1 {
			row.add(c, fmt.Sprint("thing", i))
		}
		if early := c.complaints(); len(early) > 0 {
			t.Errorf("too early: %v", early)
		}

		row.add(c, "last")
		if found := c.complaints(); len(found) != 1 || !strings.Contains(fmt.Sprint(found), row.want) {
			t.Errorf("got %v, want %s", found, row.want)
		}
	}
}

func TestTheManualListsEachLimit(t *testing.T) {
	page, err := os.ReadFile("../docs/admin/lab-settings.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range MeasureLimits(ledger.New(), "", time.Now()) {
		if row := fmt.Sprintf("| %s | %d", limit.things, limit.Max); !strings.Contains(strings.ReplaceAll(string(page), ",", ""), row) {
			t.Errorf("the manual lacks %q", row)
		}
	}
}

func TestTheCAAndLoginFilesAreAnnouncedBeforeTheyExpire(t *testing.T) {
	now := time.Now()
	c := &Cluster{Now: now, AuthorityEnd: now.AddDate(2, 0, 0), Users: []*ledger.User{{Name: `LAB\kim`, Keys: []ledger.UserKey{{Hash: "k", Expires: now.AddDate(1, 0, 0)}}}}}
	if early := expiringKeys(c); len(early) > 0 {
		t.Errorf("too early: %v", early)
	}

	c.Now = now.AddDate(1, 0, -10)
	complaints, notes := SplitNotes(expiringKeys(c))
	if !strings.Contains(fmt.Sprint(complaints), "ddocker ca rotate") || !strings.Contains(fmt.Sprint(notes), `ddocker user add 'LAB\kim'`) {
		t.Errorf("got %v and the notes %v", complaints, notes)
	}
}
