package container_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli"
	"ddocker/cli/clitest"
	"ddocker/cli/command"
)

const seedTranscript = `Service types.
0 : 12 CPUS, 64 GB
1 : 12 CPUS, 64 GB, 1 TITAN XP
2 : 24 CPUS, 128 GB, 1 TITAN XP
3 : 24 CPUS, 128 GB, 2 TITAN XP
Select one of types (default: 0): 
Ports let you reach servers in the container, such as Jupyter. The cluster
picks free port numbers, and your servers must listen on those. 0 means none.
Input the number of ports (default: 1): 
Docker Images.
0 : ubuntu:latest
1 : python3_cuda:latest
2 : nvidia/cuda:10.2-base
Enter the number of an image.
Select one of types (default: 0): 1
Input Container name (default: jsikyoon_20200530-003533): abc
Start to create
`

var timestamp = regexp.MustCompile(`\d{8}-\d{6}`)

// atSeedTime replaces the current time with the time of the transcript.
func atSeedTime(text string) string { return timestamp.ReplaceAllString(text, "20200530-003533") }

func TestCreateAsksTheSeedsQuestionsOfAPipe(t *testing.T) {
	g := clitest.SeedCluster(t)
	r := g.Runs(t, "\n\n1\nabc", "create")
	r.Wants(t, 0, "abc\n", "WARNING: mind the step")
	want := seedTranscript + "WARNING: mind the step\nSuccessfully created!\n"
	if got := atSeedTime(r.Stderr); got != want {
		t.Errorf("dialogue:\n%s\nwant:\n%s", got, want)
	}
	if got, want := g.Changes(), []string{"POST /containers/create?name=abc", "POST /containers/0123/start"}; !reflect.DeepEqual(got, want) {
		t.Errorf("changes: %q, want %q", got, want)
	}
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)
	if body.Image != "python3_cuda:latest" || !body.Tty || !body.OpenStdin || body.Cmd != nil ||
		!reflect.DeepEqual(body.Labels, map[string]string{"ddocker.type": "12 CPUS, 64 GB", "ddocker.ports": "1"}) {
		t.Errorf("body: %+v", body.Config)
	}
}

func TestCreateNamesTheContainerAfterItsMakerByDefault(t *testing.T) {
	r := clitest.SeedCluster(t).Runs(t, "\n", "create", "--type", "0", "--ports", "0", "ubuntu")
	r.Wants(t, 0, r.Stdout, "Successfully created!")
	if got := atSeedTime(r.Stdout); got != "jsikyoon_20200530-003533\n" {
		t.Errorf("stdout: %q", got)
	}
}

func TestTheEndOfInputIsAnErrorThatNamesTheFlag(t *testing.T) {
	for stdin, flag := range map[string]string{"": "--type", "\n": "--ports", "\n\n": "--image", "\n\n\n": "--name"} {
		g := clitest.SeedCluster(t)
		g.Runs(t, stdin, "create").Wants(t, 125, "", "the input has ended: give "+flag+"\n")
		if changes := g.Changes(); len(changes) > 0 {
			t.Errorf("after %q it did %q", stdin, changes)
		}
	}
}

func TestCreateReadsNothingWhenFlagsAnswerEverything(t *testing.T) {
	g := clitest.SeedCluster(t)
	t.Setenv("TOKEN", "secret")
	clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": g.Socket},
		"create", "--cpus", "1.5", "-m", "2g", "--gpus", "2:TITAN Xp", "--ports", "3", "--name", "abc",
		"-e", "A=1", "-e", "TOKEN", "-v", "/home/x:/x:ro", "-v", "/scratch", "ubuntu", "python", "-u", "train.py",
	).Wants(t, 0, "abc\n", "Start to create\n")
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)
	wantConfig := container.Config{
		Image: "ubuntu", Cmd: []string{"python", "-u", "train.py"}, Env: []string{"A=1", "TOKEN=secret"},
		Tty: true, OpenStdin: true, Labels: map[string]string{"ddocker.ports": "3"}, Volumes: map[string]struct{}{"/scratch": {}},
	}
	if !reflect.DeepEqual(*body.Config, wantConfig) {
		t.Errorf("config: %+v\nwant:   %+v", *body.Config, wantConfig)
	}
	wantResources := container.Resources{NanoCPUs: 1_500_000_000, Memory: 2 << 30, DeviceRequests: []container.DeviceRequest{
		{Count: 2, Capabilities: [][]string{{"gpu"}}, Options: map[string]string{"model": "TITAN Xp"}}}}
	h := body.HostConfig
	if got := (container.Resources{NanoCPUs: h.NanoCPUs, Memory: h.Memory, DeviceRequests: h.DeviceRequests}); !reflect.DeepEqual(got, wantResources) {
		t.Errorf("resources: %+v\nwant:      %+v", got, wantResources)
	}
	if !reflect.DeepEqual(body.HostConfig.Binds, []string{"/home/x:/x:ro"}) {
		t.Errorf("binds: %q", body.HostConfig.Binds)
	}
}

func TestCreateRunsAShellWhereTheImageRunsNothing(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Runs(t, "", "create", "--type", "12 CPUS, 64 GB", "--ports", "0", "--name", "abc", "bare").Wants(t, 0, "abc\n", "")
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)
	if !reflect.DeepEqual([]string(body.Cmd), []string{"/bin/bash"}) || body.Labels["ddocker.type"] != "12 CPUS, 64 GB" {
		t.Errorf("command %q, labels %v", body.Cmd, body.Labels)
	}
}

func TestCreateTakesATypeByNumber(t *testing.T) {
	g := clitest.SeedCluster(t)
	g.Runs(t, "", "create", "--type", "2", "--ports", "0", "--name", "abc", "--image", "ubuntu", "ls").Wants(t, 0, "abc\n", "")
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)
	if got := body.Labels["ddocker.type"]; got != "24 CPUS, 128 GB, 1 TITAN XP" {
		t.Errorf("type %q", got)
	}
}

func TestCreateRefusesWithOneSentence(t *testing.T) {
	rest := []string{"--ports", "0", "--name", "abc", "ubuntu"}
	for _, c := range []struct {
		args  []string
		stdin string
		want  string
	}{
		{append([]string{"--type", "4"}, rest...), "", "Error: there is no type number 4: the types are 0 to 3, 12 CPUS"},
		{append([]string{"--cpus", "-1"}, rest...), "", `Error: invalid --cpus "-1"`},
		{append([]string{"--memory", "lots"}, rest...), "", `Error: invalid argument "lots" for "-m, --memory" flag`},
		{append([]string{"--gpus", "few"}, rest...), "", `Error: invalid argument "few" for "--gpus" flag: invalid count (few): value must be either "all" or an integer`},
		{[]string{"--ports", "70000"}, "", `Error: invalid --ports: "70000" is not a number from 0 to 1000`},
		{nil, "9\n", `Error: "9" is not a number from 0 to 3`},
		{nil, "0\nmany\n", `Error: "many" is not a number from 0 to 1000`},
	} {
		g := clitest.SeedCluster(t)
		g.Runs(t, c.stdin, append([]string{"create"}, c.args...)...).Wants(t, 125, "", c.want)
		if changes := g.Changes(); len(changes) > 0 {
			t.Errorf("create %q did %q", c.args, changes)
		}
	}
}

// clusterWithoutTypes answers the requests of create for a cluster with these hosts.
func clusterWithoutTypes(t *testing.T, nodes string) *clitest.Agent {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/settings", http.StatusOK, `{}`)
	g.Answers("GET /ddocker/nodes", http.StatusOK, nodes)
	g.Answers("GET /images/json", http.StatusOK, `[{"RepoTags":["ubuntu:latest"]}]`)
	g.Answers("GET /images/{name}/json", http.StatusOK, `{"Config":{"Cmd":["sh"]}}`)
	g.Answers("POST /containers/create", http.StatusCreated, `{"Id":"0123"}`)
	g.Answers("POST /containers/0123/start", http.StatusNoContent, "")
	return g
}

// wantCreatedWithoutType checks that the cluster was asked for a container with one port and so many GPUs.
func wantCreatedWithoutType(t *testing.T, g *clitest.Agent, gpus int) {
	t.Helper()
	var body container.CreateRequest
	g.Body(t, "POST /containers/create", &body)

	var want []container.DeviceRequest
	if gpus > 0 {
		want = []container.DeviceRequest{{Count: gpus, Capabilities: [][]string{{"gpu"}}}}
	}
	if got := body.HostConfig.DeviceRequests; !reflect.DeepEqual(got, want) {
		t.Errorf("GPUs: %+v, want %+v", got, want)
	}
	if !reflect.DeepEqual(body.Labels, map[string]string{"ddocker.ports": "1"}) {
		t.Errorf("labels: %v", body.Labels)
	}
}

const hostsWithGPUs = `[{"Name":"h1","GPUs":[{},{}]},{"Name":"h2","GPUs":[{}]}]`

func TestWithoutTypesAScriptNeedsOnlyAnImage(t *testing.T) {
	for _, args := range []string{"create --name abc ubuntu", "create -d --name abc ubuntu", "create --name abc ubuntu sh"} {
		g := clusterWithoutTypes(t, hostsWithGPUs)
		clitest.Execute(t, clitest.Unread{T: t}, map[string]string{"DDOCKER_HOST": g.Socket}, strings.Fields(args)...).Wants(t, 0, "abc\n", "Successfully created!")
		wantCreatedWithoutType(t, g, 0)
	}
}

func TestWithoutTypesAPersonIsAskedForGPUs(t *testing.T) {
	g := clusterWithoutTypes(t, hostsWithGPUs)
	u := g.SitsDown(t, "create", "ubuntu")
	u.WaitsFor("number of GPUs (default: 0): ")
	u.Types("3\n")
	u.WaitsFor("is not a number from 0 to 2")
	u.Types("2\n\nabc\n")
	u.WaitsFor("Successfully created!")
	u.LeavesWith(0)
	wantCreatedWithoutType(t, g, 2)
}

func TestWithoutTypesABareCreateAsksWhatTheClusterOffers(t *testing.T) {
	for nodes, answers := range map[string]string{hostsWithGPUs: "\n\n\nabc\n", `[{"Name":"h1"}]`: "\n\nabc\n"} {
		g := clusterWithoutTypes(t, nodes)
		g.Runs(t, answers, "create").Wants(t, 0, "abc\n", "pass --cpus and --memory", "0 : ubuntu:latest")
		wantCreatedWithoutType(t, g, 0)
	}
}

func TestCreateWithoutTypesOrImagesSaysWhatToDo(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /ddocker/settings", http.StatusOK, `{}`)
	g.Answers("GET /images/json", http.StatusOK, `[]`)
	g.Runs(t, "", "create", "--type", "0").Wants(t, 125, "", "Error: the cluster has no types", "--cpus", "ddocker config set type/")
	g.Runs(t, "", "create", "--cpus", "1", "--ports", "0").Wants(t, 125, "", "Error: no host has an image")
}

func TestACreationThatIsRefusedLeavesTheClustersWords(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/create", http.StatusConflict, `{"message":"no host has 2× TITAN Xp free: h1 has 1 free"}`)
	g.Runs(t, "", "create", "--cpus", "1", "--ports", "0", "--name", "abc", "ubuntu", "sh").
		Wants(t, 125, "", "Error: no host has 2× TITAN Xp free: h1 has 1 free\n")
}

func TestAContainerThatDoesNotStartIsRemoved(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /containers/create", http.StatusCreated, `{"Id":"0123"}`)
	g.Answers("POST /containers/0123/start", http.StatusInternalServerError, `{"message":"h2: no such runtime"}`)
	g.Answers("DELETE /containers/0123", http.StatusInternalServerError, `{"message":"h2 went away"}`)
	args := []string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", "ubuntu", "sh"}
	g.Runs(t, "", args...).Wants(t, 125, "", "Error: h2: no such runtime\n",
		`Error: container abc could not be removed (h2 went away): remove it with "ddocker rm -f abc"`)
	if !g.Received("DELETE /containers/0123?force=1&v=1") {
		t.Errorf("it did %q", g.Changes())
	}
}

func TestAnInterruptedCreationIsUndone(t *testing.T) {
	g := clitest.NewAgent(t)
	ctx, interrupt := context.WithCancel(t.Context())
	g.HandleFunc("POST /containers/create", func(w http.ResponseWriter, _ *http.Request) {
		interrupt()
		w.WriteHeader(http.StatusCreated)
		io.WriteString(w, `{"Id":"0123"}`)
	})
	g.Answers("DELETE /containers/0123", http.StatusNoContent, "")
	var out strings.Builder
	code := cli.Execute(ctx, command.Env{
		Args:  []string{"create", "--cpus", "1", "--ports", "0", "--name", "abc", "ubuntu", "sh"},
		Stdin: clitest.Unread{T: t}, Stdout: &out, Stderr: io.Discard,
		Getenv: func(string) string { return g.Socket },
	})
	want := []string{"POST /containers/create?name=abc", "DELETE /containers/0123?force=1&v=1"}
	if got := g.Changes(); code != 130 || out.Len() > 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("exit code %d, printed %q, did %q; want 130, nothing, %q", code, &out, got, want)
	}
}

func TestAnInterruptedQuestionEndsTheProgram(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	input, _ := io.Pipe() // never answers
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /ddocker/settings", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"Types":[{"Name":"x"}]}`)
	})
	asked := &clitest.Watcher{Text: "Select one", Found: interrupt}
	code := cli.Execute(ctx, command.Env{Args: []string{"create"}, Stdin: input, Stdout: io.Discard, Stderr: asked,
		Getenv: func(string) string { return g.Socket }})
	if code != 130 || !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("exit code %d, want 130", code)
	}
}
