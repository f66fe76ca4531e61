package engine

import (
	"reflect"
	"strings"
	"testing"
)

func TestRulesOfAGrantAreNotTold(t *testing.T) {
	for _, c := range []struct{ has, want []string }{
		{[]string{"c 195:0 mrw", "c 195:255 mrw"}, nil},
		{[]string{"c 10:200 rwm", "c 195:0 mrw"}, []string{"c 10:200 rwm"}},
		{[]string{"c 1:1 mrw", "c 10:200 rwm", "c 195:0 mrw"}, []string{"c 1:1 mrw", "c 10:200 rwm"}},
		{[]string{"c 195:0 rwm"}, []string{"c 195:0 rwm"}},
		{[]string{"c 10:200 rwm", "c 195:0 mrw", "c 195:1 mrw", "c 234:1 mrw", "c 195:0 rwm", "c 195:1 rwm"}, []string{"c 10:200 rwm"}}, // of release 533faef
		{[]string{"c 195:255 rwm", "c 195:0 mrw", "c 195:255 mrw", "c 195:0 rwm"}, []string{"c 195:255 rwm"}},
		{nil, nil},
	} {
		if got := WithoutGrantRules(c.has); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%q becomes %q, want %q", c.has, got, c.want)
		}
	}
}

func TestARebuiltContainerHasOnlyItsOwnRules(t *testing.T) {
	body, err := Rebuild([]byte(`{
		"HostConfig": { "Future": 18446744073709551615123, "DeviceCgroupRules": [ "c 10:200 rwm", "c 195:0 mrw", "c 195:255 mrw" ] },
		"Config": { "Future": { "DeviceCgroupRules":["c 1:1 mrw"] } }
	}`), "", false)
	for _, want := range []string{`"DeviceCgroupRules":["c 10:200 rwm"]`, `"Future":18446744073709551615123`, `"Future":{"DeviceCgroupRules":["c 1:1 mrw"]}`} {
		if err != nil || !strings.Contains(string(body), want) {
			t.Errorf("%s lacks %s: %v", body, want, err)
		}
	}
}
