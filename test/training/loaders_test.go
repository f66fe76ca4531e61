//go:build training

package training

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/test/lab"
)

// loaderRow is what "ddocker jobs" says about a job's only member.
type loaderRow struct {
	IsRunning      bool
	RunSeconds     float64
	GPUWorkedRatio protocol.WorkedRatios
	Limit          protocol.Limit
}

func (r loaderRow) worked() float64 {
	mean, _ := r.GPUWorkedRatio.Mean()
	return mean
}

func readLoader(t *testing.T, h *lab.Host, job string) (row loaderRow) {
	t.Helper()
	if err := json.Unmarshal([]byte(h.DDocker(t, "jobs", "--format", "json", job)), &row); err != nil {
		t.Fatal(err)
	}
	return row
}

func awaitLoader(t *testing.T, h *lab.Host, job string, deadline time.Time, isDone func(loaderRow) bool) loaderRow {
	t.Helper()
	for tick := time.Tick(2 * time.Second); ; <-tick {
		row := readLoader(t, h, job)
		if isDone(row) {
			t.Logf("%s: at work %s after %.0f s. %s", job, row.GPUWorkedRatio.Percent(), row.RunSeconds, h.DDocker(t, "why", job))
			return row
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s is at work %s, and has %+v:\n%s%s", job, row.GPUWorkedRatio.Percent(), row, h.DDocker(t, "why", job), h.Run("ddocker", "logs", job).Stderr)
		}
	}
}

// findDisk returns the device of the whole disk that has a directory.
func findDisk(t *testing.T, dir string) string {
	t.Helper()
	out, err := exec.Command("sh", "-c", `lsblk -nrspo NAME "$(findmnt -nvo SOURCE -T "$0")" | tail -n 1`, dir).Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("%s is on no disk that could be throttled: %v", dir, err)
	}
	return strings.TrimSpace(string(out))
}

// The quotas add up to less than two cores. Other work on the machine can keep the advice from helping.
func TestSlowLoadersGetTheirLimits(t *testing.T) {
	tools, code := findTools(t)
	l := lab.StartForTest(t, 1, "h1=overlay2")
	h := l.Host(1)
	h.GPUs(t, "gpu", "gpu", "gpu", "gpu", "gpu")
	l.Cluster(t)
	h.DDocker(t, "import", tools+"/debian.tar", "debian")
	submit := func(job, flags, loader string, gpu int) {
		h.DDocker(t, strings.Fields(fmt.Sprintf("submit --name %s --gpus device=%d %s --code %s -v %s:%[5]s:ro debian %[5]s/torch/bin/python loader.py %s %[2]d",
			job, gpu, flags, code, tools, loader))...)
	}

	loaders := []struct {
		job, flags, loader string
		limit              protocol.Limit
		says               string
	}{
		{"thread", "--cpus 1.5", "decode 0", protocol.LimitThread, "more workers"},
		{"cores", "--cpus 0.4", "decode 4", protocol.LimitCores, "with --cpus 0.4"},
		{"files", "--device-read-bps " + findDisk(t, l.Dir) + ":1mb", "disk 0", protocol.LimitFiles, "wait for files"},
		{"waiting", "", "remote 0", protocol.LimitWaiting, "mostly wait"},
		{"good", "", "good 1", "", "Its GPU has worked"},
	}
	// PyTorch must be in the kernel's cache, or the throttled disk would have to deliver it.
	h.DDocker(t, "run", "--rm", "-v", tools+":"+tools+":ro", "debian", tools+"/torch/bin/python", "-c", "import torch")
	for gpu, c := range loaders {
		submit(c.job, c.flags, c.loader, gpu)
	}

	deadline := time.Now().Add(170 * time.Second)
	for _, c := range loaders {
		awaitLoader(t, h, c.job, deadline, func(r loaderRow) bool {
			return r.RunSeconds > 90 && r.Limit == c.limit && (r.worked() >= 0.6) == (c.limit == "")
		})
		if says := h.DDocker(t, "why", c.job); !strings.Contains(says, c.says) {
			t.Errorf("why %s lacks %q: %s", c.job, c.says, says)
		}
	}
	if got := h.Run("ddocker", "logs", "thread").Stderr + h.DDocker(t, "jobs", "--results", "good"); strings.Count(got, "step ") < 2 {
		t.Errorf("a progress bar is missing: %q", got)
	}
	h.DDocker(t, "jobs", "stop", "thread", "cores", "files", "waiting", "good")

	var before []float64
	for _, c := range loaders[:2] {
		ended := awaitLoader(t, h, c.job, time.Now().Add(10*time.Second), func(r loaderRow) bool { return !r.IsRunning && r.Limit == c.limit })
		before = append(before, ended.worked())
	}

	// More workers for the first, and more cores for the second, make the same job.
	submit("advised", "--cpus 1.5", "decode 4", 0)
	awaitLoader(t, h, "advised", time.Now().Add(70*time.Second), func(r loaderRow) bool { return r.RunSeconds > 30 && r.worked() > slices.Max(before)+0.1 })
}
