package queue_test

import (
	"fmt"
	"testing"
)

// addSweep returns the steps that submit the members s1, s2 and so on of alice's sweep.
func addSweep(members int, more string) (story string) {
	for i := range members {
		story += fmt.Sprintf("add s%d alice any 1 sweep=s %s;", i+1, more)
	}
	return story
}

const (
	quotaOf4 = `limits {"*": {"gpus": 4}, "rich": {"gpus": "none"}};`
	// With two GPUs of b taken for good, s1 to s4 run on a, and s5 and s6 on b over alice's quota.
	sixGPUs = quotaOf4 + "add db rich b 2 compose;"
	oneHost = quotaOf4 + "add db rich b 4 compose;"
)

func TestHostsThatAreReservedAtOnce(t *testing.T) {
	const big = "add big bob any 4 job;"
	var (
		starved = sixGPUs + addSweep(12, "") + big
		oneFree = starved + "end s1;"
	)
	for name, story := range map[string]string{
		"a sweep drains, also below its quota":      starved + "kept big a; none; end s1; end s2; end s3; want s7=waits; end s4; want big=runs s7=waits",
		"the sweep goes on elsewhere":               oneFree + "end s5; want s7=runs s8=waits; kept big a",
		"the last ones are preempted":               oneFree + "end s5; end s6; end s2; want s7=runs s8=runs; none; limits {\"*\": {\"gpus\": 4}, \"alice\": {\"gpus\": 0}}; want s3=share/big/0 s4=share/big/0",
		"also when the sweep comes first again":     oneHost + addSweep(12, "") + big + "end s1; end s2; end s3; end s4; want big=runs s5=waits",
		"or has waited for more than a day":         oneHost + addSweep(12, "") + "pass 25h;" + big + "end s1; end s2; end s3; end s4; want big=runs",
		"or has a time":                             oneHost + addSweep(12, "time=2h") + big + "pass 10m; end s1; end s2; end s3; end s4; want big=runs",
		"single containers are a sweep, too":        oneHost + "add c1 alice a 2; add c2 alice a 2; add c3 alice a 2; add c4 alice a 2;" + big + "end c1; want c3=waits; end c2; want big=runs",
		"a later user within her quota waits":       oneFree + "add nb carol a 1 now refused; end s2; add j carol any 1 job; want j=waits; kept big a",
		"and cannot count on the free GPUs":         quotaOf4 + "add db rich b 4 compose; add j dave a 2 job; add sp erin a 1 spare;" + big + "kept big a; add w carol any 2; none; add w2 carol any 1; want sp=spare/w2/0",
		"not beyond it":                             oneFree + "add nb alice a 1 now refused; add c carol a 1 spare now refused",
		"not with a start":                          sixGPUs + "add nb alice a 1; end nb;" + addSweep(12, "") + big + "end s1; wake nb refused; start nb; want nb=waits",
		"not with a move":                           oneFree + "move s5 a refused",
		"a move within the quota waits, too":        quotaOf4 + "add j dave a 2 job; add c carol b 2; add c2 carol b 2 compose;" + big + "kept big a; move c a refused",
		"a resize in place takes no GPU":            oneFree + "move s2 a",
		"what needs no GPU starts":                  oneFree + "add cpu alice a 0 now",
		"a sweep within its quota drains, too":      oneHost + addSweep(8, "parallel=4") + big + "end s1; want s5=waits",
		"a short member fills the gap":              oneHost + "add j dave a 2 time=3h;" + big + "add sp alice a 1 spare time=4h; add sp2 alice a 1 spare time=1h; want sp=waits sp2=runs",
		"an administrator's first passes":           oneFree + "first s9 all; want s9=runs s7=waits",
		"and an owner's own":                        oneHost + "add j dave a 3 job;" + big + "add small bob any 1; want small=waits; first small; want small=runs",
		"not beside a service":                      quotaOf4 + "add db rich b 1 compose; add web carol a 1 port;" + addSweep(12, "") + big + "kept big; end s1; want s7=runs",
		"not beside what has run for a day":         oneHost + "add nb carol a 1; pass 25h;" + addSweep(12, "") + big + "kept big",
		"after a day, until that seems forgotten":   oneHost + "add nb carol a 1; pass 25h;" + big + "pass 25h; kept big a; pass 25h; kept big",
		"not beside what runs for days":             oneHost + "add j carol a 1 job time=72h;" + addSweep(12, "") + big + "kept big",
		"beside a container that may end":           oneHost + "add nb carol a 1;" + addSweep(12, "") + big + "kept big a",
		"but rather where only jobs run":            quotaOf4 + "add nb carol a 1; add j dave b 4 job;" + big + "kept big b",
		"on the host that it names":                 quotaOf4 + "add j carol a 1 job; add j2 dave b 4 job; add big bob b 4; kept big b",
		"it stays put":                              quotaOf4 + "add j carol a 2 job; add j2 dave b 1 job; add j3 dave b 2 job;" + big + "kept big a; end j3; kept big a",
		"also while a notice runs elsewhere":        `limits {"*": {"gpus": 4, "idle": "2h"}}; add nb carol b 4;` + addSweep(12, "") + big + "end s1; sleep nb 3h; want nb=asleep/big/15 s5=waits; keep nb; kept big a",
		"where members run rather than single jobs": quotaOf4 + "add j carol a 1 job; add s1 alice b 1 sweep=s; add s2 alice b 1 sweep=s;" + big + "kept big b",
		"unless its host dies":                      quotaOf4 + "add j carol b 2 job; add j2 dave a 3 job;" + big + "kept big b; down b; kept big a",
		"or is drained":                             quotaOf4 + "add j carol b 2 job; add j2 dave a 3 job;" + big + "kept big b; drain b; kept big a",
		"beside an empty host that is down":         quotaOf4 + "add j dave a 3 job; add fills rich b 4;" + big + "down b; rm fills; kept big a",
		"a second large one follows the first":      starved + "add big2 carol any 4 job; kept big2; end s1; end s2; end s3; end s4; want big=runs; kept big2 a; end big; want big2=runs",
		"not for one that waits for another job":    sixGPUs + addSweep(12, "") + "add first bob b 0 job; add late bob any 4 after=first; add big carol any 4; kept late; kept big a",
		"not for one at its hard limit":             `limits {"*": {"gpus": 4, "hard_gpus": 3}, "rich": {"gpus": "none", "hard_gpus": "none"}}; add db rich b 3 compose; add r bob b 1 rm;` + addSweep(8, "") + "add big bob any 3 rm; kept big",
		"one that cannot be helped is passed over":  starved + "rm big; add hopeless carol b 4;" + big + "kept hopeless; kept big a",
		"not for one GPU":                           sixGPUs + addSweep(4, "") + "add fills rich b 2; add w bob any 1; kept w",
		"not for a spare one":                       sixGPUs + addSweep(12, "") + "add big bob any 4 spare; kept big",
		"a gang":                                    `limits {"*": {"gpus": 8}};` + addSweep(20, "") + "add g bob any 2 gang; kept g0 a b; end s1; end s2; end s5; want s9=waits; end s6; want g0=runs g1=runs",
		"also without limits":                       "limits; add db rich b 4 compose;" + addSweep(12, "") + big + "end s1; want s5=waits; add j carol any 1 job; want j=waits; end s2; end s3; end s4; want big=runs",
		"and only where jobs are in the way":        "limits; add db rich b 4 compose; add nb carol a 1;" + addSweep(12, "") + big + "kept big; end s1; want s4=runs",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}

func TestARequestOverQuotaKeepsNothingFromOneWithin(t *testing.T) {
	const reserved = `limits {"*": {"gpus": 3}, "rich": {"gpus": "none"}}; add db rich b 3 compose; add old carol a 1; end old; add runs carol b 1;` +
		"add long bob a 2 time=8h; add big bob any 4; kept big a;"
	for name, story := range map[string]string{
		"at a create":             reserved + "add nb carol a 1 now; want nb=runs",
		"at a start":              reserved + "wake old; want old=runs",
		"at a move":               reserved + "move runs a",
		"in the queue":            reserved + "start old; want old=runs",
		"but from one beyond":     reserved + "add more bob a 2 now refused; add sp carol a 1 spare now refused",
		"or when it is put first": reserved + "first big all; add nb carol a 1 now refused",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}
