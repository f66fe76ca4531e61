package e2e

import (
	"os"
	"strings"
	"testing"

	"ddocker/test/lab"
)

func TestUsersOfTheRecommendedSettingsAreOrdinary(t *testing.T) {
	l := lab.StartForTest(t, 2)
	l.Cluster(t)
	site := l.Recommended(t, lab.Extras{})
	alice := site.NewUser(t, l.Host(1), "alice")
	bob := site.NewUser(t, l.Host(2), "bob")

	alice.Want(t, "id -un; ddocker run --rm --node h2 busybox sh -c 'echo $USER $(id -u) >~/made'; cat made", "(?s)^alice\n.*alice 6701\n$")
	bob.Want(t, "ddocker run --rm --node h1 busybox id -u", "(?m)^6702$")
	bob.Want(t, "ddocker run --rm -u 0 -e HOME=/root busybox sh -c 'echo $(id -u) $HOME'", "(?m)^0 /root$")
	bob.Want(t, "! ddocker run --rm -v "+alice.Home+":/other busybox true", "bind_roots")

	if text, err := os.ReadFile("/etc/passwd"); err != nil || strings.Contains(string(text), site.Homes) {
		t.Errorf("this machine must not get the accounts: %v\n%s", err, text)
	}
}
