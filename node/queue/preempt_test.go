package queue_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestWhoIsPreempted(t *testing.T) {
	const (
		fullB   = "add b1 rich b 4;"
		oneLeft = fullB + "add a1 rich a 3;"
		twoLeft = fullB + "add a1 rich a 2;"
		idler   = oneLeft + "add nb bob a 1; sleep nb 3h;"
		noticed = idler + "add w alice any 1;"
		two     = twoLeft + "add nb bob a 1; add nb2 carol a 1; sleep nb 3h; sleep nb2 3h;"
		hard    = `limits {"*": {"gpus": 2, "hard_gpus": 1, "idle": "2h"}, "rich": {"gpus": "none"}};`
		gang    = "add a1 rich a 3; add b1 rich b 3; add g bob any 1 gang;"
	)
	for name, story := range map[string]string{
		"nothing while no container waits":                     idler + "pass 100h; none",
		"without limits nothing that is not spare":             oneLeft + "add nb bob a 1 time=1h; limits; sleep nb 100h; pass 100h; add w alice any 1; none",
		"without limits a spare container":                     oneLeft + "limits; add s bob a 1 spare; add w alice any 1; want s=spare/w/0; yield w a; end s; want s=waits w=runs; none",
		"without limits nothing for a spare request":           oneLeft + "limits; add s bob a 1 spare; add w alice any 1 spare; none",
		"nothing that works within its time":                   oneLeft + "add nb bob a 1; sleep nb 119m; add w alice any 1; none",
		"a sleeper, and then it rests":                         noticed + "want nb=asleep/w/15; pass 15m; yield w a; want nb=stopping; end nb; want nb=rests w=runs; none",
		"work answers a notice":                                noticed + "sleep nb 0; none",
		"also at the holder's last look":                       noticed + "silent a; sleep nb 0; want nb=asleep/w/15; yield w a refused",
		"keep renews the sleep":                                noticed + "keep nb; none; pass 119m; none; pass 2m; want nb=asleep/w/15",
		"keep for a time":                                      noticed + "keep nb 8h; pass 479m; keep nb; pass 119m; none; pass 2m; want nb=asleep/w/15",
		"a shorter keep shortens nothing":                      noticed + "keep nb 8h; keep nb 1m; pass 479m; none",
		"the waiter leaves":                                    noticed + "rm w; none",
		"the waiter finds other room":                          noticed + "rm b1; want w=runs; none",
		"the limits are lifted":                                noticed + "limits; none",
		"not on a full disk":                                   idler + "fill a; add w alice any 1; none",
		"the disk fills during the notice":                     noticed + "fill a; none",
		"no gang with a member on a full disk":                 gang + "sleep g0 3h; sleep g1 3h; fill b; add w alice any 1; none",
		"the holder dies":                                      noticed + "down a; none",
		"the next waiter takes a notice over":                  noticed + "add w2 carol any 1; pass 10m; rm w; want nb=asleep/w2/5",
		"over its time":                                        "limits {\"bob\": {\"time\": \"1h\"}};" + oneLeft + "add nb bob a 1; add w alice any 1; none; pass 1h; want nb=time/w/15; keep nb; none; pass 1h; want nb=time/w/15",
		"over the time that its owner gave":                    oneLeft + "add nb bob a 1 time=30m; add w alice any 1; none; pass 30m; want nb=time/w/15",
		"spare goes at once and returns":                       oneLeft + "add s bob a 1 spare; add w alice any 1; want s=spare/w/0; keep s; yield w a; end s; want s=waits w=runs; none; rm w; want s=runs",
		"a stop by its owner stays":                            oneLeft + "add s bob a 1 spare; add w alice any 1; yield w a; stop s; end s; want s=rests",
		"the newest is beyond the share":                       twoLeft + "add h1 hog a 1 job; add h2 hog a 1 job; add w alice any 1; want h1=runs h2=share/w/0; yield w a; end h2; want h2=waits w=runs; add w2 carol any 1; none; rm w; want w2=runs h2=waits",
		"freed room is kept beside another notice":             fullB + "add a1 rich a 1; add big carol a 2; add j bob a 1 job; sleep j 3h; add w alice any 1; sleep big 3h; add w2 carol any 1; want j=asleep/w/15 big=asleep/w2/15; yield w a; end j; want w=runs j=waits",
		"not for a waiter beyond its share":                    idler + "add w hog any 2; none",
		"not for a spare waiter":                               idler + "add w alice any 1 spare; none",
		"not for more than a share in all":                     two + "add w hog any 1; add w2 hog any 1; want nb2=asleep/w/15 nb=runs",
		"not for more than --parallel":                         two + "add w alice any 1 member=sw; add w2 alice any 1 member=sw; want nb2=asleep/w/15 nb=runs",
		"not if the room would not do":                         idler + "add w alice any 2; none",
		"not if memory would still be short":                   fullB + "add a1 rich a 3 mem=6; add nb bob a 1; sleep nb 3h; add w alice any 1 mem=4; none",
		"a share is not about memory":                          "add b1 rich b 0 mem=8; add h1 hog a 1; add h2 hog a 1 mem=8; add w alice any 0 mem=1; none",
		"a sleeper without a card":                             "add b1 rich b 0 mem=8; add nb bob a 0 mem=8; sleep nb 3h; add w alice any 0 mem=1; want nb=asleep/w/15",
		"a user's own sleeper fills the share":                 twoLeft + "add nb hog a 1; add nb2 carol a 1; sleep nb2 3h; add w hog any 1; none; sleep nb 3h; want nb=asleep/w/15 nb2=runs; yield w a; end nb; want w=runs nb=rests",
		"no other goes in its stead":                           twoLeft + "add nb hog a 1; add nb2 carol a 1; sleep nb 3h; sleep nb2 3h; add w hog any 1; want nb=asleep/w/15; keep nb; none",
		"not if the share would still be full":                 twoLeft + "add nb hog a 1; add h hog a 1; sleep nb 3h; add w hog any 1; none",
		"such a waiter takes no more of the share":             two + "sleep nb 0; add w bob any 1; add w2 bob any 1; want nb2=asleep/w/15; sleep nb 3h; want nb2=asleep/w/15 nb=asleep/w2/15; yield w a; yield w2 a",
		"--rm fills the share first":                           twoLeft + "add h1 hog a 1; add h2 hog a 1 rm; add w alice any 1; want h1=share/w/0",
		"also if it is spare":                                  twoLeft + "add h1 hog a 1; add h2 hog a 1 rm spare; add w alice any 1; want h1=share/w/0",
		"it returns if the waiter fails to start":              noticed + "fail w; yield w a; end nb; want w=rests nb=runs; none",
		"also if that fails elsewhere first":                   noticed + "fail w; yield w a; rm b1; want w=rests nb=stopping; end nb; want nb=runs",
		"or finds no command":                                  noticed + "yield w a; end nb; want w=runs; end w 127; want nb=runs",
		"or is a gang":                                         "add a1 rich a 3; add b1 rich b 3; add nb bob a 1; sleep nb 3h; add w alice any 1 gang; fail w1; yield w0 a; end nb; want w0=rests nb=runs",
		"not after its owner's stop":                           noticed + "yield w a; end nb; stop nb; end w 127; want nb=rests",
		"not for another failure":                              noticed + "yield w a; end nb; end w 1; want nb=rests; fail w; start w; want nb=rests w=rests",
		"a job, whatever its labels say":                       twoLeft + "add j hog a 2 job compose; add w alice any 1; want j=share/w/0",
		"not for a waiter at its hard limit":                   hard + idler + "rm b1; add r alice b 1 rm; add b2 rich b 3; add w alice any 1 rm; none; rm r; want w=runs",
		"not for more than the hard limit in all":              hard + two + "add w alice any 1 rm; add w2 alice any 1 compose; want nb2=asleep/w/15 nb=runs",
		"the hard limit queues, and holds no other up":         hard + "add r alice a 1 rm; add r2 alice a 1 compose; add r3 alice a 1 rm; add n alice a 1; add x bob a 1 rm; want r2=waits n=runs x=runs; rm r; want r2=runs r3=waits",
		"a stop that takes longer than max_grace":              "limits {\"*\": {\"idle\": \"2h\", \"max_grace\": \"10m\"}}; add a1 rich a 3; add nb bob a 1; add b1 rich b 3; add nb2 carol b 1; sleep nb 3h; add w alice any 1; yield w a; sleep nb2 3h; pass 14m; want nb2=runs; pass 2m; want nb2=asleep/w/15",
		"not compose":                                          oneLeft + "add nb bob a 1 compose; sleep nb 3h; add w alice any 1; none",
		"not what would be removed":                            oneLeft + "add nb bob a 1 rm spare; sleep nb 3h; add w alice any 1; none",
		"not on a host that does not say":                      idler + "silent a; add w alice any 1; none",
		"beside an empty host that is down":                    "add a1 rich a 3; add nb bob a 1; add w alice a 1; down b; sleep nb 3h; want nb=asleep/w/15",
		"the fewest":                                           fullB + "add big dave a 2 spare; add nb bob a 1; add nb2 carol a 1; sleep nb 3h; sleep nb2 3h; add w alice any 2; want big=spare/w/0 nb=runs nb2=runs",
		"on the host where they are fewest":                    "add a1 rich a 2; add s1 bob a 1 spare; add s2 bob a 1 spare; add b1 rich b 2; add nb carol b 2; sleep nb 3h; add w alice any 2; want nb=asleep/w/15 s1=runs s2=runs",
		"a sleeper before one that works":                      twoLeft + "add nb bob a 1; add s carol a 1 spare; sleep nb 3h; add w alice any 1; want nb=asleep/w/15 s=runs",
		"all go after the last notice":                         twoLeft + "add nb bob a 1; add s carol a 1 spare; sleep nb 3h; add w alice any 2; want nb=asleep/w/15 s=spare/w/15; keep nb; none",
		"one is let off when a card is free":                   "add a1 rich a 1; add a2 rich a 1;" + fullB + "add nb bob a 1; add nb2 carol a 1; sleep nb 3h; sleep nb2 3h; add w alice any 2; pass 5m; rm a2; want nb2=asleep/w/10 nb=runs",
		"the first card is held for the waiter":                two + "add w alice any 2; yield w a; end nb; add thief dave any 1; start nb; want thief=waits nb=waits w=waits; end nb2; want w=runs thief=waits",
		"each waiter gets its own room":                        twoLeft + "add nb bob a 1; sleep nb 3h; add s carol a 1 spare; add w alice any 1; add w2 dave any 1; want nb=asleep/w/15 s=spare/w2/0; yield w2 a; end s; want w2=runs nb=asleep/w/15",
		"one container makes room for two":                     "add a1 rich a 2; add nb bob a 2; add b1 rich b 3; add nb2 carol b 1; sleep nb 3h; add w alice any 1; sleep nb2 3h; add w2 dave any 1; want nb2=runs; yield w a; end nb; want w=runs w2=runs",
		"a job loses no retry":                                 oneLeft + "add j bob a 1 job; sleep j 3h; add w alice any 1; yield w a; end j; want j=waits; rm w; want j=runs; end j; want j=done",
		"jobs over their time take no turns":                   "limits {\"*\": {\"time\": \"1h\"}, \"rich\": {\"time\": \"none\"}};" + oneLeft + "add j bob a 1 job; add w alice any 1 job; pass 1h; yield w a; end j; pass 9h; want j=waits w=runs; none",
		"nor do sleeping ones":                                 oneLeft + "add j bob a 1 job; sleep j 3h; add w alice any 1 job; yield w a; end j; sleep w 3h; pass 1h; none",
		"a user's jobs do not stop each other":                 "limits {\"bob\": {\"time\": \"1h\"}};" + oneLeft + "add j bob a 1 job; add j2 bob any 1 job; pass 2h; none",
		"an owner's start counts as new":                       noticed + "yield w a; end nb; sleep w 3h; start nb; want w=asleep/nb/15",
		"a gang sleeps only as a whole":                        gang + "sleep g0 3h; add w alice any 1; none",
		"a gang goes as a whole":                               gang + "sleep g0 3h; sleep g1 3h; add w alice any 1; yield w a; want g0=asleep/w/15 g1=asleep/w/15; yield w b; want g0=stopping g1=stopping; end g0; end g1; want w=runs g0=waits g1=waits; rm w; want g0=runs g1=runs",
		"an old look does not count":                           gang + "sleep g0 3h; sleep g1 3h; add w alice any 1; yield w a; pass 1m; yield w b; want g0=asleep/w/14; yield w a; want g1=stopping",
		"keep holds for a whole gang":                          gang + "sleep g0 3h; sleep g1 3h; add w alice any 1; keep g1; none",
		"room for a gang":                                      "add a1 rich a 3; add b1 rich b 3; add nb bob a 1; add s carol b 1 spare; add w alice any 1 gang; none; sleep nb 3h; want nb=asleep/w0/15 s=spare/w0/15; yield w0 a; yield w0 b; end s; want s=waits; end nb; want w0=runs w1=runs",
		"no gang that could not return":                        gang + "sleep g0 3h; sleep g1 3h; drain b; add w alice any 1; none",
		"two that need the one free card":                      fullB + "add a1 rich a 1; add nb bob a 1; add nb2 carol a 1; sleep nb 3h; sleep nb2 3h; add w alice any 2; add w2 dave any 1; yield w2 a; end nb; want w2=runs; yield w a; end nb2; want w=runs",
		"two do not count on each other":                       twoLeft + "add nb bob a 2; add m carol a 0 mem=2; add s erin a 0 mem=6 spare; sleep nb 3h; sleep m 3h; add w alice any 1 mem=2; add w2 dave any 1 mem=4; yield w a; yield w2 a; end nb; end m; end s; want w=runs w2=runs",
		"a stop that never ends":                               "add a1 rich a 3; add nb bob a 1; add b1 rich b 3; add nb2 carol b 1; sleep nb 3h; add w alice any 1; yield w a; sleep nb2 3h; pass 1h; want nb2=runs; pass 10m; want nb2=asleep/w/15",
		"the free card of a kept host stays free":              twoLeft + "add nb bob a 1; add big richer any 4; pass 25h; add w alice any 1; want w=waits; sleep nb 3h; want nb=asleep/w/15; yield w a; end nb; want w=runs; add w2 dave any 1; want w2=waits",
		"a job does not stop the one that it has made way for": "limits {\"*\": {\"gpus\": 2}, \"rich\": {\"gpus\": \"none\"}}; add b1 rich b 3; add b2 rich b 1; add a1 rich a 2; add j bob a 2 job; sleep j 3h; limits {\"*\": {\"gpus\": 2, \"idle\": \"1h\"}, \"rich\": {\"gpus\": \"none\"}}; add w alice any 2; add w2 alice any 1; yield w a; rm b2; end j; want w=runs w2=runs; none",
		"a gang for a gang":                                    gang + "sleep g0 3h; sleep g1 3h; add w alice any 1 gang; yield w0 a; yield w0 b; end g0; end g1; want w0=runs g0=waits",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}

// A GPU may become free between the leader's last look and the end of the notices.
func TestAHolderStopsNoMoreThanAreNeededByThen(t *testing.T) {
	w := newLab(t)
	w.play("add a1 rich a 1; add a2 rich a 1; add b1 rich b 4; add nb bob a 1; add nb2 carol a 1; sleep nb 3h; sleep nb2 3h; add w alice any 2; pass 15m")
	w.step("rm", []string{"a2"})
	w.play("yield w a refused; want nb=runs nb2=asleep/w/0; yield w a; want nb=runs nb2=stopping")
}

// Whatever the leader leaves alone, the holders can carry out.
func TestEveryNoticeComesToAnEnd(t *testing.T) {
	for seed := range uint64(300) {
		w, random := newLab(t), rand.New(rand.NewPCG(seed, 0))
		pick := func(words ...string) string { return words[random.IntN(len(words))] }
		var story []string
		do := func(format string, args ...any) {
			story = append(story, fmt.Sprintf(format, args...))
			words := strings.Fields(story[len(story)-1])
			w.step(words[0], words[1:])
			w.lead()
		}
		for _, name := range strings.Fields("c d e f g h i j k l m n") {
			do("add %s %s any %s %s %s", name, pick("al", "bo", "cy", "di", "hog", "rich"), pick("0", "1", "1", "1", "2", "2"),
				pick("", "", "job", "job", "spare", "gang"), pick("", "", "mem=2", "mem=5"))
			if random.IntN(2) == 0 {
				w.idle[name], w.idle[name+"0"], w.idle[name+"1"] = 3*time.Hour, 3*time.Hour, 3*time.Hour
			}
		}
		for round := 0; len(w.l.Earmarked())+len(w.l.Leaving()) > 0; round++ {
			if round == 25 {
				t.Fatalf("seed %d: capacity is being freed for ever after: %s", seed, strings.Join(story, "; "))
			}
			do("pass 16m")
			for _, entry := range w.l.Earmarked() {
				for _, p := range w.l.NoticedFor(entry.ID) {
					if w.l.Placement(p.ID) == p && w.yield(entry.ID, p.Node) != nil {
						t.Fatalf("seed %d: %s cannot be preempted for %s after: %s", seed, p.ID, entry.ID, strings.Join(story, "; "))
					}
					w.lead()
				}
			}
			for _, p := range w.l.Leaving() {
				if p.IsStopping() {
					do("end %s", p.ID)
				}
			}
		}
	}
}
