package runner

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/gpu"
	"ddocker/sched"
)

func TestOnlyTwoFreshReadingsOfThePresentRunStopAContainer(t *testing.T) {
	p := &ledger.Placement{Node: "here", Container: "c", Grant: sched.Grant{GPUs: []string{"GPU-a"}, Share: sched.Share{Bytes: 2 << 30, Total: 12 << 30}}}
	const above, within, unread = 3 << 30, 2 << 30, gpu.Unread
	for what, c := range map[string]struct {
		readings []int64
		apart    time.Duration // between two readings
		age      time.Duration // of the last one
		started  string
		want     Action
	}{
		"twice above":        {[]int64{above, above}, 2 * time.Second, 0, "then", StopOutgrown},
		"one reading twice":  {[]int64{above, above}, 0, 0, "then", Nothing},
		"two peaks":          {[]int64{above, within, above}, 2 * time.Second, 0, "then", Nothing},
		"an unknown reading": {[]int64{above, above, unread}, 2 * time.Second, 0, "then", Nothing},
		"old readings":       {[]int64{above, above}, 2 * time.Second, 5 * time.Second, "then", Nothing},
		"an earlier run":     {[]int64{above, above}, 2 * time.Second, 0, "later", Nothing},
	} {
		l := &Look{Node: "here", Now: noon, Placement: p, Container: &engine.Details{Running: true, Started: c.started}, HasNeighbour: true, Current: true}
		l.Memory.Share.Started = "then"
		for _, used := range c.readings {
			l.Now = l.Now.Add(c.apart)
			l.Memory.Share.note(&gpu.State{At: l.Now, GPUs: []gpu.GPU{{UUID: "GPU-a", Processes: []gpu.Process{{Container: "c", Memory: used}}}}}, p)
		}
		l.Now = l.Now.Add(c.age)
		if l.Memory.observe(l); Next(l) != c.want {
			t.Errorf("%s: action %d, want %d", what, Next(l), c.want)
		}
	}
}

func TestAnExcessIsWithdrawnAlsoIfItsContainerRestsAlready(t *testing.T) {
	p := &ledger.Placement{Node: "here", Container: "c", Last: &sched.Grant{}, Excess: &ledger.Excess{Container: "c", Started: "then"}}
	l := &Look{Node: "here", Now: noon, Placement: p, Container: &engine.Details{Started: "then"}, Current: true}
	if !p.Rests() || !needsRunner(p) || Next(l) != RecordExcess || !l.findOutgrow().Over {
		t.Errorf("needs a runner: %v, action %d", needsRunner(p), Next(l))
	}
}

func TestGPUsThatAreOwedToTheQueueAreReturned(t *testing.T) {
	p := &ledger.Placement{Node: "here", Container: "c", Grant: sched.Grant{GPUs: []string{"GPU-a"}}}
	for want, c := range map[Action]*engine.Details{StopOutgrown: {Running: true, Started: "then"}, Rest: {Created: noon.Add(-RestAfter)}} {
		for _, owes := range []bool{false, true} {
			l := &Look{Node: "here", Now: noon, Placement: p, Container: c, Current: true, MayRest: true, HasQueue: true, OwesGPUs: owes}
			l.Memory.Ended, l.Memory.Share = c.Created, ShareUse{Above: aboveFor, Read: noon}
			if got := Next(l); (got == want) != owes {
				t.Errorf("owed: %t, running: %t: action %d", owes, c.Running, got)
			}
		}
	}
}
