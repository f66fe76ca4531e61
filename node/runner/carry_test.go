package runner_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// former is the host from which a container is dispatched.
type former struct {
	*nodetest.Host
	used bool // the container is used between the two questions
}

func (*former) Answers(string) bool { return true }

func (f *former) InspectUnused(ctx context.Context, _ string, was ledger.Instance) ([]byte, error) {
	return f.Docker.Inspect(ctx, was.ID)
}

func (f *former) RemoveUnused(ctx context.Context, was ledger.Instance) (used bool, err error) {
	if f.used {
		return true, errors.New("it contains data")
	}
	return false, f.Docker.Remove(ctx, was.ID, false, false)
}

func TestADispatchedContainerEndsOnOneHostWhateverItsNewOneSays(t *testing.T) {
	refuse := func(err error) func(*nodetest.Host, *former) {
		return func(h *nodetest.Host, _ *former) {
			h.Cfg.Admit = func(context.Context, *ledger.Placement, []byte) ([]byte, error) { return nil, err }
		}
	}
	engineSays := func(status int, message string) func(*nodetest.Host, *former) {
		return func(h *nodetest.Host, _ *former) {
			h.Twin.RefuseWith(status, func(r *http.Request) string { return map[string]string{"waiter": message}[r.URL.Query().Get("name")] })
		}
	}
	for name, c := range map[string]struct {
		trouble func(*nodetest.Host, *former)
		state   ledger.State
		why     string
	}{
		"nothing":                    {func(*nodetest.Host, *former) {}, ledger.StateHolding, ""},
		"a mount is not allowed":     {refuse(&ledger.Refusal{Code: ledger.Conflict, Message: "not for users"}), ledger.StateResting, "not for users"},
		"a mount does not answer":    {refuse(errors.New("its disk is silent")), ledger.StateWaiting, "its disk is silent"},
		"its disk is full":           {engineSays(http.StatusBadRequest, "no space left on device"), ledger.StateWaiting, "host n2: "},
		"its engine refuses":         {engineSays(http.StatusBadRequest, "bad option"), ledger.StateResting, "bad option (on host n2)"},
		"a volume plugin is missing": {engineSays(http.StatusNotFound, "plugin not found"), ledger.StateResting, "plugin not found"},
		"the old one is used by now": {func(_ *nodetest.Host, f *former) { f.used = true }, ledger.StateNone, ""},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.InWorld(t, 2, func(w *nodetest.World) {
				home, h := &former{Host: w.Hosts[0]}, w.Hosts[1]
				all := sched.Request{MilliCPU: 3 * sched.Core}
				home.Create("train", all)
				w.Propose(ledger.Command{Reserve: &ledger.Reserve{Placement: "waiter", Name: "waiter", Image: "busybox:latest", Candidates: []string{home.ID}, Request: all, Wait: true}})
				if _, _, err := home.Realize(w.Context(), "waiter", 0, "", []byte(nodetest.Plain)); err != nil {
					t.Fatal(err)
				}
				h.Cfg.Formers = home
				c.trouble(h, home)
				h.RunBackground()
				w.Propose(ledger.Command{Dispatch: &ledger.Dispatch{Placement: "waiter", Candidates: []string{h.ID}}})
				time.Sleep(time.Minute)
				p, there, here := w.Placement("waiter"), []string{"train", "waiter"}, []string(nil)
				if p.State() != c.state || p != nil && !strings.Contains(p.Why, c.why) {
					t.Errorf("it is %v: %+v", p.State(), p)
				}
				if c.state == ledger.StateHolding {
					there, here = there[:1], there[1:]
				}
				nodetest.WantList(t, "its former host", home.Has(), there...)
				nodetest.WantList(t, "the new one", h.Has(), here...)
			})
		})
	}
}
