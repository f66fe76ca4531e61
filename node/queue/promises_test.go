package queue_test

import (
	"fmt"
	"testing"
)

func TestVictimsAreChosenByWhatTheRequestNeeds(t *testing.T) {
	const (
		oldestOnA = "add db rich a 2 compose; add o1 bob a 1 job; add o2 bob a 1 job;"
		overByOne = oldestOnA + "add n bob b 1 job; add web rich b 3 compose;"
		overByTwo = oldestOnA + "add n bob b 2 job; add web rich b 2 compose;"
		// Each share is alone on its GPU.
		scattered = `limits {"*": {"gpus": 2}, "rich": {"gpus": "none"}}; add db rich b 4 compose; add web rich a 1 compose;` +
			"add x1 bob a 1 share=13 job; add x2 bob a 1 share=13 job; add x3 bob a 1 share=13 job;"
	)
	for name, story := range map[string]string{
		"an older container goes":              overByOne + "add w alice a 1; want o2=share/w/0 o1=runs n=runs; yield w a; end o2; want w=runs o2=waits; none",
		"the newest goes if that will do":      overByOne + "add w alice any 1; want n=share/w/0 o2=runs",
		"the owner keeps the quota":            overByOne + "add w alice a 2; none",
		"as many as the owner is over":         overByTwo + "add w alice a 2; want o1=share/w/0 o2=share/w/0",
		"two waiters share no surplus":         overByOne + "add w alice a 1; add w2 carol any 1; want o2=share/w/0 o1=runs n=runs; yield w a; want o1=runs n=runs",
		"also if the newest goes first":        overByOne + "add w alice b 1; add w2 carol a 1; want n=share/w/0 o2=runs",
		"nor do the members of a gang":         overByOne + "add w alice any 1 gang; none",
		"a gang takes from two owners":         oldestOnA + "add c1 carol b 2; add c2 carol b 1; add n bob b 1; add w alice any 1 gang; want o2=share/w0/0 c2=share/w0/0 n=runs",
		"no second notice if others can go":    "add db rich b 4 compose; add nb bob a 1; add nb2 bob a 1; add h hog a 2; sleep nb 3h; sleep nb2 3h; add w alice any 1; keep nb2; want h=share/w/0 nb=runs",
		"another goes if the first host fails": overByTwo + "rm n; add n3 bob b 1; add n4 bob b 1; add w alice any 1; yield w b; down b; want o2=share/w/0",
		"not when the surplus has ended":       overByOne + "add w alice a 1; end n; none",
		"the container that has the memory":    "add db rich b 4 compose; add o bob a 1 mem=6; add m bob a 1; add n bob a 1; add w alice any 1 mem=4; want o=share/w/0 n=runs",
		"not for a request without GPUs":       "add db rich b 0 mem=8; add o bob a 1 mem=6; add n bob a 2; add w alice any 0 mem=4; none",
		"scattered shares go with a warning":   scattered + "add w alice any 1; want x3=share/w/15; yield w a; end x3; want w=runs; add w2 carol any 1; none",
		"and do not scatter the next user's":   scattered + "rm db; add y1 alice b 1 share=13; add y2 alice b 1 share=13; add db2 rich b 2 compose; add y3 alice any 1 share=13; none",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}

func TestLaterWorkKeepsNoRequestFromAFreeGPU(t *testing.T) {
	sweep := ""
	for i := range 8 {
		sweep += fmt.Sprintf("add s%d alice a 0 mem=3 sweep=s;", i+1)
	}
	const (
		drains  = "end s1; want s3=waits; end s2; want w=runs s3=waits"
		allBusy = "add j rich a 4 job mem=1; add k rich b 4 job mem=1; add w bob any 1 mem=6;"
	)
	for name, story := range map[string]string{
		"a sweep without GPUs":              sweep + "add w bob a 1 mem=6;" + drains,
		"without limits":                    "limits;" + sweep + "add w bob a 1 mem=6;" + drains,
		"a sweep that has waited for days":  sweep + "pass 50h; add w bob a 1 mem=6;" + drains,
		"for a request over quota":          sweep + "add w hog a 2 mem=6;" + drains,
		"for the sweep's own user":          sweep + "add w alice a 1 mem=6;" + drains,
		"behind a request for another host": sweep + "add j carol b 2 job; add db rich b 2 compose; add first dave b 2; add w bob a 1 mem=6;" + drains,
		"before the GPU is free":            allBusy + "add c alice any 0 mem=3; add c2 alice any 0 mem=3 now refused; end k; want w=runs c=runs",
		"what leaves enough starts":         allBusy + "add c alice a 0 mem=2 now; add c2 alice a 0 now; end j; want w=runs",
		"nothing is kept beside a service":  "add db rich a 4 compose; add k rich b 4 job; add w bob any 1 mem=6; add c alice a 0 mem=8 now",
		"a GPU that is left over is used":   "add db rich b 4 compose; add j rich a 3 job; add w bob any 2; kept w a; add c carol a 1 now; end j; want w=runs",
		"nor beside forgotten notebooks":    "limits; add nb carol a 4; add nb2 dave b 4; pass 200h; add w bob any 1 mem=6; add c alice any 0 mem=3 now",
		"containers with GPUs and memory":   "limits; add s1 alice a 1 mem=3; add s2 alice a 1 mem=3; add w bob a 1 mem=6; add s3 alice a 1 mem=3;" + drains,
		"each host has its own first":       quotaOf4 + "add j dave a 4 job; add big carol a 4;" + addSweep(6, "") + "add w bob b 4; end s1; end s2; end s3; end s4; want w=runs",
		"a drain passes a reservation":      quotaOf4 + "add j dave a 1 job; add c carol b 1; drain b; add big bob any 4 job; kept big a; move c a",
		"or for a request over quota":       "add db rich b 4 compose; add nb dave a 1; add big bob any 4 job; pass 25h; kept big",
		"no host idles for weeks":           oneHost + "add j dave a 1 job time=720h; add big bob any 4 job; pass 25h; add c carol any 1 now",
		"a small request stays ahead":       "add db rich b 4 compose; add j rich a 3 job; add k rich a 1 job; add w bob any 1; add big richer any 4; end k; want w=runs",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}
