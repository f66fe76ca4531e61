package week

import (
	"testing"

	"ddocker/consensus/ledger"
)

func TestTurnsAreFair(t *testing.T) {
	for _, seed := range []uint64{0, 29} { // in the second one a later notice would free capacity for two
		r := Play(Config{Seed: seed, Limits: true, Days: 2, Hosts: 3, Sweep: 10})
		for _, fault := range r.Faults {
			t.Errorf("seed %d: %s", seed, fault)
		}
		if r.Overdue > Promise {
			t.Errorf("seed %d: a container within its quota waits for %s while GPUs are idle", seed, r.Overdue)
		}
		if r.Stops[ledger.ReasonIdle] == 0 || r.Stops[ledger.ReasonQuota] == 0 || r.Overdue == 0 {
			t.Errorf("seed %d tries too little: the stops are %v, and the longest wait for an idle container is %s", seed, r.Stops, r.Overdue)
		}
	}
}

func TestWithoutLimitsIdleContainersStay(t *testing.T) {
	if r := Play(Config{Days: 2, Hosts: 3, Sweep: 10}); len(r.Faults)+len(r.Stops) > 0 || r.Overdue <= Promise {
		t.Errorf("the faults are %q, the stops %v, and the longest wait for an idle container is %s", r.Faults, r.Stops, r.Overdue)
	}
}

func TestTurnsAreFairWhenAWholeHostIsWithinAQuota(t *testing.T) {
	if r := Play(Config{Seed: 2, Limits: true, Quota: 4, Days: 2, Hosts: 3, Sweep: 30}); len(r.Faults) > 0 || r.FindLongestLargeWait() == 0 {
		t.Errorf("the faults are %q, and a 4-GPU job waits for %s", r.Faults, r.FindLongestLargeWait())
	}
}

func TestTurnsAreFairWithNotebooksOnShares(t *testing.T) {
	if r := Play(Config{Limits: true, Share: 8 << 30, Days: 2, Hosts: 3, Sweep: 10}); len(r.Faults) > 0 || r.InNotebooks == 0 {
		t.Errorf("the faults are %q, and people work in notebooks for %s", r.Faults, r.InNotebooks)
	}
}
