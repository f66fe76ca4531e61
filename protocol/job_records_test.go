package protocol_test

import (
	"slices"
	"testing"

	"ddocker/protocol"
)

func TestARecordNamesTheSubmittedImage(t *testing.T) {
	const code = protocol.CodePrefix + "bob:1"
	labels := map[string]string{protocol.LabelCodeBase: "torch:2", protocol.LabelCodeBaseID: "sha256:base", protocol.LabelCodeCommit: "abc-dirty"}
	hidden := []string{protocol.VariableAttempt + "=***", protocol.VariableCommit + "=***", protocol.VariableDirty + "=***"}
	for what, c := range map[string]struct {
		run    *protocol.MemberRun
		config *protocol.MemberConfig
		want   []string // the image, its ID and the commit
	}{
		"with code":        {&protocol.MemberRun{Image: code, ImageID: "sha256:code"}, &protocol.MemberConfig{Labels: labels, Env: hidden}, []string{"torch:2", "sha256:base", "abc"}},
		"inherited labels": {&protocol.MemberRun{Image: "mine", ImageID: "sha256:mine"}, &protocol.MemberConfig{Labels: labels, Env: hidden}, []string{"mine", "sha256:mine", ""}},
		"a silent host":    {&protocol.MemberRun{Image: code, ImageID: "sha256:code"}, nil, []string{"", "", ""}},
		"an older agent":   {nil, &protocol.MemberConfig{Image: code, Labels: labels}, []string{"torch:2", "sha256:base", "abc"}},
	} {
		r := protocol.NewRecord(&protocol.Job{}, &protocol.Member{Run: c.run}, c.config)
		isDirty := r.GitDirty != nil && *r.GitDirty
		if !slices.Equal([]string{r.Image, r.ImageID, r.GitCommit}, c.want) || isDirty != (r.GitCommit != "") {
			t.Errorf("%s: the record is %+v", what, r)
		}
	}
}

func TestTheRecordOfARankHasItsNumberItsHostAndTheUsersCommand(t *testing.T) {
	r := protocol.NewRecord(&protocol.Job{Nodes: 2}, &protocol.Member{Index: 2, Host: "now", Run: &protocol.MemberRun{Host: "then"}}, &protocol.MemberConfig{
		Entrypoint: []string{"/bin/sh", "-c", "script", protocol.MPIWrapper, "mpirun"},
		Cmd:        []string{"train", "--token=hf_123456", "hf_123", "public"},
		Env:        []string{"SHORT=hf_123", "LONG=hf_123456", "EMPTY=", "OTHER=public"},
		Labels:     map[string]string{protocol.LabelSecrets: "SHORT, LONG,EMPTY"},
	})
	if r.Index != 1 || r.Host != "then" || !slices.Equal(r.Command, []string{"mpirun", "train", "--token=***", "***", "public"}) {
		t.Errorf("the record is %+v", r)
	}
}

func TestARecordHasNoCommandWhoseSecretsItCannotFind(t *testing.T) {
	config := &protocol.MemberConfig{Cmd: []string{"login", "hunter2"}, Env: []string{"TOKEN=***"}, Labels: map[string]string{protocol.LabelSecrets: "TOKEN"}}
	if got := protocol.NewRecord(&protocol.Job{}, &protocol.Member{}, config).Command; len(got) != 1 || got[0] != "***" {
		t.Errorf("the command is %q", got)
	}
}
