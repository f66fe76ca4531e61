//go:build training

package training

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// readRecipe returns the first command of the page after a text, for two hosts with that many GPUs each.
func readRecipe(t *testing.T, page, after string, gpus int) string {
	t.Helper()
	found := regexp.MustCompile(`(?s:` + regexp.QuoteMeta(after) + `.*?)\n\n((?:    .*\n)+)`).FindStringSubmatch(page)
	if found == nil {
		t.Fatalf("the manual has no command after %q", after)
	}
	sizes := "--nodes 2"
	if gpus > 0 {
		sizes += fmt.Sprint(" --gpus ", gpus)
	}
	return regexp.MustCompile(`--nodes \d+ --gpus \d+`).ReplaceAllString(found[1], sizes)
}

// typeManual types the commands of the manual, with other images and sizes. Each train.py prints the sum of all ranks, counted from 1.
func typeManual(t *testing.T, alice *lab.Laptop, tools, code string) {
	text, err := os.ReadFile("../../docs/use/multi-node.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	alice.Want(t, `ddocker run --name locking --user root debian sed -i 's/^root:[^:]*:/root:!locked:/' /etc/shadow`, "")
	for image, from := range map[string]string{"torch:1": "adding", "launchers:1": "adding", "mpi4:1": "adding", "mpi5:1": "adding", "mpi4:locked": "locking", "mpi5:locked": "locking"} {
		dir, _, _ := strings.Cut(image, ":")
		alice.Want(t, fmt.Sprintf(`ddocker commit -c 'ENV PATH=%s/%s/bin:/workspace/bin:/usr/bin RAY_USAGE_STATS_ENABLED=0 HF_HUB_DISABLE_TELEMETRY=1' %s %s`, tools, dir, from, image), "")
	}

	const (
		torchrun, accelerate, mpi = "### torchrun", "### accelerate", "### MPI"
		plain                     = "### JAX" // python train.py
		list                      = "ddocker jobs --format '{{.Name}}'"
		two, four                 = `(?s)(sum 3\b.*){2}`, `(?s)(sum 10\b.*){4}`
	)
	for _, c := range []struct {
		name, after, image, script string
		gpus                       int
		flags                      string // that the manual describes elsewhere
		want                       string
		fails                      bool
	}{
		{name: "torchrun", after: torchrun, image: "torch:1", script: "allreduce.py", gpus: 2, want: four},
		{name: "accelerate", after: accelerate, image: "launchers:1", script: "with_accelerate.py", gpus: 2, want: four},
		{name: "accelerate without a launcher", after: plain, image: "launchers:1", script: "with_accelerate.py", want: two},
		{name: "Lightning with torchrun", after: torchrun, image: "launchers:1", script: "with_lightning.py", gpus: 1, want: two},
		{name: "Lightning without a launcher", after: plain, image: "launchers:1", script: "with_lightning.py", gpus: 2, want: four},
		{name: "JAX", after: plain, image: "launchers:1", script: "with_jax.py", gpus: 2, want: two},
		{name: "Ray", after: "### Ray", image: "launchers:1", script: "with_ray.py", gpus: 2, want: `sum 10 on 2 hosts`},
		{name: "Ray with a failing driver", after: "### Ray", image: "launchers:1", script: "fails.py", gpus: 1, fails: true, want: `-0 failed first, on h\d: exit code 7`},
		{name: "DeepSpeed", after: "### DeepSpeed", image: "torch:1", script: "allreduce.py", gpus: 2,
			want: `--node_rank 1 --master_addr (\S+)-0 --master_port 29500 train.py with \S+-0 slots=2 \S+-1 slots=2`},
		{name: "Open MPI 4", after: mpi, image: "mpi4:1", script: "with_mpi.py", gpus: 2, want: four},
		{name: "Open MPI 5", after: mpi, image: "mpi5:1", script: "with_mpi.py", gpus: 2, want: four},
		{name: "Open MPI 4 with a locked root", after: mpi, image: "mpi4:locked", script: "with_mpi.py", gpus: 1, flags: "--user root", want: two},
		{name: "Open MPI 5 with a locked root", after: mpi, image: "mpi5:locked", script: "with_mpi.py", gpus: 1, flags: "--user root", want: two},
		{name: "Open MPI 5 as a user on the hosts' network", after: mpi, image: "mpi5:1", script: "with_mpi.py", gpus: 1, flags: "--user ann --network host", want: two},
	} {
		t.Run(c.name, func(t *testing.T) {
			alice.Want(t, `for job in $(`+list+`); do ddocker jobs rm -f $job; done`, "")
			recipe := strings.ReplaceAll(readRecipe(t, page, c.after, c.gpus), "IMAGE", c.flags+" "+c.image)
			typed := alice.Start(t, fmt.Sprintf("cd $(mktemp -d -p ~); cp -r %[1]s/bin .; cp %[1]s/%[2]s train.py\n%[3]s"+
				"job=$(%[4]s); ddocker logs -f $job || true; ddocker jobs wait $job", code, c.script, recipe, list))
			exit, said := typed.Wait(t), typed.Output()
			if (exit != 0) != c.fails || !regexp.MustCompile(c.want).MatchString(said) || strings.Contains(said, "on each host") {
				t.Errorf("%sexit code %d; want %q and no warning, got:\n%s", recipe, exit, c.want, said)
			}
		})
	}

	if call := regexp.MustCompile("`(jax.distributed.initialize.*)`").FindStringSubmatch(page); call == nil {
		t.Error("the manual does not say how to initialize JAX")
	} else if script, _ := os.ReadFile("testdata/with_jax.py"); !strings.Contains(string(script), call[1]) {
		t.Error("with_jax.py lacks the manual's", call[1])
	}
}
