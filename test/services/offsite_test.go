//go:build services

package services

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"ddocker/test/lab"
)

// The examples of the manual save a volume with restic, and restore it into a new cluster. Its owner needs a PAX header in the
// archive. So does a file with DDOCKER_OFFSITE_SIZE=9G, which takes minutes.
func TestAVolumeOutlivesItsCluster(t *testing.T) {
	page, err := os.ReadFile("../../docs/admin/maintenance.md")
	_, section, _ := strings.Cut(string(page), "\n## Back up volumes off the cluster\n")
	section, _, _ = strings.Cut(section, "\n## ")
	examples := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
	if len(examples) != 3 {
		t.Fatalf("the section has %d examples: %v", len(examples), err)
	}

	once, nightly, restore := examples[0], examples[1], examples[2]
	l, repository := lab.StartForTest(t, 2), t.TempDir()
	logIn := func() *user {
		l.Cluster(t)
		alice := newUser(t, l)
		alice.prelude += "set -o pipefail; echo secret >password; export RESTIC_PASSWORD_FILE=password RESTIC_REPOSITORY=" + repository + "\n"
		return alice
	}
	const inHome = "ddocker run --rm -v home:/v -w /v busybox sh -ec "
	const describe = inHome + `'find . | sort | xargs stat -c "%N %A %u:%g"; md5sum best work/*' 2>/dev/null`

	alice := logIn()
	alice.want(t, inHome+`'mkdir -m 750 work; head -c 3000000 /dev/urandom >work/model; ln work/model best; ln -s work/thesis .last; touch draft'`, "")
	alice.want(t, once+nightly, `snapshot \w+ saved`)
	alice.want(t, inHome+`'echo done >work/thesis; rm draft; chown -R 1234567890:1234567891 . work; chown -h 0:0 .last; chmod 700 .'`, "")
	if size := os.Getenv("DDOCKER_OFFSITE_SIZE"); size != "" {
		alice.want(t, inHome+`'truncate -s `+size+` work/checkpoint; echo end >>work/checkpoint'`, "")
	}
	alice.want(t, nightly, `snapshot \w+ saved`)
	original := alice.want(t, describe, `work/thesis -rw-r--r-- 1234567890:1234567891`)

	if err := l.Clean(); err != nil {
		t.Fatal(err)
	}
	alice = logIn()
	alice.wantRefusal(t, nightly, `home`)                           // and it saves no empty snapshot
	alice.want(t, "ddocker import $tools/tar.tar ubuntu:24.04", "") // the lab has no registry
	alice.want(t, restore, "")
	alice.want(t, describe, "^"+regexp.QuoteMeta(original)+"$")
}
