package ledger

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"ddocker/sched"
)

// crowd returns a ledger of n placements with two ports each, a hundred per host.
func crowd(b *testing.B, n int) *Ledger {
	b.Helper()
	l := New()
	for i := range (n + 99) / 100 {
		id := fmt.Sprint("n", i)
		must(b, l, Command{Register: &Register{Node: id, Name: "gpu" + id, Capacity: Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 1 << 40}}})
	}
	for i := range n {
		must(b, l, among(i, n))
	}
	return l
}

// among returns the reservation of the i-th of n placements, with five candidates.
func among(i, n int) Command {
	hosts := (n + 99) / 100
	c := place(fmt.Sprint("p", i), fmt.Sprint("c", i), sched.Request{
		MilliCPU: 10, Memory: 1 << 20, Ports: []sched.PortRequest{{Proto: "tcp"}, {Proto: "tcp"}},
	})
	c.ID = fmt.Sprint("r", i)
	c.Reserve.Candidates = nil
	for k := range 5 {
		c.Reserve.Candidates = append(c.Reserve.Candidates, fmt.Sprint("n", (i+k)%hosts))
	}
	return c
}

// BenchmarkApply measures one reservation in a ledger of n placements, with and without its
// release.
func BenchmarkApply(b *testing.B) {
	for _, n := range []int{100, 10000} {
		b.Run(fmt.Sprintf("reserve+release/%d", n), func(b *testing.B) {
			l := crowd(b, n)
			b.ReportAllocs()
			for i := n; b.Loop(); i++ {
				must(b, l, among(i, n))
				must(b, l, Command{Release: &Release{Placement: fmt.Sprint("p", i)}})
			}
		})
		b.Run(fmt.Sprintf("reserve/%d", n), func(b *testing.B) {
			l := crowd(b, n)
			b.ReportAllocs()
			for i := n; b.Loop(); i++ {
				must(b, l, among(i, n))
				b.StopTimer()
				must(b, l, Command{Release: &Release{Placement: fmt.Sprint("p", i)}})
				b.StartTimer()
			}
		})
	}
}

func BenchmarkSnapshot(b *testing.B) {
	l := crowd(b, 10000)
	whole := saved(b, l)
	b.Run("take", func(b *testing.B) { // while a snapshot is taken, no command is applied
		b.ReportAllocs()
		for b.Loop() {
			l.Snapshot()
		}
	})
	b.Run("write", func(b *testing.B) {
		b.SetBytes(int64(len(whole)))
		b.ReportAllocs()
		for b.Loop() {
			if _, err := l.Snapshot().WriteTo(io.Discard); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("restore", func(b *testing.B) {
		b.SetBytes(int64(len(whole)))
		b.ReportAllocs()
		for b.Loop() {
			if err := New().Restore(bytes.NewReader(whole)); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkReserveThousandsOfPorts measures "-p 45000-64999:45000-64999" while another user's
// container has the same ports on one of a hundred hosts.
func BenchmarkReserveThousandsOfPorts(b *testing.B) {
	l := crowd(b, 10000)
	c := place("many", "many", sched.Request{})
	for n := range uint16(20000) {
		c.Reserve.Request.Ports = append(c.Reserve.Request.Ports, sched.PortRequest{Host: 45000 + n, Proto: "tcp"})
	}
	c.Reserve.Owner, c.Reserve.Asked, c.Reserve.Candidates = "alice", "n0", []string{"n1"}
	must(b, l, c)
	other := *c.Reserve
	other.Placement, other.Name, other.Owner, other.Candidates = "others", "others", "bob", []string{"n0", "n2"}
	for b.Loop() {
		must(b, l, Command{Reserve: &other})
		must(b, l, Command{Release: &Release{Placement: "others"}})
	}
}

// BenchmarkQueue measures the choice of hosts for 100 queued containers among 1,000 hosts, of which the last 10 are free.
func BenchmarkQueue(b *testing.B) {
	const hosts, free, queued = 1000, 10, 100
	for _, kind := range []string{"plain", "volume", "pinned"} {
		b.Run(kind, func(b *testing.B) {
			l := New()
			apply := func(c Command) { // without the checks of must, which take long in a large ledger
				if refusal := l.apply(&c).Refusal; refusal != nil {
					b.Fatal(refusal)
				}
			}
			apply(Command{Raise: &Raise{To: Version}})
			reserve := func(name, node string) *Reserve {
				return &Reserve{Placement: name, Name: name, Request: sched.Request{Memory: 1 << 39}, Candidates: []string{node}, Wait: true}
			}
			for i := range hosts {
				node := fmt.Sprintf("n%03d", i)
				apply(Command{Register: &Register{Node: node, Name: node, Capacity: Capacity{Cores: sched.CPUs(0, 1, 2, 3), Memory: 3 << 38}}})
				if i < hosts-free {
					apply(Command{Reserve: reserve("on-"+node, node)})
				}
			}
			for i := range queued {
				c := reserve(fmt.Sprint("queued", i), "n000")
				switch kind {
				case "volume":
					c.Volumes = []string{c.Name}
				case "pinned":
					c.Request.Host = "n000"
				}
				apply(Command{Reserve: c})
			}
			b.ReportAllocs()
			for b.Loop() {
				l.Next(start(), func(*Placement, string) bool { return true }) // the leader's plan
				l.Ahead("", start())                                           // part of every create
			}
		})
	}
}
