package consensus

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
)

func TestALeaderThatIsCutOffIsReplacedWithinASecond(t *testing.T) {
	inCluster(t, 5, func(t *testing.T, c *cluster) {
		for round := range uint16(10) {
			l := c.leader()
			others, term := c.others(l), l.term()
			for _, o := range others {
				c.cut(l, o)
			}
			began := time.Now()
			others[0].propose(write(round))
			if took := time.Since(began); took > time.Second || others[0].term() != term+1 {
				t.Errorf("the next write took %v and %d elections", took, others[0].term()-term)
			}
			c.net.Heal()
			time.Sleep(15 * time.Second)
		}
	})
}

func TestAVoterThatAloneMissesTheLeaderDoesNotDeposeIt(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		l := c.leader()
		term := l.term()
		for _, o := range c.others(l) {
			c.cut(l, o)
			time.Sleep(10 * time.Second)
			c.net.Heal()
			time.Sleep(10 * time.Second)
		}
		if !l.IsLeader() || l.term() != term {
			t.Errorf("there was an election:\n%v", c)
		}
	})
}

// A process without CPU looks to the others like a slow network and a slow disk at once.
func TestAStarvedClusterHasALeaderAgainAndLosesNothing(t *testing.T) {
	for _, slow := range []struct {
		net, disk time.Duration
		keeps     bool // its leader
	}{{300 * time.Millisecond, 0, true}, {1200 * time.Millisecond, 0, false}, {0, 2 * time.Second, false}, {700 * time.Millisecond, time.Second, false}} {
		inCluster(t, 9, func(t *testing.T, c *cluster) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var clients sync.WaitGroup
			var acknowledged sync.Map
			for i := range 27 {
				clients.Go(func() {
					for n := 0; ctx.Err() == nil; n++ {
						token := ledger.Token{Hash: fmt.Sprintf("%032d%032d", i, n), Uses: 1, Expires: time.Now().Add(time.Hour)}
						if _, _, err := c.nodes[i%9].Propose(ctx, ledger.Command{AddToken: &token}); err == nil {
							acknowledged.Store(token.Hash, true)
							time.Sleep(5 * time.Second)
						}
						time.Sleep(100 * time.Millisecond)
					}
				})
			}
			term := c.leader().term()
			c.net.SetDelay(slow.net, slow.net/10)
			c.disk.Slow(slow.disk)
			time.Sleep(time.Minute)
			c.net.SetDelay(time.Millisecond, 0)
			c.disk.Slow(0)
			began := time.Now()
			for _, nd := range c.nodes {
				c.within(10*time.Second, "it writes", func() bool { _, _, err := nd.Propose(ctx, write(1)); return err == nil })
			}
			if took := time.Since(began); took > 10*time.Second || slow.keeps && c.leader().term() != term {
				t.Errorf("%+v: all nodes write again after %v and %d elections", slow, took, c.leader().term()-term)
			}
			time.Sleep(5 * time.Second)
			stop()
			clients.Wait()
			count := 0
			for hash := range acknowledged.Range {
				if count++; !ledger.See(c.leader(), func(l *ledger.Ledger) bool { return l.HasToken(hash.(string)) }) {
					t.Errorf("%+v: %s is lost", slow, hash)
				}
			}
			if count < 27 {
				t.Errorf("%+v: only %d writes were acknowledged", slow, count)
			}
		})
	}
}

// A former leader keeps unused streams to the others, and does not notice when they are closed.
func TestClosedStreamsDoNotDelayAnElection(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		for round := range uint16(6) {
			l := c.leader()
			others := c.others(l)
			c.net.Reset(others[0].ip, others[1].ip)
			time.Sleep(time.Second)
			for _, o := range others {
				c.cut(l, o)
			}
			began := time.Now()
			others[0].propose(write(round))
			if took := time.Since(began); took > time.Second {
				t.Errorf("the next write took %v", took)
			}
			c.net.Heal()
			time.Sleep(15 * time.Second)
		}
	})
}
