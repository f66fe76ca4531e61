package runner

import (
	"testing"
	"time"
)

func TestAMachineIsSilentOnlyIfItWasAskedAllTheTime(t *testing.T) {
	var asked time.Time
	once, always := absence{asked: asked, unanswered: 1}, absence{asked: asked, unanswered: int(SilentFor / knockEvery)}
	if once.isSilent(asked.Add(time.Hour)) {
		t.Error("one knock before a long pause is enough")
	}
	if always.isSilent(asked) || !always.isSilent(asked.Add(knockEvery)) {
		t.Error("the last knock does not get its time")
	}
}
