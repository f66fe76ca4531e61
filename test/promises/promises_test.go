package promises

import (
	"testing"
	"time"
)

// newCluster returns two hosts with two GPUs each. Alice and bob have a quota of two.
func newCluster(running ...*Work) *Cluster {
	for i, w := range running {
		w.Since = time.Duration(i)
	}
	return &Cluster{
		Hosts: []Host{
			{Name: "a", Memory: 10, GPUs: []GPU{{ID: "a0", Model: "titan", Memory: 12}, {ID: "a1", Model: "titan", Memory: 12}}},
			{Name: "b", Memory: 10, GPUs: []GPU{{ID: "b0", Memory: 12}, {ID: "b1", Memory: 12}}},
		},
		Running: running,
		Limits:  map[string]Limit{"alice": {Quota: 2, Hard: 0.5}, "bob": {Quota: 2}},
	}
}

// onGPU returns a container of alice.
func onGPU(id string) *Work {
	return &Work{Name: id, Account: "alice", Request: Request{GPUs: 1}, Host: id[:1], Held: []string{id}}
}

func TestVictimsLeaveTheirOwnerTheQuota(t *testing.T) {
	c := newCluster(onGPU("a0"), onGPU("a1"), onGPU("b0"))
	w := &Work{Account: "bob", Request: Request{GPUs: 1, Model: "titan"}}
	if victims := c.FindVictims(w); len(victims) != 1 || victims[0].Host != "a" || !c.MayStop(victims[0], w, victims) {
		t.Errorf("the victims for one GPU are %v, want one of the two oldest", victims)
	}
	w.GPUs = 2
	if c.FindVictims(w) != nil || c.MayStop(c.Running[0], w, c.Running[:2]) {
		t.Error("alice may be left with one GPU")
	}
}

func TestLaterWorkMustLeaveTheMemory(t *testing.T) {
	for memory, isKept := range map[int64]bool{3: false, 4: true} {
		c := newCluster(&Work{Name: "earlier", Account: "alice", Request: Request{Memory: 4}, Host: "a"})
		c.Waiting = []*Work{{Name: "first", Account: "bob", Request: Request{GPUs: 1, Model: "titan", Memory: 7}}}
		later := &Work{Name: "later", Account: "alice", Request: Request{Memory: memory}, Host: "a"}
		var o Overtaking
		if err := o.Start(c, later); err != nil {
			t.Fatal(err)
		}
		c.Running = []*Work{later}
		if err := o.Check(c); (err != nil) != isKept {
			t.Errorf("later work with memory %d: %v", memory, err)
		}
	}
}

func TestLaterWorkNeedNotForeseeAResize(t *testing.T) {
	c := newCluster(&Work{Name: "earlier", Account: "alice", Request: Request{Memory: 4}, Host: "a"})
	first := &Work{Name: "first", Account: "bob", Request: Request{GPUs: 1, Model: "titan", Memory: 7}}
	later := &Work{Name: "later", Account: "alice", Request: Request{Memory: 3}, Host: "a"}
	c.Waiting = []*Work{first}
	var o Overtaking
	if err := o.Start(c, later); err != nil {
		t.Fatal(err)
	}

	c.Running, first.Memory = append(c.Running, later), 5
	if err := o.Check(c); err != nil {
		t.Error(err)
	}
}

func TestAResizeExcusesOnlyWorkThatLeftRoomForTheOldSize(t *testing.T) {
	for name, tc := range map[string]struct {
		taken, resized int64
		isKept         bool
	}{
		"it left room, and the request grows":      {3, 8, false},
		"it left none, and the request grows":      {5, 8, true},
		"it left none, and the request shrinks":    {5, 6, true},
		"the request shrinks until it fits beside": {5, 5, false},
	} {
		c := newCluster(&Work{Name: "earlier", Account: "alice", Request: Request{Memory: 4}, Host: "a"})
		first := &Work{Name: "first", Account: "bob", Request: Request{GPUs: 1, Model: "titan", Memory: 7}}
		later := &Work{Name: "later", Account: "alice", Request: Request{Memory: tc.taken}, Host: "a"}
		c.Waiting = []*Work{first}
		var o Overtaking
		if err := o.Start(c, later); err != nil {
			t.Fatal(err)
		}

		c.Running, first.Memory = []*Work{later}, tc.resized
		if err := o.Check(c); (err != nil) != tc.isKept {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLaterWorkMayUseHostsThatAreNotReserved(t *testing.T) {
	for reserved, isKept := range map[string]bool{"a": true, "b": false} {
		c := newCluster(onGPU("b0"), onGPU("a0"))
		c.Waiting = []*Work{{Name: "first", Account: "bob", Request: Request{GPUs: 2}, Reserved: []string{reserved}}}
		var o Overtaking
		if err := o.Start(c, onGPU("a1")); err != nil {
			t.Fatal(err)
		}
		c.Running[1] = onGPU("a1")
		if err := o.Check(c); (err != nil) != isKept {
			t.Errorf("with host %s reserved: %v", reserved, err)
		}
	}
}

func TestRoomThatIsFreedForAnotherRequestIsNotTheFirstOnes(t *testing.T) {
	for vacated, isTaken := range map[string]bool{"a": false, "b": true} {
		c := newCluster(onGPU("b0"))
		c.Limits = nil
		c.Waiting = []*Work{
			{Name: "first", Account: "bob", Request: Request{GPUs: 2}},
			{Name: "preempting", Account: "carol", Request: Request{GPUs: 1}, Vacated: []string{vacated}, Since: 1},
		}
		var o Overtaking
		if err := o.Start(c, onGPU("a0")); (err != nil) != isTaken {
			t.Errorf("after a preemption on host %s: %v", vacated, err)
		}
	}
}

func TestARequestThatLacksOneGPUAfterAPreemptionKeepsItsMemory(t *testing.T) {
	for promised, isTaken := range map[int]bool{1: true, 2: false} {
		c := newCluster(onGPU("b0"))
		c.Limits = nil
		c.Waiting = []*Work{
			{Name: "first", Account: "bob", Request: Request{GPUs: 2, Memory: 7}},
			{Name: "preempting", Account: "carol", Request: Request{GPUs: promised}, Vacated: []string{"a"}, Since: 1},
		}
		var o Overtaking
		if err := o.Start(c, &Work{Name: "later", Account: "alice", Request: Request{Memory: 4}, Host: "a"}); (err != nil) != isTaken {
			t.Errorf("with %d GPUs promised to another request: %v", promised, err)
		}
	}
}

func TestOnlyTheNeedsOfAnEarlierRequestExcuseAWait(t *testing.T) {
	for name, tc := range map[string]struct {
		memory    int64
		since     time.Duration
		model     string
		isExcused bool
	}{
		"it takes the memory":  {4, 2, "titan", true},
		"it leaves enough":     {3, 2, "titan", false},
		"it came first":        {4, 0, "titan", false},
		"another host is free": {4, 2, "", false},
		"it does not fit":      {11, 2, "titan", false},
	} {
		c := newCluster(onGPU("a0"))
		w := &Work{Account: "bob", Request: Request{GPUs: 1, Model: tc.model, Memory: tc.memory}, Since: tc.since}
		c.Waiting = []*Work{w, {Account: "bob", Request: Request{GPUs: 2, Model: "titan", Memory: 7}, Since: 1}}
		if got := c.FitsOnlyByOvertaking(w); got != tc.isExcused {
			t.Errorf("%s: excused is %v", name, got)
		}
	}
}

func TestTheHardLimitCountsDistinctGPUs(t *testing.T) {
	share := func(id string) *Work {
		w := onGPU(id)
		w.Share, w.NeverPreempted = 1, true
		return w
	}
	if c := newCluster(share("a0")); c.ExceedsHardLimit(share("a0")) || !c.ExceedsHardLimit(share("a1")) {
		t.Error("a limit of 0.5 must allow shares of exactly one GPU")
	}
}
