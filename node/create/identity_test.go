package create

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/protocol"
)

func TestAMemberIsToldWhoItIs(t *testing.T) {
	const code = "code.ddocker/kim:0123456789abcdef"
	dirty := engine.ImageConfig{Labels: map[string]string{protocol.LabelCodeCommit: "abc-dirty"}}
	committed := engine.ImageConfig{
		Env:    []string{"DDOCKER_GIT_COMMIT=old", "DDOCKER_VALUE_SEED=1", "WANDB_RUN_GROUP=old", "WANDB_NOTES=own"},
		Labels: map[string]string{protocol.LabelCodeCommit: "old", engine.LabelVariables: "DDOCKER_GIT_COMMIT DDOCKER_VALUE_SEED WANDB_RUN_GROUP NVIDIA_VISIBLE_DEVICES=all"},
	}
	for _, c := range []struct {
		name, body, ref string
		image           engine.ImageConfig
		want, unwanted  []string // variables; starts of variables
	}{
		{"from git", `{}`, code, dirty, []string{
			"DDOCKER_JOB=lr", "DDOCKER_JOB_MEMBER=lr-2", "DDOCKER_JOB_INDEX=2", "DDOCKER_JOB_ATTEMPT=1", "DDOCKER_VALUE_OPTIM_LR=1e-3", "DDOCKER_VALUE_AMP=",
			"DDOCKER_VALUE_NOTE=a b", "DDOCKER_GIT_COMMIT=abc", "DDOCKER_GIT_DIRTY=1", "WANDB_RUN_GROUP=lr", "WANDB_GIT_COMMIT=abc",
		}, []string{"WANDB_NAME", "WANDB_RUN_ID", "MLFLOW_RUN_ID"}},
		{"with the user's variables", `{"Env":["WANDB_RUN_GROUP=mine","DDOCKER_JOB_ATTEMPT=7"]}`, code, dirty,
			[]string{"WANDB_RUN_GROUP=mine", "DDOCKER_JOB_ATTEMPT=1"}, []string{"WANDB_RUN_GROUP=lr", "DDOCKER_JOB_ATTEMPT=7"}},
		{"from a committed member", `{}`, "mine", committed,
			[]string{"DDOCKER_GIT_COMMIT", "DDOCKER_VALUE_SEED", "WANDB_RUN_GROUP=lr"}, []string{"DDOCKER_GIT_COMMIT=", "WANDB_NOTES", "NVIDIA"}},
		{"recreated", `{"Env":["DDOCKER_JOB_ATTEMPT=3","WANDB_NOTES=old","WANDB_RUN_GROUP=mine","DDOCKER_GIT_DIRTY=1"],
			"Labels":{"ddocker.placement":"p","ddocker.job.variables":"DDOCKER_JOB_ATTEMPT DDOCKER_GIT_DIRTY WANDB_NOTES"}}`, code, dirty,
			[]string{"DDOCKER_JOB_ATTEMPT=3", "WANDB_RUN_GROUP=mine", "DDOCKER_GIT_DIRTY", `WANDB_NOTES=lr-2, attempt 3: optim.lr=1e-3 amp="" note="a b"`},
			[]string{"WANDB_NOTES=old", "WANDB_RUN_GROUP=lr", "DDOCKER_GIT_DIRTY="}},
	} {
		p := &ledger.Placement{ID: "p", Name: "lr-2", Image: c.ref, Job: &ledger.Job{Name: "lr", Index: 2, Values: `optim.lr=1e-3 amp="" note="a b"`}}
		body, err := writeIdentity([]byte(c.body), p, c.image)
		var got struct{ Env []string }
		if err != nil || json.Unmarshal(body, &got) != nil {
			t.Fatalf("%s: %s, %v", c.name, body, err)
		}
		for _, variable := range c.want {
			if !slices.Contains(got.Env, variable) {
				t.Errorf("%s: %q lacks %s", c.name, got.Env, variable)
			}
		}
		for _, start := range c.unwanted {
			if slices.ContainsFunc(got.Env, func(variable string) bool { return strings.HasPrefix(variable, start) }) {
				t.Errorf("%s: %q has %s", c.name, got.Env, start)
			}
		}
	}
}
