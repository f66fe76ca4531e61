package blackbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ddocker/cli/clitest"
)

func TestARemoteAgentIsKnownByItsCertificate(t *testing.T) {
	ours, other := clitest.NewAuthority(t), clitest.NewAuthority(t)
	certificates := ours.Grants()
	for _, c := range []struct {
		name, host, certificates string
		code                     int
		want                     string
	}{
		{"a node of the cluster", ours.Serves("ddocker://c1/node/n1"), certificates, 0, ""},
		{"of another cluster", other.Serves("ddocker://c2/node/n1"), certificates, 1, "its certificate is not signed by the cluster that your ca.pem belongs to"},
		{"not a node", ours.Serves("ddocker://c1/user/u1"), certificates, 1, "its certificate does not name a node"},
		{"nothing", ours.Serves(""), certificates, 1, "its certificate does not name a node"},
		{"without a certificate", ours.Serves("ddocker://c1/node/n1"), t.TempDir(), 1, "it requires a client certificate: log in with \"ddocker login FILE\""},
	} {
		r := clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DOCKER_CERT_PATH": c.certificates}, "-H", c.host, "nodes", "-q")
		if r.Code != c.code || !strings.Contains(r.Stderr, c.want) || (c.code == 0) != (r.Stdout == "h1\n") {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q", c.name, r.Code, r.Stdout, r.Stderr)
		}
	}
}

func TestCertificatesComeFromTheHomeDirectoryByDefault(t *testing.T) {
	ours := clitest.NewAuthority(t)
	home := t.TempDir()
	if err := os.Rename(ours.Grants(), filepath.Join(home, ".ddocker")); err != nil {
		t.Fatal(err)
	}
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"HOME": home}, "-H", ours.Serves("ddocker://c1/node/n1"), "nodes", "-q").
		Wants(t, 0, "h1\n")
}
