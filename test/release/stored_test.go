//go:build release

package release

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/test/lab"
)

// The container nb and the volume home are on h3, and their restore points on h2.
func TestDatasetsOutputsAndRestorePointsOutliveAnUpgrade(t *testing.T) {
	old := buildRelease(t, lastRelease)
	if err := lab.Build(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	current := os.Getenv("DDOCKER_BIN")
	t.Setenv("DDOCKER_BIN", old)
	l := startOldLab(t)
	l.Cluster(t)
	h1, backupHost, holder := l.Host(1), l.Host(2), l.Host(3)

	// The drain keeps the backups and the dataset off h1, which must fetch the dataset from another release later.
	before := shell{t, h1, old}
	before.run(`ddocker node drain h1
		mkdir words; echo one >words/first; ddocker dataset create words ./words
		echo two >words/first; ddocker dataset create words ./words
		ddocker run -d --init --name nb -l ddocker.node=h3 -v home:/home busybox sleep 1d
		ddocker exec nb sh -c 'echo note >/deleted; echo thesis >/home/deleted'
		ddocker volume backup home 24h --keep 9; ddocker backup nb 24h --keep 9`)
	before.makeOutput("early", holder)
	before.run("ddocker backup nb now") // a backup's first point counts as periodic, also if a user has asked for it
	oldest := before.makePoint("first")
	before.run("ddocker exec nb sh -c 'rm /deleted /home/deleted'")
	points := []point{oldest, before.makePoint("second")}
	before.run("ddocker node activate h1")
	oldJobs := before.endJobs(backupHost)

	for _, h := range []*lab.Host{backupHost, h1, holder} {
		if left := countJobs(t, backupHost); left != endedJobs {
			t.Errorf("while %s is old, the engine has only %d of the ended members", h.Name(), left)
		}
		t.Setenv("DDOCKER_BIN", current)
		h.StopAgent(t)
		h.StartAgent(t)
		awaitAllAlive(t, l)

		oldClient := shell{t, h, old}
		points = append(points, oldClient.makePoint("with-"+h.Name()))
		oldClient.checkPoints(points)
		oldClient.makeOutput("of-"+h.Name(), h)

		newClient := shell{t, holder, current}
		newClient.checkPoints(points[:1])
		newClient.want("one two two early two of-"+h.Name(), readData(holder, "of-"+h.Name()))
	}

	after := shell{t, h1, current}
	after.awaitLevel()
	points = append(points, after.makePoint("last"))
	after.checkPoints(points)
	after.want("one two two early two of-h2", readData(h1, "of-h2"))

	oldClient := shell{t, h1, old}
	oldClient.checkArchived(backupHost, oldJobs)
	oldClient.run("ddocker volume restore --yes --at " + oldest.number + " home")
	after.want("last first thesis", "ddocker exec nb cat /file /home/file /home/deleted")

	holder.StopAgent(t)
	eventually(t, "nb is restored", func() string {
		if r := h1.Run("ddocker", "start", "--from-backup", "--at", oldest.number, "nb"); r.Code != 0 {
			return r.Stdout + r.Stderr
		}
		return ""
	})
	after.want("first note first thesis", "ddocker exec nb cat /file /deleted /home/file /home/deleted")
	after.checkPoints(points)
}

// shell runs scripts on a host with the client of one release.
type shell struct {
	t      *testing.T
	host   *lab.Host
	client string
}

// run runs a script in an empty directory, and returns its output. Every command must succeed.
func (s shell) run(script string) string {
	s.t.Helper()
	s.t.Setenv("DDOCKER_BIN", s.client)
	r := s.host.Run("sh", "-ec", `cd "$0"; `+script, s.t.TempDir())
	if r.Code != 0 {
		s.t.Fatalf("on %s: %s\n%s%s", s.host.Name(), script, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

func (s shell) want(words, script string) {
	s.t.Helper()
	if got := s.run(script); !slices.Equal(strings.Fields(got), strings.Fields(words)) {
		s.t.Errorf("on %s: %s\nprints %q, want %q", s.host.Name(), script, got, words)
	}
}

// awaitLevel waits until the cluster follows the rules of this release.
func (s shell) awaitLevel() {
	s.t.Helper()
	eventually(s.t, "the ledger has the newest level", func() string {
		summary := s.run("ddocker raft snapshot save saved; ddocker raft snapshot inspect --format json saved")
		if !strings.Contains(summary, fmt.Sprintf(`"Version":%d,`, ledger.Version)) {
			return "its snapshot is: " + summary
		}
		return ""
	})
}

// point is a restore point of nb and home, in which /file and /home/file have the content.
type point struct{ number, content string }

var listedPoint = regexp.MustCompile(`(?m)^(\d+) .* manual`)

func (s shell) makePoint(content string) point {
	s.t.Helper()
	s.run("ddocker exec nb sh -c 'echo " + content + " | tee /file >/home/file'; ddocker backup nb now")

	listed := s.run("ddocker backup nb")
	newest := listedPoint.FindStringSubmatch(listed)
	if newest == nil {
		s.t.Fatal("nb has no restore point: ", listed)
	}
	return point{newest[1], content}
}

// checkPoints reads each point, and the files that were deleted after the oldest.
func (s shell) checkPoints(points []point) {
	s.t.Helper()
	const read = "ddocker cp --from-backup %[1]s nb:%[2]s own; ddocker volume cp --from-backup %[1]s home:%[2]s mounted; cat own mounted"
	for _, p := range points {
		s.want(p.content+" "+p.content, fmt.Sprintf(read, "--at "+p.number, "/file"))
	}
	s.want("note thesis", fmt.Sprintf(read, "", "/deleted"))
}

// makeOutput runs a job that writes the newest words and its own name into a dataset of that name.
func (s shell) makeOutput(name string, on *lab.Host) {
	s.t.Helper()
	s.run(fmt.Sprintf(`ddocker submit --no-code --name %[1]s -l ddocker.node=%[2]s --data words:/data --output %[1]s:/tmp \
			busybox sh -c 'echo $(cat /data/first) %[1]s >/tmp/result'
		timeout 100 ddocker jobs wait %[1]s`, name, on.Name()))
}

// readData returns a script that prints both versions of words, the output of the old cluster, and another output.
func readData(on *lab.Host, output string) string {
	return fmt.Sprintf(`timeout 100 ddocker submit --no-code --follow -l ddocker.node=%s \
		--data words@1:/1 --data words@2:/2 --data early:/early --data %s:/late \
		busybox cat /1/first /2/first /early/result /late/result`, on.Name(), output)
}
