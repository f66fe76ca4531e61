//go:build training

package training

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// examplePatience bounds one block of a README. Its jobs import large libraries, and all hosts share the cores of one machine.
const examplePatience = 10 * time.Minute

// packExampleImage writes the files of an image to $3: the Debian in $1 with the interpreter, pip and package metadata of the environment $2.
// So pip finds all requirements satisfied, and hosts copy no gigabytes. The programs get the whole environment, mounted at the same path.
// Each of them begins with the Python in $4.
const packExampleImage = `root=$(mktemp -d -p "${3%/*}"); chmod 755 $root
	tar -xf "$1" -C $root --exclude={./dev/*,./usr/share/*,./var/lib/*,./usr/lib/python3*,./usr/bin/python*,./usr/bin/pip*}
	cd /
	cp -a --parents $2/bin/{python,python3,python3.12,pip} $2/lib/lib{z,bz2,lzma,ffi,expat,uuid,ssl,crypto}.so* $root
	find $2/lib/python3.12 $2/lib/python3.12/site-packages -mindepth 1 -maxdepth 1 \
		\( ! -path '*/site-packages*' -o -name pip -o -name '*-info' \) ! -name 'config-*' -exec cp -a --parents -t $root {} +
	mkdir $root/simulated; echo "$4" >$root/simulated/sitecustomize.py
	tar -C $root -cf "$3" .`

// hideSimulatedGPUs is Python that lets the examples compute on the CPU. Without it they fail, as nothing computes on the lab's GPUs.
const hideSimulatedGPUs = `import os.path
os.path.exists = lambda path, exists=os.path.exists: path != "/dev/nvidiactl" and exists(path)`

// exampleVariables keep the libraries from looking for their servers, and from starting threads for cores that others need.
const exampleVariables = "PIP_NO_INDEX=1 MLFLOW_DISABLE_TELEMETRY=true DO_NOT_TRACK=1 OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1"

// exampleWarnings matches the warnings that the READMEs announce.
var exampleWarnings = regexp.MustCompile(`WARNING: (volume example-study|\S+ GPU quota is used up)`)

// exampleLab is a cluster on which the examples' public images have local substitutes.
type exampleLab struct {
	*lab.Lab
	root        string // of the project
	tools       string // what build.sh has installed
	environment string // with the real libraries
}

// startExampleLab starts two hosts without GPUs.
func startExampleLab(t *testing.T) *exampleLab {
	t.Helper()
	root, err := lab.Root()
	if err != nil {
		t.Fatal(err)
	}
	tools, err := filepath.EvalSymlinks(filepath.Join(root, "bin/training"))
	if err != nil {
		t.Fatal(err)
	}

	l := &exampleLab{lab.StartForTest(t, 2, "h1=overlay2", "h2=installed"), root, tools, tools + "/examples"}
	l.Cluster(t)

	archive := filepath.Join(t.TempDir(), "image.tar")
	if said, err := exec.Command("bash", "-ec", packExampleImage, "pack", tools+"/python.tar", l.environment, archive, hideSimulatedGPUs).CombinedOutput(); err != nil {
		t.Fatalf("pack the image: %v\n%s", err, said)
	}
	l.Host(1).DDocker(t, "import", "-c", "ENV PATH="+l.environment+"/bin:/usr/bin:/usr/sbin PYTHONPATH=/simulated "+exampleVariables, archive, "python:3.12")
	l.Host(1).DDocker(t, "image", "share", "python:3.12")

	// An example that names another image than the manual does fails, because the lab can pull none.
	recommended := regexp.MustCompile("`(pytorch/pytorch:[^`]+)`").FindStringSubmatch(l.read(t, "docs/use/data.md"))
	if recommended == nil {
		t.Fatal("data.md names no image of PyTorch")
	}
	l.Host(1).DDocker(t, "tag", "python:3.12", recommended[1])
	return l
}

func (l *exampleLab) read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(l.root, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// applyBareSettings gives jobs the libraries and nothing else: no homes, no -u and no limits.
func (l *exampleLab) applyBareSettings(t *testing.T) {
	t.Helper()
	l.apply(t, map[string]any{
		"type":               map[string]any{"1": []any{1, 1, ""}},
		"buffer":             map[string]int{"cpu": 0, "mem": 0},
		"additional_options": []string{fmt.Sprintf("-v %[1]s:%[1]s:ro", l.environment)},
	})
}

// applyRecommendedSettings also gives the hosts three GPUs, one more than a user's quota.
func (l *exampleLab) applyRecommendedSettings(t *testing.T) *lab.Site {
	t.Helper()
	for i, h := range l.Hosts() {
		h.StopAgent(t)
		h.GPUs(t, append(slices.Repeat([]string{"gpu model=RTX 3090"}, 2-i), "driver 580.95.05", "cuda 13.0")...)
		h.StartAgent(t)
	}
	lab.Eventually(t, time.Minute, func() error {
		if free := l.Host(1).Run("ddocker", "nodes", "--format", "{{.State}} {{.GPUsFree}}").Stdout; free != "alive 2\nalive 1\n" {
			return fmt.Errorf("the hosts' states and free GPUs are %q", free)
		}
		return nil
	})

	site := l.Recommended(t, lab.Extras{Mounts: []string{l.environment}})
	var settings map[string]any
	if err := json.Unmarshal([]byte(l.Host(1).DDocker(t, "config", "show")), &settings); err != nil {
		t.Fatal(err)
	}
	l.apply(t, settings)
	return site
}

// apply also lets users mount the libraries, because compose's services get none of the lab's mounts.
func (l *exampleLab) apply(t *testing.T, settings map[string]any) {
	t.Helper()
	roots, _ := settings["bind_roots"].([]any)
	settings["bind_roots"] = append(roots, l.environment)

	file := filepath.Join(t.TempDir(), "info.json")
	text, err := json.Marshal(settings)
	if err == nil {
		err = os.WriteFile(file, text, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	l.Host(1).DDocker(t, "config", "apply", "--yes", file)
}

// exampleUser is an ordinary user with a copy of the examples.
type exampleUser struct {
	*lab.Laptop
	cluster *exampleLab
	gpus    int // that each member which trains must get
}

// equip gives a user the examples, compose, and the mount for MLflow's server.
func (l *exampleLab) equip(t *testing.T, laptop *lab.Laptop, gpus int) exampleUser {
	t.Helper()

	// The user may be unable to enter the project's directory.
	if err := os.CopyFS(laptop.Home+"/copy", os.DirFS(l.root+"/examples")); err != nil {
		t.Fatal(err)
	}
	laptop.Want(t, fmt.Sprintf(`cp -r copy examples; rm -rf examples/results
		mkdir -p .docker/cli-plugins; ln -s %s/installers/bin/docker-compose .docker/cli-plugins
		echo 'services: {mlflow: {volumes: ["%[2]s:%[2]s:ro"]}}' >examples/mlflow/compose.override.yaml`, l.tools, l.environment), "")
	return exampleUser{laptop, l, gpus}
}

// exampleShell is a user's shell in the directory of one example. It keeps its variables from one script to the next.
type exampleShell struct {
	exampleUser
	name      string // of the example
	variables string // the file that keeps them
}

func (u exampleUser) open(t *testing.T, name string) exampleShell {
	t.Helper()
	return exampleShell{u, name, u.Want(t, "mktemp -p ~", `/.+`)[0]}
}

// readBlock returns the first commands after a text of the README.
func (s exampleShell) readBlock(t *testing.T, after string) string {
	t.Helper()
	_, rest, _ := strings.Cut(s.cluster.read(t, "examples/"+s.name+"/README.md"), after)
	block := regexp.MustCompile(`\n\n((?:    .*\n)+)`).FindStringSubmatch(rest)
	if block == nil {
		t.Fatalf("the README of %s has no commands after %q", s.name, after)
	}
	return block[1]
}

// wrap lets a script begin with the variables that earlier ones have set. Only those have names in lower case.
func (s exampleShell) wrap(script string) string {
	return fmt.Sprintf("cd examples/%s; . %s; trap \"set | grep '^[a-z]*=' >%[2]s || true\" EXIT\n%s", s.name, s.variables, script)
}

// run runs a script, which must succeed and print something that matches the pattern. It returns the groups of the match.
// It has more patience than a laptop's Want.
func (s exampleShell) run(t *testing.T, script, pattern string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), examplePatience)
	defer cancel()

	said, err := s.Command(ctx, s.wrap(script)).CombinedOutput()
	t.Logf("%s\n%s", script, said)
	groups := regexp.MustCompile(pattern).FindStringSubmatch(string(said))
	if err != nil {
		logs, _ := s.Command(ctx, `for job in $(ddocker jobs --mine -q --filter state=failed); do ddocker logs --tail 20 $job; done`).CombinedOutput()
		t.Fatalf("%v; failed jobs have said:\n%s", err, logs)
	}
	if groups == nil {
		t.Fatalf("want %q", pattern)
	}

	if strings.Contains(exampleWarnings.ReplaceAllString(string(said), ""), "WARNING:") {
		t.Error("an example must cause no warning that the READMEs do not explain")
	}
	return groups
}

// get returns the value of one of the shell's variables.
func (s exampleShell) get(t *testing.T, variable string) string {
	t.Helper()
	return s.Want(t, s.wrap("echo $"+variable), `^(\S+)\n$`)[1]
}
