package create

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestANewLayoutReplacesTheOldOneAndKeepsWhatTheUserHasSet(t *testing.T) {
	body := []byte(`{"Env":["MASTER_PORT=1234","RANK"],"Labels":{},"HostConfig":{"ExtraHosts":["db:10.0.0.9"]}}`)
	for _, address := range []string{"10.0.0.1", "10.0.0.2"} {
		y := Layout{
			Variables: map[string]string{"MASTER_ADDR": "llm-0", "MASTER_PORT": "29500", "RANK": "1", "GLOO_SOCKET_IFNAME": "to-" + address},
			Hosts:     map[string]string{"llm-0": address},
		}
		var err error
		if body, err = y.Write(body); err != nil {
			t.Fatal(err)
		}
	}
	var got struct {
		Env        []string
		HostConfig struct{ ExtraHosts []string }
	}
	if err := json.Unmarshal(body, &got); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"MASTER_PORT=1234", "RANK", "GLOO_SOCKET_IFNAME=to-10.0.0.2", "MASTER_ADDR=llm-0", "PET_MASTER_ADDR=llm-0", "PET_MASTER_PORT=1234",
		"PET_NNODES=", "PET_NODE_RANK=", "PET_NPROC_PER_NODE=", "JAX_COORDINATOR_ADDRESS=llm-0:1234", "RAY_ADDRESS=llm-0:1234",
		"PL_TRAINER_NUM_NODES=", "LT_NUM_NODES=", "ACCELERATE_USE_CPU=true",
	}
	if !slices.Equal(got.Env, want) || !slices.Equal(got.HostConfig.ExtraHosts, []string{"db:10.0.0.9", "llm-0:10.0.0.2"}) {
		t.Errorf("the body is %s", body)
	}
}

func TestTheVariablesOfAccelerateDependOnTheMembersGPUs(t *testing.T) {
	for name, c := range map[string]struct {
		gpus              int
		env, config, want string
	}{
		"one GPU":            {1, ``, ``, "LOCAL_RANK=0"},
		"several GPUs":       {2, ``, ``, ""},
		"a shared GPU":       {1, `"NPROC_PER_NODE=2"`, ``, ""},
		"the user's own":     {1, `"LOCAL_RANK=-1"`, ``, "LOCAL_RANK=-1"},
		"no GPU":             {0, ``, ``, "ACCELERATE_USE_CPU=true"},
		"an unknown device":  {0, ``, `"Devices":[{"PathOnHost":"/dev/kfd"}]`, ""},
		"the host's devices": {0, ``, `"Privileged":true`, ""},
	} {
		y := Layout{GPUs: c.gpus, Variables: map[string]string{"NPROC_PER_NODE": fmt.Sprint(max(1, c.gpus))}}
		body, err := y.Write(fmt.Appendf(nil, `{"Env":[%s],"Labels":{},"HostConfig":{%s}}`, c.env, c.config))
		got := regexp.MustCompile(`(LOCAL_RANK|ACCELERATE_USE_CPU)=[^"]*`).FindAllString(string(body), -1)
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, %v, want %q", name, got, err, c.want)
		}
	}
}
