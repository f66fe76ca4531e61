package request_test

import (
	"strings"
	"testing"

	"ddocker/api/request"
)

func TestTheLabelOfFailover(t *testing.T) {
	const refused = "a delay from 5s to 7d"
	for body, want := range map[string]string{
		`""}`: "10s", `"True"}`: "10s", `" YES "}`: "10s", `"on"}`: "10s", `"1"}`: "10s",
		`"false"}`: "0s", `"Off"}`: "0s", `"no"}`: "0s", `"0"}`: "0s",
		`"10"}`: "10s", `"5M"}`: "5m0s", `"1h30m"}`: "1h30m0s", `"30 s"}`: "30s", `"7d"}`: "168h0m0s",
		`"4s"}`: refused, `"0s"}`: refused, `"-10"}`: refused, `"8d"}`: refused, `"soon"}`: refused,
		`"true","ddocker.job":"j"}`: "2m0s", `"true","ddocker.job":"j","ddocker.backup":"1h"}`: "10m0s", `"30s","ddocker.backup":"1h"}`: "30s",
		`"true"},"HostConfig":{"AutoRemove":true}`: "with --rm", `"false"},"HostConfig":{"AutoRemove":true}`: "0s",
		`"true","ddocker.job.nodes":"2"}`:                                             "a multi-node job",
		`"true","com.docker.compose.oneoff":"True"},"HostConfig":{"AutoRemove":true}`: "0s",
	} {
		spec, err := request.Read([]byte(`{"Image":"x","Labels":{"ddocker.failover":` + body + `}`))
		if err != nil {
			t.Fatal(err)
		}
		if delay, err := spec.Failover(); err == nil && delay.String() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %s, %v", body, delay, err)
		}
	}
}

func TestTheVolumesOfAnImageCountUnlessAMountCoversThem(t *testing.T) {
	spec, err := request.Read([]byte(`{"Image":"x","Volumes":{"/own":{}},"HostConfig":{"Binds":["db:/named/:ro","/srv:/bound","/short"],
		"Tmpfs":{"/memory":""},"Mounts":[{"Type":"tmpfs","Target":"/mounted"}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, v := range spec.MountedVolumes(map[string]struct{}{"/named": {}, "/bound": {}, "/memory/": {}, "/mounted": {}, "/data": {}}) {
		got = append(got, v.Name+":"+v.At)
	}
	if want := ":/data db:/named :/own :/short"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
