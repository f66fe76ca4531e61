package container_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moby/moby/api/types/container"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestCreateRunAndWhyReadFlagsAlike(t *testing.T) {
	flags := strings.Fields("--type 1 --wait --time 8h --spare --cpus 2 -m 1g --shm-size 512m --rm -w /w -u 7:7 -p 80:81 --init -it " +
		"--mount type=tmpfs,target=/t -v ./data:/data --entrypoint env --ulimit nofile=9 -l a=b -e A=1 --network lab --network-alias x")
	var bodies []container.CreateRequest
	for _, c := range []struct{ before, after, route string }{
		{"run -d", "ubuntu true", "POST /containers/create"},
		{"create", "ubuntu true", "POST /containers/create"},
		{"why", "--image ubuntu", "POST /ddocker/why"},
	} {
		g := clitest.SeedCluster(t)
		g.Answers("POST /containers/0123/wait", http.StatusOK, `{}`)
		g.Answers("POST /ddocker/why", http.StatusOK, `{}`)
		if r := g.Runs(t, "", slices.Concat(strings.Fields(c.before), flags, strings.Fields(c.after))...); r.Code != 0 {
			t.Fatalf("%s: %+v", c.before, r)
		}
		var body container.CreateRequest
		g.Body(t, c.route, &body)
		delete(body.Labels, protocol.LabelPorts)
		bodies = append(bodies, body)
	}
	run := bodies[0]
	if want := map[string]string{"a": "b", protocol.LabelType: "1", protocol.LabelWait: "", protocol.LabelTime: "8h", protocol.LabelSpare: ""}; !reflect.DeepEqual(run.Labels, want) ||
		run.HostConfig.ShmSize != 512<<20 || !filepath.IsAbs(run.HostConfig.Binds[0]) {
		t.Errorf("run asks for %+v, %+v", run.Config, run.HostConfig)
	}
	for _, other := range bodies[1:] {
		if !reflect.DeepEqual(run, other) {
			t.Errorf("run asks for\n%+v, %+v\nanother for\n%+v, %+v", run.Config, run.HostConfig, other.Config, other.HostConfig)
		}
	}
}

func TestCreateFollowsTheFlagsThatAreNotInTheRequest(t *testing.T) {
	const pull, create = "POST /images/create?fromImage=docker.io%2Flibrary%2Fpython&platform=linux%2Farm64&tag=3", "POST /containers/create?name=abc&platform=linux%2Farm64"
	file := filepath.Join(t.TempDir(), "id")
	line := func(more string) []string {
		return strings.Fields("create --cpus 0.333333333333 --memory= --name abc --platform linux/arm64 " + more + " python:3 sh")
	}
	g := clitest.Lacking(t, clitest.Arrives)
	g.Runs(t, "", line("--pull never")...).Wants(t, 125, "", "No such image")
	g.Runs(t, "", line("--pull always -q --cidfile "+file)...).Wants(t, 0, "abc\n", "Start to create\nSuccessfully created!\n")
	if got, want := g.Changes(), []string{create, pull, create, "POST /containers/0123/start"}; !slices.Equal(got, want) {
		t.Errorf("it did %q, want %q", got, want)
	}
	if id, err := os.ReadFile(file); string(id) != "0123" {
		t.Errorf("the file has %q, %v", id, err)
	}
	g.Runs(t, "", line("--cidfile "+file)...).Wants(t, 125, "", "container ID file found")
	g.Runs(t, "", line("--rm --restart always")...).Wants(t, 125, "", "Error: conflicting options: cannot specify both --restart and --rm\n")
	g.Runs(t, "", line("--umask 022")...).Wants(t, 125, "", `"--umask" requires API version`)
}

func TestCreateInALoopReadsNothingAndFindsNames(t *testing.T) {
	g := clitest.NewAgent(t)
	var taken sync.Map
	g.HandleFunc("POST /containers/create", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if _, is := taken.LoadOrStore(r.FormValue("name"), true); is {
			w.WriteHeader(http.StatusConflict)
		}
		io.WriteString(w, `{"Id":"0123","message":"the name is taken"}`)
	})
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	g.Answers("GET /ddocker/settings", http.StatusOK, `{"Types":[{"Name":"small"}]}`)
	names := map[string]bool{}
	for _, flags := range []string{"--cpus 1 --ports 0 --wait -d", "--cpus 1", "--type 0", ""} {
		r := clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": g.Socket, "USER": "ann"}, strings.Fields("create "+flags+" ubuntu true")...)
		if r.Code != 0 || !strings.HasPrefix(r.Stdout, "ann_") || names[r.Stdout] || strings.Contains(r.Stderr, "default") {
			t.Errorf("%s: %+v", flags, r)
		}
		names[r.Stdout] = true
	}
}

func TestABareCreateReadsOnlyItsAnswers(t *testing.T) {
	g, input := clitest.SeedCluster(t), strings.NewReader("0\n0\n0\none\n0\n0\n0\ntwo\n")
	for _, name := range []string{"one\n", "two\n"} {
		clitest.Execute(t, input, map[string]string{"DDOCKER_HOST": g.Socket}, "create").Wants(t, 0, name, "")
	}
	g.Runs(t, "0\n0\nthree\n", "create", "ubuntu").Wants(t, 0, "three\n", "")
}

// fullCluster puts every new container in the queue.
func fullCluster(t *testing.T) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.HandleFunc("POST /containers/create", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("name") == "left" && r.Header.Get(protocol.HeaderStarts) != "false" {
			t.Error("the cluster expects a start")
		}
		w.Header().Set(protocol.HeaderWaits, "true")
		w.WriteHeader(http.StatusCreated)
		io.WriteString(w, `{"Id":"0123","Warnings":["mind the step","abc is 1st in the queue: see \"ddocker queue\""]}`)
	})
	g.Answers("GET /ddocker/queue", http.StatusOK, `[{"Name":"abc","ID":"0123"}]`)
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	return g
}

func TestACreateInTheQueueAdvisesStopAndStartsNothingTwice(t *testing.T) {
	g := fullCluster(t)
	g.Runs(t, "", "create", "--wait", "--cpus", "1", "--name", "abc", "ubuntu", "sh").Wants(t, 0, "abc\n",
		"WARNING: mind the step\nabc is 1st in the queue. It stays queued after Ctrl-C; \"ddocker stop abc\" removes it from the queue.\n")
	if !g.Received("POST /containers/0123/start?ddocker.wait=&joined=1") {
		t.Errorf("it did %q", g.Changes())
	}
}

func TestADetachedRunLeavesItsContainerInTheQueue(t *testing.T) {
	g := fullCluster(t)
	g.Runs(t, "", "run", "-d", "--wait", "--name", "left", "ubuntu").Wants(t, 0, "0123\n", "abc is 1st in the queue")
	if got := g.Changes(); len(got) != 1 {
		t.Errorf("it did %q", got)
	}
}
