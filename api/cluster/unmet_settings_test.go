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

func TestSettingsThatNoHostCanSatisfyGetAWarning(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[1].Machine.Plug(apitest.GPU("GPU-n2", "0", "NVIDIA GeForce RTX 3090", 24))
		w.Settle()
		for file, want := range map[string]string{
			`{"type": {"short": [1, 1, "3090"], "part": [1, 1, "share=8g"]}}`: "",
			`{"type": {"cores": [999, 1, ""]}}`:                               `type "cores" cannot be used`,
			`{"type": {"memory": [1, 9999, ""]}}`:                             `type "memory" cannot be used`,
			`{"type": {"two": [1, 1, "3090,3090"]}}`:                          `type "two" cannot be used`,
			`{"type": {"part": [1, 1, "share=40g"]}}`:                         `type "part" cannot be used`,
			`{"buffer": {"cpu": 999, "mem": 0}}`:                              "leaves no cores",
			`{"buffer": {"cpu": 0, "mem": 9999}}`:                             "leaves no memory",
			`{"additional_options": ["-v sets:/sets:ro"]}`:                    "dataset create NAME --volume sets",
			`{"additional_options": ["-v home-$USER:/home"]}`:                 "",
			`{"additional_options": ["-v hf:/hf"], "caches": ["hf"]}`:         "",
			`{"image_replicas": 3}`:                                           "asks for 3 hosts",
		} {
			answer := w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/settings", file)
			got := strings.Join(apitest.Read[struct{ Warnings []string }](w, answer).Warnings, "; ")
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: got %q, want %q", file, got, want)
			}
		}
	})
}

func TestQuotasBeyondTheGPUsGetAWarning(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{})                                                               // with three GPUs
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/ddocker/users?role=user&name=bob", "") // beside alice
		for limits, want := range map[string]string{
			`"*": {"gpus": 1.5}`:                     "",
			`"*": {"time": "1h"}`:                    "",
			`"*": {"gpus": 2}`:                       "quotas of 2 users add up to 4, but the cluster has 3 GPUs",
			`"*": {"gpus": 1}, "bob": {"gpus": 2.5}`: "add up to 3.5",
			`"*": {"gpus": 2}, "bob": {"gpus": 0}`:   "",
			`"ann": {"gpus": 4}`:                     "quota is 4, but the cluster has 3 GPUs",
		} {
			answer := w.Hosts[0].Want(http.StatusOK, "", wire.Post, "/ddocker/settings", `{"limits": {`+limits+`}}`)
			got := strings.Join(apitest.Read[struct{ Warnings []string }](w, answer).Warnings, "; ")
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: got %q, want %q", limits, got, want)
			}
		}
	})
}
