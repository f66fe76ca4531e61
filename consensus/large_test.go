package consensus

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// Each of a thousand hosts reports a change a minute. One real reader stands for the 142 that each
// of seven servers feeds.
func TestWhatAThousandHostsCostAServerAndAReader(t *testing.T) {
	const hosts, readers, seconds, headers = 1000, 142, 30, 300 // headers: of HTTP, TLS and TCP, for each answer
	inCluster(t, 8, func(t *testing.T, c *cluster) {
		n, l := c.wantReaders(1)[0], c.leader()
		l.propose(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
		report := func(host int, port uint16) {
			o := ledger.Observe{Node: fmt.Sprintf("%032d", host), Seen: l.Applied(), Store: "containerd", Ports: []sched.Socket{{Number: port, Proto: "tcp"}}}
			for i := range 60 {
				o.Images = append(o.Images, ledger.Holding{ID: fmt.Sprintf("sha256:%064d", i)})
			}
			l.propose(ledger.See(l, func(l *ledger.Ledger) ledger.Command { return l.Report(o) }))
		}
		for host := range hosts {
			id := fmt.Sprintf("%032d", host)
			l.propose(ledger.Command{Register: &ledger.Register{Node: id, Name: id}})
		}
		for host := range 10 {
			report(host, 1)
		}
		time.Sleep(2 * saveEvery)
		state, _, _ := n.stores.fed.load()
		calls, received := n.calls.Load(), n.received.Load()
		tick := time.Tick(time.Minute / hosts)
		for i := range hosts * seconds / 60 {
			<-tick
			report(i%10, uint16(8000+i))
		}
		c.within(time.Second, "the reader has all reports", func() bool { return n.Applied() == l.Applied() })
		rate := (n.received.Load() - received + headers*(n.calls.Load()-calls)) * readers / seconds
		if t.Logf("a server sends %d bytes a second", rate); rate > 1e6 {
			t.Error("that is more than 1 MB")
		}
		if now, _, _ := n.stores.fed.load(); !bytes.Equal(state, now) {
			t.Error("the reader wrote its whole state again")
		}
		for v := range 3 {
			began := time.Now()
			if err := n.Wait(t.Context(), n.propose(write(uint16(v)))); err != nil || time.Since(began) > 50*time.Millisecond {
				t.Errorf("the reader saw its own write after %v: %v", time.Since(began), err)
			}
		}
	})
}

// wear counts what a reader would write if its state had 30 MB, as that of a thousand hosts has.
type wear struct {
	fedMemory
	bytes int
}

func (w *wear) save([]byte) error       { w.bytes += 30e6; return nil }
func (w *wear) add(record []byte) error { w.bytes += len(record) + 8192; return nil } // and blocks of the file system

// Each of a thousand hosts reports a change an hour.
func TestWhatAQuietDayCostsAReadersDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores, disk := NewStores(), &wear{}
		stores.fed = disk
		c := &Consensus{stores: stores, fsm: newFSM(stores, nil)}
		for i := range uint64(24_000) {
			c.fsm.feed([]entry{{Index: i + 1, Data: make([]byte, 250)}})
			c.saved.bytes = 30e6
			c.saveIfDue()
			time.Sleep(time.Hour / 1000)
		}
		if t.Logf("it writes %d MB", disk.bytes/1e6); disk.bytes > 200e6 {
			t.Error("that is more than 200")
		}
	})
}

func TestANodeWithoutALeaderAsksLessAndLess(t *testing.T) {
	inCluster(t, 8, func(t *testing.T, c *cluster) {
		n, alive := c.wantReaders(1)[0], map[string]bool{}
		others := c.others(n)
		for _, o := range others {
			alive[o.id] = true
		}
		c.believe(alive)
		n.shutOut.Store(true)
		time.Sleep(time.Minute)
		before := n.calls.Load()
		if err := n.Read(t.Context()); err == nil {
			t.Fatal("it reads")
		}
		if calls := n.calls.Load() - before; calls > 35 {
			t.Errorf("%d calls in five seconds", calls)
		}
		index := others[0].propose(write(3))
		n.shutOut.Store(false)
		c.within(2*time.Second, "it follows again", func() bool { return n.Applied() >= index })
	})
}

func TestAReaderStartsWithTheUndamagedPartOfItsJournal(t *testing.T) {
	path := filepath.Join(t.TempDir(), fedFile)
	start := func() *node {
		stores := NewStores()
		stores.fed = fedOnDisk(path)
		c := &Consensus{stores: stores, fsm: newFSM(stores, nil)}
		if err := c.restoreState(); err != nil {
			t.Fatal(err)
		}
		return &node{Consensus: c, stores: stores}
	}
	n := start()
	hear := func(v uint16) {
		data, _ := ledger.Encode(write(v))
		n.fsm.feed([]entry{{Index: uint64(v), At: time.Unix(1, 0), Data: data}})
		n.saved.at = time.Time{}
		n.saveIfDue()
	}
	want := func(journal []byte, v uint16) {
		t.Helper()
		if err := os.WriteFile(path+journalSuffix, journal, 0o600); err != nil {
			t.Fatal(err)
		}
		if n = start(); n.value() != v {
			t.Fatalf("it shows %d, not %d, with the journal %q", n.value(), v, journal)
		}
	}
	hear(1)
	hear(2)
	hear(3)
	_, journal, _ := n.stores.fed.load()
	record := len(journal) / 2
	want(journal, 3)
	want(journal[record:], 1)
	for at := range journal {
		damaged := bytes.Clone(journal)
		damaged[at]++
		want(damaged, uint16(1+at/record))
		want(journal[:at], uint16(1+at/record))
	}
	hear(4)
	hear(5)
	if v := start().value(); v != 5 {
		t.Errorf("after a start with a torn journal it saved %d, not 5", v)
	}
	want(journal, 4) // a crash left the old journal
}

func TestAServerKnowsItsLogAfterAPowerFailureWithoutASnapshot(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *cluster) {
		l := c.leader()
		l.propose(write(7))
		for _, o := range c.others(l) {
			o.crash()
		}
		l.Propose(t.Context(), write(8)) // is in its log, but not committed
		time.Sleep(saveEvery)
		if index := l.Status().SnapshotIndex; index != 0 {
			t.Errorf("it wrote a snapshot at %d", index)
		}
		disk := l.stores.Copy()
		for note, want := range map[string]uint16{
			disk.fed.loadNote(): 7, fmt.Sprintln(l.Status().LastIndex, l.term(), 0): ledger.New().Settings().StartPort,
		} {
			l.crash()
			l.stores = disk.Copy()
			l.stores.fed.saveNote(note)
			l.start()
			if time.Sleep(time.Second); l.value() != want {
				t.Errorf("with the note %q it shows %d, not %d", note, l.value(), want)
			}
		}
	})
}

func FuzzUnpack(f *testing.F) {
	message, _ := pack(0, []entry{{Index: 7, At: time.Unix(5, 6), Data: []byte("{}\n")}, {Index: 8}})
	for at := range len(message) + 1 {
		f.Add(message[:at])
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		entries, err := unpack(message, new(int))
		if err != nil {
			return
		}
		message, _ = pack(0, entries)
		if again, err := unpack(message, new(int)); err != nil || fmt.Sprint(again) != fmt.Sprint(entries) {
			t.Errorf("%v became %v, %v", entries, again, err)
		}
	})
}

func TestANodeWithoutALeaderConnectsToFewMembers(t *testing.T) {
	members := make([]Member, 100)
	for i := range members {
		members[i] = Member{ID: fmt.Sprint("n", i), Alive: true}
	}
	c, asked := &Consensus{cfg: Config{ID: "n0", Members: func() []Member { return members }}}, map[string]bool{}
	for range 200 {
		asked[c.leaderToAsk("")] = true
	}
	if len(asked) != informants {
		t.Errorf("it asks %v", asked)
	}
}
