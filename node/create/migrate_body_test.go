package create

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

func TestAContainerArrivesAsItWasButForItsHostAndItsSize(t *testing.T) {
	const env = `"Env":["A=1","NVIDIA_VISIBLE_DEVICES=GPU-1"]`
	for _, c := range []struct {
		name, config, host string
		before             ledger.Side // on node "a" unless it says otherwise; the container comes to "b"
		asks               sched.Request
		kind               string
		want               map[string]string // JSON by path; "" for none
	}{
		{name: "its host name stays", config: `"Hostname":"0123456789ab"`, want: map[string]string{"Hostname": `"0123456789ab"`}},
		{name: "not that of its old host", config: `"Hostname":"gpu1"`, host: `"NetworkMode":"host"`, want: map[string]string{"Hostname": ""}},
		{name: "nor with the host's UTS", config: `"Hostname":"gpu1"`, host: `"UTSMode":"host"`, want: map[string]string{"Hostname": ""}},
		{name: "an anonymous volume is made anew", want: map[string]string{"HostConfig.Binds": ""}},
		{name: "on the same host it stays", before: ledger.Side{Node: "b"}, want: map[string]string{"HostConfig.Binds": `["anon:/data"]`}},
		{name: "a runtime that the host has chosen", host: `"Runtime":"nvidia"`, want: map[string]string{"HostConfig.Runtime": ""}},
		{name: "a runtime of the user's", host: `"Runtime":"kata"`, want: map[string]string{"HostConfig.Runtime": `"kata"`}},
		{name: "its old cards", config: env, before: ledger.Side{Place: sched.Grant{GPUs: []string{"GPU-1"}}}, want: map[string]string{"Env": `["A=1"]`}},
		{
			name: "the same CPU", host: `"CpuQuota":5000,"CpusetCpus":"3"`, before: ledger.Side{Request: sched.Request{MilliCPU: 50}}, asks: sched.Request{MilliCPU: 50},
			want: map[string]string{"HostConfig.CpuQuota": "5000", "HostConfig.CpusetCpus": ""},
		},
		{
			name: "another CPU", host: `"CpuQuota":5000,"CpuPeriod":100000,"NanoCpus":1`, before: ledger.Side{Request: sched.Request{MilliCPU: 50}},
			want: map[string]string{"HostConfig.CpuQuota": "", "HostConfig.CpuPeriod": "", "HostConfig.NanoCpus": ""},
		},
		{
			name: "less memory, as much swap", host: `"Memory":100,"MemorySwap":110,"MemoryReservation":80`, before: ledger.Side{Request: sched.Request{Memory: 100}}, asks: sched.Request{Memory: 50},
			want: map[string]string{"HostConfig.Memory": "50", "HostConfig.MemorySwap": "60", "HostConfig.MemoryReservation": "50"},
		},
		{
			name: "the engine's own swap", host: `"Memory":100,"MemorySwap":200`, before: ledger.Side{Request: sched.Request{Memory: 100}}, asks: sched.Request{Memory: 400},
			want: map[string]string{"HostConfig.Memory": "400", "HostConfig.MemorySwap": "0"},
		},
		{
			name: "unlimited swap", host: `"Memory":100,"MemorySwap":-1`, before: ledger.Side{Request: sched.Request{Memory: 100}}, asks: sched.Request{Memory: 400},
			want: map[string]string{"HostConfig.MemorySwap": "-1"},
		},
		{
			name: "no limit on memory", host: `"Memory":100,"MemorySwap":110,"MemoryReservation":80`, before: ledger.Side{Request: sched.Request{Memory: 100}},
			want: map[string]string{"HostConfig.Memory": "0", "HostConfig.MemorySwap": "0", "HostConfig.MemoryReservation": "80"},
		},
		{
			name: "another type", config: `"Labels":{"ddocker.type":"small","a":"1"}`, before: ledger.Side{Type: "small"}, kind: "big",
			want: map[string]string{"Labels": `{"a":"1","ddocker.files":"","ddocker.type":"big"}`},
		},
		{name: "no type", config: `"Labels":{"ddocker.type":"small"}`, before: ledger.Side{Type: "small"}, want: map[string]string{"Labels": `{"ddocker.files":""}`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.before.Node = cmp.Or(c.before.Node, "a")
			p := &ledger.Placement{Node: "b", Type: c.kind, Request: c.asks, Migration: &ledger.Migration{Stage: ledger.MigrationSwitched, Other: c.before}}
			body, err := ArrivalBody([]byte(`{"Id":"0123456789abcdef","Config":{`+c.config+`},"HostConfig":{`+c.host+`},`+
				`"Mounts":[{"Type":"volume","Name":"anon","Destination":"/data","RW":true}]}`), p)
			if err != nil {
				t.Fatal(err)
			}
			for path, want := range c.want {
				got := json.RawMessage(body)
				for key := range strings.SplitSeq(path, ".") {
					var fields map[string]json.RawMessage
					if err := json.Unmarshal(got, &fields); err != nil {
						t.Fatal(err)
					}
					got = fields[key]
				}
				if string(got) != want {
					t.Errorf("%s is %s, want %s", path, got, want)
				}
			}
		})
	}
}

func TestADamagedInspectionGivesNoBody(t *testing.T) {
	p := &ledger.Placement{Migration: &ledger.Migration{Stage: ledger.MigrationSwitched}}
	for _, inspection := range []string{``, `{}`, `{"Config":{"Env":1},"HostConfig":{}}`, `{"Config":{},"HostConfig":{"Memory":"much"}}`} {
		if body, err := ArrivalBody([]byte(inspection), p); err == nil {
			t.Errorf("%s gives %s", inspection, body)
		}
	}
}
