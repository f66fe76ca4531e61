package consensus

import (
	"errors"
	"slices"
	"testing"
	"time"

	"ddocker/consensus/ledger"
)

// upgrade restarts the node with the log version of this ddocker.
func (nd *node) upgrade() {
	nd.halt()
	nd.reads = 0
	nd.start()
	nd.of.eventually("the upgraded node follows", nd.of.complete)
}

// takeLead may need several tries, because the leader's connection to a node that has restarted is broken.
func (nd *node) takeLead() {
	nd.of.eventually("the node leads", func() bool { return nd.TransferLeadership(nd.of.t.Context(), nd.id) == nil && nd.IsLeader() })
}

func (c *cluster) lifted() bool {
	for _, nd := range c.nodes {
		if nd.host != nil && nd.level() != ledger.Version {
			return false
		}
	}
	return true
}

var addAlice = ledger.Command{AddUser: &ledger.AddUser{Name: "alice", Role: ledger.Member}}

// refused proposes a command on the node and returns the refusal, or "".
func (nd *node) refused(cmd ledger.Command) string {
	nd.of.t.Helper()
	_, _, err := nd.Propose(nd.of.t.Context(), cmd)
	if refusal := ledger.RefusalIn(err); refusal != nil {
		return refusal.Message
	}
	if err != nil {
		nd.of.t.Fatal(err)
	}
	return ""
}

func namesOf(members []Member) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}

// Until the last node is upgraded, the others keep the log for it and propose nothing.
func TestTheLevelRisesWithTheLastNode(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}} {
		inMixedCluster(t, 3, []int{0, 1, 2}, func(t *testing.T, c *cluster) {
			last := c.nodes[order[2]]
			for _, at := range order[:2] {
				nd := c.nodes[at]
				nd.upgrade()
				nd.takeLead()
				time.Sleep(time.Minute)

				if _, _, err := nd.Propose(t.Context(), addAlice); !errors.Is(err, errNotUpgraded) {
					t.Errorf("%s proposes with the error %v", nd.id, err)
				}
				if err := nd.Wait(t.Context(), last.propose(write(uint16(100+at)))); err != nil || nd.IsUpgraded() {
					t.Errorf("%s has the level %d and the error %v", nd.id, nd.level(), err)
				}
			}
			if old := namesOf(c.nodes[order[0]].FindLaggards(t.Context()).Old); !slices.Equal(old, []string{"h" + last.id[1:]}) {
				t.Errorf("the old nodes are %v", old)
			}

			last.upgrade()
			c.within(5*time.Second, "the level rises", c.lifted)
			c.nodes[order[0]].propose(addAlice)
		})
	}
}

func TestADeadNodeDoesNotHoldTheLevelBack(t *testing.T) {
	inMixedCluster(t, 3, []int{0, 1, 2}, func(t *testing.T, c *cluster) {
		dead := c.nodes[2]
		dead.crash()
		c.nodes[0].upgrade()
		c.nodes[1].upgrade()
		c.within(ignoreAfter+5*time.Second, "the level rises", c.lifted)

		dead.reads = 0
		dead.start()
		c.eventually("the node catches up", dead.IsUpgraded)
	})
}

// There is no way back once the level has risen.
func TestAnOldNodeThatIsOnlyAwayHoldsTheLevelBack(t *testing.T) {
	for name, leave := range map[string]func(c *cluster, old *node){
		"its agent restarts": func(_ *cluster, old *node) {
			old.halt()
			time.Sleep(ignoreAfter / 2)
			old.start()
		},
		"only gossip hears it": func(c *cluster, old *node) {
			c.believe(map[string]bool{old.id: true})
			old.halt()
		},
	} {
		inMixedCluster(t, 3, []int{0, 1, 2}, func(t *testing.T, c *cluster) {
			c.nodes[0].upgrade()
			c.nodes[1].upgrade()
			c.nodes[0].takeLead()
			time.Sleep(time.Minute)

			leave(c, c.nodes[2])
			time.Sleep(time.Minute)
			if c.nodes[0].IsUpgraded() {
				t.Errorf("%s: the level has risen", name)
			}
		})
	}
}
