//go:build training

package training

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/test/lab"
)

// pipelinePatience limits each wait for the pipeline.
const pipelinePatience = 5 * time.Minute

// Two users run pipelines over datasets on the used lab, and TensorBoard shows a sweep, while agents die in the middle of copies.
func TestPipelinesOverDatasets(t *testing.T) {
	tools, code := findTools(t)
	t.Setenv("DDOCKER_LAB_DISKS", "h2=600m")
	l := lab.StartForTest(t, 3, "h2=overlay2", "h3=installed")
	if err := l.Do("used"); err != nil {
		t.Fatal(err)
	}
	l.Cluster(t)
	admin := l.Host(1)
	site := l.Recommended(t, lab.Extras{Mounts: []string{tools}})
	alice, bob := site.NewUser(t, admin, "alice"), site.NewUser(t, l.Host(3), "bob")
	installTorch(t, admin, alice, "torch", tools+"/torch")
	for _, h := range l.Hosts() {
		h.LimitRate(t, "8mbit") // a copy of the samples takes 40 s
	}

	submit := "ddocker submit --code " + code + "/pipeline "
	alice.Want(t, "mkdir raw; echo 2 -3 0.5 >raw/weights; ddocker dataset create raw ./raw", "raw@1")
	alice.Want(t, submit+"--name prep --data raw:/raw --output samples:out torch python prepare.py", "")
	alice.Want(t, "ddocker dataset share samples", "readable by all")
	alice.Want(t, submit+"--name fit --after prep --data samples:/data --output models:out --gpus 1 --each lr=0.1,0.2,0.3,0.4 torch python train.py {lr} --stay", "")
	alice.Want(t, submit+"--name report --after fit --data models:/in torch python report.py", "")
	following := alice.Start(t, "ddocker jobs fetch --follow fit out runs")
	serving := alice.Start(t, tools+"/torch/bin/tensorboard --logdir runs --host 127.0.0.1 --port 0 --reload_interval 1 --load_fast false")

	awaitCopy(t, l)
	bob.Want(t, submit+"--name tune --data alice/samples:/data --output tuned:out --gpus 1 --each lr=0.15,0.25 torch python train.py {lr}", "")
	bob.Want(t, submit+"--name summary --after tune --data tuned:/in torch python report.py", "")
	for _, role := range []string{"sender", "receiver", "leader"} {
		victim := awaitCopy(t, l)[role]
		t.Logf("the %s %s dies", role, victim.Name())
		victim.KillAgent(t)
		witness := l.Hosts()[(slices.Index(l.Hosts(), victim)+1)%3]
		awaitOutput(t, witness, `(?m)^`+victim.Name()+` down`, "nodes", "--format", "{{.Name}} {{.State}}")
		victim.StartAgent(t)
	}

	// The used lab has four free GPUs.
	hosts := awaitOutput(t, admin, `^runs (h\d)\nruns (h\d)\nruns (h\d)\nruns (h\d)\n$`, "jobs", "fit", "--format", "{{.State}} {{.Host}}")[1:]
	if slices.Sort(hosts); !slices.Equal(hosts, []string{"h1", "h2", "h2", "h3"}) {
		t.Errorf("the sweep runs on %v", hosts)
	}
	board := serving.Expect(t, `http://127.0.0.1:\d+`)[0]
	members := []string{"fit-1", "fit-2", "fit-3", "fit-4"}
	for _, member := range members {
		shown := awaitLosses(t, board, member, 2)
		t.Logf("TensorBoard shows %d steps of %s, and then %d", shown, member, awaitLosses(t, board, member, shown+1))
	}
	for _, member := range members {
		alice.Want(t, "ddocker exec "+member+" touch /tmp/go", "")
	}

	const weights = " 2.00 -3.00 0.50\n"
	alice.Want(t, "ddocker jobs wait prep fit report; ddocker logs report", "fit-1 0.1"+weights+"fit-2 0.2"+weights+"fit-3 0.3"+weights+"fit-4 0.4"+weights+"$")
	bob.Want(t, "ddocker jobs wait tune summary; ddocker logs summary", "tune-1 0.15"+weights+"tune-2 0.25"+weights+"$")
	if following.Wait(t) != 0 {
		t.Error(following.Output())
	}
	for _, member := range members {
		awaitLosses(t, board, member, 100)
		alice.Want(t, fmt.Sprintf("ddocker dataset cp models:/%[1]s %[1]s; diff -r %[1]s runs/%[1]s", member), "")
	}
	awaitOutput(t, admin, `^models [23]\nraw [23]\nsamples 3\ntuned [23]\n$`, "dataset", "ls", "--format", "{{.Name}} {{.Copies}}")
}

// installTorch makes an image from busybox and this machine's C library. It lists no users,
// and containers must mount the environment.
func installTorch(t *testing.T, admin *lab.Host, laptop *lab.Laptop, image, env string, variables ...string) {
	t.Helper()
	laptop.Want(t, `mkdir -p image/bin; mkdir -m 1777 image/tmp
		cp $(command -v busybox) image/bin; ln -s busybox image/bin/sh; ln -s busybox image/bin/touch
		cp --parents $(ldd /bin/true | grep -o '/.*/ld-linux[^ ]*') /lib/$(uname -m)-linux-gnu/lib{c,m,dl,pthread,rt,util,resolv}.so.? image
		tar -C image --owner 0 --group 0 -cf image.tar .`, "")

	change := "ENV PATH=" + env + "/bin:/bin OMP_NUM_THREADS=1 " + strings.Join(variables, " ")
	admin.DDocker(t, "import", "-c", change, filepath.Join(laptop.Home, "image.tar"), image)
	admin.DDocker(t, "image", "share", image)
}

// awaitOutput repeats a command of ddocker until its output matches, and returns the groups.
func awaitOutput(t *testing.T, h *lab.Host, pattern string, args ...string) (groups []string) {
	t.Helper()
	lab.Eventually(t, pipelinePatience, func() error {
		r := h.Run(append([]string{"ddocker"}, args...)...)
		if groups = regexp.MustCompile(pattern).FindStringSubmatch(r.Stdout); groups == nil {
			return fmt.Errorf("ddocker %s: want %q, got:\n%s%s", strings.Join(args, " "), pattern, r.Stdout, r.Stderr)
		}
		return nil
	})
	return groups
}

// awaitCopy waits until the only holder of the samples is in the middle of a copy, and returns the hosts by their roles.
func awaitCopy(t *testing.T, l *lab.Lab) map[string]*lab.Host {
	t.Helper()
	copying := awaitOutput(t, l.Host(1), `^h(\d) .*copying to h(\d) \([1-8]\d%\).*`, "dataset", "ls", "--format", "{{.Hosts}} {{.Status}}", "alice/samples")
	leading := awaitOutput(t, l.Host(1), `h(\d) leader`, "nodes", "--format", "{{.Name}} {{.Role}}")
	t.Log("samples:", copying[0])
	host := func(digit string) *lab.Host { return l.Host(int(digit[0] - '0')) }
	return map[string]*lab.Host{"sender": host(copying[1]), "receiver": host(copying[2]), "leader": host(leading[1])}
}

// awaitLosses waits until TensorBoard shows a falling loss with at least so many steps, and returns their number.
func awaitLosses(t *testing.T, board, run string, least int) int {
	t.Helper()
	var points [][3]float64 // time, step and value
	client := http.Client{Timeout: time.Minute}
	lab.Eventually(t, pipelinePatience, func() error {
		answer, err := client.Get(board + "/data/plugin/scalars/scalars?tag=loss&run=" + run)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if err := json.NewDecoder(answer.Body).Decode(&points); err != nil || len(points) < least || points[len(points)-1][2] >= points[0][2] {
			return fmt.Errorf("want %d falling losses of %s, got %s: %v, %v", least, run, answer.Status, points, err)
		}
		return nil
	})
	return len(points)
}
