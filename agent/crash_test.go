package agent

import (
	"path/filepath"
	"strings"
	"testing"

	"ddocker/internal/crash"
)

func TestAnAgentIsToldOnlyOfStepsThatThereAre(t *testing.T) {
	if p, err := crashPoint(""); p != nil || err != nil {
		t.Errorf("without a step: %v", err)
	}
	if _, err := crashPoint("create.gone"); err == nil || !strings.Contains(err.Error(), "unknown step create.gone; the steps are [create.asked ") {
		t.Errorf("with an unknown step: %v", err)
	}
	file := filepath.Join(t.TempDir(), "died")
	p, err := crashPoint("create.made@" + file)
	if err != nil {
		t.Fatal(err)
	}
	p.At(crash.CreateAsked) // another step: the process goes on
	if !createMarker(file) || createMarker(file) {
		t.Error("createMarker does not tell a new file from an existing one")
	}
	p.At(crash.CreateMade) // the file exists: the process goes on
}
