package container

import (
	"testing"
	"time"

	"ddocker/protocol"
)

func TestARemovedContainerIsNotCalledLost(t *testing.T) {
	if got := describeFate(&protocol.RestoreOffer{Name: "db", From: "gpu2", Lost: true, Removed: true}, time.Now()); got != "db on gpu2 was removed" {
		t.Error(got)
	}
}
