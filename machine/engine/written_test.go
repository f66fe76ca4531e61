package engine_test

import (
	"testing"

	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

// Volumes that a container gets with --volumes-from belong to the other container, whether they are
// named or not.
func TestAVolumeOfAnotherContainerStays(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *enginetest.Twin, _ *wire, e *engine.Engine) {
		seed := create(t, t.Context(), e, "seed", `{"Image":"busybox:latest","HostConfig":{"Binds":["data:/data"]}}`)
		user := create(t, t.Context(), e, "user", `{"Image":"busybox:latest","HostConfig":{"VolumesFrom":["seed"]}}`)
		if err := e.Remove(t.Context(), seed, false, true); err != nil {
			t.Fatal(err)
		}
		none := func(string) bool { return false }
		if what, err := e.Discard(t.Context(), user, none, none); what != "" || err != nil {
			t.Fatal(what, err)
		}
		if volumes, err := e.Volumes(t.Context()); err != nil || volumes["data"] == "" {
			t.Errorf("the volumes are %v, %v", volumes, err)
		}
	})
}
