package ledger

import (
	"fmt"
	"strings"
	"testing"
)

func TestAMemberKeepsTheSetupOfItsLastRun(t *testing.T) {
	const (
		submitted = `register n1 gpu1 cores=0-3 memory=8 card=g0:Xp; register n2 gpu2 cores=0-3 memory=8 card=g1:A100;
			dataset d images on=n1; reserve a a on=n1 job=a gpu=Xp data=d wait; confirm a ca;`
		moves = `migrate a to=n2 gpu=A100; advanceto a done new=cb;`
		ran   = submitted + `begin a on=n1; rest a ca on=n1 exit=1;`
	)
	for what, c := range map[string]struct{ steps, want string }{
		"before its first run":       {submitted, "gpu1 [Xp]"},
		"moved after its run":        {ran + moves, "gpu1 [Xp]"},
		"a run that ends at once":    {submitted + `rest a ca on=n1 exit=1;` + moves, "gpu1 [Xp]"},
		"a GPU that is gone":         {submitted + `begin a on=n1; register n1 gpu1 cores=0-3 memory=8; rest a ca on=n1 exit=1`, "gpu1 [Xp]"},
		"queued again":               {ran + moves + `hascopy n2 d; wake a on=n2 wait fresh`, "gpu1 [Xp]"},
		"started again by hand":      {ran + moves + `hascopy n2 d; wake a on=n2`, "gpu2 [A100]"},
		"started again by the queue": {ran + moves + `hascopy n2 d; wake a on=n2 wait fresh; call a on=n2; begin a on=n2`, "gpu2 [A100]"},
	} {
		t.Run(what, func(t *testing.T) {
			l := playJobs(t, strings.TrimSuffix(c.steps, ";"))
			p := *l.Placement("a")
			if p.HasRun() {
				p.Data = nil // as if it had got another version
			}
			s := l.SetupOf(&p)
			if fmt.Sprint(s.Host, " ", s.GPUs) != c.want || len(s.Inputs) != 1 || s.Inputs[0].Path != "/d" {
				t.Errorf("the setup is %+v", s)
			}
		})
	}
}

func TestNoSetupIsStoredBelowLevel34(t *testing.T) {
	l := playJobs(t, `reserve a a on=n1 job=a wait; confirm a ca`)
	l.level = 33
	l.begin(&Begin{Placement: "a", Node: "n1"})
	if p := l.Placement("a"); !p.Job.Ran || p.Job.Setup != nil || l.SetupOf(p).Host != "gpu1" {
		t.Errorf("the job is %+v", p.Job)
	}
}
