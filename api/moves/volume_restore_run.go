package moves

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

const (
	// abortTimeout bounds the abort of a restore whose client has gone. The hosts also give up by themselves.
	abortTimeout = 10 * time.Second
	// restartPatience is how long a restore waits for its containers while none of their volumes moves.
	restartPatience = 5 * time.Minute
)

// restoreVolumes offers to give the names of volumes other files, and with a POST does so.
func (a *Moves) restoreVolumes(w http.ResponseWriter, c *fleet.Call) error {
	p, err := a.newRestorePlan(c)
	if err == nil {
		err = cmp.Or(p.addRequested(), p.listContainers())
	}
	if err == nil && c.Method == wire.Post {
		c.Audit.With(c.URL.Query())
		err = p.carryOut(c.URL.Query().Get("plan") == p.Plan)
	}
	if err != nil {
		return err
	}
	wire.Reply(w, http.StatusOK, p.VolumeRestore)
	return nil
}

// carryOut extracts the points, passes the names, and waits for the containers.
func (p *restorePlan) carryOut(isAgreed bool) error {
	a, ctx := p.a, p.call.Context()
	if !isAgreed {
		return conflict("the backup or the containers have changed since the restore was offered, so nothing was restored: try again")
	}
	if len(p.extract.Targets) > 0 {
		index, err := a.Decide(ctx, ledger.Command{ExtractPoints: &p.extract})
		if err != nil {
			return err
		}
		defer a.abortExtractions(ctx, index)
		if err := p.awaitExtractions(index); err != nil {
			return err
		}
		p.choose.Dead = slices.DeleteFunc(p.choose.Dead, func(node string) bool { return a.isUp(ctx, node) }) // hours may have passed
	}
	if err := p.listContainers(); err != nil || len(p.Volumes) == 0 {
		return err
	}
	if _, err := a.Decide(ctx, ledger.Command{ChooseVolumes: &p.choose}); err != nil {
		return err
	}
	defer p.describeResult()
	return p.awaitContainers()
}

// awaitExtractions returns when the volumes are ready that the entry at an index has added, and puts them into the choices.
func (p *restorePlan) awaitExtractions(index uint64) error {
	var why string
	err := p.a.AwaitLedger(p.call.Context(), func(l *ledger.Ledger) bool {
		all, missing := l.Extractions(index), len(p.extract.Targets)
		if len(all) < missing {
			why = "the restore was aborted"
		}
		for _, o := range all {
			switch i := p.indexOf(o.Owner, o.Formerly); {
			case o.Extraction() == ledger.ExtractionAborted, i < 0:
				why = cmp.Or(o.Transfer.Restore.Why, "a volume has got another owner")
			case p.a.Gone(o.Home):
				why = "host " + l.NodeName(o.Home) + " does not answer"
			case o.Extraction() == ledger.ExtractionReady:
				p.choose.Choices[i].Volume = o.Name
				missing--
			}
		}
		return missing == 0 || why != ""
	})
	if why != "" {
		return conflict(`nothing was restored, and the backups stay (%s): see also "ddocker doctor"`, why)
	}
	return err
}

// abortExtractions removes the volumes of a restore that have not got their names.
func (a *Moves) abortExtractions(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	if left := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) []*ledger.Object { return l.Extractions(index) }); len(left) > 0 {
		a.Decide(ctx, ledger.Command{AbortTransfer: &ledger.AbortTransfer{Volume: left[0].Name, Transfer: left[0].Transfer.ID, Why: "the restore was interrupted"}})
	}
}

// describeResult says where the volumes are by now, and calls the replaced ones as the caller does, who may be an admin.
func (p *restorePlan) describeResult() {
	names := p.a.CallVolumes(p.call)
	p.Notes = nil
	p.a.Cfg.Log.View(func(l *ledger.Ledger) {
		for i, choice := range p.choose.Choices {
			p.Volumes[i].Host = cmp.Or(l.VolumeRecord(choice.Volume).Host, p.Volumes[i].Host)
			name, _, _ := strings.Cut(choice.Replaces, "@")
			if kept := l.Object(ledger.Volume, name); kept != nil {
				if p.Volumes[i].Kept = names.Of(name); slices.ContainsFunc(l.UsersOf(kept), func(q *ledger.Placement) bool { return q.Owner != kept.Owner }) {
					p.note("Containers of other users keep volume %s until they are recreated.", names.Of(name))
				}
			}
		}
	})
}

// awaitContainers returns when the containers have the chosen volumes and run again, or Failures says why not.
func (p *restorePlan) awaitContainers() error {
	since := time.Now()
	for _, q := range p.followers {
		var state ledger.RemountState
		var why string
		err := p.a.AwaitLedger(p.call.Context(), func(l *ledger.Ledger) bool {
			state, why = l.RemountState(q.ID)
			if slices.ContainsFunc(l.VolumesAway(l.Placement(q.ID)), func(o *ledger.Object) bool { return o.Transfer != nil }) {
				since = time.Now()
			}
			return state != ledger.RemountPending || p.a.Gone(q.Node) || time.Since(since) > restartPatience
		})
		if err != nil {
			return err
		}
		if state == ledger.RemountFailed || state == ledger.RemountPending && slices.Contains(p.Restarted, q.Name) {
			why = p.a.CallVolumes(p.call).InText(cmp.Or(why, "host "+p.a.Hosts.Name(q.Node)+" has not restarted it"))
			p.Failures = append(p.Failures, fmt.Sprintf(`container %s does not run with the restored files yet (%s): see "ddocker why %[1]s"`, q.Name, why))
		}
	}
	return nil
}
