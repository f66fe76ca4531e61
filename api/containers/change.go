package containers

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"ddocker/api/admission"
	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/api/request"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// holder passes the request on to the engine that has the container.
func (a *Containers) holder(w http.ResponseWriter, c *fleet.Call) error {
	return a.forward(w, c, c.Container.Target)
}

// forward is holder for a container that may have changed since the router found it.
func (a *Containers) forward(w http.ResponseWriter, c *fleet.Call, t ledger.Target) error {
	t, err := a.Reach(w, c, t)
	if err != nil {
		return err
	}
	a.Send(w, c, t.Node, t.Container)
	return nil
}

// upload is holder for a copy into a container. Its refusal may advise to move a volume.
func (a *Containers) upload(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.Reach(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	if err := a.CheckEntry(c, t); err != nil {
		return err
	}
	if a.hasVolumesAway(t.Placement) {
		answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
		a.Send(answer, c, t.Node, t.Container)
		a.passAnswer(w, c, answer)
	} else {
		a.Send(w, c, t.Node, t.Container)
	}
	return nil
}

// start starts or restarts a container.
func (a *Containers) start(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.admitStart(w, c); err != nil {
		return err
	}
	t := c.Container.Target
	if !t.Placement.HasQueueEntry() { // otherwise its present host does not matter
		var err error
		if t, err = a.Reach(w, c, t); err != nil {
			return err
		}
	}
	if err := cmp.Or(a.checkOldID(c.Ref, c.Container), a.checkLostVolumes(t.Placement), a.checkAddress(c.Context(), t.Placement)); err != nil {
		return err
	}
	c = c.WithBody(nil)
	now, started, err := t, true, error(nil)
	if t.Placement.Gang() != nil {
		err = a.startGang(c, t)
	} else {
		now, started, err = a.prepareStart(c, t)
	}
	if err == nil && t.Placement != nil {
		a.warnOfQuota(w.Header(), t.Placement)
		a.warnOfAliases(w.Header(), c.Container)
	}
	if err != nil && t.Placement.State() == ledger.StateHolding && a.hasVolumesAway(t.Placement) && c.Context().Err() == nil {
		a.autoRemove(c.Context(), t) // see sendStart
	}
	switch {
	case err != nil:
		return a.CallVolumes(c).InError(a.adviseMove(c, t.Placement, err))
	case started:
		w.WriteHeader(http.StatusNoContent)
	default:
		return a.sendStart(w, c, now)
	}
	return nil
}

// adviseMove adds the way to another host to the refusal of a start for which the container's host lacks resources. Ddocker's own
// commands look for that host themselves.
func (a *Containers) adviseMove(c *fleet.Call, p *ledger.Placement, err error) error {
	refused, ok := errors.AsType[*wire.StatusError](err)
	lacksCapacity := ok && refused.Status == http.StatusServiceUnavailable && (refused.Kind == protocol.KindFull || refused.Kind == protocol.KindUnfit)
	mayLeave := func(l *ledger.Ledger) bool {
		return l.NodeCount() > 1 && !l.IsTiedBesideVolumes(p)
	}
	if !lacksCapacity || c.IsFromDdocker() || p.State() != ledger.StateResting || !ledger.See(a.Cfg.Log, mayLeave) {
		return err
	}
	advised := *refused
	advice := `; if another host has free resources, "ddocker start --move ` + p.Name + `" starts the container there, with its files`
	if advised.Message += advice; refused.Sentence != nil {
		advised.Sentence = ledger.Sentencef("%s%s", refused.Sentence, advice)
	}
	return &advised
}

func (a *Containers) hasVolumesAway(p *ledger.Placement) bool {
	return ledger.See(a.Cfg.Log, func(l *ledger.Ledger) bool { return len(l.VolumesAway(p)) > 0 })
}

// queryJoined marks the start of a client whose create has put the container in the queue. It starts nothing.
const queryJoined = "joined"

// prepareStart gets a container its place, and returns the container that has it. Started says that the cluster has
// started it from the queue: a second start could run a short job twice.
func (a *Containers) prepareStart(c *fleet.Call, t ledger.Target) (now ledger.Target, started bool, err error) {
	joined := t.Placement != nil && wire.ParseBool(c.URL.Query().Get(queryJoined))
	wait, err := a.TakeTerms(c, t.Placement)
	if err != nil {
		return t, false, err
	}
	t, due, err := a.TakeStart(c.Context(), t)
	if err != nil {
		return t, false, err
	}
	p := t.Placement
	if !p.HasQueueEntry() && (joined || due && !wait && c.Row.Path == fleet.PathStart) {
		_, err := a.CheckLate(c.Context(), p)
		return t, true, err
	}
	if p.Rests() {
		query := c.URL.Query()
		query.Set(local.QueryReadied, "1")
		*c = *c.WithQuery(query)
	}
	now, err = a.claim(c.Context(), t, wait, ledger.StartArrived)
	return now, p.HasQueueEntry() || p != nil && !now.Placement.Woke.Equal(p.Woke), err
}

// TakeTerms takes from a start's query what it says about the container's place, in the words of a
// create's labels.
func (a *Containers) TakeTerms(c *fleet.Call, p *ledger.Placement) (wait bool, err error) {
	query, said := c.URL.Query(), request.Spec{Labels: map[string]string{}}
	for _, name := range []string{protocol.LabelWait, protocol.LabelTime, protocol.LabelSpare} {
		if query.Has(name) {
			said.Labels[name] = query.Get(name)
			query.Del(name)
		}
	}
	*c = *c.WithQuery(query)
	wait, need, spare, err := said.Patience()
	if err != nil {
		return false, wire.Invalid("%s", err)
	}
	if p != nil && (need > 0 || spare) {
		_, err = a.Decide(c.Context(), ledger.Command{Terms: &ledger.Terms{Placement: p.ID, Time: need, Spare: spare}})
	}
	return wait, err
}

// ignoredStartBody is the length in bytes up to which engines ignore the body of a start.
const ignoredStartBody = 7

// admitStart returns an error if a start request has a body that engines do not ignore, or a checkpoint
// directory that does not come from an administrator. Engines before 25 accept a whole HostConfig from
// old clients in that body. It would replace the one from the create, which the ledger has checked.
func (a *Containers) admitStart(w http.ResponseWriter, c *fleet.Call) error {
	body, err := io.ReadAll(http.MaxBytesReader(w, c.Body, wire.MaxBody))
	if err != nil {
		return wire.Invalid("read the request: %s", err)
	}
	if len(body) > ignoredStartBody && !slices.Contains([]string{"", "null", "{}"}, strings.TrimSpace(string(body))) {
		return wire.Invalid("starting container with non-empty request body was deprecated since API v1.22 and removed in v1.24") // Docker's own words
	}
	if query := c.URL.Query(); query.Get("checkpoint-dir") != "" && !a.Who(c).Admin() {
		return admission.Refused("checkpoint-dir", query.Get("checkpoint-dir"), "")
	}
	return nil
}

// renameTimeout bounds a rename on its holder.
const renameTimeout = 30 * time.Second

// rename changes the name in the ledger first, where names are unique. If the engine then refuses,
// it restores the old name.
func (a *Containers) rename(w http.ResponseWriter, c *fleet.Call) error {
	t, err := a.ReachSettled(w, c, c.Container.Target)
	if err != nil {
		return err
	}
	name := c.URL.Query().Get("name")
	if !containerName.MatchString(name) {
		return wire.Refusef(http.StatusBadRequest, badName, name)
	}
	name = strings.TrimPrefix(name, "/")
	if t.Placement == nil { // as far as this replica knows
		if err := a.Cfg.Log.Read(c.Context()); err != nil {
			return err
		}
		if now, refusal := a.Resolve(c.Context(), t.Container); refusal == nil && now.Node == t.Node {
			t = now
		}
	}
	if t.Placement == nil {
		return a.renameUnmanaged(w, c, t, name)
	}
	if _, err := a.Decide(c.Context(), ledger.Command{Rename: &ledger.Rename{Placement: t.Placement.ID, Name: name}}); err != nil {
		var taken *ledger.Refusal
		if errors.As(err, &taken) && taken.Code == ledger.Conflict {
			err = a.adviseOtherName(c, name, nil, taken.Between("Error when allocating new name: ", ""))
		}
		return err
	}
	// The engine's answer is needed even if the client disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), renameTimeout)
	defer cancel()
	c.Request = c.WithContext(ctx)
	watched := &wire.Recorder{Headers: w.Header()}
	a.Send(watched, c, t.Node, t.Container)
	if watched.Status >= http.StatusMultipleChoices {
		back := ledger.Command{Rename: &ledger.Rename{Placement: t.Placement.ID, Name: t.Name}}
		_, _, err := a.Cfg.Log.Propose(context.WithoutCancel(ctx), back)
		if err := ledger.ExceptRefusal(err); err != nil {
			a.Log.Warn("could not restore the name of a container", "container", t.Name, "err", err)
		}
	}
	w.WriteHeader(watched.Status)
	w.Write(watched.Body.Bytes())
	return nil
}

// renameUnmanaged renames a container that was made outside the cluster. The engine alone renames
// it, as the ledger has only the host's report of it. The new name must be free in the cluster all
// the same.
func (a *Containers) renameUnmanaged(w http.ResponseWriter, c *fleet.Call, t ledger.Target, name string) error {
	taken := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Refusal { return l.NameTaken(name) })
	if taken != nil && name != t.Name {
		return a.adviseOtherName(c, name, nil, taken)
	}
	a.Send(w, c, t.Node, t.Container)
	return nil
}
