package ledger

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/sched"
	"ddocker/settings"

	"pgregory.net/rapid"
)

func TestEveryListedTransitionOccurs(t *testing.T) {
	// Each life begins where n1 is full and n2 is free. Its steps are commands of script_test.go.
	const (
		reserved   = "reserve p web on=n2 cpu=1000;"
		holding    = reserved + "confirm p c;"
		resting    = holding + "rest p c on=n2;"
		waiting    = "reserve p web on=n1 cpu=1000 wait; confirm p c;"
		called     = waiting + "release filler; call p on=n1;"
		moving     = waiting + "call p on=n2;"
		peer       = "reserve q g-0 on=n2 wait job=g/index=1/nodes=2/net=host; confirm q d;"
		member     = "reserve p g-1 on=n2 wait job=g/index=2/nodes=2/net=host;"
		runs       = holding + "release filler; migrate p to=n1;"
		starts     = resting + "release filler; migrate p to=n1 start;"
		relocates  = waiting + "wake p on=n1 wait roam=n2; call p on=n2;"
		backupHost = "register n3 gpu3 cores=0-3 memory=8;"
		stray      = "raise 16; observe n2 outsider=c:web; chown kim kind=container key=c;"
		copied     = "backup p 60; entrust p to=n3; deposit p; revive p;"
		running    = backupHost + "reserve p web on=n2 cpu=1000 failover; confirm p c; sight p;"
		bare       = running + "entrust p to=n3; deposit p;"
		saved      = running + "backup p 60; entrust p to=n3; deposit p;"
		queued     = "rest p c on=n2; wake p on=n2 wait;"
		gang       = peer + member + "confirm p c; release filler; call q on=n1,n2;"
	)
	var seen []string
	for _, life := range [][2]string{
		{reserved, "holding reserved"},
		{reserved + "release p", "none none"},
		{reserved + "remove n2", "none none"},
		{holding, "holding made"},
		{holding + "release filler; move p to=n1", "holding moving"},
		{holding + "release filler; move p to=n1; release p", "none none"},
		{resting, "resting made"},
		{resting + "wake p on=n2", "holding made"},
		{resting + "wake p on=n2 wait", "waiting made"},
		{resting + "release filler; move p to=n1", "holding moving"},
		{resting + "release p", "none none"},
		{resting + "remove n2", "none none"},
		{holding + "reserve q w on=n1 cpu=1000 wait; confirm q d; stopping p q; rest p c on=n2; rest q - quit why=typo", "waiting made"},
		{waiting, "waiting made"},
		{waiting + "rest p - quit", "resting made"},
		{waiting + "stop p", "resting made"},
		{relocates + "advanceto p switched; stop p run=1; advanceto p done", "holding made"},
		{runs + "advanceto p arrived ran; abort p", "called made"},
		{waiting + "release filler; wake p on=n1 runs", "holding made"},
		{waiting + "move p to=n2", "called moving"},
		{waiting + "release p", "none none"},
		{waiting + "remove n1", "none none"},
		{called, "called made"},
		{called + "begin p on=n1", "holding made"},
		{called + "rest p c on=n1", "resting made"},
		{called + "rest p c on=n1 again", "waiting made"},
		{called + "release p", "none none"},
		{moving, "called moving"},
		{moving + "confirm p d", "called made"},
		{moving + "rest p - on=n2", "resting made"},
		{moving + "release p", "waiting made"},
		{moving + "remove n2", "waiting made"},
		{moving + "remove n1", "none none"},
		{moving + "rest p - quit stop; release p", "resting made"},
		{moving + "rest p - quit stop; remove n2", "resting made"},
		{"reserve p web on=n2 job=web wait", "called reserved"},
		{"reserve q prep on=n2 job=prep wait; reserve p web on=n2 job=web after=prep wait; confirm p c; release q; rerun web p", "resting made"},
		{"reserve p web on=n2 job=web/retries=1 wait; confirm p c; begin p on=n2; rest p c on=n2 exit=1", "waiting made"},
		{reserved + "miss n2 root=b p", "none none"},
		{holding + "miss n2 root=b p; adopt n2 p:c:web", "holding made"},
		{resting + "miss n2 root=b p; adopt n2 p:c:web", "resting made"},
		{stray + "enlist p c on=n2", "resting made"},
		{stray + "enlist p c on=n2 running", "holding made"},
		{resting + "miss n2 root=b p; adopt n2 p:c:web running", "holding made"},
		{waiting + "miss n1 root=b p; adopt n1 p:c:web", "waiting made"},
		{waiting + "miss n1 root=b p; forget p; adopt n1 p:c:web", "resting made"},
		{waiting + "remove n1; rest p - quit; adopt n2 p:c:web", "resting made"},
		{called + "miss n1 root=b p; adopt n1 p:c:web fresh", "waiting made"},
		{runs + "advanceto p done ran", "called made"},
		{runs + "advanceto p done restart=always", "resting made"},
		{runs + "advanceto p stopping ran; abort p", "called made"},
		{runs + "advanceto p switched ran; release p", "called made"},
		{runs + "advanceto p arrived ran; remove n1", "called made"},
		{runs + "advanceto p arrived ran; miss n1 root=b p", "called made"},
		{runs + "advanceto p stopped ran restart=always; rest p - quit stop; abort p", "resting made"},
		{runs + "advanceto p stopped ran; remove n2; adopt n1 p:c:web", "waiting made"},
		{starts + "advanceto p switched", "holding moving"},
		{starts + "advanceto p switched; abort p", "resting made"},
		{relocates + "advanceto p done", "called made"},
		{relocates + "advanceto p switched; abort p", "waiting made"},
		{relocates + "advanceto p switched; rest p - quit stop; abort p", "resting made"},
		{holding + backupHost + copied + "advanceto p done", "resting made"},
		{holding + backupHost + copied + "abort p", "holding made"},
		{waiting + backupHost + copied + "abort p", "waiting made"},
		{called + backupHost + copied + "abort p", "called made"},
		{holding + backupHost + "backup p 60; entrust p to=n3; deposit p; remove n2; revive p; abort p", "none none"},
		{reserved + "displace p", "none none"},
		{holding + "displace p", "none none"},
		{resting + "displace p", "none none"},
		{waiting + "displace p", "none none"},
		{called + "displace p", "none none"},
		{moving + "displace p", "resting made"},
		{holding + "release filler; move p to=n1; displace p", "none none"},
		{runs + "advanceto p stopped ran; displace p", "none none"},
		{runs + "advanceto p switched ran; displace p", "holding made"},
		{bare + "failover p; advanceto p done", "waiting made"},
		{bare + "failover p; abort p", "holding made"},
		{running + "sight p ended interrupted", "called made"},
		{bare + "failover p; advanceto p done new=d; shelve c on=n2 resume", "holding made"},
		{bare + "failover p; advanceto p done new=d; call p on=n3; rest p d on=n3 why=broken; shelve c on=n2 resume", "holding made"},
		{bare + queued + "call p on=n2; failover p; abort p", "called made"},
		{bare + "remove n2; failover p; abort p", "none none"},
		{saved + "failover p; advanceto p done", "called made"},
		{saved + queued + "failover p; abort p", "waiting made"},
		{saved + queued + "call p on=n2; failover p", "holding moving"},
		{saved + "remove n2; failover p; abort p", "none none"},
		{holding + `remounting p; raw {"v":29,"reportRemount":{"placement":"p","node":"n2","container":"c","runs":true}}`, "called made"},
		{gang + "halt q again", "waiting made"},
		{gang + "halt q stopped", "resting made"},
		{peer + member + "halt q stopped", "resting reserved"},
		{peer + "halt q stopped;" + member, "resting reserved"},
		{"reserve p g-0 on=n2 wait job=g/index=1/nodes=2/net=host/retries=1; confirm p c; reserve q g-1 on=n1 wait job=g/index=2/nodes=2/net=host/retries=1; confirm q d; release filler;" +
			"call p on=n1,n2; ready p on=n2; ready q on=n1; begin p on=n2; begin q on=n1; rest p c on=n2 exit=1; rest q d on=n1 exit=1", "waiting made"},
	} {
		s := &script{t: t, ledger: New(), at: start()}
		begin := "register n1 gpu1 cores=0-3 memory=8; register n2 gpu2 cores=0-3 memory=8; configure buffer=0:0; observe n1; observe n2; reserve filler filler on=n1 cpu=4000;"
		s.ledger.raise(&Raise{Version})
		for step := range strings.SplitSeq(strings.TrimSuffix(begin+life[0], ";"), ";") {
			if words := strings.Fields(step); words[0] == "stopping" { // the first is preempted for the second
				s.ledger.setPreemption(words[1], &Preemption{Stage: StageStopping, For: words[2], At: s.at})
			} else if words[0] == "remounting" {
				p := *s.ledger.Placement(words[1])
				p.Remount = &Remount{}
				s.ledger.replace(&p)
			} else if result := s.run(words); !strings.HasPrefix(result, "ok") {
				t.Fatalf("%s: %s: %s", life[0], step, result)
			}
			consistent(t, s.ledger)
		}
		if p := s.ledger.Placement("p"); fmt.Sprint(p.State(), p.Presence()) != life[1] {
			t.Errorf("%s: it is %v %v, want %s", life[0], p.State(), p.Presence(), life[1])
		}
		seen = append(seen, s.changes...)
	}
	wantSeen(t, stateTransitions(), seen)
	wantSeen(t, presenceTransitions(), seen)
}

func wantSeen[T State | Presence](t *testing.T, listed []transition[T], seen []string) {
	t.Helper()
	for _, one := range listed {
		if !slices.Contains(seen, one.describe()) {
			t.Errorf("no life has %s", one.describe())
		}
	}
}

func TestATransitionThatIsNotListedFails(t *testing.T) {
	holding := &Placement{Container: "c"}
	resting := &Placement{Container: "c", Last: &sched.Grant{}}
	dispatched := &Placement{Container: "c", QueueEntry: &QueueEntry{}}
	for _, c := range []struct {
		by       Command
		from, to *Placement
		want     string
	}{
		{Command{Rename: &Rename{}}, holding, resting, "[Rename] must not lead from holding to resting"},
		{Command{Rest: &Rest{}}, resting, holding, "[Rest] must not lead from resting to holding"},
		{Command{Dispatch: &Dispatch{}}, resting, dispatched, "[Dispatch] must not lead from resting to called"},
		{Command{Observe: &Observe{}}, holding, nil, "[Observe] must not lead from holding to none"},
		{Command{Reserve: &Reserve{}}, nil, holding, "[Reserve] must not lead from none to made"},
		{Command{Rest: &Rest{}}, holding, &Placement{Last: &sched.Grant{}}, "[Rest] must not lead from made to reserved"},
		{Command{}, dispatched, holding, "[] must not lead from called to holding"}, // a refused command
	} {
		_, err := checkTransitions(&c.by, map[string]*Placement{"p": c.from}, map[string]*Placement{"p": c.to})
		if err == nil || err.Error() != "placement p: "+c.want {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

// The histories of all commands seldom get a placement dispatched. These have only the commands of a
// placement's life, and name its present holder and container.
func TestRandomLivesKeepToTheListedTransitions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := New()
		l.raise(&Raise{min(Version, rapid.IntRange(8, Version+4).Draw(t, "level"))})
		apply := func(c Command) {
			data, err := Encode(c)
			if err != nil {
				t.Fatal(err)
			}
			applyChecked(t, l, l.Index()+1, start(), data)
			consistent(t, l)
		}
		set := withBuffer(0)
		if !l.replaysBelow(14) {
			set.Limits = settings.Limits{}
		}
		apply(Command{Configure: set})
		for _, node := range []string{"n1", "n2", "n3"} {
			apply(Command{Register: &Register{Node: node, Name: node, Speaks: l.level, Capacity: Capacity{Cores: sched.CPUs(0, 1), Memory: 8}}})
			apply(Command{Observe: &Observe{Node: node}})
		}
		for range 100 {
			apply(drawStep(t, l))
		}
	})
}

// drawStep draws the next command in the life of one of three placements.
func drawStep(t *rapid.T, l *Ledger) Command {
	id, node := pool(t, "placement", "p", 3), pool(t, "node", "n", 3)
	flag := func(name string) bool { return rapid.Bool().Draw(t, name) }
	p := l.Placement(id)
	if p == nil {
		c := &Reserve{Placement: id, Name: id, Image: "debian", Request: sched.Request{Memory: 5}, Candidates: []string{node}, Wait: flag("wait"), Spare: flag("spare")}
		if !l.replaysBelow(12) && flag("job") {
			c.Job, c.Wait = &Job{Name: "j", Index: 1 + int(id[1]), Retries: 1, Parallel: 1}, true
		}
		return Command{Reserve: c}
	}
	if !l.replaysBelow(14) && flag("preemption") {
		if c, ok := drawPreemption(t, l, p); ok {
			return c
		}
	}
	if !l.replaysBelow(15) && flag("migration") {
		return drawMigration(t, l, p)
	}
	if !l.replaysBelow(15) && flag("backup") && flag("indeed") {
		return drawBackup(t, l, p, node)
	}
	switch rapid.IntRange(0, 13).Draw(t, "step") {
	case 0, 1:
		return Command{Dispatch: &Dispatch{Placement: id, Candidates: []string{node, p.Node}}}
	case 2, 3, 4:
		return Command{Confirm: &Confirm{Placement: id, Node: p.Node, Container: fmt.Sprint("c", l.Index())}}
	case 5, 6:
		c := &Rest{Placement: id, Node: p.Node, Container: p.Container, Again: flag("again"), Quit: flag("quit") && flag("really")}
		if c.Stop = c.Quit && flag("stop"); p.State() == StateHolding && flag("ran") {
			c.End, c.Woke = &End{Code: rapid.IntRange(0, 1).Draw(t, "code")}, p.Woke
		}
		if l.replaysBelow(12) { // such logs have none of these fields
			c.End, c.Woke, c.Stop = nil, time.Time{}, false
		}
		return Command{Rest: c}
	case 7, 8:
		return Command{Wake: &Wake{Placement: id, Node: p.Node, Wait: flag("wait"), Fresh: flag("fresh"), Runs: flag("runs")}}
	case 9:
		return Command{Begin: &Begin{Placement: id, Node: p.Node}}
	case 10:
		return Command{Move: &Move{Placements: []string{id}, Candidates: []string{node}}}
	case 11:
		return Command{Remove: &Remove{Node: node, Left: flag("left")}}
	}
	return Command{Release: &Release{Placement: id, Expired: flag("expired")}}
}

// drawPreemption draws the next step by which a spare container is preempted, if there is one.
func drawPreemption(t *rapid.T, l *Ledger, p *Placement) (Command, bool) {
	seen, queue := []Victim{{Placement: p.ID, Woke: p.Woke, Reason: ReasonSpare}}, l.Queue(start())
	switch {
	case p.Preemption != nil && rapid.IntRange(0, 3).Draw(t, "reprieve") == 0:
		return Command{Reprieve: &Reprieve{Placement: p.ID, Node: p.Node}}, true
	case p.IsNoticed():
		return Command{Yield: &Yield{For: p.Preemption.For, Node: p.Node, At: p.Preemption.At, Victims: seen}}, true
	case p.Spare && !p.Rests() && len(queue) > 0:
		return Command{Preempt: &Preempt{For: queue[0].ID, Nodes: []string{p.Node}, Victims: seen}}, true
	}
	return Command{}, false
}
