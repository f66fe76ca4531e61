package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/protocol"
	"ddocker/test/vnet"
)

// chat is a receiver in the virtual network, and the notices for it.
type chat struct {
	*Receiver
	began time.Time

	mu      sync.Mutex
	notices []notice.Notice
	seconds []int    // of each request, from the start
	texts   []string // likewise
}

// inChat feeds a chat that gives the answers in turn, and then 200.
func inChat(t *testing.T, answers []http.HandlerFunc, play func(*testing.T, *chat)) {
	synctest.Test(t, func(t *testing.T) {
		network := vnet.New(1)
		listener, err := network.Boot("10.0.0.9").Listen(":80")
		if err != nil {
			t.Fatal(err)
		}
		c := &chat{began: time.Now()}
		c.Receiver = &Receiver{Address: "http://10.0.0.9/hooks/secret", Transport: NewTransport(network.Boot("10.0.0.1").Dial), Since: c.began, List: func() []notice.Notice {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.notices
		}}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var message struct{ Text string }
			body, _ := io.ReadAll(r.Body)
			if err := json.Unmarshal(body, &message); err != nil || r.URL.Path != "/hooks/secret" || r.Header.Get("Content-Type") != "application/json" {
				t.Errorf("%s %v: %v", r.URL, r.Header, err)
			}
			c.mu.Lock()
			nth := len(c.texts)
			c.seconds, c.texts = append(c.seconds, int(time.Since(c.began).Seconds())), append(c.texts, message.Text)
			c.mu.Unlock()
			if nth < len(answers) {
				answers[nth](w, r)
			}
		})}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { server.Serve(listener) })
		running.Go(func() { c.Run(ctx) })
		defer running.Wait()
		defer server.Close()
		defer cancel()
		play(t, c)
	})
}

// makeNotice returns a notice with this text in it, for a user.
func makeNotice(user, text string) notice.Notice {
	var troubles notice.Troubles
	troubles.NoteChecks([]protocol.Complaint{{Host: text, Check: "c", Problem: text}}, time.Now())
	n := troubles.List(time.Now())[0]
	n.User, n.Container = user, text
	return n
}

func (c *chat) set(list ...notice.Notice) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notices = list
}

// after returns the requests after a while.
func (c *chat) after(d time.Duration) (seconds []int, texts []string) {
	time.Sleep(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.seconds), slices.Clone(c.texts)
}

func answer(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func TestAMessageIsTriedAgainWhenTheReceiverAllowsIt(t *testing.T) {
	type answers = []http.HandlerFunc
	broken, drops := answer(500, ""), func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for name, c := range map[string]struct {
		answers
		seconds []int
		failure string
	}{
		"taken":              {answers{answer(204, "")}, []int{1}, ""},
		"broken":             {slices.Repeat(answers{broken}, 10), []int{1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1111}, ""},
		"hangs":              {answers{hang, drops}, []int{1, 13, 17}, ""},
		"seconds":            {answers{answer(429, "", "Retry-After", "30")}, []int{1, 31}, ""},
		"a date":             {answers{answer(429, "", "Retry-After", "Mon, 01 Jan 2024 00:01:00 GMT", "Date", "Mon, 01 Jan 2024 00:00:00 GMT")}, []int{1, 61}, ""},
		"Discord's body":     {answers{answer(429, `{"retry_after": 6.5}`)}, []int{1, 7}, ""},
		"Discord's headers":  {answers{answer(429, `{"retry_after": 2000}`, "Retry-After", "2", "X-RateLimit-Remaining", "0", "X-RateLimit-Reset-After", "9.1")}, []int{1, 10}, ""},
		"Mattermost's":       {answers{answer(429, "", "X-Ratelimit-Remaining", "0", "X-Ratelimit-Reset", "5")}, []int{1, 6}, ""},
		"nonsense":           {answers{answer(429, "", "Retry-After", "NaN"), answer(429, "", "Retry-After", "-5")}, []int{1, 3, 7}, ""},
		"for ever":           {answers{answer(429, "", "Retry-After", "1e300")}, []int{1}, ""},
		"revoked":            {answers{answer(404, "no such hook: secret")}, []int{1}, "it answers 404 Not Found"},
		"redirected":         {answers{answer(307, "", "Location", "/elsewhere")}, []int{1}, "it answers 307 Temporary Redirect"},
		"hangs for too long": {answers{hang, hang, hang, answer(429, "", "Retry-After", "9000")}, []int{1, 13, 27, 45}, "it answers 429 Too Many Requests"},
	} {
		t.Run(name, func(t *testing.T) {
			inChat(t, c.answers, func(t *testing.T, chat *chat) {
				chat.set(makeNotice("bob", "one"))
				if got, _ := chat.after(20 * time.Minute); !slices.Equal(got, c.seconds) || chat.Failure() != c.failure {
					t.Errorf("requests in the seconds %v and the failure %q, want %v and %q", got, chat.Failure(), c.seconds, c.failure)
				}
			})
		})
	}
}

func TestDiscordsOldAPIAsksForMilliseconds(t *testing.T) {
	server := httptest.NewServer(answer(429, "", "Retry-After", "1500"))
	defer server.Close()
	for path, want := range map[string]time.Duration{
		"/api/webhooks/1/token":       1500 * time.Millisecond,
		"/api/webhooks/1/token/slack": 1500 * time.Millisecond,
		"/api/v6/webhooks/1/token":    1500 * time.Millisecond,
		"/api/v10/webhooks/1/token":   1500 * time.Second,
		"/hooks/secret":               1500 * time.Second,
	} {
		if got := post(t.Context(), server.Client().Transport, server.URL+path, nil).wait; got != want {
			t.Errorf("%s: waits %v, want %v", path, got, want)
		}
	}
}

func TestWhatIsOldOrUntrueIsNotSent(t *testing.T) {
	usedUp := answer(200, "", "X-RateLimit-Remaining", "0", "X-RateLimit-Reset-After", "60")
	inChat(t, []http.HandlerFunc{usedUp}, func(t *testing.T, c *chat) {
		old, first := makeNotice("bob", "old"), makeNotice("bob", "first")
		old.At = old.At.Add(-time.Second)
		c.set(old, first)
		time.Sleep(10 * time.Second)
		c.set(old, first, makeNotice("bob", "answered"))
		time.Sleep(10 * time.Second)
		c.set(old, first, makeNotice("", "second"))
		seconds, texts := c.after(5 * time.Minute)
		want := []string{"`bob`: check `c` fails on `first`: `first`. See `ddocker doctor`", "admins: check `c` fails on `second`: `second`. See `ddocker doctor`"}
		if !slices.Equal(seconds, []int{1, 61}) || !slices.Equal(texts, want) {
			t.Errorf("in the seconds %v: %q", seconds, texts)
		}
	})
}

func TestABurstIsMergedWithItsWarningsFirst(t *testing.T) {
	inChat(t, nil, func(t *testing.T, c *chat) {
		var list []notice.Notice
		for i := range 500 {
			list = append(list, makeNotice("bob", fmt.Sprint("n", i)))
		}
		list[7].Event = protocol.NoticePreempting
		c.set(list...)
		seconds, texts := c.after(time.Minute)
		all := strings.Join(texts, "\n")
		if !slices.Equal(seconds, []int{1, 2}) || !strings.HasPrefix(all, "`bob`: check `c` fails on `n7`") ||
			strings.Count(all, "`bob`") != 1+maxBacklog || strings.Count(all, "\n459 more notices") != 1 || !strings.Contains(all, "n499") {
			t.Errorf("in the seconds %v:\n%s", seconds, all)
		}
	})
}

func TestNamesStayText(t *testing.T) {
	spans := regexp.MustCompile("`[^`\n]*[^`\n\\\\]`")
	active := regexp.MustCompile(`[<>\x00-\x1f\x{202e}]|@\w|&\w|://`)
	for _, name := range []string{
		"<!channel>", "<@U1>", "@everyone @here @all", "here", "eve@lab", "a_b_c", "*b* ~s~ ||x||", "[x](https://example.org)", "&lt;!here&gt;",
		"`` @all `", "a\n```\n@all", `DOMAIN\`, "\x1b[2J\u202e", "%s%!", strings.Repeat("@😀", 2000),
	} {
		for address, field := range map[string]string{
			"https://chat.invalid/services/T/B/x": "text", "https://chat.invalid/api/webhooks/1/x/slack": "text",
			"https://chat.invalid/api/webhooks/1/x": "content", "https://chat.invalid/api/v10/webhooks/1/x?thread_id=2": "content",
		} {
			body, _ := compose(address, []notice.Notice{makeNotice("eve@all", name)}, 9999)
			var message map[string]any
			if err := json.Unmarshal(body, &message); err != nil {
				t.Fatal(err)
			}
			text, _ := message[field].(string)
			line, _, _ := strings.Cut(text, "\n9999 more")
			if spans.ReplaceAllString(line, "X") != "X: check X fails on X: X. See X" || active.MatchString(line) || countUnits(text) > 2000 {
				t.Errorf("%q to %s: %s", name, address, body)
			}
			if field == "content" && fmt.Sprint(message["allowed_mentions"]) != "map[parse:[]]" ||
				field == "text" && (message["user"] != "eve@all" || message["event"] != "doctor" || message["container"] != name) {
				t.Errorf("%q to %s: %s", name, address, body)
			}
		}
	}
}

func TestNoFailureNamesTheAddress(t *testing.T) {
	server := httptest.NewUnstartedServer(answer(200, "ok"))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	transport := NewTransport(func(ctx context.Context, address string) (net.Conn, error) {
		if address != server.Listener.Addr().String() {
			return nil, &net.DNSError{Name: address}
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})
	for address, want := range map[string]string{
		server.URL + "/secret":         "its certificate is not trusted",
		"http://secret.invalid/secret": "the name of its host is not found",
		"http://[secret/":              "its address is not valid",
	} {
		if got := post(t.Context(), transport, address, nil).failure; got != want {
			t.Errorf("%s: %q", address, got)
		}
	}
	transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	if got := post(t.Context(), transport, server.URL, nil).failure; got != "" {
		t.Errorf("with a trusted certificate: %s", got)
	}
}
