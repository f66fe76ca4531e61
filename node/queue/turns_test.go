package queue_test

import "testing"

func TestAUsersJobsTakeTurns(t *testing.T) {
	const (
		pairs = "add s1 alice any 2 sweep=s; add s2 alice any 2 sweep=s; add s3 alice any 2 sweep=s; add s4 alice any 2 sweep=s;"
		large = "add big alice any 4 job; kept big a; add t1 alice any 1 job;"
	)
	for name, story := range map[string]string{
		"a trial gets the next GPU":           oneHost + addSweep(8, "") + "add try alice any 1 job; end s1; want try=runs s5=waits; end try; want s5=runs",
		"a larger trial gets a reserved host": "limits; add db rich b 4 compose;" + addSweep(8, "") + "add try alice any 2 job; kept try a; end s1; want s5=waits; end s2; want try=runs",
		"a trial passes its sweep's host":     "limits; add db rich b 4 compose; add j bob a 1 job;" + pairs + "kept s2 a; add try alice any 1 job; want try=runs",
		"trials do not starve a large job":    "limits; add db rich b 4 compose;" + addSweep(8, "") + large + "end s1; end s2; add t2 alice any 1 job; end s3; end s4; want big=runs t1=waits t2=waits",
		"a user with fewer GPUs stays ahead":  "limits; add db rich b 4 compose;" + addSweep(8, "") + "add try alice any 1 job; add j bob any 1 job; end s1; want j=runs try=waits",
	} {
		t.Run(name, func(t *testing.T) { newLab(t).play(story) })
	}
}
