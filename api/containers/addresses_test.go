package containers

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
)

func TestWithoutRelaysPortsShowTheirHost(t *testing.T) {
	row := `{"Ports":[{"IP":"0.0.0.0","PublicPort":80},{"IP":"::","PublicPort":80},{"IP":"127.0.0.1","PublicPort":81},{"PrivatePort":9}],"Ddocker":{"Ports":["0.0.0.0:80->80/tcp","127.0.0.1:81->80/tcp"]}}`
	want := `{"Ports":[{"IP":"10.0.0.2","PublicPort":80},{"IP":"127.0.0.1","PublicPort":81},{"PrivatePort":9}],"Ddocker":{"Ports":["10.0.0.2:80->80/tcp","127.0.0.1:81->80/tcp"]}}`
	if got := showAddressInRow([]byte(row), "10.0.0.2"); !sameJSON(t, got, want) {
		t.Errorf("the row is %s", got)
	}
	const asked = `"HostConfig":{"PortBindings":{"80/tcp":[{"HostIp":"0.0.0.0"}]}}`
	inspection := `{` + asked + `,"NetworkSettings":{"Ports":{"80/tcp":[{"HostIp":"0.0.0.0","HostPort":"80"},{"HostIp":"::","HostPort":"80"}],"9/udp":null}}}`
	want = `{` + asked + `,"NetworkSettings":{"Ports":{"80/tcp":[{"HostIp":"10.0.0.2","HostPort":"80"}],"9/udp":null}}}`
	if got := showAddressInInspection([]byte(inspection), "10.0.0.2"); !sameJSON(t, got, want) {
		t.Errorf("the inspection is %s", got)
	}
}

func sameJSON(t *testing.T, got []byte, want string) bool {
	t.Helper()
	var a, b any
	if err := errors.Join(json.Unmarshal(got, &a), json.Unmarshal([]byte(want), &b)); err != nil {
		t.Fatal(err)
	}
	return reflect.DeepEqual(a, b)
}

func TestLabelsGetTheHostOnce(t *testing.T) {
	for labels, want := range map[string]string{
		``: `{"ddocker.node":"h1"}`, `null`: `{"ddocker.node":"h1"}`, `{}`: `{"ddocker.node":"h1"}`,
		`{"ddocker.node":"h9","a":"b"}`: `{"a":"b","ddocker.node":"h1"}`,
	} {
		if got := string(withHostLabel([]byte(labels), "h1")); got != want {
			t.Errorf("%s becomes %s", labels, got)
		}
	}
}
