package backups

import (
	"testing"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/files"
	"ddocker/sched"
)

func TestWhatBecomesOfAStageThatTheLedgerLacks(t *testing.T) {
	const index = ledger.RecoveryLeap + 10
	l := ledger.New()
	for i, c := range []ledger.Command{
		{Raise: &ledger.Raise{To: ledger.Version}},
		{Register: &ledger.Register{Node: "b", Name: "b", Capacity: ledger.Capacity{Cores: sched.CPUs(0), Memory: 64 << 30}}},
	} {
		data, _ := ledger.Encode(c)
		l.Apply(index+uint64(i), time.Now(), data)
	}

	home := ledger.Provenance{Volume: &ledger.Object{Kind: ledger.Volume, Name: "home", Backup: &ledger.Backup{FoundOf: "home@1"}}}
	whole := files.StageFacts{Description: &files.Description{Volume: &files.VolumeFacts{}}}
	draft := whole
	draft.IsDraft = true

	for name, c := range map[string]struct {
		facts files.StageFacts
		label *label
		want  string
	}{
		"a point":                         {whole, &label{Node: "b", Index: index, Of: home, NeedsOrder: true}, "found"},
		"a point that ended at level 30":  {whole, &label{Node: "b", Index: index, Of: home}, "expired"},
		"the same before a recovery":      {whole, &label{Node: "b", Index: 50, Of: home}, "found"},
		"a draft that this log refused":   {draft, &label{Node: "b", Index: index, Of: home}, "unrecorded"},
		"a draft before a recovery":       {draft, &label{Node: "b", Index: 50, Of: home}, "found"},
		"a draft of another cluster":      {draft, &label{Node: "x", Index: index, Of: home}, "found"},
		"an unfinished pass":              {files.StageFacts{IsScratch: true}, nil, "unrecorded"},
		"a volume of an older release":    {whole, nil, "found"},
		"a container of an older release": {files.StageFacts{Description: &files.Description{}}, nil, "unknown"},
		"a directory without a record":    {files.StageFacts{}, nil, "unknown"},
	} {
		plan := planSweep(l, "b", []stored{{c.facts, ledger.VolumeBackupStages + "00-7-000000000012", c.label}}, nil)

		var got string
		switch {
		case len(plan.drops) > 0:
			got = string(plan.drops[0].reason)
		case len(plan.found) > 0:
			got = "found"
		case len(plan.unknown) > 0:
			got = "unknown"
		}
		if got != c.want {
			t.Errorf("%s: %q, want %s", name, got, c.want)
		}
	}
}

func TestBackupsSpreadByFreeSpace(t *testing.T) {
	const gb = 1 << 30
	if rateCrowding(20, 80*gb) >= rateCrowding(0, gb/4) || rateCrowding(1, 70*gb) <= rateCrowding(0, 60*gb) {
		t.Error("a far larger disk must come first, and similar disks must take turns")
	}
}
