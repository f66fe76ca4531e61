package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/settings"
)

func TestATypeWithAModelThatNoHostHasIsAppliedWithAWarning(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Machine.Plug(apitest.GPU("GPU-n2", "0", "NVIDIA GeForce RTX 3090", 24))
		w.Settle()
		s := settings.Default()
		s.Types = []settings.Type{
			{Name: "here", Cores: 1, Memory: 1 << 30, GPUs: []string{"RTX3090"}},
			{Name: "ordered", Cores: 1, Memory: 1 << 30, GPUs: []string{"H100", "H100"}},
		}
		got := apitest.Read[struct{ Warnings []string }](w, w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/settings", string(s.Format()))).Warnings
		if len(got) != 1 {
			t.Fatalf("got %q", got)
		}
		w.WantWords(strings.Join(got, ""), `type "ordered" asks for the GPU model "H100", which no host has`, "RTX 3090")
		w.Hosts[0].Want(http.StatusOK, "H100", wire.Get, "/ddocker/settings", "")
	})
}
