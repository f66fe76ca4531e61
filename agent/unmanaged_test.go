package agent

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestDoctorStartsNoAgentOutsideACluster(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		file    string
		enabled bool
		want    string
	}{
		{"tls/key.pem", false, "in no cluster"}, // a join that failed
		{"tls/key.pem", true, ""},
		{"tls/cert.pem", false, ""},
		{"parted", true, "has left"},
	} {
		if err := errors.Join(os.MkdirAll(dir+"/tls", 0o700), os.WriteFile(dir+"/"+step.file, []byte("{}"), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := unmanaged(dir, step.enabled); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("%+v: got %q", step, got)
		}
	}
}
