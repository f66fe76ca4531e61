package access

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestParseMapping(t *testing.T) {
	for text, want := range map[string]Mapping{
		"8888": {8888, 8888, false}, "15432:5432": {15432, 5432, true}, "0:65535": {0, 65535, true},
		"": {}, "0": {}, "80:0": {}, "65536": {}, ":80": {}, "80:": {}, "+80": {}, "53/udp": {}, "0.0.0.0:80:80": {},
	} {
		if got, err := ParseMapping(text); got != want || (err != nil) != (want == Mapping{}) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

// recording is a stream of ports that has ended.
type recording struct {
	bytes.Buffer
}

func (*recording) Close() error      { return nil }
func (*recording) CloseWrite() error { return nil }

// followLists returns what is forwarded after these lists, and the sentences.
func followLists(t *testing.T, lists ...[]protocol.ListeningPort) (open []int, news string) {
	var stream recording
	for _, list := range lists {
		must(t, json.NewEncoder(&stream).Encode(list))
	}
	var said strings.Builder
	f := &forwarder{name: "nb", out: io.Discard, news: &said, find: true, known: map[int]protocol.ListeningPort{}, said: map[string]time.Time{}}
	ctx, cancel := context.WithCancel(t.Context())
	f.follow(ctx, &stream)
	for _, m := range f.open {
		open = append(open, m.Port)
		m.close()
	}
	f.serving.Wait() // ends only if the other ports were closed before
	cancel()
	if len(f.known) != len(open) {
		t.Errorf("%d ports are remembered", len(f.known))
	}
	return open, said.String()
}

func portsFrom(first, n int) (list []protocol.ListeningPort) {
	for i := range n {
		list = append(list, protocol.ListeningPort{Port: first + i, Program: "ray"})
	}
	return list
}

func TestPortsThatHaveGoneGiveTheirPlaceBack(t *testing.T) {
	restarting, steady := portsFrom(26006, 1), portsFrom(26007, 1)
	open, news := followLists(t, slices.Concat(restarting, steady, portsFrom(61000, 40)), slices.Concat(restarting, steady),
		append(steady, portsFrom(61100, 40)...), append(steady, portsFrom(61200, 20)...))
	if len(open) != maxFound || strings.Contains(news, "Only") {
		t.Errorf("%v\n%s", open, news)
	}
	for _, want := range []int{26006, 26007, 61100, 61219} {
		if !slices.Contains(open, want) {
			t.Errorf("%d is not among %v", want, open)
		}
	}
}

func TestRandomPortsGiveWayToAChosenOne(t *testing.T) {
	crowd := portsFrom(61000, maxFound+1)
	open, news := followLists(t, crowd, append(portsFrom(26006, 1), crowd...))
	if len(open) != maxFound || !slices.Contains(open, 26006) || !slices.Contains(open, 61000) || !strings.Contains(news, "Only 64 ports") {
		t.Errorf("%v\n%s", open, news)
	}
}

func TestAServerInANotebooksCellIsForwarded(t *testing.T) {
	open, _ := followLists(t, []protocol.ListeningPort{{Port: 27860, Program: "ipykernel_launcher", Cell: true}, {Port: 29001, Program: "ipykernel_launcher"}})
	if !slices.Equal(open, []int{27860}) {
		t.Error(open)
	}
}
