package agent

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ddocker/agent/link"
	"ddocker/agent/membership"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
)

// A machine that joins becomes exactly one node, whichever machine dies meanwhile. Repeating the
// same command is enough.
func TestWhoeverDiesWhileAMachineJoinsItBecomesANode(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		m := newMatrix(w, false)
		for i, step := range steps("join") {
			for _, by := range []*member{w.leader(), w.hosts[slices.IndexFunc(w.hosts, func(h *member) bool { return h != w.leader() })]} {
				m.join(step, by, fmt.Sprint(step, i, " by ", by.name))
			}
		}
		m.end()
	})
}

// join makes a machine join while one dies at the step, and then leave again.
func (m *matrix) join(step crash.Step, by *member, name string) {
	comes := m.add()
	again := joining(by, by.token())
	dead := m.crashAt(step, 1, m.hosts...)
	comes.start(again)
	var died *member
	m.within(patience, step, func() bool {
		select {
		case died = <-dead:
		default:
			comes.retry(again)
		}
		return died != nil
	})
	time.Sleep(away)
	if died == comes {
		comes.start(again)
	} else if died != nil {
		died.start()
	}
	m.eventually(name+": the cluster is whole", func() bool {
		comes.retry(again)
		return m.isWhole()
	})
	if err := comes.post("/ddocker/leave", nil); err != nil {
		m.t.Errorf("%s: it cannot leave again: %v", name, err)
	}
	m.awaitEnd(comes)
	m.whole()
}

// within waits until the step is reached, and reports an error after d.
func (m *matrix) within(d time.Duration, step crash.Step, reached func() bool) {
	m.t.Helper()
	for end := time.Now().Add(d); !reached(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			m.t.Errorf("no machine comes to %s", step)
			break
		}
	}
	for _, h := range m.hosts {
		h.arm(nil)
	}
}

// outlive waits until a machine has died at the step and the client has its answer. Then it starts
// the machine again and returns it with the answer.
func (m *matrix) outlive(dead <-chan *member, told <-chan error, step crash.Step, limit time.Duration) (died *member, err error) {
	m.t.Helper()
	m.within(limit, step, func() bool {
		select {
		case died = <-dead:
		default:
		}
		return died != nil
	})
	err = <-told
	time.Sleep(away)
	if died != nil {
		died.start()
	}
	return died, err
}

// retry restarts an agent that has ended by itself, as systemd does.
func (h *member) retry(as func(*link.Config)) {
	select {
	case err := <-h.ended:
		h.of.logs.note("the agent of %s has ended with: %v", h.name, err)
		h.forget()
		time.Sleep(time.Second)
		h.start(as)
	default:
	}
}

// A host that leaves is removed in the end, whichever machine dies meanwhile. It can then join
// again like a new one.
func TestWhoeverDiesWhileAHostLeavesItIsGoneAndMayComeBack(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		m := newMatrix(w, true)
		for _, step := range steps("leave") {
			for _, leads := range []bool{true, false} {
				m.leave(step, leads)
			}
		}
		m.end()
	})
}

func (m *matrix) leave(step crash.Step, leads bool) {
	leaves := m.leader()
	if !leads {
		leaves = m.hosts[slices.IndexFunc(m.hosts, func(h *member) bool { return h != leaves && h.votes() })]
	}
	name := fmt.Sprintf("%s, %s leaves, leading: %v", step, leaves.name, leads)
	m.logs.note("%s", name)
	if step == crash.LeaveKeyKept {
		if leaves.inside().members.CA() == nil { // an earlier round has deleted its copy of the key
			leaves = m.hosts[slices.IndexFunc(m.hosts, func(h *member) bool { return h.votes() && h.inside().members.CA() != nil })]
		}
		for _, h := range m.hosts {
			if h != leaves {
				os.Remove(filepath.Join(h.data, membership.FileCAKey))
			}
		}
	}
	dead := m.crashAt(step, 1, m.hosts...)
	told := make(chan error, 1)
	go func() { told <- leaves.post("/ddocker/leave?force=1", nil) }()
	died, err := m.outlive(dead, told, step, patience)
	rest := slices.DeleteFunc(slices.Clone(m.hosts), func(h *member) bool { return h == leaves })
	m.eventually(name+": it is gone", func() bool {
		if ended := leaves.hasEnded(); ended {
			return true
		}
		if !rest[0].knows(leaves.name) {
			return false // the host does not know that yet
		}
		err = leaves.post("/ddocker/leave?force=1", nil)
		time.Sleep(time.Second)
		return false
	})
	m.logs.note("%s: the client was told %v", name, err)
	m.hosts = rest
	m.whole()
	if rest[0].knows(leaves.name) {
		m.t.Errorf("%s: the ledger still has it", name)
	}
	leaves.forget()
	// A host that only knows from others that it was removed keeps its identity.
	if left := leaves.secrets(); len(left) > 0 && died == leaves && (step == crash.LeaveParted || step == crash.LeaveWiping) || len(left) > 0 && died != leaves {
		m.t.Errorf("%s: these files are still on its disk: %q", name, left)
	}
	m.rejoin(leaves, rest[0], rest[0].token())
	m.whole()
}

// hasEnded reports whether the agent has ended by itself.
func (h *member) hasEnded() bool {
	select {
	case err := <-h.ended:
		h.of.logs.note("the agent of %s has ended with: %v", h.name, err)
		return true
	default:
		return false
	}
}

// knows reports whether h's ledger has a node with this name.
func (h *member) knows(name string) bool {
	return ledger.See(h.inside().Log, func(l *ledger.Ledger) bool { return l.NodeNamed(name) != nil })
}

// secrets returns the files that a host outside any cluster should not have.
func (h *member) secrets() []string {
	return slices.DeleteFunc(listFiles(h.data), func(name string) bool {
		return name == dirAudit || name == dirUsage || name == dirAdmitted || name == membership.FileParted || name == dirImages || name == "handback.json"
	})
}

// A change of voters is completed, whichever machine dies meanwhile.
func TestWhoeverDiesWhileVotersChangeTheRightOnesVoteInTheEnd(t *testing.T) {
	inWorld(t, 6, func(t *testing.T, w *world) {
		m := newMatrix(w, false)
		for _, step := range steps("vote") {
			m.vote(step)
		}
		m.end()
	})
}

// vote takes the vote from the leader. That needs every kind of change.
func (m *matrix) vote(step crash.Step) {
	leads := m.leader()
	asked := m.hosts[slices.IndexFunc(m.hosts, func(h *member) bool { return h != leads })]
	dead := m.crashAt(step, 1, m.hosts...)
	demote := func() error { return asked.post("/ddocker/raft/demote/"+leads.name, nil) }
	told := make(chan error, 1)
	go func() { told <- demote() }()
	_, err := m.outlive(dead, told, step, 2*patience)
	m.eventually(fmt.Sprint(step, ": the host is no voter any more"), func() bool {
		if err != nil {
			err = demote()
		}
		return err == nil && m.isWhole() && !leads.votes()
	})
	if err := asked.post("/ddocker/raft/automatic/"+leads.name, nil); err != nil {
		m.t.Errorf("%s: %v", step, err)
	}
	m.whole()
}

// isWhole reports whether the condition of whole holds.
func (m *matrix) isWhole() bool {
	return m.leader() != nil && !slices.ContainsFunc(m.hosts, func(h *member) bool { return !h.settled(len(m.hosts)) })
}

// A machine dies at every step in some test: each step belongs to one of the operations.
func TestEveryStepIsOnAWay(t *testing.T) {
	on := map[crash.Step]bool{}
	for _, way := range slices.Concat(slices.Sorted(maps.Keys(ways())), []string{"join", "leave", "vote", "migrate", "transfer", "lend", "freeze", "backup", "shelve", "archive"}) {
		for _, s := range steps(way) {
			on[s] = true
		}
	}
	for _, s := range crash.Steps() {
		if !on[s] {
			t.Errorf("no test covers step %s", s)
		}
	}
}
