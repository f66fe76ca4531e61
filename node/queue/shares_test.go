package queue_test

import (
	"fmt"
	"testing"
)

func TestSharesAndWholeGPUsTakeTurns(t *testing.T) {
	const (
		noLimits = "limits;"
		// Only GPU-a3 is left, and then also GPU-a2.
		oneGPU  = "add db rich b 4 compose; add web rich a 3 compose;"
		twoGPUs = "add db rich b 4 compose; add web rich a 2 compose;"
		two     = "add x1 alice any 1 share=8; add x2 alice any 1 share=8;"
		stream  = noLimits + oneGPU + two
		// The share s and the job j are blocked while both GPUs are reserved for a request behind them.
		blocked = "add pre alice a 0 job; add s alice any 1 share=8 after=pre; add j alice any 1 after=pre; first j all; first s all;" +
			"add big bob any 2; gpus big GPU-a2 GPU-a3;"
	)
	sweep := ""
	for i := range 6 {
		sweep += fmt.Sprintf("add s%d alice any 1 share=8 sweep=s;", i+1)
	}
	for name, story := range map[string]string{
		"a stream of shares lets a whole request in": stream + "add big bob any 1; gpus big GPU-a3; end x1; add x3 carol any 1 share=2 now refused; add x4 carol any 1 share=2;" +
			"wake x1 refused; end x2; want big=runs x4=waits; end big; want x4=runs",
		"also of the same user":                stream + "add big alice any 1; end x1; add x3 alice any 1 share=8; end x2; want big=runs x3=waits",
		"also of a user who holds more":        stream + "add big rich any 1; end x1; add x3 alice any 1 share=8; end x2; want big=runs x3=waits",
		"also with published ports":            noLimits + oneGPU + "add x1 alice any 1 share=8 port; add big bob any 1; gpus big GPU-a3",
		"also behind an older sweep":           noLimits + oneGPU + sweep + "add big alice any 1; end s1; want s3=runs; end s2; end s3; want big=runs s4=waits",
		"small shares let a large one in":      stream + "add large bob any 1 share=20; end x1; add x3 alice any 1 share=2; want x3=waits; end x2; want large=runs x3=runs",
		"two GPUs are reserved for two":        noLimits + twoGPUs + two + "add x3 alice any 1 share=8; add big bob any 2; gpus big GPU-a2 GPU-a3",
		"the other shared GPU stays open":      noLimits + twoGPUs + two + "pass 1h; add x3 alice any 1 share=8; add big bob any 1; gpus big GPU-a3; add x4 carol any 1 share=4 now",
		"the reservation follows the turnover": noLimits + twoGPUs + two + "add x3 alice any 1 share=8; add big bob any 1; pass 1h; end x1; add x4 alice any 1 share=8; end x2; gpus big GPU-a2",
		"after a day also beside long times":   noLimits + oneGPU + "add x1 alice any 1 share=8 time=72h; add big bob any 1; gpus big; pass 25h; gpus big GPU-a3",
		"a single job does not serve a gang": noLimits + "add db rich b 2 compose; add web rich a 3 compose; add w carol b 1; add v carol b 1;" + two +
			"add g bob any 1 gang; add j bob any 1 job; first j all; end w; want j=runs; gpus g0 GPU-a3 GPU-b2",
		"a share is resized on a reserved GPU": stream + "add big bob any 1; gpus big GPU-a3; move x1 a",
		"room that is being made counts for the account": twoGPUs + `limits {"*": {"gpus": 1, "idle": "2h"}, "rich": {"gpus": "none"}}; add w1 bob any 1; add w2 carol any 1;` +
			"sleep w1 3h; sleep w2 3h; add k1 root any 1 account=kim; add k2 root any 1 account=kim; add l1 root any 1 account=lee; want w1=asleep/l1/15 w2=asleep/k1/15",
		"not beside a service":                 noLimits + oneGPU + "add llm alice any 1 share=8 compose; add big bob any 1; gpus big; add x carol any 1 share=2 now",
		"not for a spare container":            stream + "add big bob any 1 spare; gpus big",
		"not over the quota":                   oneGPU + two + `limits {"*": {"gpus": 1}, "bob": {"gpus": 0.5}}; add big bob any 1; gpus big`,
		"not after the waiter has left":        stream + "add big bob any 1; stop big; add x3 carol any 1 share=2 now; start big; rm big; add x4 carol any 1 share=2 now",
		"nothing without shares":               noLimits + oneGPU + "add w alice any 1; add big bob any 1; gpus big",
		"a sweep of whole GPUs takes only one": noLimits + twoGPUs + two + "pass 1h; add x3 carol any 1 share=8; add w1 bob any 1 sweep=w; add w2 bob any 1 sweep=w; end x3; want w1=runs; gpus w2",
		"queued shares are packed":             noLimits + "add pre alice a 0 job; add j alice any 1 share=8 after=pre; add y dave b 1 share=12; end pre; on j GPU-b0",
		"a share counts as its fraction": noLimits + "add db rich b 4 compose; add web rich a 1 compose; add w1 bob any 1; add w2 carol any 1;" + two +
			"add wb bob any 1; add wa alice any 1; end w2; want wa=runs wb=waits",
		"an account has its own turn":     noLimits + twoGPUs + "add k1 root any 1 account=kim; add w bob any 1; add k2 root any 1 account=kim; add l1 root any 1 account=lee; end w; want l1=runs k2=waits",
		"one idle share goes for a share": oneGPU + two + "sleep x2 3h; add x3 bob any 1 share=8; want x1=runs x2=asleep/x3/15",
		"all shares go for a whole GPU":   oneGPU + two + "sleep x1 3h; add big bob any 1; none; sleep x2 3h; want x1=asleep/big/15 x2=asleep/big/15",
		"a share that takes its whole GPU makes way": oneGPU + `limits {"*": {"gpus": 0.5}}; add x1 alice any 1 share=2; outgrow x1; add x2 bob any 1 share=8;` +
			"want x1=share/x2/0; yield x2 a; end x1; want x2=runs",
		"or when it is idle": oneGPU + "add x1 alice any 1 share=2; outgrow x1; add x2 bob any 1 share=8; none; sleep x1 3h; want x1=asleep/x2/15",
		"an account over its quota makes way": oneGPU + `limits {"*": {"gpus": 0.4}}; add k1 root any 1 share=8 account=kim; add k2 root any 1 share=8 account=kim;` +
			"add l1 root any 1 share=8 account=lee; want k1=runs k2=share/l1/0",
		"a reservation serves no third request": noLimits + twoGPUs + "add x1 erin any 1 share=8; add x2 erin any 1 share=20;" + blocked +
			"end x1; end pre; want s=runs j=waits",
		"nor when no share runs any more": noLimits + twoGPUs + "add x1 erin any 1 share=8; add w erin any 1;" + blocked +
			"end x1; end pre; want s=runs j=waits",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}
