package why_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/pkg/stdcopy"

	"ddocker/api/apitest"
	"ddocker/api/local"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// serveLogs makes a host's engine answer for logs as a real one does, after a delay. Each line of a log that begins with "!" is
// one of stderr.
func serveLogs(h *apitest.Host, delay time.Duration, logOf func(id string) string) {
	rest := h.API.Local.Engine
	h.API.Local.Engine = apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
		if path.Base(r.URL.Path) != "logs" {
			return rest.RoundTrip(r)
		}
		select {
		case <-time.After(delay):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}

		var entries [][]byte
		at := time.Now().UTC()
		for line := range strings.Lines(logOf(path.Base(path.Dir(r.URL.Path)))) {
			stream := stdcopy.Stdout
			line, isStderr := strings.CutPrefix(line, "!")
			if isStderr {
				stream = stdcopy.Stderr
			}
			for at = at.Add(time.Second); line != ""; line = line[min(len(line), 16<<10):] {
				var entry bytes.Buffer
				fmt.Fprintf(stdcopy.NewStdWriter(&entry, stream), "%s %.16384s", at.Format("2006-01-02T15:04:05.000000000Z"), line)
				entries = append(entries, entry.Bytes())
			}
		}
		tail, _ := strconv.Atoi(r.URL.Query().Get("tail"))
		answer := &wire.Recorder{Headers: http.Header{}, Status: http.StatusOK}
		answer.Body.Write(bytes.Join(entries[max(0, len(entries)-tail):], nil))
		return answer.Response(r), nil
	})
}

// runMember starts a member of the job lr on a host, and returns its container.
func runMember(w *apitest.World, index int, host, labels string) string {
	w.Led.Store(true)
	name := protocol.MemberName("lr", index)
	w.Hosts[0].Create(name, member("lr", fmt.Sprintf(`,"ddocker.job.index":"%d","ddocker.node":%q%s`, index, host, labels), ""))
	time.Sleep(15 * time.Second)
	return w.Placement(name).Container
}

func askMembers(w *apitest.World, query string) []protocol.Member {
	w.Helper()
	return apitest.Read[protocol.Job](w, w.Hosts[0].Want(http.StatusOK, "", wire.Get, protocol.PathJobs+"/lr?"+query+"=1", "")).Members
}

func describeResult(m protocol.Member) string {
	return fmt.Sprintf("%.20s %v %t", m.LastLine, m.Metrics, m.IsUnread)
}

func TestEachMemberThatHasRunHasItsResult(t *testing.T) {
	const runs = -1
	cases := []struct {
		code      int
		log, want string
	}{
		{0, "epoch 1\n{\"loss\": 0.50}\n!wandb: Synced\n", `{"loss": 0.50} [{loss 0.50}] false`},
		{0, "{\"loss\": 1}\n" + strings.Repeat("!wandb: a file\n", 300), `{"loss": 1} [{loss 1}] false`},
		{0, "{\"loss\": 1}\nsaved\n!wandb: Synced\n", "saved [] false"},
		{0, "!{\"loss\": 2}\n", `{"loss": 2} [{loss 2}] false`},
		{0, " 1%\r 99%\r   \r\x1b[32m{\"loss\": NaN}\x1b[0m\r\n\n", `{"loss": NaN} [{loss NaN}] false`},
		{0, `{"note": "` + strings.Repeat("x", 20000) + `", "loss": 3}` + "\n", `{"note": "xxxxxxxxxx [{loss 3}] false`},
		{0, "", " [] false"},
		{1, "{\"loss\": 1}\n!KeyError: 'lr'\n", "KeyError: 'lr' [] false"},
		{runs, "{\"epoch\": 4}\n! 12%\n", `{"epoch": 4} [{epoch 4}] false`},
	}
	apitest.InWorld(t, 2, func(w *apitest.World) {
		holder, logs := w.Hosts[1], map[string]string{}
		for i, c := range cases {
			id := runMember(w, i+1, "n2", "")
			logs[id] = c.log
			if c.code != runs {
				holder.Twin.Exit(id, c.code)
			}
		}
		runMember(w, len(cases)+1, "n2", `,"ddocker.job.parallel":"1"`) // it stays queued
		serveLogs(holder, 0, func(id string) string { return logs[id] })

		members := askMembers(w, protocol.QueryResults)
		for i, c := range cases {
			if got := describeResult(members[i]); got != c.want || len(members[i].LastLine) > 200 {
				w.Errorf("%.40q: got %s, want %s", c.log, got, c.want)
			}
		}
		for _, m := range askMembers(w, protocol.QueryDetails) {
			if m.Metrics != nil || m.IsUnread || (m.LastLine != "") != (m.State == protocol.JobFailed) {
				w.Errorf("with only details: %+v", m)
			}
		}

		holder.FailAndSettle()
		for i, m := range askMembers(w, protocol.QueryResults) {
			if hasRun := i < len(cases); m.IsUnread != hasRun {
				w.Errorf("without its host: %+v", m)
			}
		}
	})
}

func TestResultsAreAwaitedLongerThanDetailsAndLateOnesAreMarked(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		runMember(w, 1, "n1", "")
		runMember(w, 2, "n2", "")
		serveLogs(w.Hosts[0], time.Minute, func(string) string { return "late\n" })
		serveLogs(w.Hosts[1], 10*time.Second, func(string) string { return "slow\n" })

		members := askMembers(w, protocol.QueryResults)
		apitest.WantList(t, "results", []string{describeResult(members[0]), describeResult(members[1])}, " [] true", "slow [] false")
	})
}

func TestAHostReadsTheLogsOfTheLargestSweep(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		serveLogs(h, 200*time.Millisecond, func(id string) string { return `{"n": ` + id + "}\n" })
		list := make([]local.MemberDetails, protocol.MaxMembers)
		for i := range list {
			list[i] = local.MemberDetails{Container: strconv.Itoa(i), ReadsLog: true}
		}

		answer, err := h.API.Request(w.Context(), wire.Post, h.ID, local.PathMembers, map[string][]string{protocol.QueryResults: {"1"}}, wire.Raw(list))
		if err != nil || json.Unmarshal(answer.Body.Bytes(), &list) != nil {
			w.Fatal(answer, err)
		}
		for _, m := range list {
			if !m.IsRead || len(m.Metrics) != 1 || m.Metrics[0].Value != m.Container {
				w.Fatalf("%+v", m)
			}
		}
	})
}

func TestAFailureOnAReadOnlyDatasetIsNamed(t *testing.T) {
	complaint := "!OSError: [Errno 30] Read-only file system: '/data/tmp'\n" + strings.Repeat("!  a line of torchrun\n", 150)
	cases := []struct {
		data      string
		code      int
		log, want string
	}{
		{"pets:/data", 1, complaint, "pets@1:/data"},
		{"pets:/data", 1, "!KeyError: 'lr'\n", ""},
		{"pets:/data", 0, complaint, ""},
		{"", 1, complaint, ""},
		{"pets:/data:scratch,pets:/more", 1, complaint, "pets@1:/more"},
	}
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h, logs := w.Hosts[0], map[string]string{}
		h.AddDataset("pets", "bob", map[string]string{"labels.csv": "1"})
		w.As("bob", ledger.Member)
		for i, c := range cases {
			labels := ""
			if c.data != "" {
				labels = `,"ddocker.data":"` + c.data + `"`
			}
			id := runMember(w, i+1, "n1", labels)
			logs[id] = c.log
			h.Twin.Exit(id, c.code)
		}
		w.Settle()
		serveLogs(h, 0, func(id string) string { return logs[id] })

		for i, m := range askMembers(w, protocol.QueryDetails) {
			says := h.Want(http.StatusOK, "", wire.Get, "/ddocker/why/"+m.Name, "").Body
			if want := cases[i].want; m.ReadOnlyData != want || strings.Contains(says, "read-only") != (want != "") {
				w.Errorf("%s has %q, want %q; why says %s", m.Name, m.ReadOnlyData, want, says)
			}
		}
	})
}
