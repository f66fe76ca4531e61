package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ddocker/agent/link"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/internal/crash"
	"ddocker/internal/durable"
	"ddocker/trust/identity"
)

// Limits of a leave.
const (
	leaveTimeout = 20 * time.Second
	// createsGrace is the part of leaveTimeout that a leave waits for unfinished creates on this
	// node.
	createsGrace = 10 * time.Second
	// voteEvery is the pause between two checks whether this node still has its vote, or a voter
	// the CA's key.
	voteEvery = 20 * time.Millisecond
	// stayEvery is the pause between two attempts to undo a failed leave.
	stayEvery = 2 * time.Second
)

// Leave removes this node from the cluster, after other nodes have taken over its vote and the CA's
// key. It returns when the removal is committed, and the agent then ends. It goes on even if ctx
// ends. By is the user who wants it. With force, the node may still have containers.
func (a *Membership) Leave(ctx context.Context, by string, force bool) error {
	select {
	case a.LeaveLock <- struct{}{}:
		defer func() { <-a.LeaveLock }()
	default:
		return &ledger.Refusal{Code: ledger.Conflict, Message: "this host is already leaving the cluster"}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	if err := a.undoLeave(ctx); err != nil { // an earlier leave may have failed
		return err
	}
	if err := a.Log.Read(ctx); err != nil {
		return err
	}
	command := ledger.Remove{Node: a.ID.NodeID(), By: by, Left: true, Force: force}
	var refusal *ledger.Refusal
	was := ledger.Node{}
	a.Log.View(func(l *ledger.Ledger) {
		if refusal = l.MayRemove(&command); refusal == nil && l.Node(command.Node) != nil {
			was = *l.Node(command.Node)
		}
	})
	if refusal != nil {
		return refusal
	}
	note := leaveNote{was.Drained, was.Vote, identity.NewID()}
	if err := a.noteLeaving(note); err != nil {
		return err
	}
	if err := a.carryOutLeave(ctx, note, command); err != nil {
		if a.undoLeave(context.WithoutCancel(ctx)) != nil {
			a.undoLater()
		}
		if p := a.ownParting(); p != nil { // it was removed after all
			a.endAgent(p)
			return nil
		}
		return err
	}
	a.Cfg.Logger.Info("left the cluster; containers keep running", "by", by)
	a.endAgent(a.ownParting())
	return nil
}

// carryOutLeave drains this node, hands over its vote and the CA's key, and removes it from the
// cluster.
func (a *Membership) carryOutLeave(ctx context.Context, note leaveNote, command ledger.Remove) error {
	draining, unvoting, removing := note.requests()
	a.Cfg.Crash.At(crash.LeaveAsked)
	// New containers go to other hosts from here on.
	if err := a.Propose(ctx, ledger.Command{ID: draining, Drain: &ledger.Drain{Node: command.Node, By: command.By + ledger.LeaveSuffix}}); err != nil {
		return err
	}
	a.Cfg.Crash.At(crash.LeaveDrained)
	a.awaitCreates(ctx, command.Node)
	if err := a.giveUpVote(ctx, unvoting); err != nil {
		return err
	}
	a.Cfg.Crash.At(crash.LeaveVoteless)
	if err := a.handOverKey(ctx); err != nil {
		return err
	}
	a.Cfg.Crash.At(crash.LeaveKeyless)
	// After the removal, the other nodes need not answer this one any more. So it also counts as
	// success if this replica of the ledger shows the removal.
	err := a.Propose(ctx, ledger.Command{ID: removing, Remove: &command})
	a.Cfg.Crash.At(crash.LeaveRemoved)
	if a.ownParting() != nil {
		return nil
	}
	return err
}

// awaitCreates waits until all containers are created that have a reservation on this node, but not
// longer than createsGrace. If the agent ended first, the engine might still create such a
// container, and the cluster would not know its owner.
func (a *Membership) awaitCreates(ctx context.Context, self string) {
	ctx, cancel := context.WithTimeout(ctx, createsGrace)
	defer cancel()
	if a.Log.Read(ctx) != nil { // this replica may not show all reservations
		return
	}
	for {
		changed := a.Log.Changed()
		making := false
		a.Log.View(func(l *ledger.Ledger) {
			making = slices.ContainsFunc(l.Live(self), func(p *ledger.Placement) bool { return p.Container == "" })
		})
		if !making {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// giveUpVote returns when this node neither leads nor votes, so that the others do not need it.
func (a *Membership) giveUpVote(ctx context.Context, request string) error {
	if !a.IsVoter(a.ID.NodeID()) {
		return nil
	}
	if err := a.setSuffrage(ctx, ledger.Never, request); err != nil {
		return err
	}
	a.Cfg.Crash.At(crash.LeaveRequested)
	for a.IsVoter(a.ID.NodeID()) {
		if !clock.Sleep(ctx, voteEvery) {
			return fmt.Errorf("host %s is still a voter, because no other host took over its vote within %s: see \"ddocker raft peers\"; nothing was changed",
				a.Cfg.Name, leaveTimeout)
		}
	}
	return nil
}

// setSuffrage sets whether this node may have a vote. Request is the ID of the command, or "".
func (a *Membership) setSuffrage(ctx context.Context, want ledger.Suffrage, request string) error {
	return a.Propose(ctx, ledger.Command{ID: request, Vote: &ledger.Vote{Node: a.ID.NodeID(), Want: want}})
}

// handOverKey returns when at least one voter has the CA's key. It does nothing if this node does
// not have the key; otherwise it may be the only one that has it.
func (a *Membership) handOverKey(ctx context.Context) error {
	ca := a.CA()
	if ca == nil {
		return nil
	}
	key, err := ca.KeyPEM()
	if err != nil {
		return err
	}
	for {
		_, err := AskVoters[struct{}](ctx, a, "/rpc/ca-key/keep", CAKey{key})
		if err == nil {
			return nil
		}
		if !clock.Sleep(ctx, voteEvery) {
			return fmt.Errorf("hand over the CA's key: %w", err)
		}
	}
}

// StoreKey stores the CA's key, which a leaving node hands over to this voter.
func (a *Membership) StoreKey(_ context.Context, k CAKey) (*struct{}, error) {
	switch {
	case !a.IsVoter(a.ID.NodeID()):
		return nil, errors.New("only voters may have the CA's key")
	case a.CA() != nil:
		return &struct{}{}, nil
	}
	if _, err := identity.ParseAuthority(a.ID.Trust().Roots, k.Key); err != nil {
		return nil, err
	}
	err := durable.Write(filepath.Join(a.Cfg.DataDir, FileCAKey), k.Key)
	a.Cfg.Crash.At(crash.LeaveKeyKept)
	return &struct{}{}, err
}

// leaveNote records what the node was before it began to leave. It is in the data directory until
// the node has left or the leave is undone.
type leaveNote struct {
	Drained string          `json:"drained,omitempty"` // the user who had drained it
	Vote    ledger.Suffrage `json:"vote,omitempty"`
	Leave   string          `json:"leave,omitempty"` // ID of this leave; empty in notes of older versions
}

// requests returns the request IDs of the leave's commands.
func (b leaveNote) requests() (drain, vote, remove string) {
	return b.Leave + "/drain", b.Leave + "/vote", b.Leave + "/remove"
}

// noteLeaving saves the note, for undoLeave.
func (a *Membership) noteLeaving(note leaveNote) error {
	text, err := json.Marshal(note)
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(a.Cfg.DataDir, FileLeaving), text)
}

// undoLater makes Stay undo a failed leave as soon as possible.
func (a *Membership) undoLater() {
	select {
	case a.UndoWanted <- struct{}{}:
	default: // Stay has been told already
	}
}

// UndoFailedLeaves undoes leaves that failed, and one that a crash has interrupted. It returns when ctx ends.
func (a *Membership) UndoFailedLeaves(ctx context.Context) {
	if link.FileExists(a.Cfg.DataDir, FileLeaving) {
		a.undoLater()
	}
	for {
		select {
		case <-a.UndoWanted:
		case <-ctx.Done():
			return
		}
		for warned := false; ; warned = true {
			err := a.undoAfterLeave(ctx)
			if err == nil {
				break
			}
			if !warned {
				a.Cfg.Logger.Warn("could not leave the cluster; restoring this host's vote and availability", "err", err)
			}
			if !clock.Sleep(ctx, stayEvery) {
				return
			}
		}
	}
}

// undoAfterLeave calls undoLeave when no leave is under way.
func (a *Membership) undoAfterLeave(ctx context.Context) error {
	select {
	case a.LeaveLock <- struct{}{}:
		defer func() { <-a.LeaveLock }()
		return a.undoLeave(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// undoLeave undoes a leave that failed. It keeps a drain or a vote setting that an administrator
// has changed since. Only [ledger.Never] is overwritten in any case, because the leave sets the
// same. The caller must hold Leaving.
func (a *Membership) undoLeave(ctx context.Context) error {
	if p := a.ownParting(); p != nil { // other nodes do not answer this one any more
		a.endAgent(p)
		return nil
	}
	path := filepath.Join(a.Cfg.DataDir, FileLeaving)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var was leaveNote
	if err := json.Unmarshal(text, &was); err != nil {
		return err
	}
	if err := a.settleRequests(ctx, was); err != nil {
		return err
	}
	if err := a.Log.Read(ctx); err != nil {
		return err
	}
	now := ledger.See(a.Log, func(l *ledger.Ledger) *ledger.Node { return l.Node(a.ID.NodeID()) })
	if now == nil { // the node has left after all
		if p := a.ownParting(); p != nil {
			a.endAgent(p)
		}
		return nil
	}
	if now.IsLeaving() {
		err = a.Propose(ctx, ledger.Command{Drain: &ledger.Drain{Node: a.ID.NodeID(), Open: was.Drained == "", By: was.Drained}})
	}
	if now.Vote == ledger.Never {
		err = errors.Join(err, a.setSuffrage(ctx, was.Vote, ""))
	}
	if err != nil {
		return err
	}
	a.Cfg.Logger.Info("vote and availability restored after a failed leave")
	return errors.Join(os.Remove(path), durable.Sync(a.Cfg.DataDir))
}

// settleRequests makes sure that the commands of a failed leave have either taken effect by now or
// never will. Their answers may have been lost. The ledger carries out only the first command with
// a given request ID, so settleRequests proposes one under each of the IDs that changes nothing: a
// drain of no node.
func (a *Membership) settleRequests(ctx context.Context, was leaveNote) error {
	if was.Leave == "" {
		return nil
	}
	drain, vote, remove := was.requests()
	for _, id := range []string{drain, vote, remove} {
		_, _, err := a.Log.Propose(ctx, ledger.Command{ID: id, Drain: &ledger.Drain{}})
		if err := ledger.ExceptRefusal(err); err != nil {
			return err
		}
	}
	return nil
}
