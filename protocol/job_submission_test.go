package protocol_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
)

func TestARecordHasTheTypedVariablesWithoutSecrets(t *testing.T) {
	typed := []string{"LR=0.1", "MAX_TOKENS=9", "WANDB_API_KEY=abc", "DB=pg://me:pw@db", "HEADER=Bearer s3cret-value"}
	var s protocol.Submission
	for _, variable := range typed {
		s.Flags = append(s.Flags, protocol.Flag{Name: "env", Value: variable})
	}
	config := &protocol.MemberConfig{
		Env:    append(typed, "PATH=/bin", "HF=s3cret-value", s.Variable()),
		Labels: map[string]string{protocol.LabelSecrets: "HF"},
	}

	got := protocol.NewRecord(&protocol.Job{}, &protocol.Member{}, config).Variables
	want := map[string]string{"LR": "0.1", "MAX_TOKENS": "9", "WANDB_API_KEY": "***", "DB": "***", "HEADER": "Bearer ***"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestAColleagueGetsNoValueOfASubmissionThatMayBeAPassword(t *testing.T) {
	s := protocol.Submission{Flags: []protocol.Flag{
		{Name: "env", Value: "A=marker"}, {Name: "env", Value: "B=marker/{seed}"}, {Name: "log-opt", Value: "token=marker"},
		{Name: "mount", Value: "dst=/d,volume-opt=o=password=marker"}, {Name: "env", Value: "SEED={seed}"}, {Name: "gpus", Value: "2"},
		{Name: "env", Value: "hf_marker"}, {Name: "env", Value: "EMPTY="},
	}}
	s.HideValues()

	if text := s.Variable(); strings.Contains(text, "marker") || s.Flags[4].IsHidden || s.Flags[5].IsHidden || s.Flags[7].IsHidden {
		t.Error(text)
	}
}

func TestTheTimeOfAMemberIsThatOfAllAttempts(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2027, 1, 1, 0, minute, 0, 0, time.UTC) }
	first, lost := protocol.Attempt{StartedTime: at(0), EndedTime: at(4)}, protocol.Attempt{StartedTime: at(10)}
	for what, c := range map[string]struct {
		member  protocol.Member
		minutes time.Duration
	}{
		"queued again":    {protocol.Member{State: protocol.JobWaits, Attempts: []protocol.Attempt{first}}, 4},
		"ended":           {protocol.Member{State: protocol.JobDone, Started: at(0), Ended: at(4), Attempts: []protocol.Attempt{first}}, 4},
		"running":         {protocol.Member{State: protocol.JobRuns, Started: at(10), Attempts: []protocol.Attempt{first, lost}}, 14},
		"about to start":  {protocol.Member{State: protocol.JobRuns, Started: at(19), Ended: at(4), Attempts: []protocol.Attempt{first}}, 5},
		"lost with host":  {protocol.Member{State: protocol.JobFailed, Started: at(10), Ended: at(12), Attempts: []protocol.Attempt{first, lost}}, 6},
		"without entries": {protocol.Member{State: protocol.JobDone, Started: at(0), Ended: at(4)}, 4},
	} {
		if got := c.member.RunTime(at(20)); got != c.minutes*time.Minute {
			t.Errorf("%s: got %s", what, got)
		}
	}
}
