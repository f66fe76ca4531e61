package cuda

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/protocol"
)

const (
	firstUUID  = "GPU-5c2f00ff-1111-2222-3333-444455556666"
	secondUUID = "GPU-6d3000ff-1111-2222-3333-444455556666"
)

// untilRound passes output on, and ends the task at its first round.
type untilRound struct{ cancel func() }

func (u untilRound) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`"Rounds":1`)) {
		u.cancel()
	}
	return os.Stdout.Write(line)
}

// TestMain is the test's container if TEST_CUDA_TASK is set: a process can load only one libcuda.
func TestMain(m *testing.M) {
	var task Task
	if json.Unmarshal([]byte(os.Getenv("TEST_CUDA_TASK")), &task) != nil {
		os.Exit(m.Run())
	}
	ctx, cancel := context.WithCancel(context.Background())
	Run(ctx, task, ".", untilRound{cancel})
}

func buildLibrary(t *testing.T, source string) (dir string) {
	dir = t.TempDir()
	if out, err := exec.Command("cc", "-shared", "-fPIC", "-o", dir+"/libcuda.so.1", "-x", "c", source).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

func TestEachFaultFailsItsStep(t *testing.T) {
	simulated, empty := buildLibrary(t, "../../../test/lab/cuda/cuda.c"), buildLibrary(t, os.DevNull)
	granted := Task{UUID: firstUUID, Memory: 2 << 20}
	greedy := Task{UUID: firstUUID, Memory: 2 << 20, Excess: 2 << 30}
	byBus := Task{UUID: "MIG-" + firstUUID + "/1/0", Bus: "00000000:3B:00.0", Memory: 2 << 20}
	type testCase struct {
		library, files, fault string
		task                  Task
		want                  Status // with a part of the error
	}
	cases := []testCase{
		{simulated, "nvidia0", "", granted, Status{Step: "kernel", Rounds: 1}},
		{simulated, "nvidia0", "", byBus, Status{Step: "kernel", Rounds: 1}},
		{simulated, "nvidia0", "", greedy, Status{Step: "kernel", Rounds: 1, Refused: true}},
		{simulated, "nvidia0", "unlimited", greedy, Status{Step: "kernel", Rounds: 1}},
		{simulated, "", "", Task{}, Status{Step: "isolation", Rounds: 1}},
		{empty, "nvidia0", "", granted, Status{Step: "start", Error: "has no function cuInit"}},
		{simulated, "", "", granted, Status{Step: "start", Error: "CUDA_ERROR_NO_DEVICE"}},
		{simulated, "nvidia0", "all", granted, Status{Step: "isolation", Error: "count of GPUs is 2"}},
		{simulated, "nvidia1", "", granted, Status{Step: "isolation", Error: "CUDA shows 6d3000ff-"}},
		{simulated, "nvidia1", "", byBus, Status{Step: "isolation", Error: "at 0000:3c:00.0"}},
		{simulated, "nvidia0 nvidia7", "", granted, Status{Step: "isolation", Error: "nvidia7"}},
		{simulated, "", "all", Task{}, Status{Step: "isolation", Error: "granted 0"}},
		{empty, "nvidia0", "", Task{}, Status{Step: "isolation", Error: "nvidia0"}},
		{simulated, "nvidia0", "wrong", granted, Status{Step: "kernel", Error: "number 524287 is"}},
		{simulated, "nvidia0", "crash=cuLaunchKernel", granted, Status{Step: "kernel"}},
	}
	for step, functions := range map[protocol.StepName]string{
		"start":  "cuInit cuDeviceGetCount cuDeviceGet cuDeviceGetUuid_v2 cuDeviceGetPCIBusId",
		"kernel": "cuDevicePrimaryCtxRetain cuCtxSetCurrent cuMemAlloc_v2 cuModuleLoadData cuModuleGetFunction cuLaunchKernel cuCtxSynchronize cuMemcpyDtoH_v2",
	} {
		for name := range strings.FieldsSeq(functions) {
			cases = append(cases, testCase{simulated, "nvidia0", "fail=" + name, granted, Status{Step: step, Error: name + ": CUDA_ERROR_UNKNOWN"}})
		}
	}
	for _, c := range cases {
		child := exec.Command("/proc/self/exe")
		child.Dir = t.TempDir()
		settings := fmt.Sprintf("# device nvidia0 %s 0 -1 3b\n# device nvidia1 %s 1 -1 3c\n# libcuda %s\n", firstUUID, secondUUID, c.fault)
		for name := range strings.FieldsSeq("settings " + c.files) {
			if err := os.WriteFile(filepath.Join(child.Dir, name), []byte(settings), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		task, _ := json.Marshal(c.task)
		child.Env = append(os.Environ(), "TEST_CUDA_TASK="+string(task), "LD_LIBRARY_PATH="+c.library, "FAKE_CUDA=settings", "NVIDIA_GPU_MEMORY_LIMIT=1024")
		out, err := child.Output()
		var got Status
		for line := range bytes.Lines(out) {
			json.Unmarshal(line, &got)
		}
		if c.want.Error != "" && strings.Contains(got.Error, c.want.Error) {
			got.Error = c.want.Error
		}
		if got != c.want || (err != nil) != strings.HasPrefix(c.fault, "crash") {
			t.Errorf("%q with %q: got %+v (%v), want %+v", c.fault, c.files, got, err, c.want)
		}
	}
}
