//go:build doctor

package doctor

import (
	"os"
	"regexp"
	"testing"

	"ddocker/test/lab"
)

// nothingLeft passes if a host's engine has nothing of a GPU test.
const nothingLeft = `left=$(docker ps -aqf name=ddocker-doctor && docker images -aqf label=ddocker.gpu-test); [ -z "$left" ]`

// prints runs a script on h1, and compares its exit code and output.
func (w ward) prints(script string, code int, patterns ...string) {
	w.Helper()
	r := w.try(1, script)
	for _, pattern := range patterns {
		if r.Code != code || !regexp.MustCompile(pattern).MatchString(r.Stdout+r.Stderr) {
			w.Fatalf("%s: want exit code %d and %s: %+v", script, code, pattern, r)
		}
	}
}

// h1 enforces shares, and h2 has the oldest engine and the old hook.
func TestGPUTestAndReport(t *testing.T) {
	t.Setenv("DDOCKER_LAB_CGROUP2", "h1")
	w := ward{t, lab.StartForTest(t, 2, "h2=installed")}
	h2 := w.lab.Host(2)
	w.lab.Host(1).GPUs(t, "driver 615.20", "gpu mem=24564 model=NVIDIA L4", "gpu model=NVIDIA A100", "mig mem=4864 model=NVIDIA A100 MIG 1g.5gb")
	h2.GPUs(t, "gpu", "gpu")
	w.lab.Cluster(t)
	w.until(1, "ddocker nodes --verbose | grep enforced")
	w.until(1, "ddocker run -d --name mine --time 1h --gpus device=GPU-h2-1 -e MINE=planted1 busybox sh -c 'sleep 999 # planted2'")

	w.prints("ddocker doctor --gpus --node h1", 0, `h1 +0 +shares +ok +the driver refused`, `h1 +1:0 +kernel +ok`)
	w.prints("ddocker doctor --gpus --node h2", 0, `h2 +0 +shares +ok +the agent stopped`, `h2 +1 +start +skipped +not free`, `h2 +- +isolation +ok`)
	w.sh(1, nothingLeft)
	w.sh(2, nothingLeft)

	// Because the other GPU will be free within a day, h2 is reserved for the queued container.
	w.sh(1, "ddocker run -d --wait --name queued --node h2 --gpus 2 busybox true")
	w.until(1, "ddocker why --node h2 --gpus 1 | tee /dev/stderr | grep queued")
	w.prints("ddocker doctor --gpus --node h2", 1, `h2 +0 +start +skipped .*queued`, "no GPU was tested")
	w.sh(1, "ddocker rm -f queued")

	h2.GPUs(t, "gpu", "gpu", "libcuda hang=cuCtxSynchronize")
	for _, interrupt := range []func(client *os.Process){
		func(client *os.Process) { client.Signal(os.Interrupt) },
		func(*os.Process) { h2.KillAgent(t); h2.StartAgent(t) },
	} {
		client := w.lab.Host(1).Command(t.Context(), "ddocker", "doctor", "--gpus", "--node", "h2")
		if err := client.Start(); err != nil {
			t.Fatal(err)
		}
		w.until(2, "docker ps | grep ddocker-doctor")
		interrupt(client.Process)
		if client.Wait() == nil {
			t.Error("an interrupted test has passed")
		}
		w.until(2, nothingLeft)
		w.until(1, "ddocker nodes | grep '^h2 .*alive.* 1/2 TITAN'")
	}

	h2.GPUs(t, "gpu", "gpu", "libcuda crash=cuLaunchKernel")
	w.prints("ddocker doctor --gpus --node h2", 1, `h2 +0 +kernel +failed .*SIGABRT`)
	w.sh(2, "cc -shared -o /usr/lib/*-gnu/libcuda.so.550.54.15 -x c /dev/null")
	w.prints("ddocker doctor --gpus --node h2", 1, `h2 +0 +start +failed +libcuda.so.1 has no function cuInit`)
	w.sh(2, nothingLeft)

	w.sh(1, `echo '{"additional_options": ["-e LAB=planted3"]}' | ddocker config apply --yes -; ! ddocker run busybox 'planted4 --flag'`)
	w.prints("ddocker doctor --report $H/report.json; cat $H/report.json; ! grep planted $H/report.json", 0,
		`LAB=\*\*\*`, `agent started.* node=h2`, `"Engine"`, `nvidia.com/gpu`)
	w.sh(1, "ddocker rm -f mine")
	h2.GPUs(t, "--report", w.lab.Dir+"/h1/report.json", "h1")
	w.until(1, `show() { ddocker nvidia-smi --format '{{.Host}} {{.GPU}} {{.Model}} {{.Memory}} {{.State}}' | sed -n "/ lost$/d; s/^$1 //p"; }
		show h2 | grep L4; diff <(show h1) <(show h2)`)

	h2.KillAgent(t)
	w.prints("ddocker doctor --report -", 0, `Not in the report: host h2`, `agent started.* node=h1`)
	w.lab.Host(1).KillAgent(t)
	w.prints("ddocker doctor --report -", 0, `agent does not answer`, `agent started.* node=h1`, `NVIDIA L4`)
}
