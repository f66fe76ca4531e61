package agent

import (
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/machine/files/filestest/specimen"
)

func TestFilesTravelFromOneAgentToAnother(t *testing.T) {
	inCluster(t, 2, func(t *testing.T, w *world) {
		ctx, from, to := t.Context(), w.hosts[0], w.hosts[1]
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		create := func(h *member) (id, layer string) {
			made, err := h.engine().ContainerCreate(ctx, &container.Config{Image: busybox, Cmd: []string{"true"}}, nil, nil, nil, "")
			check(err)
			dirs, err := h.disks.Directories(ctx, made.ID, nil)
			check(err)
			return made.ID, dirs.Layer
		}
		old, oldLayer := create(from)
		fresh, freshLayer := create(to)
		check(specimen.Build(oldLayer))
		store, source := to.inside().files, files.Source{Node: from.inside().ID.NodeID(), Container: old}
		_, err := store.Pull(ctx, files.Pull{Stage: "s", From: source, Final: true})
		check(err)
		check(store.Install(ctx, "s", fresh))
		want, err := specimen.Fingerprint(oldLayer)
		check(err)
		got, err := specimen.Fingerprint(freshLayer)
		check(err)
		if diff := specimen.Compare(want, got); diff != "" {
			t.Error(diff)
		}
		source.Container = "none"
		if _, err := store.Describe(ctx, source); !engine.IsNotFound(err) {
			t.Errorf("a container that does not exist: %v", err)
		}
	})
}
