package views

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/diff"

	"ddocker/api/apitest"
	"ddocker/api/status"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/doctor"
	"ddocker/protocol"
	"ddocker/settings"
)

var update = flag.Bool("update", false, "rewrite the recordings")

// reader is a user with a client.
type reader struct {
	title, user string
	role        ledger.Role
	client      string
}

var (
	owner  = reader{"owner", "carol", ledger.Member, protocol.UserAgent("1")}
	admin  = reader{"admin", "alice", ledger.Admin, protocol.UserAgent("1")}
	other  = reader{"other", "bob", ledger.Member, protocol.UserAgent("1")}
	docker = reader{"docker", "carol", ledger.Member, apitest.DockerCLI}
)

// answers has the values in the answers to one reader, by view and field.
type answers map[string]string

// recorder plays a story in a cluster of three hosts with "visibility: own". All requests go to n3.
type recorder struct {
	*apitest.World
	n1, n2, n3 *apitest.Host
	watched    []string // the containers that are inspected and explained
	last       map[reader]answers
	text       strings.Builder
}

// record plays a story, and compares the result with the test's file in testdata.
func record(t *testing.T, story func(r *recorder)) {
	r := &recorder{watched: []string{"web"}, last: map[reader]answers{}}
	apitest.InWorld(t, 3, func(w *apitest.World) {
		r.World, r.n1, r.n2, r.n3 = w, w.Hosts[0], w.Hosts[1], w.Hosts[2]
		w.Raft.Voters = []string{r.n1.ID, r.n2.ID, r.n3.ID}
		w.Led.Store(true)
		r.configure(nil)
		w.PlugGPUs()
		story(r)
	})
	file := filepath.Join("testdata", strings.TrimPrefix(t.Name(), "Test")+".txt")
	got := []byte(strings.TrimPrefix(r.text.String(), "\n"))
	if *update {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if d := diff.Diff(file, want, "now", got); d != nil {
		t.Errorf("%s", d)
	}
}

func (r *recorder) configure(limits settings.Limits) {
	s := settings.Default()
	s.ImageReplicas, s.Stopped, s.Visibility, s.Limits = 1, settings.StoppedRests, "own", limits
	r.Configure(s)
}

// send sends a request such as "GET /volumes".
func (r *recorder) send(who reader, request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	req := httptest.NewRequestWithContext(r.Context(), method, "http://docker"+path, strings.NewReader(body))
	req.Header.Set("Content-Type", wire.TypeJSON)
	req.Header.Set("User-Agent", who.client)
	r.As(who.user, who.role)
	answer := httptest.NewRecorder()
	r.n3.API.ServeHTTP(answer, req)
	return answer
}

// do sends a request that must succeed.
func (r *recorder) do(who reader, request, body string) {
	r.Helper()
	if answer := r.send(who, request, body); answer.Code/100 != 2 {
		r.Fatalf("%s: %d %s", request, answer.Code, answer.Body)
	}
}

// try sends a request for each reader in turn, and records the status, the refusal and the warnings.
func (r *recorder) try(request string, readers ...reader) {
	for _, who := range readers {
		answer := r.send(who, request, "")
		var refusal struct{ Message string }
		json.Unmarshal(answer.Body.Bytes(), &refusal) // a success has no message
		warnings, _ := url.PathUnescape(strings.Join(answer.Header().Values(protocol.HeaderWarning), " | "))
		line := fmt.Sprintf("> %s %s: %d %s%s", who.title, request, answer.Code, refusal.Message, warnings)
		fmt.Fprintln(&r.text, generalize(strings.TrimSpace(line)))
	}
}

// step lets the cluster settle, and records what has changed in the views since the last step.
func (r *recorder) step(title string) {
	time.Sleep(20 * time.Second)
	changes := map[string][]string{} // who reads each line
	for _, who := range []reader{owner, docker, admin, other} {
		before, now := r.last[who], r.read(who)
		for field, value := range now {
			if line := field + " = " + value; before[field] != value {
				changes[line] = append(changes[line], who.title)
			}
		}
		for _, field := range listGone(before, now) {
			changes[field+" is gone"] = append(changes[field+" is gone"], who.title)
		}
		r.last[who] = now
	}
	fmt.Fprintf(&r.text, "\n## %s\n", title)
	for _, line := range slices.Sorted(maps.Keys(changes)) {
		fmt.Fprintf(&r.text, "%s  [%s]\n", line, strings.Join(changes[line], " "))
	}
}

// listGone returns the outermost fields that only the earlier answers have.
func listGone(before, now answers) []string {
	present := map[string]bool{}
	for field := range now {
		for ; field != "."; field = filepath.Dir(field) {
			present[field] = true
		}
	}
	gone := map[string]bool{}
	for field := range before {
		for parent := filepath.Dir(field); parent != "." && !present[parent]; parent = filepath.Dir(field) {
			field = parent
		}
		if !present[field] {
			gone[field] = true
		}
	}
	return slices.Collect(maps.Keys(gone))
}

// read asks all views.
func (r *recorder) read(who reader) answers {
	paths := map[string]string{"ps": "/containers/json?all=1", "volumes": "/volumes"}
	for _, name := range r.watched {
		paths["inspect/"+name] = "/containers/" + name + "/json"
	}
	if who != docker {
		maps.Copy(paths, map[string]string{
			"page": protocol.PathNow, "queue": protocol.PathQueue, "notices": protocol.PathNotices,
			"backups": protocol.PathBackups, "volume-backups": protocol.PathVolumeBackups,
		})
		for _, name := range r.watched {
			paths["why/"+name] = protocol.FillPath(protocol.PathWhy, name)
		}
		var jobs []protocol.Job
		r.decode(r.send(who, "GET "+protocol.PathJobs, "").Body.Bytes(), &jobs)
		for _, job := range jobs {
			paths["jobs/"+job.Name] = protocol.FillPath(protocol.PathJob, job.Name)
		}
	}
	all := answers{}
	for _, view := range slices.Sorted(maps.Keys(paths)) {
		r.add(all, view, r.send(who, "GET "+paths[view], "").Body.Bytes())
	}
	for view, filters := range map[string]string{"ps-running": "", "ps-exited": `{"status":["exited"]}`} {
		var rows []apitest.Listed
		r.decode(r.send(who, "GET /containers/json?filters="+url.QueryEscape(filters), "").Body.Bytes(), &rows)
		for _, row := range rows {
			all[view+row.Names[0]] = "listed"
		}
	}
	if who == admin {
		r.add(all, "doctor", wire.Raw(r.askDoctor()))
	}
	return all
}

// askDoctor returns what doctor says about containers and volumes.
func (r *recorder) askDoctor() []protocol.Complaint {
	cluster := &doctor.Cluster{Self: &doctor.Host{}, Leader: true}
	empty := &doctor.Cluster{Self: &doctor.Host{}, Leader: true}
	r.n3.Replica.View(func(l *ledger.Ledger) {
		missing, backups := doctor.FindMissing(l), status.FindBackupFaults(l, time.Now())
		for _, n := range l.Nodes() {
			host := doctor.Host{ID: n.Node, Name: n.Name, Alive: r.n3.API.Cfg.Alive(n.Node)}
			empty.Hosts = append(empty.Hosts, new(host))
			host.Missing, host.Backups = missing[n.Name], backups[n.Node]
			cluster.Hosts = append(cluster.Hosts, &host)
		}
	})
	found, anyway := doctor.JudgeCluster(cluster), doctor.JudgeCluster(empty)
	return slices.DeleteFunc(slices.Concat(found.Complaints, found.Notes), func(c protocol.Complaint) bool {
		return slices.Contains(anyway.Complaints, c) || slices.Contains(anyway.Notes, c)
	})
}

func (r *recorder) decode(text []byte, into any) {
	if err := json.Unmarshal(text, into); err != nil {
		r.Fatalf("%s: %v", text, err)
	}
}

func (r *recorder) add(all answers, view string, text []byte) {
	var value any
	r.decode(text, &value)
	all.flatten(view, value)
}

// ignored matches the fields that say nothing about the state of a container or volume.
var ignored = regexp.MustCompile(`/(I[dD]|Names?|Code|Image\w*|Created\w*|Command|Args|Path|Pid|Size|Type|Wants|Bytes|Driver|Scope|Mount\w+|` +
	`\w*Config|NetworkSettings|GraphDriver|Labels|Platform)$|/Point$|^page/(Time|Stamp|User|Admin|Line)$|` +
	`^page/Hosts/\w+/(Address|Version|Role|Cards|Cores|Disk|\w*Memory|FreeMilliCPU|State)$`)

// flatten adds a JSON value without its empty and ignored fields. Elements of lists go by their names.
func (a answers) flatten(field string, value any) {
	if ignored.MatchString(field) {
		return
	}
	switch value := value.(type) {
	case map[string]any:
		for key, inner := range value {
			a.flatten(field+"/"+key, inner)
		}
	case []any:
		taken := map[string]bool{}
		for _, element := range value {
			name := nameElement(element)
			for taken[name] {
				name += "'"
			}
			taken[name] = true
			a.flatten(field+"/"+name, element)
		}
	default:
		if text := fmt.Sprint(value); !slices.Contains([]string{"", "-", "0", "false", "<nil>", "0001-01-01T00:00:00Z"}, text) {
			a[field] = generalize(text)
		}
	}
}

func nameElement(element any) string {
	fields, _ := element.(map[string]any)
	for _, key := range []string{"Name", "Names", "Event", "Check", "Code", "Host"} {
		if name, has := fields[key]; has {
			return generalize(strings.Trim(fmt.Sprint(name), "[/]"))
		}
	}
	return "_"
}

var (
	ids       = regexp.MustCompile(`\b[0-9a-f]{12,64}\b`)
	times     = regexp.MustCompile(`2000-\d\d-\d\d[T ]\d\d:\d\d(:[\d.]+(Z|[+-]\d\d:\d\d)?)?`)
	durations = regexp.MustCompile(`\b\d+ (s|min|seconds?|minutes)\b|\b(\d+m)?\d+s\b|(?i:about a minute|less than a second)`)
)

// generalize replaces what differs from run to run.
func generalize(text string) string {
	return durations.ReplaceAllString(times.ReplaceAllString(ids.ReplaceAllString(text, "ID"), "TIME"), "DURATION")
}
