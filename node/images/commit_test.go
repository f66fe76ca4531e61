package images_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/node/host"
	"ddocker/node/images"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestCommitIsNamedBeforeAnybodyHears(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		index := h.Claim("claim", "reg:5000/app:2")
		status, reply, err := h.CommitAs("claim", "reg:5000/app:2", index)
		if status != host.StatusCreated || err != nil || nodetest.IDIn(t, reply) != w.Named("reg:5000/app:2") {
			t.Errorf("%d %s %v", status, reply, err)
		}
		h.WantMade("reg:5000/app:2")
	})
}

func TestCommitWithoutANameIsKnownByItsID(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		status, reply, err := h.Images.Commit(w.Context(), ledger.Image{}, "", "container=box&repo=stray", nil)
		if status != host.StatusCreated || err != nil {
			t.Fatalf("%d %s %v", status, reply, err)
		}
		nodetest.WantList(t, "holders", w.Holders(nodetest.IDIn(t, reply)), "n1")
		if h.Tags()["stray:latest"] != "" {
			t.Error("a name without a claim was given")
		}
	})
}

func TestRefusedCommitGivesItsClaimUp(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		index := h.Claim("claim", "app:2")
		if status, _, err := h.CommitAs("claim", "app:2", index); status != 404 || err != nil {
			t.Errorf("%d %v", status, err)
		}
		if w.Named("app:2") != "" {
			t.Error("the name is still claimed")
		}
	})
}

func TestCommitGoesOnWithoutItsCaller(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		h.Twin.SetLatency(enginetest.Commit, 10*time.Minute)
		index := h.Claim("claim", "app:2")
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		i := ledger.Image{Claim: "claim", Name: "app:2", Owner: "alice", Index: index}
		if _, _, err := h.Images.Commit(ctx, i, "", "container=box", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		h.Look()
		if w.Named("app:2") != "claim" {
			t.Fatal("the claim was given up under the commit")
		}
		status, _, err := h.Images.Commit(w.Context(), i, "", "container=box", nil) // joins the running one
		if status != host.StatusCreated || err != nil {
			t.Errorf("%d %v", status, err)
		}
		h.WantMade("app:2")
	})
}

func TestCommitOfALostClaimTouchesNothing(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		var winner, loser *nodetest.Host
		var index uint64
		for _, h := range w.Hosts {
			h.Create("c-"+h.Cfg.Name, sched.Request{})
			_, at, err := w.Log.Replica().Propose(w.Context(), ledger.Command{Claim: &ledger.Claim{Claim: h.ID, Name: "app:2", Node: h.ID, Owner: "alice"}})
			switch {
			case err == nil:
				winner, index = h, at
			default:
				nodetest.WantRefusal(t, ledger.RefusalIn(err), ledger.Conflict, "is being made on host n1")
				loser = h
			}
		}
		var commits sync.WaitGroup
		for _, h := range w.Hosts {
			commits.Go(func() {
				status, _, err := h.Images.Commit(w.Context(), ledger.Image{Claim: h.ID, Name: "app:2", Owner: "alice", Index: index}, "", "container=c-"+h.Cfg.Name, nil)
				if h == winner && (status != host.StatusCreated || err != nil) {
					t.Errorf("winner: %d %v", status, err)
				}
				if h == loser {
					nodetest.WantRefusal(t, err, ledger.Conflict, "no longer reserved for this request")
				}
			})
		}
		commits.Wait()
		winner.WantMade("app:2")
		if loser.Tags()["app:2"] != "" {
			t.Error("the loser has the name, too")
		}
	})
}

func TestCommitWhoseClaimIsTakenMeanwhileIsUndone(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		other := w.Hosts[1].Publish("x:1", "x")
		index := h.Claim("claim", "app:2")
		h.Replica.Before(func(c ledger.Command) {
			if c.NameImage != nil {
				w.Propose(ledger.Command{Unclaim: &ledger.Unclaim{Claim: "claim"}})
				w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "app:2", ID: other, Node: "id-n2"}}})
			}
		})
		_, _, err := h.CommitAs("claim", "app:2", index)
		nodetest.WantRefusal(t, err, ledger.Conflict, "already exists on host n2")
		if len(h.Tags()) != 1 {
			t.Errorf("n1 has %v", h.Tags())
		}
	})
}

// In each case, the agent crashes at one step of a commit, or the engine leaves the outcome unknown.
func TestCommitThatCrashesIsSettled(t *testing.T) {
	for _, c := range []struct {
		name  string
		until func(h *nodetest.Host, index uint64) // what happens until the crash
		made  bool                                 // then the image has its name, else the name is free
	}{
		{"before the engine is asked", func(*nodetest.Host, uint64) {}, false},
		{"while the engine makes it", func(h *nodetest.Host, index uint64) {
			h.Twin.SetLatency(enginetest.Commit, time.Second)
			time.AfterFunc(time.Second/2, h.Node.Stop)
			if _, _, err := h.CommitAs("claim", "app:2", index); err == nil {
				h.W.Error("a commit that broke off went well")
			}
		}, true},
		{"when the engine has made it", func(h *nodetest.Host, index uint64) {
			h.Replica.Before(func(c ledger.Command) { h.Replica.Cut(c.NameImage != nil) })
			if status, _, err := h.CommitAs("claim", "app:2", index); status != host.StatusCreated || err != nil {
				h.W.Errorf("%d %v: the claim stands in for the name", status, err)
			}
		}, true},
		{"when the ledger has its name", func(h *nodetest.Host, index uint64) {
			if status, _, err := h.CommitAs("claim", "app:2", index); status != host.StatusCreated || err != nil {
				h.W.Errorf("%d %v", status, err)
			}
		}, true},
		{"after the engine broke off", func(h *nodetest.Host, index uint64) {
			h.Twin.SetLatency(enginetest.Commit, time.Second)
			time.AfterFunc(time.Second/2, h.Twin.Restart)
			if _, _, err := h.CommitAs("claim", "app:2", index); err == nil {
				h.W.Error("a commit that broke off went well")
			}
		}, false},
		{"after the engine failed it in vain", func(h *nodetest.Host, index uint64) {
			h.Twin.FailAfterSuccess(enginetest.Commit)
			if status, _, err := h.CommitAs("claim", "app:2", index); status != host.StatusFailed || err != nil {
				h.W.Errorf("%d %v", status, err)
			}
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			nodetest.InWorld(t, 1, func(w *nodetest.World) {
				h := w.Hosts[0]
				h.Boxed()
				c.until(h, h.Claim("claim", "app:2"))
				h.Crash()
				time.Sleep(2 * time.Second)
				h.Look()
				if c.made {
					h.WantMade("app:2")
					return
				}
				if w.Named("app:2") != "claim" {
					t.Error("given up before the grace was over")
				}
				time.Sleep(host.InheritedGrace)
				h.Look()
				if got := w.Named("app:2"); got != "" {
					t.Errorf("app:2 is still %s", got)
				}
			})
		})
	}
}

func TestCommitThatNeverReachesItsHolderBlocksTheNameForItsGraceOnly(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		w.Propose(ledger.Command{Claim: &ledger.Claim{Claim: "commit", Name: "app:2", Node: h.ID, Commit: true}})
		h.Claim("pull", "other:1")
		h.Look()
		if w.Named("app:2") != "commit" {
			t.Error("it is given up at once")
		}
		time.Sleep(images.ClaimGrace)
		h.Look()
		if w.Named("app:2") != "" || w.Named("other:1") != "pull" {
			t.Errorf("app:2 is %q, other:1 is %q", w.Named("app:2"), w.Named("other:1"))
		}
	})
}

func TestNameThatPlainDockerGaveAMomentAgoIsNotTaken(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		code := h.Publish("web:1", "code")
		own := h.Twin.AddLayered("app:2", []byte("mine"))
		_, _, err := h.CommitAs("claim", "app:2", h.Claim("claim", "app:2"))
		nodetest.WantRefusal(t, err, ledger.Conflict, "image app:2 already exists on host n1")
		h.WantTag("app:2", own)
		if w.Named("app:2") != "" || len(h.Wake) != 1 {
			t.Errorf("app:2 is %q", w.Named("app:2"))
		}
		nodetest.WantRefusal(t, h.Images.NameImage(w.Context(), "", ledger.Image{ID: code, Name: "app:2", Owner: "alice"}), ledger.Conflict, "image app:2 already exists on host n1")
		h.WantTag("app:2", own)
		h.Look()
		if w.Named("app:2") != own {
			t.Error("it is not published")
		}
	})
}

func TestNameThatIsToBeTakenAwayMayBeGivenAgain(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		h.Publish("app:2", "old")
		w.Unname("app:2", false) // the engine still has it
		status, _, err := h.CommitAs("claim", "app:2", h.Claim("claim", "app:2"))
		if status != host.StatusCreated || err != nil {
			t.Fatalf("%d %v", status, err)
		}
		h.WantMade("app:2")
	})
}

// A commit is undone while another image gets the name.
func TestUndoneCommitLeavesTheNameToWhoHasItByThen(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		other, own := w.Hosts[1].Publish("x:1", "x"), ""
		index := h.Claim("claim", "app:2")
		h.Replica.Before(func(c ledger.Command) {
			if c.NameImage != nil {
				own = h.Twin.AddLayered("app:2", []byte("mine"))
				w.Propose(ledger.Command{Unclaim: &ledger.Unclaim{Claim: "claim"}})
				w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "app:2", ID: other, Node: "id-n2"}}})
			}
		})
		_, _, err := h.CommitAs("claim", "app:2", index)
		nodetest.WantRefusal(t, err, ledger.Conflict, "already exists on host n2")
		h.WantTag("app:2", own)
	})
}

func TestCommitInDoubtWaitsForItsGraceOnly(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		h.Boxed()
		index := h.Claim("claim", "app:2")
		pull := h.Claim("pull", "other:1")
		if pull <= index {
			w.Fatal("the log goes backwards")
		}
		h.Look()
		h.Twin.SetLatency(enginetest.Commit, time.Second)
		time.AfterFunc(time.Second/2, h.Twin.Restart)
		if _, _, err := h.CommitAs("claim", "app:2", index); err == nil {
			w.Fatal("a commit that broke off went well")
		}
		time.Sleep(images.ClaimGrace)
		h.Look()
		if w.Named("app:2") != "" {
			t.Error("the claim of the commit stays")
		}
		if w.Named("other:1") != "pull" {
			t.Error("the claim of a pull under way was given up")
		}
	})
}

func TestImageGetsANameInTheLedgerAndHere(t *testing.T) {
	nodetest.InWorld(t, 2, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		other := w.Hosts[1].Publish("db:1", "data")
		if err := h.Images.NameImage(w.Context(), "", ledger.Image{ID: id, Name: "web:2", Owner: "alice"}); err != nil {
			t.Fatal(err)
		}
		h.WantMade("web:2")
		nodetest.WantRefusal(t, h.Images.NameImage(w.Context(), "", ledger.Image{ID: id, Name: "db:1", Owner: "alice"}), ledger.Conflict, "already exists on host n2")
		nodetest.WantRefusal(t, h.Images.NameImage(w.Context(), "", ledger.Image{ID: other, Name: "db:2", Owner: "alice"}), ledger.Unknown, "No such image on host n1")
		nodetest.WantRefusal(t, h.Images.NameImage(w.Context(), "", ledger.Image{ID: id, Name: "Not/A:name:", Owner: "alice"}), ledger.Invalid, "")
		if h.Tags()["db:1"] != "" || w.Named("db:2") != "" {
			t.Error("a refused name was given")
		}
	})
}

func TestNameThatACrashKeptFromTheEngineIsGivenLater(t *testing.T) {
	nodetest.InWorld(t, 1, func(w *nodetest.World) {
		h := w.Hosts[0]
		id := h.Publish("web:1", "code")
		w.Propose(ledger.Command{NameImage: &ledger.NameImage{Image: ledger.Image{Name: "web:2", ID: id, Node: h.ID}}})
		h.Crash()
		h.Look()
		h.WantTag("web:2", id)
		before := w.Log.Len()
		h.Look()
		if after := w.Log.Len(); after != before {
			t.Errorf("%d more commands where all agrees", after-before)
		}
	})
}
