package dashboard_test

import (
	"io"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/moby/term"

	"ddocker/cli/clitest"
)

const topPicture = `{"Time":"2026-01-01T12:00:00Z","Stamp":"1","User":"alice",
	"Line":[{"Name":"sweep","User":"alice","Wants":"2× T4","Since":"2026-01-01T09:00:00Z","Room":"2026-01-01T12:00:00Z","Why":"full"}],
	"Hosts":[
	{"Name":"gpu10","State":"alive","Cores":8,"FreeMilliCPU":6000,"Containers":[{"Name":"train","Owner":"alice","State":"running","Image":"\u001b[2J"}],
	 "Cards":[{"Index":"0","Model":"NVIDIA T4","State":"held","Container":"train","Owner":"alice","Utilization":100,"Hour":"//////8AAAAAAGRkZGRk"}]},
	{"Name":"gpu2","State":"drained","Cores":8,"FreeMilliCPU":8000,"Reason":"drained by root",
	 "Cards":[{"Index":"0","Model":"T4","State":"held","Container":"nb","Owner":"bob","Utilization":9},{"Index":"1","Model":"T4","State":"free"}]}]}`

func TestTopWithoutATerminalPrintsOnePicture(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/now", http.StatusOK, topPicture)
	g.Runs(t, "", "top").Wants(t, 0, `Free now  0 T4, 6 cores
Queued    1 container; your sweep is number 1, starts now
Yours     1 running container, 1 GPU (alice)
Hosts     1 alive, gpu2 drained

HOST   GPU  MODEL  STATE    USER   CONTAINER  UTIL  MEMORY  LAST HOUR  TEMP  POWER  UNTIL  NOTE
gpu2   0    T4     held     bob    nb         9%    -       -          -     -      -      -
gpu2   1    T4     drained  -      -          -     -       -          -     -      -      -
gpu10  0    T4     held     alice  train      100%  -        _#        -     -      -      -

#  NAME   USER   WANTS  WAITED   ROOM  WHY IT WAITS
1  sweep  alice  2x T4  3 hours  now   full

NAME   USER   HOST   STATE    TYPE  IMAGE  PORTS  STATUS
train  alice  gpu10  running  -     ?[2J   -      -

HOST   STATE    ROLE  FREE GPUS  FREE CORES  FREE MEMORY  VERSION  NOTE
gpu2   drained  -     0/2        8/8         0.0/0G       -        drained by root
gpu10  alive    -     0/1        6/8         0.0/0G       -        -
`)
}

var drawnLine = regexp.MustCompile("\033\\[([0-9]+)H\033\\[K([^\033]*)")

// wantsLines checks how lines of the screen begin, by their numbers.
func wantsLines(u *clitest.Person, want map[string]string) {
	u.T.Helper()
	lines := map[string]string{}
	for _, m := range drawnLine.FindAllStringSubmatch(u.Seen.String(), -1) {
		lines[m[1]] = strings.Join(strings.Fields(m[2]), " ") + "$"
	}
	for number, text := range want {
		if !strings.HasPrefix(lines[number], text) {
			u.T.Errorf("line %s is %q, want %q", number, lines[number], text)
		}
	}
}

func TestTopOnATerminal(t *testing.T) {
	g := clitest.NewAgent(t)
	var next atomic.Value
	next.Store(topPicture)
	g.HandleFunc("GET /ddocker/now", func(w http.ResponseWriter, _ *http.Request) {
		if text := next.Load().(string); text != "" {
			io.WriteString(w, text)
		} else {
			http.Error(w, "it stops", http.StatusServiceUnavailable)
		}
	})
	u := g.SitsDown(t, "top")
	type lines = map[string]string
	step := func(keys, last string, want lines) {
		t.Helper()
		u.Types(keys)
		u.WaitsFor(last)
		wantsLines(u, want)
	}
	step("", "arrows scroll", lines{"6": "[1 GPUs]", "8": "gpu2 0", "10": "gpu10 0", "24": "q quit"})
	step("ssssss", "by UTIL", lines{"8": "gpu10 0", "9": "gpu2 0", "10": "gpu2 1"})
	step("r", "reversed", lines{"8": "gpu2 0", "9": "gpu10 0", "10": "gpu2 1"})
	step("/q", "Filter: q_", lines{"8": "$"})
	step("\177t4 BOB\r", "q quit", lines{"8": "gpu2 0", "9": "$"})
	step("\033m", "only mine", lines{"8": "gpu10 0", "9": "$"})
	step("m\t", "by #", lines{"8": "1 sweep alice"})
	step("?", "Any key", lines{"3": "r reverse"})

	next.Store("")
	step("x1", "NOT UPDATED", lines{"9": "gpu10 0 T4 held"})
	next.Store(`{"Stamp":"2","User":"alice","Partial":true,"Hosts":[{"Name":"gpu10","State":"alive","Cards":[{"Index":"0","Model":"T4","State":"free"}]}]}`)
	step("", "1-3 of 3", lines{"1": "Free now 1 T4", "2": "Queued 1 container", "8": "gpu2 0", "9": "gpu10 0 T4 free"})

	u.Resizes(6, 30)
	syscall.Kill(os.Getpid(), syscall.SIGWINCH)
	step("", "q quit", lines{"2": "HOST GPU MODEL STATE U>$", "6": "q quit"})
	step("\033[C\033[B", "2-3 of 3", lines{"2": "L STATE USER", "4": "drained"})

	step("q", "\033[?25h\033[?1049l", nil)
	u.LeavesWith(0)
	if after, err := term.SaveState(u.Tty.Fd()); err != nil || !reflect.DeepEqual(after, u.Before) {
		t.Errorf("the terminal is not as it was: %v", err)
	}
}

const topJobs = `{"Time":"2026-01-01T12:00:00Z","Stamp":"1","User":"alice",
	"Line":[{"Name":"-","User":"somebody","Place":1,"Count":40,"Since":"2026-01-01T09:00:00Z","Why":"full"},
	 {"Name":"lr-9","Job":"lr","User":"alice","Place":41,"Count":492,"Since":"2026-01-01T09:00:00Z","Why":"full"}],
	"Jobs":[{"Name":"lr","User":"alice","Waits":492,"Runs":1,"Done":6,"Failed":1,"Note":"lr-4: out of memory"},{"Name":"old","User":"alice","Done":2}],
	"Hosts":[{"Name":"h","State":"alive","Containers":[{"Name":"book","Owner":"alice","State":"exited"},{"Name":"lr-8","Job":"lr","Owner":"alice","State":"running"}]}]}`

func TestTopPrintsASweepAsOneRow(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/now", http.StatusOK, topJobs)
	g.Runs(t, "", "top").Wants(t, 0, `Free now  0 cores
Queued    532 containers; your lr-9 is number 41
Yours     1 running container, 0 GPUs (alice)
Hosts     1 alive

#   NAME           USER      WANTS  WAITED   ROOM  WHY IT WAITS
1   40 containers  somebody  -      3 hours  -     full
41  lr (492)       alice     -      3 hours  -     492 queued, 1 running, 6 done, 1 failed (lr-4: out of memory); full

NAME      USER   HOST  STATE       TYPE  IMAGE  PORTS  STATUS
book      alice  h     exited      -     -      -      -
lr (500)  alice  -     running 1%  -     -      -      492 queued, 1 running, 6 done, 1 failed (lr-4: out of memory)
old (2)   alice  -     done        -     -      -      2 done

HOST  STATE  ROLE  FREE GPUS  FREE CORES  FREE MEMORY  VERSION  NOTE
h     alive  -     0/0        0/0         0.0/0G       -        -
`)
}

func TestTopOpensASweep(t *testing.T) {
	g := clitest.NewAgent(t)
	var picture, members atomic.Value
	picture.Store(topJobs)
	members.Store(`{"Name":"lr-4","Host":"h","Values":"lr=\u001b[2J","State":"failed","Why":"out of memory","Retried":2},
		{"Name":"lr-8","Host":"h","Values":"lr=8","State":"runs","Started":"2026-01-01T11:58:30Z"}`)
	g.HandleFunc("GET /ddocker/now", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("jobs") != "1" {
			t.Errorf("asked with %q", r.URL.RawQuery)
		}
		io.WriteString(w, picture.Load().(string))
	})
	g.HandleFunc("GET /ddocker/jobs/lr", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"Members":[`+members.Load().(string)+`]}`)
	})
	u := g.SitsDown(t, "top")
	type lines = map[string]string
	step := func(keys, last string, want lines) {
		t.Helper()
		u.Types(keys)
		u.WaitsFor(last)
		wantsLines(u, want)
	}
	step("", "Enter open job", lines{"8": "> book", "9": "lr (500)", "10": "old (2)", "11": "$"})
	step("\rj\r", "1-2 of 2", lines{"6": "[Job lr] 492 queued", "8": "lr-4 failed h - lr=?[2J out of memory, retried 2 times$", "9": "lr-8 running h 1m30s lr=8"})
	step("/fail\r", "Esc back", lines{"8": "lr-4", "9": "$"})

	members.Store(`{"Name":"lr-4","State":"failed"},{"Name":"lr-8","State":"failed"}`)
	picture.Store(`{"Stamp":"2","Partial":true,"JobsPartial":true,"Jobs":[{"Name":"lr","Failed":2}]}`)
	step("", "1-2 of 2", lines{"6": "[Job lr] 2 failed$", "9": "lr-8 failed"})
	step("\033\033", "Enter open job", lines{"8": "book", "9": "> lr (2) - - failed", "10": "old (2)"})
	picture.Store(`{"Stamp":"3","Partial":true}`)
	step("", "arrows scroll", lines{"8": "book", "9": "$"})
	u.Types("q")
	u.LeavesWith(0)
}

func TestAReservedSharedGPUIsNotFreeNow(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/now", http.StatusOK, `{"Stamp":"1","Hosts":[{"State":"alive","Cards":[
		{"State":"held","Shares":[{}],"FreeForShares":8589934592,"Reserved":true},{"State":"held","Shares":[{}],"FreeForShares":2147483648}]}]}`)
	clitest.WantWords(t, g.Runs(t, "", "top").Stdout, "2 GiB on a shared GPU")
}

func TestNothingIsFreeNowOnAFullHost(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/now", http.StatusOK, `{"Hosts":[{"Name":"h1","State":"alive","FreeMilliCPU":8000,"Disk":{"Full":"space"},"Cards":[{"Model":"T4","State":"free"}]}]}`)
	if out := g.Runs(t, "", "top").Stdout; !strings.HasPrefix(out, "Free now  0 T4, 0 cores") || !strings.Contains(out, "disk full on h1") {
		t.Error(out)
	}
}
