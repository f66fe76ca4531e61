package consensus

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// held is what a process uses of resources that must not grow.
type held struct {
	goroutines, streams int
	heap                uint64
}

func holds(nd *node) (h held) {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	nd.streams.mu.Lock()
	defer nd.streams.mu.Unlock()
	return held{runtime.NumGoroutine(), len(nd.streams.open), m.HeapInuse}
}

// fullFed is a fedStore on a full disk.
type fullFed struct {
	fedMemory
	tries int
}

func (f *fullFed) save([]byte) error {
	f.tries++
	return syscall.ENOSPC
}

func TestAVoterOnAFullDiskHoldsNoMoreAfterAnHour(t *testing.T) {
	inCluster(t, 4, func(t *testing.T, c *cluster) {
		sick := c.others(c.leader())[0]
		sick.halt()
		fed := &fullFed{}
		sick.stores.fed = fed
		sick.start()
		disk := sick.onDisk()
		disk.Fill(true)
		leader := c.leader()
		leader.halt()
		leader.start() // raft cannot write the next leader's term
		last := uint16(0)
		writeFor := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Second) {
				c.eventually("there is a leader", func() bool { return c.leader() != nil })
				last++
				c.nodes[int(last)%len(c.nodes)].propose(write(last))
			}
		}
		writeFor(5 * time.Minute)
		before := holds(sick)
		writeFor(time.Hour)
		after := holds(sick)
		t.Logf("before: %+v, after an hour: %+v", before, after)
		if after.goroutines > before.goroutines+20 || after.streams > before.streams+5 || after.heap > before.heap+16<<20 {
			t.Errorf("the node's resources grow: %+v after five minutes, %+v an hour later", before, after)
		}
		if fed.tries > 70 {
			t.Errorf("the node tried %d times in 65 minutes to save the cluster's state", fed.tries)
		}
		if sick.value() != last {
			t.Errorf("the node is not fed: it has %d, want %d", sick.value(), last)
		}
		disk.Fill(false)
		if err := <-sick.ended; !errors.Is(err, ErrRestartNeeded) {
			t.Errorf("when the disk has space again, the node ends with: %v", err)
		}
		sick.off()
		sick.start()
		c.eventually("the node votes again", c.complete)
	})
}
