package sched

import (
	"slices"
	"testing"
)

func TestRangesThatEndFirstChooseFirst(t *testing.T) {
	h := testHost()
	of := func(first, last uint16) PortRequest {
		return PortRequest{Host: first, End: last, Container: 1, Proto: "tcp"}
	}
	for _, c := range []struct {
		ports []PortRequest
		want  []uint16 // nil: not enough ports
	}{
		{[]PortRequest{of(80, 81)}, []uint16{81}},
		{[]PortRequest{of(7, 9), of(7, 8), {Host: 7, Proto: "tcp"}}, []uint16{9, 8, 7}},
		{[]PortRequest{of(7, 8), of(7, 8), of(7, 8)}, nil},
		{[]PortRequest{of(7, 8), {Proto: "tcp"}, {Proto: "tcp"}}, []uint16{7, 8, 9}},
	} {
		g, shortage, ok := Allocate(h, &Request{Ports: c.ports}, 7, nil)
		if _, fits := Fit(h, &Request{Ports: c.ports}); fits != ok || ok != (c.want != nil) {
			t.Errorf("%v: fits %v, granted %v: %s", c.ports, fits, ok, shortage)
			continue
		}
		var got []uint16
		for i := range c.want {
			got = append(got, g.Ports[i].Host)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%v: got %v, want %v", c.ports, got, c.want)
		}
	}
}

// Ports that no other host has are preferred, but their lack is no reason to refuse.
func TestARangeTakesWhatFitsWhereOtherHostsHaveSomeOfIt(t *testing.T) {
	h := testHost()
	h.Held.AddSocket(Socket{Number: 9, Proto: "tcp"})
	next := func(_ string, from int) int { // another host has port 7
		for from == 7 || from == 9 {
			from++
		}
		return from
	}
	r := &Request{Ports: []PortRequest{{Host: 7, End: 8, Proto: "tcp"}, {Host: 8, End: 9, Proto: "tcp"}}}
	if g, shortage, ok := Allocate(h, r, 1, next); !ok || g.Ports[0].Host != 7 || g.Ports[1].Host != 8 {
		t.Errorf("got %+v, %+v", g, shortage)
	}
}

func TestAPortIsHeldAtItsAddress(t *testing.T) {
	at := func(ip string) Socket { return Socket{53, "udp", ip} }
	for _, c := range []struct {
		held, wanted string
		whole, taken bool
	}{
		{"127.0.0.1", "10.0.0.1", false, false},
		{"127.0.0.1", "10.0.0.1", true, true},
		{"127.0.0.1", "127.0.0.1", false, true},
		{"127.0.0.1", "", false, true},
		{"127.0.0.1", "0.0.0.0", false, true},
		{"", "127.0.0.1", false, true},
		{"::", "0.0.0.0", false, true},
	} {
		held := Held{Whole: c.whole}
		held.AddSocket(at(c.held))
		if got := held.HasSocket(at(c.wanted)); got != c.taken {
			t.Errorf("%+v: got %v", c, got)
		}
		if ports := slices.Collect(held.Ports()); !slices.Equal(ports, []Port{{53, "udp"}}) {
			t.Errorf("%+v: it holds %v", c, ports)
		}
	}
}

// The request has 20,000 ports, like "-p 2000-21999:2000-21999".
func BenchmarkAllotThousandsOfPorts(b *testing.B) {
	h := testHost()
	var r Request
	for n := range uint16(20000) {
		h.Held.AddSocket(Socket{Number: 30000 + n, Proto: "tcp"})
		r.Ports = append(r.Ports, PortRequest{Host: 2000 + n, Proto: "tcp"})
	}
	for b.Loop() {
		if _, shortage, ok := Allocate(h, &r, 1, nil); !ok {
			b.Fatal(shortage)
		}
	}
}
