package create_test

import (
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/node/create"
	"ddocker/node/host"
	"ddocker/node/nodetest"
	"ddocker/sched"
)

func TestCommitDoesNotHandOnWhichGPUsTheClusterChose(t *testing.T) {
	nodetest.WithGPUs(t, func(h *nodetest.Host) {
		commit := func(container, image, body string) []string {
			h.W.Helper()
			index := h.Claim(image, image)
			status, reply, err := h.Images.Commit(h.W.Context(), ledger.Image{Claim: image, Name: image, Owner: "alice", Index: index},
				"", "container="+container, []byte(body))
			if status != host.StatusCreated || err != nil {
				t.Fatalf("%d %s %v", status, reply, err)
			}
			return h.Says(image)
		}
		h.Create("plain", sched.Request{})
		nodetest.WantList(t, "of a container without cards", commit("plain", "plain:1", ""))
		h.Create("one", nodetest.GPUs(1))
		nodetest.WantList(t, "of a container with one", commit("one", "one:1", "null"), "NVIDIA_VISIBLE_DEVICES=")
		nodetest.WantList(t, "as the commit says", commit("one", "base:1", `{"Env":["NVIDIA_VISIBLE_DEVICES=all"]}`), "NVIDIA_VISIBLE_DEVICES=all")
		h.CreateFrom("none", "base:1", sched.Request{})
		nodetest.WantList(t, "of a container from which cards were hidden", commit("none", "none:1", ""), "NVIDIA_VISIBLE_DEVICES=all")
		h.CreateFrom("two", "base:1", nodetest.GPUs(1))
		nodetest.WantList(t, "of a container with one, whose image says all", commit("two", "two:1", `{"Env":["A=b"]}`), "NVIDIA_VISIBLE_DEVICES=all")
	}, "GPU-a", "GPU-b")
}

func TestFilesOfTheGrantedGPUsAreGivenToWhoeverNamesTheDriver(t *testing.T) {
	gpus := map[string]string{"/dev/nvidia0": "GPU-b", "/dev/nvidia1": "GPU-a", "/dev/nvidia2": "GPU-c"}
	const control = `{"CgroupPermissions":"rwm","PathInContainer":"/dev/nvidiactl","PathOnHost":"/dev/nvidiactl"}`
	for body, want := range map[string]string{
		`{"HostConfig":{"Devices":[{"PathOnHost":"/dev/fuse"}]}}`: `{"HostConfig":{"Devices":[{"PathOnHost":"/dev/fuse"}]}}`,
		`{"HostConfig":{"Devices":[` + control + `]}}`: `{"HostConfig":{"Devices":[` + control + `,` +
			`{"CgroupPermissions":"rwm","PathInContainer":"/dev/nvidia1","PathOnHost":"/dev/nvidia1"},` +
			`{"CgroupPermissions":"rwm","PathInContainer":"/dev/nvidia2","PathOnHost":"/dev/nvidia2"}]}}`,
		`{"HostConfig":{"DeviceCgroupRules":["c 195:255 rwm"]}}`: `{"HostConfig":{"DeviceCgroupRules":["c 195:255 rwm","c 195:1 mrw","c 195:2 mrw"]}}`,
	} {
		if got, err := create.WriteGPUFiles([]byte(body), []string{"GPU-a", "GPU-c"}, gpus); err != nil || string(got) != want {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

func TestUnmanagedContainersHoldTheGPUsWhoseFilesTheyHave(t *testing.T) {
	files := map[string]string{"/dev/nvidia0": "GPU-b"}
	nodetest.WantList(t, "cards", create.ReplaceGPUFiles([]string{"/dev/nvidia0", "/dev/nvidia7", "1"}, files), "GPU-b", "1")
}
