package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/trust/identity"
)

// shortLived gives certificates such a short life that a virtual quarter of an hour has as many
// renewals as a week.
func shortLived(c *link.Config) { c.CertificateLife = 2 * time.Minute }

// foundShortLived founds a cluster of all machines with such certificates.
func (w *world) foundShortLived() {
	w.t.Helper()
	w.hosts[0].start(shortLived)
	token := w.hosts[0].token()
	for _, h := range w.hosts[1:] {
		h.start(joining(w.hosts[0], token), shortLived)
	}
	w.whole()
	w.keyed()
}

// keyed waits until the voters, and no other nodes, have the CA's key.
func (w *world) keyed() {
	w.t.Helper()
	w.eventually("all voters have the CA's key, and the ledger those of the nodes", func() bool {
		keys := 0
		w.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
			for _, n := range l.Nodes() {
				if n.Key != "" {
					keys++
				}
			}
		})
		return keys == len(w.hosts) && !slices.ContainsFunc(w.hosts, func(h *member) bool { return (h.inside().members.CA() != nil) != h.votes() })
	})
}

func (h *member) votes() bool { return h.inside().members.IsVoter(h.inside().ID.NodeID()) }

// one returns a machine that votes, or one that does not. Founder says whether it is the founder.
func (w *world) one(votes, founder bool) *member {
	i := slices.IndexFunc(w.hosts, func(h *member) bool { return h.votes() == votes && (h == w.hosts[0]) == founder })
	if i < 0 {
		w.t.Fatal("there is no such machine")
	}
	return w.hosts[i]
}

// certified returns when the certificate of the machine expires.
func (h *member) certified() time.Time { return h.inside().ID.NotAfter() }

// rotate replaces one of the cluster's keys, and returns when the rotation is done.
func (w *world) rotate(kind ledger.Secret) {
	w.t.Helper()
	ended := func() (n int) {
		w.up()[0].inside().Log.View(func(l *ledger.Ledger) {
			for _, r := range l.Rotations(kind) {
				if r.Stage == ledger.Done {
					n = int(r.Index)
				}
			}
		})
		return n
	}
	before := ended()
	w.eventually("a rotation begins", func() bool { return w.up()[0].inside().members.Rotate(w.soon(), kind, "alice") == nil })
	w.eventually("the rotation ends", func() bool { return ended() > before })
}

// creates makes a container and removes it.
func (h *member) creates(name string) error {
	id, err := h.create(h.of.soon(), wanted{name: name, cpus: 0.01})
	if err != nil {
		return err
	}
	return h.docker().ContainerRemove(h.of.soon(), id, container.RemoveOptions{Force: true})
}

// requestSteadily makes every machine list all containers, and one machine create one, every two
// seconds until stop is called. Stop returns the number of requests and the errors.
func (w *world) requestSteadily() (stop func() (asked int, failed []string)) {
	ctx, cancel := context.WithCancel(context.Background())
	type sum struct {
		asked  int
		failed []string
	}
	done := make(chan sum)
	hosts := slices.Clone(w.up())
	go func() {
		var s sum
		defer func() { done <- s }()
		for i := 0; clock.Sleep(ctx, 2*time.Second); i++ {
			for j, h := range hosts {
				s.asked++
				_, err := h.docker().ContainerList(w.soon(), container.ListOptions{All: true})
				if err == nil && i%len(hosts) == j {
					err = h.creates(fmt.Sprintf("load-%d", i))
				}
				if err != nil {
					s.failed = append(s.failed, fmt.Sprintf("request %d on %s: %v", i, h.name, err))
				}
			}
		}
	}()
	return func() (int, []string) {
		cancel()
		s := <-done
		return s.asked, s.failed
	}
}

func TestCertificatesAreRenewedInTimeForEver(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) { // three voters and one node without a vote
		w.foundShortLived()
		stop := w.requestSteadily()
		first := w.hosts[3].certified()
		for range 20 {
			time.Sleep(10 * time.Second)
			for _, h := range w.hosts {
				if left := time.Until(h.certified()); left < 10*time.Second {
					t.Fatalf("%s's certificate is good for %v only", h.name, left)
				}
			}
		}
		if asked, failed := stop(); len(failed) > 0 {
			t.Errorf("of %d requests %d failed: %v", asked, len(failed), failed[0])
		}
		if w.hosts[3].certified().Sub(first) < 2*time.Minute {
			t.Error("a certificate was not renewed")
		}
	})
}

func TestAMachineWhoseCertificateExpiredComesBackByItself(t *testing.T) {
	t.Parallel()
	for who, is := range map[string]struct{ voter, founder bool }{"a voter": {true, false}, "the founder": {true, true}, "one that does not vote": {false, false}} {
		t.Run(who, func(t *testing.T) {
			inWorld(t, 4, func(t *testing.T, w *world) {
				w.foundShortLived()
				away := w.one(is.voter, is.founder)
				away.stop()
				time.Sleep(3 * time.Minute)
				away.start(shortLived)
				w.eventually("it is back", func() bool { return away.inside() != nil && away.settled(4) })
				w.eventually("it has caught up", func() bool { return away.creates("first") == nil })
				made := map[string]string{"back": away.mustRun(wanted{name: "back"})}
				w.judge(made)
			})
		})
	}
}

func TestAWholeLabThatWasOffForAWeekComesBackByItself(t *testing.T) {
	inWorld(t, 5, func(t *testing.T, w *world) {
		w.found()
		w.keyed()
		for _, h := range w.hosts {
			h.stop()
		}
		time.Sleep(7 * 24 * time.Hour)
		for _, h := range w.hosts {
			h.start()
		}
		w.whole()
		for _, h := range w.hosts {
			if left := time.Until(h.certified()); left < 11*time.Hour {
				t.Errorf("%s's certificate is good for %v", h.name, left)
			}
		}
		w.judge(map[string]string{"back": w.hosts[4].mustRun(wanted{name: "back"})})
	})
}

func TestEveryKeyIsReplacedWithoutAFailedRequest(t *testing.T) {
	inCluster(t, 5, func(t *testing.T, w *world) {
		token := w.hosts[0].token()
		founders := identity.Fingerprint(w.hosts[0].inside().ID.Trust().Roots)
		stop := w.requestSteadily()
		for range 2 {
			w.rotate(ledger.AuthorityKey)
			w.rotate(ledger.GossipKey)
		}
		if asked, failed := stop(); len(failed) > 0 || asked < 20 {
			t.Errorf("of %d requests %d failed: %v", asked, len(failed), failed)
		}
		w.whole()
		w.keyed()
		salts := w.hosts[0].inside().members.Secrets.Get().Salts
		for _, h := range w.hosts {
			a := h.inside()
			if roots := a.ID.Trust().Roots; identity.Fingerprint(roots) == founders || strings.Count(string(roots), "BEGIN") != 1 || !a.ID.SignedByCurrentCA() {
				t.Errorf("%s still trusts or shows the former CA", h.name)
			}
			if now := a.members.Secrets.Get().Salts; !slices.Equal(now, salts) || len(now) != 1 || now[0] == "" {
				t.Errorf("%s has gossip keys %v", h.name, now)
			}
			keys, _ := os.ReadDir(h.data)
			for _, f := range keys {
				if strings.HasPrefix(f.Name(), "ca-key-") {
					t.Errorf("%s still has %s", h.name, f.Name())
				}
			}
		}
		// An old token still leads to the cluster, and the joining machine gets the new keys.
		late := w.add()
		late.start(joining(w.hosts[4], token))
		w.whole()
	})
}

func TestAMachineThatMissedARotationComesBackByItself(t *testing.T) {
	t.Parallel()
	for who, voter := range map[string]bool{"a voter": true, "one that does not vote": false} {
		t.Run(who, func(t *testing.T) {
			inCluster(t, 4, func(t *testing.T, w *world) {
				w.keyed()
				away := w.one(voter, false)
				id := w.idOf(away)
				away.stop()
				w.eventually("it is known to be away", func() bool { return !w.hosts[0].inside().Alive(id) })
				for range 2 {
					w.rotate(ledger.GossipKey)
					w.rotate(ledger.AuthorityKey)
				}
				away.start()
				w.eventually("it is back", func() bool { return away.inside() != nil && away.settled(4) })
			})
		})
	}
}

// A rotation continues when another node leads.
func TestARotationSurvivesTheDeathOfTheLeader(t *testing.T) {
	t.Parallel()
	for _, kind := range []ledger.Secret{ledger.AuthorityKey, ledger.GossipKey} {
		t.Run(string(kind), func(t *testing.T) {
			inCluster(t, 4, func(t *testing.T, w *world) {
				w.keyed()
				leader := w.leader()
				if err := leader.inside().members.Rotate(w.soon(), kind, "alice"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(200 * time.Millisecond)
				leader.kill()
				left := w.up()[0]
				w.eventually("the rotation ends without the old leader", func() bool {
					open := true
					left.inside().Log.View(func(l *ledger.Ledger) { open = l.Rotating(kind) != nil })
					return !open
				})
				leader.start()
				w.whole()
			})
		})
	}
}

func (w *world) idOf(h *member) (id string) {
	w.up()[0].inside().Log.View(func(l *ledger.Ledger) { id = l.NodeNamed(h.name).Node })
	return id
}

func (w *world) propose(c ledger.Command) {
	w.t.Helper()
	_, _, err := w.up()[0].inside().Log.Propose(w.soon(), c)
	if err != nil {
		w.t.Fatalf("propose: %v", err)
	}
}

func TestARemovedNodeIsRefusedAtOnceAndTheGossipKeyItKnowsIsReplaced(t *testing.T) {
	inCluster(t, 4, func(t *testing.T, w *world) {
		out := w.hosts[3]
		a, id := out.inside(), w.idOf(out)
		held, err := link.DialTLS(w.soon(), out.life, w.hosts[0].ip+":7722", a.ID.Client(identity.ProtoRPC, ""))
		if err != nil {
			t.Fatal(err)
		}
		w.propose(ledger.Command{Remove: &ledger.Remove{Node: id, By: "alice", Force: true}})
		time.Sleep(100 * time.Millisecond)
		held.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := held.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("connections of the removed node stay open")
		}
		toRemoved := func(h *member) (open []*link.OutgoingConn) {
			outward := &h.inside().Outgoing
			outward.Mu.Lock()
			defer outward.Mu.Unlock()
			for c := range outward.Open {
				if c.Node == id {
					open = append(open, c)
				}
			}
			return open
		}
		before := map[*member][]*link.OutgoingConn{}
		for _, h := range w.hosts[:3] {
			before[h] = toRemoved(h)
		}
		time.Sleep(time.Second) // connections that were dialled just now are refused soon
		for _, h := range w.hosts[:3] {
			if slices.ContainsFunc(toRemoved(h), func(c *link.OutgoingConn) bool { return slices.Contains(before[h], c) }) {
				t.Errorf("%s still has a connection to the removed node", h.name)
			}
			_, err := link.DialTLS(w.soon(), h.life, h.ip+":7722", a.ID.Client(identity.ProtoRPC, ""))
			if err == nil {
				err = a.members.AskAt(w.soon(), h.ip+":7722", identity.ProtoRPC, "", "/rpc/boot", struct{}{}, &membership.RunIDReply{})
			}
			if err == nil {
				t.Errorf("%s still accepts connections of the removed node", h.name)
			}
		}
		w.eventually("the key is replaced", func() bool {
			var open, spilled bool
			w.hosts[0].inside().Log.View(func(l *ledger.Ledger) { open, spilled = l.Rotating(ledger.GossipKey) != nil, l.GossipKeyExposed() })
			return !open && !spilled && w.hosts[0].inside().members.Secrets.Get().Salts[0] != ""
		})
		if said := out.refused(); !strings.Contains(said, "n4 was removed from the cluster by alice at ") {
			t.Errorf("the removed node ends with %q", said)
		}
		w.hosts = w.hosts[:3]
		for _, h := range w.hosts {
			if err := h.creates("after"); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestWhoReturnsIsToldInWordsWhyNot(t *testing.T) {
	t.Parallel()
	for why, c := range map[string]struct {
		want string
		do   func(w *world, h *member)
	}{
		"removed meanwhile": {`^host n2 was removed from the cluster by alice at .*, then run here: ddocker agent --join 10\.0\.0\.[13]:7722 --token TOKEN$`,
			func(w *world, h *member) {
				id := w.idOf(h)
				h.stop()
				w.propose(ledger.Command{Remove: &ledger.Remove{Node: id, By: "alice", Force: true}})
				h.start()
			}},
		"under another's name": {`^a node named n3 is already in the cluster, at 10.0.0.3:7722: start this agent with another --name or with its previous name, n2$`,
			func(w *world, h *member) {
				h.stop()
				h.start(func(c *link.Config) { c.Name = "n3" })
			}},
		"a copy of a node that runs": {`^node n2 already runs at 10.0.0.2:7722, and this machine has a copy of its data directory: .*$`,
			func(w *world, h *member) {
				copied := w.t.TempDir()
				if err := os.CopyFS(copied, os.DirFS(h.data)); err != nil {
					w.t.Fatal(err)
				}
				twin := w.add()
				w.hosts = w.hosts[:len(w.hosts)-1]
				w.hosts = append(w.hosts, h)
				w.hosts[1] = twin
				twin.start(func(c *link.Config) { c.DataDir, c.Name = copied, "n2" })
			}},
	} {
		t.Run(why, func(t *testing.T) {
			inCluster(t, 3, func(t *testing.T, w *world) {
				c.do(w, w.hosts[1])
				if said := w.hosts[1].refused(); !regexp.MustCompile(c.want).MatchString(said) {
					t.Errorf("it says %q, want %q", said, c.want)
				}
			})
		})
	}
}

func TestARenamedAndMovedNodeIsTheSameWithACertificateOfItsNames(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		h := w.hosts[2]
		id := w.idOf(h)
		h.stop()
		h.name, h.ip = "renamed", "10.0.0.77"
		h.start()
		w.eventually("the cluster knows it by its new name", func() bool {
			known := ""
			w.hosts[0].inside().Log.View(func(l *ledger.Ledger) {
				if n := l.NodeNamed("renamed"); n != nil {
					known = n.Node + " at " + n.Address
				}
			})
			return known == id+" at 10.0.0.77:7722"
		})
		w.eventually("its certificate has its new names", func() bool {
			return h.inside() != nil && h.inside().ID.ValidFor("renamed") && h.inside().ID.ValidFor("10.0.0.77")
		})
		w.whole()
	})
}

// A node cannot get anything in the name of another one.
func TestANodeGetsNoCertificateForAnother(t *testing.T) {
	inCluster(t, 4, func(t *testing.T, w *world) {
		w.keyed()
		evil, victim := w.one(false, false).inside(), w.one(true, false)
		csr, err := evil.ID.CSR()
		if err != nil {
			t.Fatal(err)
		}
		_, err = membership.AskVoters[membership.JoinReply](w.soon(), evil.members, "/rpc/renew", membership.CertificateRequest{Node: w.idOf(victim), CSR: csr, Name: victim.name, Address: victim.ip + ":7722"})
		if err == nil || !strings.Contains(err.Error(), "does not have the key of node") {
			t.Errorf("a certificate for another node: %v", err)
		}
		_, err = membership.AskVoters[membership.CAKey](w.soon(), evil.members, "/rpc/ca-key", membership.CAKeyRequest{})
		if err == nil || !strings.Contains(err.Error(), "only voters may have the CA's key") {
			t.Errorf("the CA's key for a node without a vote: %v", err)
		}
		h := membership.Hello{Node: w.idOf(victim), Name: victim.name, Address: evil.Cfg.Advertise, Boot: "x"}
		err = evil.members.AskAnyNode(w.soon(), w.hosts[0].ip+":7722", membership.PathHello, h, &membership.HelloReply{})
		if no := (*link.RefusedError)(nil); !errors.As(err, &no) {
			t.Errorf("a hello in another's name: %v", err)
		}
		reply, err := membership.AskVoters[membership.JoinReply](w.soon(), evil.members, "/rpc/renew", membership.CertificateRequest{CSR: csr, Name: evil.Cfg.Name, Address: victim.ip + ":7722"})
		if err != nil {
			t.Fatal(err)
		}
		if err := evil.ID.Renew(reply.Cert); err != nil || evil.ID.ValidFor(victim.ip) {
			t.Errorf("a certificate with another node's address: %v", err)
		}
	})
}

func TestATokenIsUsedUp(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].start()
		var made struct{ Token string }
		w.eventually("there is a token", func() bool { return w.hosts[0].post("/ddocker/tokens?uses=1", &made) == nil })
		w.hosts[1].start(joining(w.hosts[0], made.Token))
		w.eventually("the first has joined", func() bool { return w.hosts[1].inside() != nil })
		w.hosts[2].start(joining(w.hosts[0], made.Token))
		if said := w.hosts[2].refused(); !strings.Contains(said, "has no uses left") {
			t.Errorf("the second machine with the token says %q", said)
		}
	})
}

// Days of renewals, rotations, joins and removals leave no goroutines and no memory behind.
func TestNothingGrowsOverManyLivesOfCertificates(t *testing.T) {
	inWorldAlone(t, 3, func(t *testing.T, w *world) {
		w.foundShortLived()
		size := func() (goroutines int, heap uint64) {
			time.Sleep(time.Minute)
			runtime.GC()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return goroutinesHere(), m.HeapAlloc
		}
		round := func() {
			w.rotate(ledger.GossipKey)
			w.rotate(ledger.AuthorityKey)
			guest := w.add()
			guest.start(joining(w.hosts[0], w.hosts[0].token()), shortLived)
			w.whole()
			w.propose(ledger.Command{Remove: &ledger.Remove{Node: w.idOf(guest), By: "alice", Force: true}})
			guest.refused()
			w.hosts = w.hosts[:3]
			w.whole()
			time.Sleep(time.Minute)
		}
		round()
		goroutines, heap := size()
		for range 2 {
			round()
		}
		nowGoroutines, nowHeap := size()
		if nowGoroutines > goroutines+10 || nowHeap > heap+heap/2+8<<20 {
			t.Errorf("%d goroutines became %d, %d bytes %d", goroutines, nowGoroutines, heap, nowHeap)
		}
	})
}

// goroutinesHere returns the number of goroutines in this test's bubble: other tests have their
// own.
func goroutinesHere() int {
	stacks := make([]byte, 16<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	_, bubble, _ := bytes.Cut(stacks, []byte("synctest bubble "))
	number, _, _ := bytes.Cut(bubble, []byte("]"))
	return bytes.Count(stacks, fmt.Appendf(nil, "synctest bubble %s]", number))
}

// A node does not trust a new CA only because one other node does: a trusted CA must vouch for it.
func TestOneNodesWordMakesNobodyAnAuthority(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		a := w.hosts[1].inside()
		before := a.ID.Trust()
		forged, err := identity.NewAuthority(a.ID.Cluster())
		if err != nil {
			t.Fatal(err)
		}
		later := a.members.Secrets.Get()
		later.CA.Index += 1000
		if err := a.members.Adopt(&membership.HelloReply{Trust: identity.Trust{Roots: forged.CertPEM()}, Held: later, Now: time.Now()}); err != nil {
			t.Error(err)
		}
		if !a.ID.Trust().Equal(before) || a.members.Secrets.Get().CA.Index != later.CA.Index-1000 {
			t.Error("it trusts a CA for which no trusted one vouches")
		}
	})
}
