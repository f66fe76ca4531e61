package dashboard_test

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/clitest"
	"ddocker/cli/command"
	"ddocker/cli/command/dashboard"
	"ddocker/cli/web"
)

// sendForm creates a container by the form, on a machine that has the secrets A and B.
func sendForm(t *testing.T, f web.Form) (*clitest.Agent, error) {
	g := clitest.SeedCluster(t)
	environment := clitest.HomeWithSecrets(t, g)
	t.Setenv("A", environment["A"])
	a := command.NewApp(command.Env{Getenv: func(name string) string { return environment[name] }})
	cluster, err := a.Connect()
	if err != nil {
		t.Fatal(err)
	}
	f.Image, f.Name = "ubuntu", "abc"
	return g, dashboard.CreateByForm(t.Context(), a, cluster, f, io.Discard, io.Discard)
}

func TestTheFormTakesAHostVolumesVariablesAndSecrets(t *testing.T) {
	g, err := sendForm(t, web.Form{
		Host:      "h2",
		Volumes:   []web.Volume{{Source: "work", Target: "/w"}, {Source: "/data/sets", Target: "/d", ReadOnly: true}, {Target: "/scratch"}},
		Variables: []web.Variable{{Name: "A"}, {Name: "C", Value: "$A=1 "}, {Name: "T", Value: "plain"}},
		Secrets:   []web.Variable{{Name: "T", Value: "hf_value"}, {Name: "B", Value: "typed"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)
	if _, scratch := body.Volumes["/scratch"]; !scratch || !slices.Equal(body.HostConfig.Binds, []string{"work:/w", "/data/sets:/d:ro"}) {
		t.Errorf("it mounts %q and %v", body.HostConfig.Binds, body.Volumes)
	}
	if !slices.Equal(body.Env, []string{"A=", "B=typed", "C=$A=1 ", "T=hf_value"}) || body.Labels["ddocker.secrets"] != "B,T" || body.Labels["ddocker.node"] != "h2" {
		t.Errorf("it has %q and %v", body.Env, body.Labels)
	}
}

func TestTheFormMountsDatasets(t *testing.T) {
	g, err := sendForm(t, web.Form{
		Datasets: []web.Dataset{{Name: "mnist", Target: "/data"}, {Name: "bob/pets", Version: "2", Target: "/pets", Scratch: true}},
		Secrets:  []web.Variable{{Name: "T", Value: "hf_value"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)
	if body.Labels["ddocker.data"] != "mnist:/data,bob/pets@2:/pets:scratch" || body.Labels["ddocker.secrets"] != "T" {
		t.Errorf("it has %v", body.Labels)
	}
}

func TestTheFormTakesNothingFromThisMachineAndRepeatsNoSecret(t *testing.T) {
	for words, f := range map[string]web.Form{
		"1st secret has no value":   {Secrets: []web.Variable{{Name: "A"}}},
		"2nd secret has no value":   {Secrets: []web.Variable{{Name: "T", Value: "hf_value"}, {Name: "B"}}},
		"1st secret needs the name": {Secrets: []web.Variable{{Name: "T=hf_value"}}},
		"NUL":                       {Secrets: []web.Variable{{Name: "T", Value: "hf_value\x00"}}},
		"1st variable needs a name": {Variables: []web.Variable{{Name: "T=hf_value"}}},
		"cannot mount .:":           {Volumes: []web.Volume{{Source: ".", Target: "/w"}}},
		"cannot mount ~/.ssh:":      {Volumes: []web.Volume{{Source: "~/.ssh", Target: "/w"}}},
		"files of a laptop":         {Volumes: []web.Volume{{Source: `C:\data`, Target: "/w"}}},
		"needs an absolute path":    {Volumes: []web.Volume{{Source: "work:/w"}}},
		"1st dataset has no name":   {Datasets: []web.Dataset{{Target: "/d"}}},
		"invalid version":           {Datasets: []web.Dataset{{Name: "a", Version: "new", Target: "/d"}}},
		"dataset a needs an":        {Datasets: []web.Dataset{{Name: "a"}}},
		`without "," or ":"`:        {Datasets: []web.Dataset{{Name: "a", Target: "/d,b:/e"}}},
		"read-only volume at /w":    {Volumes: []web.Volume{{Target: "/w", ReadOnly: true}}},
	} {
		g, err := sendForm(t, f)
		if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "hf_value") || len(g.Changes()) > 0 {
			t.Errorf("%s: got %v after %q", words, err, g.Changes())
		}
	}
}

func TestTheFormSplitsACommandAsAShellDoes(t *testing.T) {
	for line, want := range map[string][]string{
		` python  train.py --lr=1 `:            {"python", "train.py", "--lr=1"},
		`sh -c 'echo $A && b > /f'`:            {"sh", "-c", "echo $A && b > /f"},
		`bash -lc "cd $HOME; make"`:            {"bash", "-lc", "cd $HOME; make"},
		`python -c "print('a\nb', \"\$c\")"`:   {"python", "-c", `print('a\nb', "$c")`},
		`jupyter lab --ip=* --token='' "" a#b`: {"jupyter", "lab", "--ip=*", "--token=", "", "a#b"},
		`echo größe\ 1 \& "5$"`:                {"echo", "größe 1", "&", "5$"},
	} {
		g, err := sendForm(t, web.Form{Command: line})
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		var body container.CreateRequest
		if g.Body(t, "POST /containers/create", &body); !slices.Equal(body.Cmd, want) {
			t.Errorf("%s: got %q", line, body.Cmd)
		}
	}
}

func TestTheFormRefusesACommandThatNeedsAShell(t *testing.T) {
	for line, sign := range map[string]string{
		"echo one && echo two": "&", "a>/f": ">", "a | b": "|", "a; b": ";", "echo $HOME": "$", `echo "${A}"`: "$", "echo `date`": "`",
		"ls *.py": "*", "ls ~/x": "~", "a # b": "#", "SEED=1 python a.py": "SEED=", `sh -c "a" && b`: "&",
	} {
		g, err := sendForm(t, web.Form{Command: line})
		if err == nil || !strings.Contains(err.Error(), "its "+sign+" would not work") || len(g.Changes()) > 0 {
			t.Errorf("%s: got %v after %q", line, err, g.Changes())
		}
	}
}
