package request_test

import (
	"fmt"
	"strings"
	"testing"

	"ddocker/api/request"
	"ddocker/consensus/ledger"
)

func TestTheLabelOfABackup(t *testing.T) {
	for body, want := range map[string]string{
		`"24h"}`: "24h", `"90m"}`: "1h30m", `"7d"}`: "7d", `"10m"}`: "10m", `"off"}`: "off",
		`"9m"}`: "from 10m to 366d", `""}`: "from 10m to 366d", `"daily"}`: "from 10m to 366d",
		`"1d"},"HostConfig":{"AutoRemove":true}`: "with --rm", `"1d","ddocker.job.nodes":"2"}`: "a multi-node job",
		`"1d","com.docker.compose.oneoff":"True"},"HostConfig":{"AutoRemove":true}`: "off", `"1d","com.docker.compose.oneoff":"False"}`: "24h",
	} {
		spec, err := request.Read([]byte(`{"Image":"x","Labels":{"ddocker.backup":` + body + `}`))
		if err != nil {
			t.Fatal(err)
		}
		if every, err := spec.Backup(); err == nil && request.FormatBackup(every) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %s, %v", body, request.FormatBackup(every), err)
		}
	}
}

func TestTheLabelsOfAMountSayHowManyPeriodsToKeep(t *testing.T) {
	for labels, want := range map[string]string{
		`"7","ddocker.backup":"1d"`: "map[data:7] <nil>",
		`"7"`:                       "add --backup", `"0","ddocker.backup":"1d"`: "from 1 to 100", `"7d","ddocker.backup":"1d"`: "from 1 to 100",
	} {
		spec, err := request.Read([]byte(`{"Image":"x","HostConfig":{"Mounts":[{"Type":"volume","Source":"data","Target":"/d","VolumeOptions":{"Labels":{"ddocker.backup.keep":` + labels + `}}}]}}`))
		if err != nil {
			t.Fatal(err)
		}
		var r ledger.Reserve
		if err := spec.AddVolumeBackups(&r); !strings.Contains(fmt.Sprint(r.VolumeKeeps, err), want) {
			t.Errorf("%s: %v, %v", labels, r.VolumeKeeps, err)
		}
	}
}
