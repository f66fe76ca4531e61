package containers

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"ddocker/api/fleet"
	"ddocker/api/objects"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/cdi"
	"ddocker/sched"
)

// inspection has «what the engine says|what the client sees» where they differ. Everything else must
// stay: what a user wrote, and fields of the same name in other places.
const inspection = `{"Id":"c1","Image":"sha256:1","Volumes":null,"Future":{"Big":18446744073709551615123,"Exact":1.10,"CpusetCpus":"0-3","Text":"<\u00e9>"},
"Args":["data--bob","own-id"],
"HostConfig":{"Binds":["«data--bob|data»:/data:ro","/data--bob:/host"],"NetworkMode":"«own-id|known-id»",
"RestartPolicy":{"Name":"«no|on-failure»","MaximumRetryCount":«0|3»},"CpusetCpus":"«2-7|»","Memory":9223372036854775807,
"LogConfig":{"Config":{"CpusetCpus":"1"}},"DeviceCgroupRules":["c 10:200 rwm"«,"c 195:0 mrw","c 195:255 mrw"|»],
"DeviceRequests":[{"Driver":"«cdi|»","Count":0,"DeviceIDs":[«"` + cdi.Prefix + `p1"|"GPU-a","GPU-b"»],"Capabilities":null,"Future":1},{"Driver":"cdi","Count":0,"DeviceIDs":["example.com/fpga=0"]}],
"Mounts":[{"Type":"volume","Source":"«data--bob|data»","Target":"/m"},{"Type":"image","Source":"data--bob","Target":"/i"}]},
"Mounts":[{"Type":"volume","Name":"«data--bob|data»","Source":"/var/lib/docker/volumes/data--bob/_data"}],
"Config":{"Env":["NOTE=\"CpusetCpus\":\"0-3\"","OLD_NVIDIA_VISIBLE_DEVICES=void","NETWORK=own-id","NVIDIA_VISIBLE_DEVICES=«void|GPU-a,GPU-b»"],
"Cmd":["data--bob:/x","NVIDIA_VISIBLE_DEVICES=void","\"RestartPolicy\":{\"Name\":\"no\",\"MaximumRetryCount\":0}"],"Image":"«sha256:1|jupyter:$1»","Volumes":null,
"Labels":{"CpusetCpus":"0-3","Image":"mine","Volumes":"data--bob","data--bob":"own-id","ddocker.files":""}},
"NetworkSettings":{"Networks":{"net":{"Aliases":["data--bob"],"NetworkID":"«own-id|known-id»"},"other":{"NetworkID":"same-id"}}}}
`

func TestAnInspectionIsEditedByField(t *testing.T) {
	choice := regexp.MustCompile(`«(.*?)\|(.*?)»`)
	from, want := []byte(choice.ReplaceAllString(inspection, "$1")), []byte(choice.ReplaceAllString(inspection, "$2"))
	p := &ledger.Placement{Image: "jupyter:$1", Restart: "on-failure:3", Grant: sched.Grant{GPUs: []string{"GPU-a", "GPU-b"}}, Was: []ledger.Instance{{ID: "c0"}}}
	if got := edited(from, p); !bytes.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got, want := sorted(t, edited(sorted(t, from), p)), sorted(t, want); !bytes.Equal(got, want) {
		t.Errorf("in another order, and indented: got %s\nwant %s", got, want)
	}
}

func TestAnInspectionKeepsWhatTheClusterHasNotSet(t *testing.T) {
	p := &ledger.Placement{Image: "jupyter", Restart: "always", Grant: sched.Grant{GPUs: []string{"GPU-a"}, Cores: sched.CPUs(1)}, Was: []ledger.Instance{{ID: "c0"}}}
	for _, text := range []string{
		`{}`, `{"Config":null,"HostConfig":null,"Mounts":null}`,
		`{"HostConfig":{"CpusetCpus":"1","DeviceCgroupRules":[],"DeviceRequests":null,"RestartPolicy":{"Name":"unless-stopped","MaximumRetryCount":0}}}`,
		`{"Config":{"Image":"sha256:1","Labels":null,"Env":["NVIDIA_VISIBLE_DEVICES=all"]},"Other":{"ddocker.files":""}}`,
	} {
		if got := edited([]byte(text), p); string(got) != text {
			t.Errorf("%s becomes %s", text, got)
		}
	}
	if got := edited([]byte(`{"HostConfig":{"DeviceCgroupRules":["c 195:0 mrw"]}}`), p); !strings.Contains(string(got), `"DeviceCgroupRules":null`) {
		t.Errorf("without rules of its own, a container has %s", got)
	}
}

func edited(text []byte, p *ledger.Placement) []byte {
	return editInspection(text, p, objects.NetworkIDs{"own-id": "known-id"}, fleet.VolumeNames{"data--bob": "data"})
}

// sorted returns a JSON text indented, and with its keys in the order of the alphabet.
func sorted(t *testing.T, text []byte) []byte {
	t.Helper()
	var value any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	text, err := json.MarshalIndent(value, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	return text
}
