package agent

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ddocker/protocol"
)

// postBody sends a body to the agent, as root.
func (h *member) postBody(path, body string) {
	h.of.t.Helper()
	req, _ := http.NewRequestWithContext(h.of.soon(), http.MethodPost, "http://"+net.JoinHostPort(h.ip, socketPort)+path, strings.NewReader(body))
	resp, err := h.of.web.RoundTrip(req)
	if err != nil {
		h.of.t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode >= http.StatusMultipleChoices {
		h.of.t.Fatalf("%s: %s", path, text)
	}
}

// readNotices returns the notices that a terminal would show, and marks them as it would.
func (h *member) readNotices() (texts []string) {
	h.of.t.Helper()
	var list []protocol.Notice
	if err := h.ask(http.MethodGet, protocol.PathUnseen, &list); err != nil {
		h.of.t.Fatal(err)
	}
	var ids []string
	for _, n := range list {
		texts, ids = append(texts, n.Text), append(ids, n.ID)
	}
	body, _ := json.Marshal(ids)
	h.postBody(protocol.PathUnseen, string(body))
	return texts
}

// chatServer takes webhooks. That of the path /secret-hangs never answers.
type chatServer struct {
	mu     sync.Mutex
	events map[string][]string // by path
}

func (c *chatServer) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.URL.Path == "/secret-hangs" {
		<-r.Context().Done()
		return
	}
	var message struct {
		Notices []struct{ Event, Container string }
	}
	json.Unmarshal(body, &message)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range message.Notices {
		c.events[r.URL.Path] = append(c.events[r.URL.Path], strings.TrimSpace(n.Event+" "+n.Container))
	}
}

// want compares what has come to a path since the last call, after a while.
func (c *chatServer) want(t *testing.T, after time.Duration, path string, events ...string) {
	t.Helper()
	time.Sleep(after)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.events[path], events) {
		t.Errorf("%s has got %q, want %q", path, c.events[path], events)
	}
	delete(c.events, path)
}

func TestNoticesComeOnceThroughAChangeOfLeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		listener, err := w.net.Boot("10.3.0.1").Listen(":80")
		if err != nil {
			t.Fatal(err)
		}
		chat := &chatServer{events: map[string][]string{}}
		server := &http.Server{Handler: chat}
		go server.Serve(listener)
		defer server.Close()
		time.Sleep(20 * time.Second)
		leader := w.leader()
		others := slices.DeleteFunc(slices.Clone(w.hosts), func(h *member) bool { return h == leader })
		h, works := others[0], "/secret-works"
		runJob := func(name string) {
			if _, err := h.create(w.soon(), wanted{name: name, on: h.name, labels: protocol.LabelJob + "=" + name}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		runJob("history")
		w.exit("history", 1)
		time.Sleep(time.Second)
		if first, second := h.readNotices(), others[1].readNotices(); len(first) != 1 || !strings.HasPrefix(first[0], "job history has failed") || second != nil {
			t.Errorf("one machine shows %q, and then another %q", first, second)
		}

		time.Sleep(11 * time.Second)
		h.postBody(protocol.PathSettings, `{"notify": ["http://10.3.0.1/secret-hangs", "http://10.3.0.1`+works+`"]}`)
		runJob("early")
		runJob("late")
		w.exit("early", 0)
		chat.want(t, 15*time.Second, works, "done early")
		chat.want(t, 55*time.Second, works)
		complaints := h.checks("?now=1").Complaints
		if len(complaints) != 1 || complaints[0].Problem != `webhook 1 of "notify" does not accept notices: it does not answer within 10s` {
			t.Errorf("doctor finds %+v", complaints)
		}
		h.postBody(protocol.PathSettings, `{"notify": ["http://10.3.0.1`+works+`"]}`)
		time.Sleep(2 * time.Second)
		if got := failing(h.checks("?now=1")); got != "" {
			t.Errorf("without that webhook, doctor finds %s", got)
		}

		leader.kill()
		w.exit("late", 137)
		chat.want(t, time.Minute, works, "out-of-memory late")
		chat.want(t, 80*time.Second, works, "host-down")
		if got := h.readNotices(); len(got) != 3 || !strings.HasPrefix(got[2], "host "+leader.name+" is down") {
			t.Errorf("the terminal shows %q", got)
		}
		if logs := w.logs.all(); strings.Contains(logs, "secret-") || !strings.Contains(logs, "a webhook does not accept notices") {
			t.Error("the agents' logs have an address, or lack the failure")
		}
		leader.start()
		w.whole()
	})
}
