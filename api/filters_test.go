package api_test

import (
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/sched"
)

func TestFiltersOfBothFormsReachEnginesInOne(t *testing.T) {
	for text, want := range map[string]string{
		``:                           `{}`,
		`{}`:                         `{}`,
		`{"name":{"a":true}}`:        `{"name":{"a":true}}`,
		`{"name":["b","a"]}`:         `{"name":{"a":true,"b":true}}`,
		`{"label":["a=1"],"x":null}`: `{"label":{"a=1":true},"x":{}}`,
	} {
		f, err := wire.ParseFilters(text)
		if err != nil || f.String() != want {
			t.Errorf("%s: got %s, %v", text, f, err)
		}
	}
	for _, text := range []string{`[]`, `{"a":1}`, `{"a":[1]}`, `x`} {
		if f, err := wire.ParseFilters(text); err == nil {
			t.Errorf("%s is read as %s", text, f)
		}
	}
}

func TestLabelOfTheClusterIsTakenOutOfFilters(t *testing.T) {
	f, err := wire.ParseFilters(`{"label":["ddocker.node=n1","a=1","ddocker.node=n2"],"name":["x"]}`)
	if err != nil {
		t.Fatal(err)
	}
	apitest.WantList(t, "values", f.TakeLabel(protocol.LabelNode), "n1", "n2")
	if got := f.String(); got != `{"label":{"a=1":true},"name":{"x":true}}` {
		t.Error(got)
	}
	f = wire.Filters{"label": {"ddocker.node=n1"}}
	f.TakeLabel(protocol.LabelNode)
	if got := f.String(); got != `{}` {
		t.Errorf("the other filters are %s", got)
	}
}

func TestFiltersMeanWhatTheLedgerCannotJudge(t *testing.T) {
	is := wire.Facts{
		ID: "c123", Name: "web", ImageID: "sha256:ab", Labels: map[string]string{"project": "shop", "a": ""},
		Networks: []string{"shop_default"}, Volumes: []string{"data"}, Ports: []sched.Binding{{Host: 8080, Proto: "tcp"}},
	}
	for text, want := range map[string]bool{
		``:                               true,
		`{"name":["we"]}`:                true,
		`{"name":["^/web$"]}`:            true,
		`{"name":["^we$"]}`:              false,
		`{"name":["^(db|web)$"]}`:        true,
		`{"name":["db","web"]}`:          true,
		`{"name":["db"]}`:                false,
		`{"id":["c1"]}`:                  true,
		`{"id":["1"]}`:                   false,
		`{"name":["web"],"id":["c2"]}`:   false,
		`{"ancestor":["sha256:ab"]}`:     true,
		`{"ancestor":["sha256:a"]}`:      false,
		`{"status":["running"]}`:         true,
		`{"name":["web"],"label":["a"]}`: true,
		`{"label":["a","b"]}`:            false,
		`{"label":["project=shop"]}`:     true,
		`{"label":["project=web"]}`:      false,
		`{"network":["shop_default"]}`:   true,
		`{"network":["bridge"]}`:         false,
		`{"volume":["data"]}`:            true,
		`{"volume":["other"]}`:           false,
		`{"publish":["8080"]}`:           true,
		`{"publish":["8080/udp"]}`:       false,
		`{"is-task":["true"]}`:           false,
	} {
		f, err := wire.ParseFilters(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := f.MayMatch(&is); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}
