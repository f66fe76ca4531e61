package create

import (
	"encoding/json"
	"slices"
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
	}
	if !slices.Equal(got.Env, want) || !slices.Equal(got.HostConfig.ExtraHosts, []string{"db:10.0.0.9", "llm-0:10.0.0.2"}) {
		t.Errorf("the body is %s", body)
	}
}
