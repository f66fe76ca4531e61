package queue_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/node/queue"
	"ddocker/protocol"
	"ddocker/sched"
	"ddocker/settings"
)

// lab is a ledger with the hosts a and b of four GPUs each, its leader, and holders that do what a story says.
type lab struct {
	t            testing.TB
	l            *ledger.Ledger
	now          time.Time
	idle         map[string]time.Duration // by container
	removed      map[string]bool          // made with --rm
	failing      map[string]bool
	down, silent map[string]bool // by node
	fetches      map[queue.Fetch]queue.FetchState
}

const usualLimits = `{"*": {"gpus": 2, "time": "72h", "idle": "2h"}, "hog": {"gpus": 1}, "rich": {"gpus": "none"}, "richer": {"gpus": "none"}}`

func newLab(t testing.TB) *lab {
	w := &lab{t: t, l: ledger.New(), now: noon, idle: map[string]time.Duration{}, removed: map[string]bool{}, failing: map[string]bool{}, down: map[string]bool{}, silent: map[string]bool{}}
	w.must(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	w.limit(usualLimits)
	w.fetches = map[queue.Fetch]queue.FetchState{}
	w.addHosts("a", "b")
	return w
}

func (w *lab) addHosts(nodes ...string) {
	for _, node := range nodes {
		has := ledger.Capacity{Cores: sched.CPUs(0, 1), Memory: 8}
		for i := range 4 {
			has.GPUs = append(has.GPUs, sched.GPU{UUID: fmt.Sprint("GPU-", node, i), Model: "A10", Memory: 24 << 30, Sharing: sched.SharingWatched})
		}
		w.must(ledger.Command{Register: &ledger.Register{Node: node, Name: node, Speaks: ledger.Version, Capacity: has}})
		w.must(ledger.Command{Observe: &ledger.Observe{Node: node}})
		w.must(ledger.Command{Survey: &ledger.Survey{Node: node}})
	}
}

func (w *lab) limit(limits string) {
	text := `{"stopped": "rest", "limits": ` + limits + "}"
	if limits == "" {
		text = "{}"
	}
	file, err := settings.Parse("info.json", []byte(text))
	if err != nil {
		w.t.Fatal(err)
	}
	w.must(ledger.Command{Configure: &file.Settings})
}

func (w *lab) apply(c ledger.Command) *ledger.Refusal {
	data, err := ledger.Encode(c)
	if err != nil {
		w.t.Fatal(err)
	}
	w.now = w.now.Add(time.Millisecond)
	return w.l.Apply(w.l.Index()+1, w.now, data).Refusal
}

func (w *lab) must(c ledger.Command) {
	if refusal := w.apply(c); refusal != nil {
		data, _ := ledger.Encode(c) // apply has encoded it
		w.t.Fatalf("%s: %v", data, refusal)
	}
}

// play carries out the steps of a story, which stand between semicolons. After each, the leader does all that it wants
// to, and the ledger is restored from its snapshot.
//
//	add NAME OWNER HOST|any GPUS [spare] [job] [gang] [rm] [compose] [mem=N] [time=D] [member=JOB] [sweep=JOB] [after=JOB]
//	    [parallel=N] [port] [share=GIB] [account=NAME] [now] [refused]   now is without --wait
//	gpus NAME [UUID…]            those are reserved for it
//	outgrow NAME                 it uses more than its share
//	on NAME UUID                 it has that GPU
//	kept NAME [HOST…], first NAME [all], wake NAME [refused], move NAME HOST [refused]
//	sleep NAME D, pass D, keep NAME [D], limits [JSON], down HOST, drain HOST, silent HOST
//	yield ENTRY HOST [refused]   the holder agrees at the end of the notices
//	fail NAME                    its next start fails
//	end NAME [CODE], stop NAME, start NAME, rm NAME
//	want NAME=STATE…             see state
//	none                         no container is leaving, and no room is earmarked
func (w *lab) play(story string) {
	for step := range strings.SplitSeq(story, ";") {
		if words := strings.Fields(step); len(words) > 0 {
			w.step(words[0], words[1:])
			w.lead()
			var saved bytes.Buffer
			if _, err := w.l.Snapshot().WriteTo(&saved); err != nil {
				w.t.Fatal(err)
			}
			if w.l = ledger.New(); w.l.Restore(&saved) != nil {
				w.t.Fatal("the snapshot cannot be read")
			}
		}
	}
}

func (w *lab) step(verb string, args []string) {
	length := func(at int) time.Duration {
		if at >= len(args) {
			return 0
		}
		d, _ := protocol.ParseDuration(args[at])
		return d
	}
	var p *ledger.Placement
	if len(args) > 0 {
		p = w.l.Placement(args[0])
	}
	switch verb {
	case "add":
		w.add(args)
	case "sleep":
		w.idle[args[0]] = length(1)
	case "pass":
		w.now = w.now.Add(length(0))
	case "keep":
		w.must(ledger.Command{Keep: &ledger.Keep{Placement: p.ID, For: length(1)}})
	case "limits":
		w.limit(strings.Join(args, " "))
	case "down":
		w.down[args[0]] = true
	case "fill":
		w.must(ledger.Command{ReportDisk: &ledger.ReportDisk{Node: args[0], Shortage: protocol.ShortOfSpace}})
	case "drain":
		w.must(ledger.Command{Drain: &ledger.Drain{Node: args[0], By: "root"}})
	case "fail":
		w.failing[args[0]] = true
	case "silent":
		w.silent[args[0]] = true
	case "yield":
		if refusal := w.yield(args[0], args[1]); len(args) > 2 != (refusal != nil) {
			w.t.Fatalf("yield %s: %v", args, refusal)
		}
	case "stop":
		w.must(ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Quit: true, Stop: true}})
	case "end":
		delete(w.idle, p.ID)
		code, _ := strconv.Atoi(args[len(args)-1]) // 0 if there is none
		w.must(ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Node: p.Node, Container: p.Container, Woke: p.Woke, End: &ledger.End{At: w.now, Code: code}}})
	case "start":
		w.must(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: p.Node, Wait: true}})
	case "rm":
		w.must(ledger.Command{Release: &ledger.Release{Placement: p.ID}})
	case "wake":
		w.expect(ledger.Command{Wake: &ledger.Wake{Placement: p.ID, Node: p.Node}}, args)
	case "move":
		w.expect(ledger.Command{Migrate: &ledger.Migrate{Placement: p.ID, Container: p.Container, Request: sched.Request{GPUs: p.Request.GPUs}, Candidates: args[1:2]}}, args)
	case "first":
		w.must(ledger.Command{First: &ledger.First{Placement: p.ID, All: len(args) > 1}})
	case "kept":
		if !slices.Equal(p.QueueEntry.ReservedNodes(), args[1:]) {
			w.t.Fatalf("reserved %s: it has %s", args, p.QueueEntry.ReservedNodes())
		}
	case "gpus":
		if !slices.Equal(p.QueueEntry.GPUs, args[1:]) {
			w.t.Fatalf("gpus %s: it has %s", args, p.QueueEntry.GPUs)
		}
	case "outgrow":
		w.must(ledger.Command{Outgrow: &ledger.Outgrow{Placement: p.ID, Node: p.Node, Excess: ledger.Excess{Container: p.Container}}})
	case "on":
		if !slices.Equal(p.Grant.GPUs, args[1:]) {
			w.t.Fatalf("on %s: it has %s", args, p.Grant.GPUs)
		}
	case "want":
		for _, one := range args {
			if name, want, _ := strings.Cut(one, "="); w.state(name) != want {
				w.t.Fatalf("want %s: %s is %s", args, name, w.state(name))
			}
		}
	case "none":
		if leaving := w.l.Leaving(); len(leaving) > 0 {
			w.t.Fatalf("%s is %s", leaving[0].ID, w.state(leaving[0].ID))
		} else if earmarked := w.l.Earmarked(); len(earmarked) > 0 {
			w.t.Fatalf("capacity is earmarked for %s", earmarked[0].ID)
		}
	default:
		w.stepWithInputs(verb, args)
	}
}

// expect applies a command, which a reserved host must refuse if the step says so.
func (w *lab) expect(c ledger.Command, args []string) {
	if !slices.Contains(args, "refused") {
		w.must(c)
	} else if refusal := w.apply(c); refusal == nil || !strings.Contains(refusal.Message, "reserved for a queued container") {
		w.t.Fatalf("%s: %v", args, refusal)
	}
}

// state returns runs, waits, rests, done or stopping, or for a notice REASON/ENTRY/MINUTES until the stop.
func (w *lab) state(name string) string {
	switch p := w.l.Placement(name); {
	case p.IsNoticed():
		return fmt.Sprint(p.Preemption.Reason, "/", p.Preemption.For, "/", max(0, w.l.DueAt(p.Preemption.For).Sub(w.now).Round(time.Minute).Minutes()))
	case p.IsStopping():
		return "stopping"
	case p.Job != nil && p.Job.Retried > 0:
		return "retried"
	case p.Job != nil && p.Succeeded():
		return "done"
	default:
		return map[ledger.State]string{ledger.StateHolding: "runs", ledger.StateWaiting: "waits", ledger.StateResting: "rests"}[p.State()]
	}
}

func (w *lab) add(args []string) {
	name, has := args[0], func(word string) bool { return slices.Contains(args[4:], word) }
	value := func(key string) string {
		if at := slices.IndexFunc(args, func(word string) bool { return strings.HasPrefix(word, key+"=") }); at >= 0 {
			return args[at][len(key)+1:]
		}
		return ""
	}
	gpus, _ := strconv.Atoi(args[3])
	r := ledger.Reserve{Name: name, Owner: args[1], Image: "debian", Candidates: []string{"a", "b"}, Wait: !has("now"), Spare: has("spare"), AutoRemove: has("rm")}
	r.Request.GPUs = make([]sched.GPURequest, gpus)
	if gibs, _ := strconv.ParseInt(value("share"), 10, 64); gibs > 0 {
		r.Request.GPUs[0].Share = gibs << 30
	}
	r.Account = value("account")
	if id := value("data"); id != "" {
		r.Data = []ledger.DataMount{{ID: id, Name: id, Number: 1, Target: "/data"}}
	}
	if id := value("image"); id != "" {
		r.Mounted = []string{id}
	}
	r.Request.Memory, _ = strconv.ParseInt(value("mem"), 10, 64)
	r.Time, _ = protocol.ParseDuration(value("time"))
	if w.removed[name] = has("rm"); args[2] != "any" {
		r.Candidates, r.Request.Host = args[2:3], args[2]
	}
	if has("port") {
		r.Request.Ports = []sched.PortRequest{{Container: 80, Proto: "tcp"}}
	}
	if has("compose") {
		r.Labels = map[string]string{"com.docker.compose.project": "shop"}
	}
	members := []*ledger.Job{nil}
	switch {
	case has("job"):
		members[0] = &ledger.Job{Name: name, Retries: 1}
	case value("member") != "":
		members[0] = &ledger.Job{Name: value("member"), Index: int(w.l.Index()), Parallel: 1}
	case value("sweep") != "":
		members[0] = &ledger.Job{Name: value("sweep"), Index: int(w.l.Index())}
		members[0].Parallel, _ = strconv.Atoi(value("parallel"))
	case value("after") != "":
		members[0] = &ledger.Job{Name: name, After: []ledger.Dependency{{Job: value("after")}}}
	case has("gang"):
		gang := &ledger.Gang{Size: 2, Network: ledger.GangHostNetwork}
		members = []*ledger.Job{{Name: name, Index: 1, Retries: 1, Gang: gang}, {Name: name, Index: 2, Retries: 1, Gang: gang}}
	}
	for rank, job := range members {
		if r.Job = job; has("gang") {
			r.Name = fmt.Sprint(name, rank)
		}
		r.Placement = r.Name
		if w.expect(ledger.Command{Reserve: &r}, args); has("refused") {
			return
		}
		w.must(ledger.Command{Confirm: &ledger.Confirm{Placement: r.Name, Container: "id of " + r.Name}})
	}
}

// yield returns the ledger's answer to a holder that has looked once more.
func (w *lab) yield(entry, node string) *ledger.Refusal {
	noticed := w.l.LeavingFor(entry)
	yield := &ledger.Yield{For: entry, Node: node, At: ledger.NewestNotice(noticed)}
	for _, p := range noticed {
		if p.Node == node {
			yield.Victims = append(yield.Victims, ledger.Victim{Placement: p.ID, Woke: p.Woke, Idle: w.idle[p.ID]})
		}
	}
	return w.apply(ledger.Command{Yield: yield})
}

// lead carries out what the leader proposes and what holders do with dispatched containers, until nothing is left.
func (w *lab) lead() {
	facts := queue.Facts{Alive: func(node string) bool { return !w.down[node] }, CanMove: func(*ledger.Ledger, string) bool { return true }, Fetches: w.fetches}
	var proposed []ledger.Command
	for range 100 {
		seen, commands := queue.Activities{}, queue.Plan(w.l, w.now, facts)
		planned := len(commands)
		for _, node := range w.l.NodeIDs() {
			running := map[string]protocol.Activity{}
			for _, p := range w.l.Placed(node) {
				switch g := p.Gang(); {
				case p.State() == ledger.StateHolding:
					running[p.Container] = protocol.Activity{Idle: w.idle[p.ID], AutoRemove: w.removed[p.ID]}
				case !p.Dispatched(), g != nil && g.Phase == ledger.PhaseReady:
				case !p.IsMade():
					commands = append(commands, ledger.Command{Confirm: &ledger.Confirm{Placement: p.ID, Container: fmt.Sprint("id ", w.l.Index(), p.ID)}})
				case w.failing[p.ID]:
					commands = append(commands, ledger.Command{Rest: &ledger.Rest{Placement: p.ID, Node: node, Container: p.Container, Why: "it fails"}})
				case g != nil && !g.IsLaunched():
					commands = append(commands, ledger.Command{Ready: &ledger.Ready{Placement: p.ID, Node: node, Woke: p.Woke}})
				default:
					commands = append(commands, ledger.Command{Begin: &ledger.Begin{Placement: p.ID, Node: node}})
				}
			}
			if !w.down[node] && !w.silent[node] {
				seen[node] = running
			}
		}
		for _, f := range queue.PlanAllFetches(w.l, w.now, facts, seen) {
			w.fetches[f] = queue.FetchRunning
		}
		if len(commands) > 0 {
			w.must(commands[0])
			for _, c := range commands[1:max(1, planned)] { // as the leader does; the first may have outdated them
				w.apply(c)
			}
			proposed = append(proposed, commands...)
		} else if next, due := queue.PlanPreemption(w.l, w.now, facts, seen); due {
			w.must(next)
			proposed = append(proposed, next)
		} else {
			return
		}
	}
	last, _ := json.Marshal(proposed[len(proposed)-10:]) // apply has encoded them
	w.t.Fatalf("the leader does not come to rest: %s", last)
}
