package consensus

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/test/vnet"
)

// load is a set of writers, one per node, that record the acknowledged writes.
type load struct {
	c    *cluster
	mu   sync.Mutex // guards made
	made []string
	ends map[*node]func()
}

// write makes a node write until ends[nd] is called. Every write must succeed.
func (w *load) write(nd *node) {
	ctx, end := context.WithCancel(context.Background())
	done := make(chan struct{})
	w.ends[nd] = func() { end(); <-done }
	go func() {
		defer close(done)
		for k := 0; ctx.Err() == nil; k++ {
			hash := fmt.Sprint(nd.id, "-", k)
			_, _, err := nd.Propose(context.Background(), ledger.Command{ID: hash, AddToken: &ledger.Token{Hash: hash, Uses: 1, Expires: time.Now().Add(time.Hour)}})
			if err != nil {
				w.c.t.Errorf("a write by %s at %v: %v\n%v", nd.id, time.Now(), err, w.c)
				return
			}
			w.mu.Lock()
			w.made = append(w.made, hash)
			w.mu.Unlock()
			clock.Sleep(ctx, 100*time.Millisecond)
		}
	}()
}

// lost returns the acknowledged writes that are missing in the node's ledger.
func (w *load) lost(nd *node) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	missing := slices.Clone(w.made)
	nd.View(func(l *ledger.Ledger) {
		have := map[string]bool{}
		for _, t := range l.Tokens() {
			have[t.Hash] = true
		}
		missing = slices.DeleteFunc(missing, func(hash string) bool { return have[hash] })
	})
	return missing
}

func (nd *node) votes() bool { return slices.Contains(nd.Status().Voters, nd.id) }

// leave removes a node from the cluster as "ddocker leave" does.
func (c *cluster) leave(nd *node) {
	c.t.Helper()
	if nd.votes() {
		nd.propose(ledger.Command{Vote: &ledger.Vote{Node: nd.id, Want: ledger.Never}})
	}
	c.eventually(nd.id+" has no vote", func() bool { return !nd.votes() })
	_, _, err := nd.Propose(context.Background(), ledger.Command{ID: "leave " + nd.id, Remove: &ledger.Remove{Node: nd.id, Left: true}})
	gone := ledger.See(nd, func(l *ledger.Ledger) bool { return l.GoneNode(nd.id) != nil })
	if !gone && err != nil {
		c.t.Errorf("%s leaves: %v", nd.id, err)
	}
	nd.halt()
	c.mu.Lock()
	c.nodes = slices.DeleteFunc(c.nodes, func(o *node) bool { return o == nd })
	c.mu.Unlock()
}

func TestAClusterGrowsToNineAndShrinksToOneUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { growAndShrink(t, rand.New(rand.NewPCG(1, 9))) })
}

func growAndShrink(t *testing.T, chance *rand.Rand) {
	c := &cluster{t: t, net: vnet.New(1)}
	first := c.add("n1", "10.0.0.1")
	first.open()
	if err := first.Found(t.Context()); err != nil {
		t.Fatal(err)
	}
	first.run()
	first.register()
	w := &load{c: c, ends: map[*node]func(){}}
	w.write(first)
	for _, i := range chance.Perm(8) {
		time.Sleep(time.Duration(chance.IntN(3000)) * time.Millisecond)
		nd := c.add(fmt.Sprint("n", i+2), fmt.Sprint("10.0.0.", i+2))
		nd.start()
		nd.register()
		w.write(nd)
	}
	c.eventually("all nine nodes have their roles", c.complete)
	for len(c.nodes) > 1 {
		time.Sleep(time.Duration(chance.IntN(3000)) * time.Millisecond)
		nd := c.nodes[chance.IntN(len(c.nodes))]
		w.ends[nd]()
		c.leave(nd)
		if len(c.nodes) == 1 || chance.IntN(2) == 0 {
			c.eventually("the remaining nodes have their roles", c.complete)
		}
	}
	last := c.nodes[0]
	w.ends[last]()
	if err := last.Read(t.Context()); err != nil {
		t.Error(err)
	}
	if lost := w.lost(last); len(lost) > 0 {
		t.Errorf("%d of %d acknowledged writes are lost: %v", len(lost), len(w.made), lost[:min(5, len(lost))])
	}
	if len(w.made) < 300 {
		t.Errorf("only %d writes", len(w.made))
	}
	last.halt()
}

func TestAMinorityWithReadersAnswersAndReservesNothing(t *testing.T) {
	inCluster(t, 11, func(t *testing.T, c *cluster) {
		readers := c.wantReaders(4)
		var few, many []*node
		for i, nd := range append(c.others(readers[0]), readers[0]) { // voters first
			side := &many
			if nd == readers[0] || nd == readers[1] || i < 2 {
				side = &few
			}
			*side = append(*side, nd)
		}
		index := few[0].propose(write(1))
		for _, nd := range c.nodes {
			if err := nd.Wait(t.Context(), index); err != nil {
				t.Fatal(err)
			}
		}
		for _, a := range few {
			for _, b := range many {
				c.cut(a, b)
			}
		}
		time.Sleep(10 * time.Second) // a leader in the minority steps down, and the majority elects another
		for _, nd := range few {
			res, _, err := nd.Propose(t.Context(), ledger.Command{ID: "r" + nd.id, Reserve: &ledger.Reserve{Placement: nd.id, Name: nd.id, Candidates: []string{nd.id}}})
			var none *NoLeaderError
			if !errors.As(err, &none) || !strings.Contains(err.Error(), "the cluster has no leader") {
				t.Errorf("a reservation by %s in the minority: %+v, %v", nd.id, res, err)
			}
			if err := nd.Read(t.Context()); err == nil {
				t.Errorf("%s in the minority confirms a read", nd.id)
			}
			if nd.value() != 1 || len(nd.Servers()) != 7 {
				t.Errorf("%s in the minority shows value %d and %d servers", nd.id, nd.value(), len(nd.Servers()))
			}
		}
		for i, nd := range many {
			v := uint16(100 + i)
			index := nd.propose(write(v))
			if err := nd.Wait(t.Context(), index); err != nil || nd.value() != v {
				t.Errorf("%s in the majority has %d after its write of %d: %v", nd.id, nd.value(), v, err)
			}
		}
		c.net.Heal()
		last := uint16(99 + len(many))
		for _, nd := range few {
			c.eventually(nd.id+" has the majority's writes", func() bool { return nd.value() == last })
			nd.propose(write(last))
		}
		c.eventually("all nodes have their roles", c.complete)
	})
}

// A removed node ends as soon as it learns of its removal, even if its vote is needed. So the
// cluster refuses to remove it until its vote has been taken.
func TestNobodyIsRemovedWhoseVoteIsNeeded(t *testing.T) {
	remove := func(nd *node) ledger.Command {
		return ledger.Command{Remove: &ledger.Remove{Node: nd.id}}
	}
	for name, c := range map[string]struct {
		nodes, voters int
		of            func(c *cluster) (by *node, gone []*node) // by proposes the removals; the last node of gone is needed
	}{
		"the only voter": {2, 1, func(c *cluster) (*node, []*node) {
			return c.others(c.leader())[0], []*node{c.leader()}
		}},
		"the second of three at once": {5, 3, func(c *cluster) (*node, []*node) {
			voters := slices.DeleteFunc(c.others(c.leader()), func(nd *node) bool { return !nd.votes() })
			return c.leader(), voters
		}},
		"one of two that are left": {3, 3, func(c *cluster) (*node, []*node) {
			c.others(c.leader())[1].crash()
			return c.leader(), c.others(c.leader())[:1]
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, c.nodes, func(t *testing.T, cl *cluster) {
				cl.eventually("all voters have their votes", func() bool { return len(cl.leader().Status().Voters) == c.voters })
				by, gone := c.of(cl)
				last := gone[len(gone)-1]
				for _, nd := range gone[:len(gone)-1] {
					by.propose(remove(nd))
					nd.crash()
				}
				if why := by.refused(remove(last)); !strings.Contains(why, "raft demote") {
					t.Fatalf("a needed voter is removed, or refused with %q", why)
				}
				by.propose(ledger.Command{Vote: &ledger.Vote{Node: last.id, Want: ledger.Never}})
				cl.within(5*time.Minute, "it is removed", func() bool { return by.refused(remove(last)) == "" })
				last.crash()
				cl.eventually("the remaining nodes have a leader", func() bool { return cl.leader() != nil && cl.leader() != last })
				by.propose(write(1))
			})
		})
	}
}
