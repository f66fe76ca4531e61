package runner_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

// noFiles copies the description of a container of its own host, and nothing else.
type noFiles struct {
	host.Files // nil: the other methods are not called
	h          *nodetest.Host
	staged     files.Description
	install    func() error
	fault      error // ends each pass, after some bytes
}

func (f *noFiles) Describe(ctx context.Context, from files.Source) (d files.Description, err error) {
	var has struct{ Image string }
	if d.Inspection, err = f.h.Docker.Inspect(ctx, from.Container); err == nil {
		err = json.Unmarshal(d.Inspection, &has)
	}
	d.Image = has.Image
	return d, err
}

func (f *noFiles) Pull(ctx context.Context, pass files.Pull) (_ files.Pulled, err error) {
	if f.fault != nil {
		pass.Report(100)
		return files.Pulled{Bytes: 100}, f.fault
	}
	f.staged, err = f.Describe(ctx, pass.From)
	return files.Pulled{}, err
}

func (*noFiles) Measure(context.Context, files.Source, files.Parts) (files.Size, error) {
	return files.Size{}, nil
}

func (*noFiles) Reserve(context.Context, []files.Pull, []files.Size) (func(), error) {
	return func() {}, nil
}

func (*noFiles) Verify(context.Context, string) error                       { return nil }
func (*noFiles) Unshare(context.Context, string) error                      { return nil }
func (f *noFiles) Staged(string) (files.Description, error)                 { return f.staged, nil }
func (f *noFiles) Install(context.Context, string, string, ...string) error { return f.install() }
func (*noFiles) IsLinked(string) (bool, error)                              { return false, nil }
func (*noFiles) Retract(context.Context, string) error                      { return nil }
func (*noFiles) KeepBallast(context.Context) error                          { return nil }
func (*noFiles) RepairStages(context.Context) error                         { return nil }
func (*noFiles) Stages() ([]string, error)                                  { return nil, nil }

func (*noFiles) Placeholders(context.Context) (map[string]files.Placeholder, error) { return nil, nil }

func TestAContainerRunsOnceAfterItsMoveWhateverItsTargetSays(t *testing.T) {
	for name, c := range map[string]struct {
		trouble func(*nodetest.Host, *noFiles)
		why     string // empty if it arrives
		stops   bool
	}{
		"nothing": {func(*nodetest.Host, *noFiles) {}, "", true},
		"a mount is not allowed": {func(h *nodetest.Host, _ *noFiles) {
			h.Cfg.Admit = func(context.Context, *ledger.Placement, []byte) ([]byte, error) {
				return nil, &ledger.Refusal{Code: ledger.Conflict, Message: "not for users"}
			}
		}, "not for users", false},
		"each pass fails after it has got something new": {func(_ *nodetest.Host, f *noFiles) { f.fault = errors.New("bad block") }, "bad block", false},
		"its files cannot be installed": {func(_ *nodetest.Host, f *noFiles) {
			f.install = func() error { return errors.New("bad disk") }
		}, "bad disk", true},
		"it hears no leader for a moment": {func(h *nodetest.Host, f *noFiles) {
			f.install = func() error {
				h.Replica.Cut(true)
				time.AfterFunc(10*time.Second, func() { h.Replica.Cut(false) })
				return nil
			}
		}, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.InWorld(t, 1, func(w *nodetest.World) {
				h := w.Hosts[0]
				f := &noFiles{h: h, install: func() error { return nil }}
				h.Cfg.Files = f
				c.trouble(h, f)
				h.RunBackground()
				p, old := h.Create("nb", sched.Request{Memory: 1 << 28})
				before, err := h.Docker.Details(w.Context(), begun(h, old))
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				w.Propose(ledger.Command{Migrate: &ledger.Migrate{Placement: p.ID, Container: old, Candidates: []string{h.ID}, Request: sched.Request{Memory: 1 << 29}}})
				time.Sleep(2 * time.Minute)
				p = w.Placement(p.ID)
				if p.Migrated == nil || !strings.Contains(p.Migrated.Why, c.why) || (p.Container == old) != (c.why != "") || (p.Grant.Memory == 1<<28) != (c.why != "") {
					t.Fatalf("it is %+v after %+v", p, p.Migrated)
				}
				if now, err := h.Docker.Details(w.Context(), p.Container); err != nil || !now.Running || (now.Started != before.Started) != c.stops {
					t.Errorf("it is %+v, %v; it was started at %s", now, err, before.Started)
				}
				nodetest.WantList(t, "the engine", h.Has(), "nb")
			})
		})
	}
}
