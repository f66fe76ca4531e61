package notices

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/notices/notice"
	"ddocker/api/wire"
)

// What a user has seen is kept by the node that was told, and by the leader. So it holds on all the user's machines.

// PathMarks is where other nodes reach [Board.ServeMarks].
const PathMarks = "/rpc/notices"

const (
	// leaderTime is how long the leader may take to say what a user has seen. The user's prompt waits for that.
	leaderTime = 150 * time.Millisecond
	// maxBody bounds a list of IDs or marks, in bytes.
	maxBody = 1 << 20
)

// userMarks is what one node tells another, which answers with its own [notice.Marks].
type userMarks struct {
	User  string
	Marks notice.Marks
}

// listUnseen answers with the caller's notices that no terminal has shown, and those that can still be answered.
func (b *Board) listUnseen(w http.ResponseWriter, c *fleet.Call) error {
	user, list := b.Who(c).Name, b.listFor(c)
	seen := b.mergeMarks(user, nil)
	isOld := func(n notice.Notice) bool { return !n.Keep && (seen.Has(&n) || time.Since(n.At) > notice.MaxAge) }
	if list = slices.DeleteFunc(list, isOld); slices.ContainsFunc(list, func(n notice.Notice) bool { return !n.Keep }) {
		seen = b.mergeMarks(user, b.exchangeMarks(c.Context(), user, seen))
		list = slices.DeleteFunc(list, isOld)
	}
	reply(w, list)
	return nil
}

// markSeen takes the IDs of notices that a terminal has shown. It ignores those that the caller does not have.
func (b *Board) markSeen(w http.ResponseWriter, c *fleet.Call) error {
	var ids []string
	if err := json.NewDecoder(http.MaxBytesReader(w, c.Body, maxBody)).Decode(&ids); err != nil {
		return wire.Refusef(http.StatusBadRequest, "the body must be a list of the IDs of notices: %s", err)
	}
	slices.Sort(ids)
	user, list, shown := b.Who(c).Name, b.listFor(c), notice.Marks{}
	for i := range list {
		if _, has := slices.BinarySearch(ids, list[i].ID()); has {
			shown.Add(&list[i], time.Now())
		}
	}
	b.exchangeMarks(context.WithoutCancel(c.Context()), user, b.mergeMarks(user, shown))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// mergeMarks adds to what a user has seen, and returns a copy of it all.
func (b *Board) mergeMarks(user string, more notice.Marks) notice.Marks {
	all := notice.Marks{}
	b.remember(func(m *memory) bool {
		maps.Copy(all, m.Seen[user])
		changed := all.Merge(more)
		if changed {
			m.Seen[user] = maps.Clone(all)
		}
		return changed
	})
	return all
}

// exchangeMarks gives a user's marks to the leader, and returns the leader's. Without an answer it returns none.
func (b *Board) exchangeMarks(ctx context.Context, user string, own notice.Marks) (leaders notice.Marks) {
	leader := b.Cfg.Raft.Status().Leader
	if leader == "" || leader == b.Cfg.Self {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://node"+PathMarks, bytes.NewReader(wire.Raw(userMarks{user, own}))) // it is well-formed
	answer, err := b.Cfg.Peer(leader).RoundTrip(request)
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(answer.Body, maxBody)).Decode(&leaders) != nil {
		return nil
	}
	return leaders
}

// ServeMarks takes what a user has seen from another node, and answers with what this one knows.
func (b *Board) ServeMarks(w http.ResponseWriter, r *http.Request) {
	var told userMarks
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&told); err != nil {
		wire.Fail(w, http.StatusBadRequest, "read the marks of notices: %s", err)
		return
	}
	wire.Reply(w, http.StatusOK, b.mergeMarks(told.User, told.Marks))
}
