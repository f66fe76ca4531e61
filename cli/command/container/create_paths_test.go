package container_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
	"ddocker/test/require"
)

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o777))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o666))
	}
}

func TestSubmitRefusesPathsThatMissTheCopyOfTheCode(t *testing.T) {
	g := clitest.NewJobCluster(t)
	project, _ := os.Getwd()
	home := filepath.Dir(project)
	g.Answers("GET "+protocol.PathSettings, http.StatusOK, clitest.AsJSON(map[string][]string{
		"Options": {"--init -u 1:1 -v", home + ":" + home, "-e HOME=" + home, "--mount type=bind,src=" + home + ",dst=/lab"},
	}))
	writeFiles(t, map[string]string{
		".gitignore": "data\nlocal.py", "data/big.py": "", "local.py": "", "conf/a.yaml": "", "small.csv": "", "my lib/a.py": "",
		"results/metrics.json": "", "last.json": "", "requirements.txt": "-e ./data",
		"cd.sh":     "set -e\ncd \"$HOME\"/proj\npython train.py",
		"outer.sh":  "P=~/proj\n. ./inner.sh",
		"inner.sh":  "python ${P}/train.py",
		"fine.sh":   "# cd ~/proj\nP=$HOME/proj\npython train.py --data $P/data >$P/last.json\ncp model.pt $P",
		"import.py": "import sys\nsys.path.insert(0, '" + project + "')",
	})

	const live = "the mounted original"
	for line, want := range map[string]string{
		"img python @/train.py":                       `write "train.py" or /workspace/train.py`,
		"img python /lab/proj/train.py":               live,
		"img python @/my_lib/a.py":                    live,
		"-v @:/src img python /src/train.py":          live,
		"--entrypoint @/cd.sh img":                    live,
		"-w @ img python train.py":                    "-w names",
		"-w /lab img python proj/train.py":            live,
		"-e PYTHONPATH=/lib:@ img python -m train":    "-e PYTHONPATH names",
		"img python train.py --config=@/conf/a.yaml":  live,
		"img python train.py --config-dir @/conf":     live,
		"img sh -c cd_~/proj&&make":                   live,
		"img sh cd.sh":                                "cd.sh names",
		"img sh outer.sh":                             "inner.sh names",
		"img python import.py":                        "import.py names",
		"--each f=x,train img python @/{f}.py":        live,
		"-v @:/workspace img python train.py":         "hides the copy",
		"img python local.py":                         `add the line "!/local.py"`,
		"--packages requirements.txt img python -m x": "needs data, of which no file is sent",

		"img python train.py --out @/results @/data @/small.csv @/new": `Not sent: 2 that git ignores ("data", "local.py")`,
		"img python train.py --out @/last.json --log-dir @":            "Sent",
		"-e WANDB-DIR=@ img python train.py":                           "Sent",
		"-w @/results img python /workspace/train.py":                  "Sent",
		"-v @/results:/workspace/results img sh fine.sh":               "Sent",
		"-v @/data:/workspace/data img python data/big.py":             "Sent",
		"--no-code img python @/train.py":                              "Job",
	} {
		args := []string{"submit"}
		for word := range strings.FieldsSeq(line) {
			args = append(args, strings.NewReplacer("@", project, "_", " ").Replace(word))
		}

		r := g.Runs(t, "", args...)
		isFine := want == "Sent" || want == "Job" || strings.HasPrefix(want, "Not sent")
		if !strings.Contains(r.Stderr, want) || (r.Stdout != "") != isFine {
			t.Errorf("%s: want %q, got %+v", line, want, r)
		}
	}
}

func TestEachSpellingOfTheMountedHomeIsSeen(t *testing.T) {
	for _, source := range []string{"~", "@/$USER", "@/$LOGNAME", "@/$(whoami)", "@/`id -un`"} {
		g := clitest.NewJobCluster(t)
		project, _ := os.Getwd()
		home := filepath.Dir(project)
		g.Answers("GET "+protocol.PathSettings, http.StatusOK, clitest.AsJSON(map[string][]string{
			"Options": {"-u $(id -u):$(id -g)", "-v " + strings.Replace(source, "@", filepath.Dir(home), 1) + ":/me"},
		}))

		withoutUser := map[string]string{"DDOCKER_HOST": g.Socket, "HOME": home}
		r := clitest.Execute(t, strings.NewReader(""), withoutUser, "submit", "img", "python", "/me/proj/train.py")
		if r.Code != 125 || !strings.Contains(r.Stderr, "the mounted original") {
			t.Errorf("%s: %+v", source, r)
		}
	}
}

func TestTheCopyOfAProjectComesBeforeAnInstalledOne(t *testing.T) {
	g := clitest.NewJobCluster(t)
	g.Answers("GET /images/venv/json", http.StatusOK, `{"Config":{"Env":["PATH=/workspace/.venv/bin:/bin"]}}`)
	g.Answers("GET /images/tools/json", http.StatusOK, `{"Config":{"Env":["PATH=/workspace:/workspace/src:/bin","PYTHONPATH=/app"]}}`)
	project, _ := os.Getwd()
	env := t.TempDir()
	writeFiles(t, map[string]string{
		"pyproject.toml": "", "src/proj/__init__.py": "", "tests/__init__.py": "", "forks/a/a.py": "", "forks/b/b/__init__.py": "",
		env + "/lib/python3.12/site-packages/a.pth":                    project + "/forks/a\n/elsewhere\n",
		env + "/lib/python3.12/site-packages/__editable___b_finder.py": "MAPPING = {'b': '" + project + "/forks/b/b'}",
	})

	g.Submits(t, "venv python t.py").Wants(t, 125, "", "/workspace/.venv/bin would be gone")
	for name, c := range map[string]struct{ line, want string }{
		"plain":  {"-e PATH=/bin venv python t.py", "/workspace/src"},
		"image":  {"tools python t.py", "/workspace/src:/app"},
		"own":    {"-e PYTHONPATH=/mine tools python t.py", "/mine:/workspace/src"},
		"none":   {"-e PYTHONPATH= img python t.py", ""},
		"linked": {"img " + env + "/bin/python t.py", "/workspace/src:/workspace/forks/a:/workspace/forks/b"},
	} {
		g.Submits(t, "--name "+name+" "+c.line).Wants(t, 0, name+"\n", "Sent")
		g.Mu.Lock()
		got := " " + strings.Join(g.Made[name].Env, " ") + " "
		g.Mu.Unlock()
		if !strings.Contains(got, " PYTHONPATH="+c.want+" ") || strings.Count(got, " PYTHONPATH") != 1 {
			t.Errorf("%s: %s", name, got)
		}
	}
}
