package top

import (
	"strings"
	"testing"
	"time"

	"ddocker/cli/queuetext"
	"ddocker/protocol"
)

func TestEveryListShowsWhoIsPreempted(t *testing.T) {
	at := func(hour, minute int) time.Time { return time.Date(2026, 1, 1, hour, minute, 0, 0, time.Local) }
	noticed := &protocol.Stop{Stage: protocol.StopNoticed, Reason: protocol.ReasonIdle, At: at(12, 15), For: "\033[2J", User: "bob"}
	stopped := &protocol.Stop{Stage: protocol.StopStopped, Reason: protocol.ReasonShare, At: at(11, 0)}
	p := Picture{Now: protocol.Now{
		Time: at(12, 0), User: "alice",
		Queue: []protocol.Waiting{
			{Name: "train", User: "bob", Since: at(9, 0), Why: "full", Prospect: &protocol.Prospect{At: at(12, 15), Leaving: []protocol.Leaver{{Name: "nb", User: "alice"}}}},
			{Name: "more", User: "bob", Since: at(9, 0), Why: "full", Prospect: &protocol.Prospect{OverQuota: true}},
		},
		Jobs: []protocol.Job{{Name: "lr", Runs: 2, Stop: stopped, StopOf: "lr-3"}, {Name: "once", Waits: 1, Stop: stopped, StopOf: "once"}},
		Hosts: []protocol.NowHost{{
			Name: "h",
			GPUs: []protocol.NowGPU{{Container: "nb"}, {Container: "long", Until: at(10, 0)}},
			Containers: []protocol.NowContainer{
				{Name: "nb", Owner: "alice", Status: "Up", Standing: &protocol.Standing{IdleSince: at(9, 30), Stop: noticed}},
				{Name: "long", Owner: "alice", Standing: &protocol.Standing{Kept: 2, OverAt: at(20, 0)}},
				{Name: "old", Owner: "alice", Standing: &protocol.Standing{Stop: stopped}},
				{Name: "lr-1", Job: "lr", Standing: &protocol.Standing{Kept: 1}},
				{Name: "lr-2", Job: "lr", Standing: &protocol.Standing{Reasons: []protocol.Reason{protocol.ReasonTime}}},
			},
		}},
	}}
	var out strings.Builder
	if err := (&Screen{Out: &out, Words: queuetext.Piped}).Print(p); err != nil {
		t.Fatal(err)
	}
	v := &view{picture: p.after(Picture{}), open: &openJob{name: "lr", members: []protocol.Member{{Name: "lr-2"}, {Name: "lr-3", Standing: &protocol.Standing{Stop: stopped}}}}}
	lines := map[string]bool{}
	for _, line := range append(strings.Split(out.String(), "\n"), v.frame(24, 200)...) {
		lines[strings.Join(strings.Fields(strings.ReplaceAll(line, " - ", " ")), " ")] = true
	}
	for _, want := range []string{
		`NOTICE nb will be preempted at 12:15 for ?[2J (bob): idle; "ddocker keep nb" keeps it`,
		"h nb will be preempted at 12:15 for ?[2J (bob): idle since 09:30",
		"h long 20:00 kept 2 times",
		"1 train bob 3 hours nb (alice) will be preempted at 12:15",
		"2 more bob 3 hours it would put its owner over quota, so nothing is preempted for it; full",
		"nb alice h will be preempted at 12:15 for ?[2J (bob): idle since 09:30; Up",
		"old alice h was preempted at 11:00 for another user: over quota",
		"lr (2) running 0% lr-2 past its time limit; 2 running",
		"once (1) queued 0% was preempted at 11:00 for another user: over quota; 1 queued",
		"lr-2 past its time limit", // the live screen has the plain words
		"lr-3 was preempted at 11:00 for another user: over quota",
	} {
		if !lines[want] {
			t.Errorf("no line %q in\n%s", want, &out)
		}
	}

	p.User = "bob"
	if got := p.warnOfStops(); got != "" {
		t.Errorf("bob is warned: %s", got)
	}
}

func TestLostContainersAndUnknownConditionsAreListed(t *testing.T) {
	conditions := []protocol.Condition{{Code: protocol.ConditionLost, Text: "lost with host h2"}, {Code: "hot", Text: "too hot"}}
	lost := protocol.NowContainer{Name: "web", Owner: "alice", Host: "h2", State: "lost", Status: "Host removed", Conditions: conditions}
	p := Picture{Now: protocol.Now{Partial: true}}.after(Picture{Now: protocol.Now{Lost: []protocol.NowContainer{lost}}})
	var cells []string
	for _, c := range containerRows(&p, nil)[0] {
		cells = append(cells, c.text)
	}
	if got, want := strings.Join(cells, " "), "web alice h2 lost - - - Host removed; too hot"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
