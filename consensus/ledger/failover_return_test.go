package ledger

import "testing"

func TestOnlyAContainerThatCouldFailOverIsRestartedAfterACrash(t *testing.T) {
	const crash, again = "sight p ended interrupted;", "sight p ended interrupted; sight p; begin p on=n1;"
	for steps, want := range map[string]bool{
		runningWeb:                         true,
		copiedJob:                          true,
		copiedDB:                           true,
		runningWeb + again + again:         true,
		runningWeb + again + again + again: false,
		runningWeb + again + again + again + "wait 1441;": true,
		createdWeb:                     false,
		runningWeb + "stop p;":         false,
		runningWeb + "sight p ended;":  false,
		runningWeb + "sight p paused;": false,
	} {
		p := playFailover(t, steps).all(crash)
		if p.Dispatched() != want || want && !p.QueueEntry.Stays || p.Job != nil && p.Job.Retried > 0 {
			t.Errorf("%s: it is %+v", steps, p)
		}
	}
}

func TestAFailoverIsTakenBackUntilItsContainerIsStartedOrChanged(t *testing.T) {
	const done, called = "failover p; advanceto p done new=d;", "call p on=n2;"
	const withPort = "reserve p web on=n1 port=8080:80/tcp failover; confirm p c; sight p; entrust p to=n2; deposit p;"
	for steps, want := range map[string]bool{
		copiedWeb + done: true,
		copiedJob + done: true,
		withPort + done:  true,
		copiedWeb + done + called + "rest p d on=n2 why=broken;":                             true,
		copiedWeb + done + called:                                                            false,
		copiedWeb + done + called + "shelve c on=n1 resume; rest p d on=n2 why=broken;":      false,
		copiedJob + done + called + "begin p on=n2; rest p d on=n2 exit=1;":                  false,
		copiedWeb + done + called + "begin p on=n2; sight p; sight p ended; rest p d on=n2;": false,
		copiedWeb + done + "stop p;":                                                         false,
		copiedWeb + done + "confirm p d written;":                                            false,
		copiedWeb + done + "rename p shop;":                                                  false,
		copiedWeb + done + "limit p cpu=2000;":                                               false,
		copiedWeb + done + "shelve c on=n1 absent;":                                          false,
		withPort + done + "reserve q q on=n1 port=8080:80/tcp;":                              false,
		copiedDB + done + "rest p d on=n2 why=broken;":                                       false,
	} {
		s := playFailover(t, steps)
		p := s.all("shelve c on=n1 resume")
		isBack := p.Container == "c" && p.State() == StateHolding && len(p.Failovers) == 0
		if l := s.ledger; isBack != want || l.IsDisplaced("c") == want || l.HasRemnant("p", "n2") != want || l.MayResumeOn(p, "n1") {
			t.Errorf("%s: it is %+v", steps, p)
		}
	}
}

func TestAFailoverThatIsTakenBackBringsNoAccountBack(t *testing.T) {
	s := playFailover(t, copiedWeb)
	s.ledger.Placement("p").Account = "kim"
	s.all("failover p; advanceto p done new=d")
	must(t, s.ledger, Command{Chown: &Chown{To: "bob", Kind: KindContainer, Keys: []string{"p"}}})
	if p := s.all("shelve c on=n1 resume"); p.Container != "c" || p.CountsFor() != "bob" {
		t.Errorf("it is %+v", p)
	}
}
