//go:build release

package release

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"

	"ddocker/node/runner"
	"ddocker/test/lab"
)

// endedJobs is more than an engine keeps, with the four images that the cache of code keeps.
const endedJobs = runner.KeptMembers + 5

// endJobs lets the jobs edit1, edit2 and so on fail on a host, each with other code. It returns what the client shows of them.
func (s shell) endJobs(on *lab.Host) string {
	s.t.Helper()
	s.run(fmt.Sprintf(`for i in $(seq %d); do
			echo "echo code$i | tee -a /tmp/result; exit 3" >train.sh
			ddocker submit --name edit$i -l ddocker.node=%s busybox sh train.sh
			timeout 100 ddocker jobs wait edit$i || test $? != 124
		done`, endedJobs, on.Name()))
	return s.readJobs()
}

func (s shell) readJobs() string {
	s.t.Helper()
	out := s.run(`ddocker ps -a --no-trunc --filter name=edit | sort; ddocker jobs | grep edit; ddocker jobs edit1
		ddocker inspect edit1; ddocker logs edit1
		ddocker jobs fetch edit1 /tmp/result; ddocker jobs fetch edit1 train.sh; grep -r code1 . | sort`)
	return padding.ReplaceAllString(clock.ReplaceAllString(out, "TIME"), " ")
}

func countJobs(t *testing.T, h *lab.Host) int {
	return len(strings.Fields(h.Docker(t, "ps", "-aq", "--filter", "name=edit")))
}

// checkArchived waits until the oldest jobs have left the engines. The client must show them as before, and can retry them.
func (s shell) checkArchived(on *lab.Host, before string) {
	s.t.Helper()
	code := strings.TrimSpace(s.run("ddocker inspect --format {{.Config.Image}} edit1"))
	eventually(s.t, "the oldest members have left the engine with their code", func() string {
		images := on.Docker(s.t, "images", "--format", "{{.Repository}}:{{.Tag}}")
		if left := countJobs(s.t, on); left > runner.KeptMembers || strings.Contains(images, code) {
			return fmt.Sprintf("it has %d members, and should lack %s:\n%s", left, code, images)
		}
		return ""
	})

	if d := diff.Diff("before", []byte(before), "archived", []byte(s.readJobs())); d != nil {
		s.t.Errorf("%s", d)
	}
	s.want("3 code1 code1", "ddocker jobs retry edit1 >&2; timeout 100 ddocker wait edit1; ddocker cp edit1:/tmp/result .; cat result")
}
