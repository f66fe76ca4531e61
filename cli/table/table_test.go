package table

import (
	"strings"
	"testing"
)

func TestAReasonOfSeveralLinesStaysInItsRow(t *testing.T) {
	var out strings.Builder
	rows := []struct{ Reason, Host string }{{"one\ntwo", "h1"}}
	err := Write(&out, Layout{Columns: "{{.Reason}}\t{{.Host}}", Titles: map[string]string{"Reason": "REASON", "Host": "HOST"}}, Listing{}, rows)
	if want := "REASON    HOST\none two   h1\n"; err != nil || out.String() != want {
		t.Errorf("%q, %v", out.String(), err)
	}
}
