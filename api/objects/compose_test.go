package objects_test

import (
	"net/http"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// withKimsProject gives kim the compose project "app", and goes on as root.
func withKimsProject(t *testing.T, test func(w *apitest.World, h *apitest.Host)) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("kim", ledger.Member)
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"app_default"}`)
		h.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"app_data"}`)
		h.Want(http.StatusCreated, "", wire.Post, "/images/busybox/tag?repo=app-db", "")
		h.Create("app-db-1", `{"Image":"busybox","Labels":{"com.docker.compose.project":"app"}}`)
		w.Settle()

		w.As("root", ledger.Admin)
		test(w, h)
	})
}

func TestComposeDownTakesNothingOfAnotherUsersProject(t *testing.T) {
	withKimsProject(t, func(w *apitest.World, h *apitest.Host) {
		ofProject := container.ListOptions{All: true, Filters: filters.NewArgs(filters.Arg("label", wire.LabelProject+"=app"))}
		for _, product := range []string{"compose/v5", "docker-compose/1.29.2 docker-py/5.0.3"} {
			compose, ctx := h.CLI(product), w.Context()
			if list, err := compose.ContainerList(ctx, ofProject); err != nil || len(list) > 0 {
				t.Errorf("%s lists %v: %v", product, list, err)
			}

			_, imageErr := compose.ImageRemove(ctx, "app-db", image.RemoveOptions{Force: true})
			for kind, err := range map[string]error{
				"container": compose.ContainerRemove(ctx, "app-db-1", container.RemoveOptions{Force: true}),
				"network":   compose.NetworkRemove(ctx, "app_default"),
				"volume":    compose.VolumeRemove(ctx, "app_data", true),
				"image":     imageErr,
			} {
				if !errdefs.IsNotFound(err) {
					t.Errorf("%s removes the %s with %v", product, kind, err)
				}
			}
		}

		apitest.WantList(t, "volumes", h.Volumes(), "app_data")
		if list, err := h.CLI("Docker-Client/29").ContainerList(w.Context(), ofProject); err != nil || len(list) != 1 {
			t.Errorf("docker lists %v: %v", list, err)
		}
		w.As("kim", ledger.Member)
		if err := h.CLI("compose/v5").VolumeRemove(w.Context(), "app_data", true); err != nil {
			t.Errorf("kim's compose removes her volume with %v", err)
		}
	})
}

func TestAnAdministratorsProjectDoesNotMergeWithAnotherUsers(t *testing.T) {
	withKimsProject(t, func(w *apitest.World, h *apitest.Host) {
		create := func(project string, host container.HostConfig) error {
			config := &container.Config{Image: "busybox", Labels: map[string]string{wire.LabelProject: project}}
			_, err := h.CLI("compose/v5").ContainerCreate(w.Context(), config, &host, nil, nil, "")
			return err
		}

		for _, host := range []container.HostConfig{{Binds: []string{"app_data:/d"}}, {NetworkMode: "app_default"}} {
			err := create("app", host)
			if err == nil {
				t.Fatalf("root's project app has got %+v", host)
			}
			w.WantWords(err.Error(), "belongs to kim", "docker compose -p NAME")

			if err := create("tools", host); err != nil {
				t.Errorf("another project cannot name it as external: %v", err)
			}
		}
	})
}

func TestAUserLearnsThatAHiddenProjectHasTheName(t *testing.T) {
	withKimsProject(t, func(w *apitest.World, h *apitest.Host) {
		w.SetVisibility("own")
		w.As("lee", ledger.Member)
		const service = `{"Image":"busybox","Labels":{"com.docker.compose.project":"app"},"HostConfig":{"NetworkMode":"app_default"}}`
		h.Want(http.StatusConflict, "docker compose -p NAME", wire.Post, "/containers/create", service)
	})
}
