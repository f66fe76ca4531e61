package e2e

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/client"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/node/runner"
	"ddocker/test/lab"
)

// twinProgram leaves the same files and log in every job. A second attempt shows what it finds, and keeps running.
const twinProgram = `if [ -e out ]; then cat out/best /scratch/note; ls /bin/nc; echo resumed; exec sleep 600; fi 2>&1
mkdir out; echo loss >out/model; busybox ln out/model out/best; busybox ln -s model out/latest; busybox chown 1234 out/model
echo note >/scratch/note; echo edited >>config; busybox rm /bin/nc; echo "epoch <1>"; exit 3`

// In a request, {} stands for the twin's name. A body follows a space.
var (
	// twinReads are sent before and after twinChanges.
	twinReads = []string{
		"GET /containers/{}/json", "GET /v1.41/containers/{}/json", "GET /containers/{}/logs?stdout=1&stderr=1&follow=1",
		`GET /containers/json?all=1&filters={"name":["{}$"]}`, `GET /containers/json?filters={"label":["ddocker.job={}"],"status":["exited"],"exited":["3"]}`,
		`GET /containers/json?filters={"name":["{}"]}`, "GET /ddocker/jobs/{}?details=1",
		"GET /containers/{}/archive?path=/workspace", "GET /containers/{}/archive?path=/scratch", "GET /containers/{}/changes",
	}
	twinChanges = []string{
		"GET /containers/{}/archive?path=/bin", "GET /containers/{}/archive?path=/missing", "HEAD /containers/{}/archive?path=/workspace/out",
		"GET /containers/{}/stats?stream=0", "POST /containers/{}/attach?logs=1&stdout=1", "POST /containers/{}/resize?h=1&w=1",
		`POST /containers/{}/exec {"Cmd":["true"]}`, "POST /ddocker/containers/{}/file-changes?path=/workspace/out { }",
		"POST /commit?container={}&repo={}", `POST /containers/create?name={}-saved {"Image":"{}"}`, "GET /containers/{}-saved/archive?path=/workspace",
		`POST /containers/create?name={}-reader {"Image":"busybox","HostConfig":{"VolumesFrom":["{}"]}}`, "GET /containers/{}-reader/archive?path=/scratch",
		"GET /containers/{}-reader/json", "DELETE /containers/{}-reader", "POST /ddocker/containers/{}/debug null",
		"PUT /containers/{}/archive?path=/workspace/out " + twinUpload(), "PUT /containers/{}/archive?path=/scratch " + twinUpload(),
		`POST /containers/{}/update {"CpuShares":512}`, `POST /containers/{}/update {"Memory":1}`,
		"POST /containers/{}/rename?name={}-new", "GET /containers/{}-new/json", "POST /containers/{}-new/rename?name={}",
		`POST /networks/bridge/disconnect {"Container":"{}"}`, "GET /containers/{}/json", `POST /networks/bridge/connect {"Container":"{}"}`,
	}
	// The answers to twinCopies show a progress or a host of the cluster's choice, so the copies are compared instead.
	twinCopies = []string{"POST /ddocker/containers/{}/dataset?name={}&path=/workspace/out", "POST /ddocker/containers/{}/backup?every=24h&now=1"}
	// Each of twinStarts gets a pair of its own.
	twinStarts = []string{"POST /containers/{}/start", "POST /containers/{}/restart", "POST /ddocker/queue/{}/join", "POST /ddocker/queue/{}/await"}
)

const (
	twinMove    = `POST /ddocker/containers/{}/move {"host":"h2"}`
	twinRemoval = "DELETE /containers/{}?v=1"
)

func twinUpload() string {
	var packed bytes.Buffer
	if err := tar.NewWriter(&packed).WriteHeader(&tar.Header{Name: "model", Mode: 0o600}); err != nil {
		panic(err)
	}
	return packed.String()
}

// listOtherRoutes returns a request without parameters for each route about a container that the lists above lack.
func listOtherRoutes(t *testing.T) (requests []string) {
	t.Helper()
	isListed := map[string]bool{}
	for _, request := range slices.Concat(twinReads, twinChanges, twinCopies, twinStarts, []string{twinMove, twinRemoval}) {
		isListed[regexp.MustCompile(`^\w+ [^? ]+`).FindString(request)] = true
	}
	for _, route := range apitest.Idle(t).Table {
		if request := route.Method + " " + route.Path; route.May&fleet.OfWhat == fleet.OfContainer && !isListed[request] {
			requests = append(requests, request)
		}
	}
	return requests
}

// TestAnArchivedMemberAnswersAsItsTwin sends every route about a container to two equal jobs, of which one is archived.
func TestAnArchivedMemberAnswersAsItsTwin(t *testing.T) {
	l := bare(t)
	l.Cluster(t)
	for _, holder := range []*lab.Host{l.Host(1), l.Host(3)} {
		t.Run(holder.Name(), func(t *testing.T) {
			t.Parallel()
			pairs := makeTwins(t, l.Host(2), holder, len(twinStarts)+2)

			for i, start := range twinStarts {
				if pairs[i].compare(start); strings.HasSuffix(start, "/await") { // its client sends the start
					pairs[i].compare("POST /containers/{}/start")
				}
				pairs[i].await("GET /containers/{}/logs?stdout=1", "resumed")
				pairs[i].compare("GET /containers/{}/logs?stdout=1", "GET /containers/{}/archive?path=/workspace")
			}

			moved := pairs[len(twinStarts)]
			moved.compareStatus(twinMove)
			moved.await("GET /ddocker/containers/{}/move", `"done"`)
			moved.compare("GET /containers/{}/logs?stdout=1", "GET /containers/{}/archive?path=/workspace", "GET /containers/{}/archive?path=/scratch")

			last := pairs[len(pairs)-1]
			last.compare(slices.Concat(twinReads, listOtherRoutes(t), twinChanges, twinReads)...)
			for _, request := range twinCopies {
				last.compareStatus(request)
			}
			last.compare("GET /ddocker/datasets/{}/archive?path=/", "GET /ddocker/containers/{}/backup-archive?path=/workspace/out")
			if err := last.checkPlaces(); err != nil {
				t.Error(err)
			}

			removed := time.Now().Unix()
			last.compare(twinRemoval, "GET /containers/{}/json")
			last.compare(fmt.Sprintf(`GET /v1.41/events?since=%d&until=%d&filters={"container":["{}"],"event":["destroy"],"label":["ddocker.job"]}`, removed-600, time.Now().Unix()+1))
			if left := holder.Docker(t, "ps", "-aq", "--filter", "name=stand-in"); left != "" {
				t.Errorf("the engine still has the stand-ins %s", left)
			}
		})
	}
}

// twins are two jobs that have done the same.
type twins struct {
	t              *testing.T
	web            *http.Client
	holder         *lab.Host
	archived, kept string
}

func makeTwins(t *testing.T, asked, holder *lab.Host, count int) (pairs []twins) {
	t.Helper()
	code := t.TempDir()
	docker, err := client.NewClientWithOpts(client.WithHost(asked.Agent()))
	for name, text := range map[string]string{"train.sh": twinProgram, "config": holder.Name()} {
		err = cmp.Or(err, os.WriteFile(filepath.Join(code, name), []byte(text), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}

	var names []string
	for i := range count + runner.KeptMembers {
		name := fmt.Sprintf("%sjob%c", holder.Name(), 'a'+i)
		asked.DDocker(t, "submit", "--name", name, "--code", code, "--node", holder.Name(), "-v", "/scratch", "busybox", "sh", "train.sh")
		asked.Run("ddocker", "jobs", "wait", name)
		names = append(names, name)
	}

	for i := range count {
		pair := twins{t, docker.HTTPClient(), holder, names[i], names[i+runner.KeptMembers]}
		lab.Eventually(t, 3*time.Minute, pair.checkPlaces)
		pairs = append(pairs, pair)
	}
	return pairs
}

func (p twins) checkPlaces() error {
	has := strings.Fields(p.holder.Docker(p.t, "ps", "-a", "--format", "{{.Names}}"))
	if slices.Contains(has, p.archived) || !slices.Contains(has, p.kept) {
		return fmt.Errorf("the engine has %v, want %s and not %s", has, p.kept, p.archived)
	}
	return nil
}

func (p twins) compare(requests ...string) {
	p.t.Helper()
	for _, request := range requests {
		got, want := strings.Split(p.send(request, p.archived), "\n"), strings.Split(p.send(request, p.kept), "\n")
		p.t.Logf("%.70q: %.100q", request, strings.Join(want, " "))
		for len(got) > 0 && len(want) > 0 && got[0] == want[0] {
			got, want = got[1:], want[1:]
		}
		if len(got)+len(want) > 0 {
			p.t.Errorf("%.70q differs:\narchived: %.300q\nkept:     %.300q", request, strings.Join(got, " "), strings.Join(want, " "))
		}
	}
}

// compareStatus is for an answer that shows how far something has come.
func (p twins) compareStatus(request string) {
	p.t.Helper()
	if got, want := p.send(request, p.archived), p.send(request, p.kept); got[:3] != want[:3] {
		p.t.Errorf("%q differs:\narchived: %s\nkept:     %s", request, got, want)
	}
}

func (p twins) await(request, words string) {
	p.t.Helper()
	for _, name := range []string{p.archived, p.kept} {
		lab.Eventually(p.t, time.Minute, func() error {
			if answer := p.send(request, name); !strings.Contains(answer, words) {
				return fmt.Errorf("%s for %s: %s", request, name, answer)
			}
			return nil
		})
	}
}

// ownValues matches what any two containers differ in: IDs other than that of their image, times, and measurements.
var ownValues = regexp.MustCompile(`(?m)("Image(?:ID)?": "sha256:\w+)|[0-9a-f]{12,}|20\d\d-\d\d-\d\dT[\d:.]+Z|\) [\w ]+ ago|` +
	`"(?:Created|time|timeNano|Ran|Waited|Took|Number|Point)": [\d.]+|^ *"(?:Peak\w*|CPUSeconds)": .*\n`)

// send returns the status, type and body of an answer as lines, without [ownValues].
func (p twins) send(request, name string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	parts := append(strings.SplitN(strings.ReplaceAll(request, "{}", name), " ", 3), "")
	r, err := http.NewRequestWithContext(ctx, parts[0], "http://docker"+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept-Encoding", "identity")

	answer, err := p.web.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		p.t.Fatalf("%.70q for %s: %v", request, name, err)
	}

	// Docker 20.10 names no type for plain bytes, and a proxy may then guess one.
	kind := regexp.MustCompile(`json|tar|multiplexed`).FindString(answer.Header.Get("Content-Type"))
	text := fmt.Sprintf("%d %s\n%s", answer.StatusCode, kind, describeBody(body))
	if answer.StatusCode >= http.StatusBadRequest { // old engines begin their errors with a capital
		text = strings.ToLower(text)
	}
	return ownValues.ReplaceAllString(strings.ReplaceAll(text, name, "NAME"), "$1")
}

// describeBody returns a line for each file of a tar archive, and for each value of JSON. Engines sort neither mounts nor changes.
func describeBody(body []byte) string {
	var lines []string
	files := tar.NewReader(bytes.NewReader(body))
	for h, err := files.Next(); err == nil; h, err = files.Next() {
		content, err := io.ReadAll(files)
		lines = append(lines, fmt.Sprintln(h.Name, h.FileInfo().Mode(), h.Uid, h.Gid, h.Linkname, crc32.ChecksumIEEE(content), err))
	}
	if slices.Sort(lines); lines != nil {
		return strings.Join(lines, "")
	}

	var indented bytes.Buffer
	if json.Indent(&indented, body, "", " ") != nil {
		return string(body)
	}
	lines = strings.Split(strings.ReplaceAll(ownValues.ReplaceAllString(indented.String(), "$1"), ",\n", "\n"), "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
