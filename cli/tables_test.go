package cli_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-runewidth"

	"ddocker/cli/clitest"
	"ddocker/cli/table"
	"ddocker/protocol"
)

const (
	memberName = "resnet-finetune-imagenet-12"
	longWhy    = "no host has enough free resources: gpu-server-01 lacks 2× A100-SXM4-80GB; gpu-server-02 is reserved for the first in the queue"
)

// wordyCluster has long texts in all its lists. The caller is ann.
func wordyCluster(t *testing.T) *clitest.Agent {
	g, began := clitest.NewAgent(t), time.Now().Add(-3*time.Hour)
	size := &protocol.Resources{MilliCPU: 500, Memory: 1 << 30, GPUs: 2}
	job := protocol.Job{Name: "resnet-finetune-imagenet", User: "christopher", Created: began, Failed: 1, Note: longWhy, Hosts: []string{"gpu-server-01", "gpu-server-02"},
		Members: []protocol.Member{{Name: memberName, Host: "gpu-server-01", Values: strings.Repeat("学習率=1 ", 20), State: protocol.JobRuns, Why: longWhy}}}
	for route, answer := range map[string]any{
		protocol.PathAccount: protocol.Account{User: "ann"},
		protocol.PathQueue: []protocol.Waiting{
			{Name: memberName, User: "christopher", Wants: "12 cores, 64 GiB, 2× A100-SXM4-80GB", Since: began, FitsAt: &clitest.FarAhead, Why: longWhy},
			{Name: "nb", User: "ann", Since: began, Size: size},
		},
		protocol.PathNodes: []protocol.Node{{Name: "gpu-server-01", Address: "192.168.100.101:7722", State: "drained", Role: "nonvoter", Cores: 128, FreeMilliCPU: 1500,
			Memory: 1 << 40, Reason: longWhy, GPUs: []protocol.NodeGPU{{Model: "NVIDIA A100-SXM4-80GB", Free: true}, {Model: "NVIDIA GeForce RTX 3090"}}}},
		protocol.PathJobs:           []protocol.Job{job, {Name: "mine", User: "ann", Done: 1}},
		"/ddocker/jobs/" + job.Name: job,
		"/ddocker/why/nb": protocol.Explanation{Name: "nb", Verdict: protocol.VerdictLater, Says: longWhy, Change: "It would run now on host gpu-server-02 with fewer GPUs: ddocker move --start --gpus 1 nb gpu-server-02",
			Hosts: []protocol.HostReason{{Host: "gpu-server-01", Free: "12 cores, 64 GiB, 0× GPU", Lacks: "2× A100-SXM4-80GB", Reason: longWhy}, {Host: "cpu", Never: true}}},
		"/ddocker/why/up": protocol.Explanation{Name: "up", Verdict: protocol.VerdictNow, Host: "h1", Says: "It is on host h1."},
		"/containers/json": []any{map[string]any{"Id": strings.Repeat("ab", 32), "Names": []string{memberName}, "Image": "code.ddocker/christopher:7b535478aa84a916", "Status": "Exited (137) 5 minutes ago",
			"Ddocker": protocol.ContainerExtra{Node: "gpu-server-01", Owner: "christopher", Type: "12 cpus,64g mem,2 A100", Size: size, Ports: []string{"0.0.0.0:25000->8888/tcp"}, Why: longWhy, Failure: protocol.FailureMemory}}},
	} {
		g.Answers("GET "+route, http.StatusOK, clitest.AsJSON(answer))
	}
	g.Answers("GET "+protocol.PathGPUs, http.StatusOK, clitest.FourGPUs())
	return g
}

func TestEverydayTablesFitEightyColumns(t *testing.T) {
	g := wordyCluster(t)
	for command, words := range map[string][]string{
		"ps -a":                         {memberName, "Exited (137) 5m ago", longWhy},
		"queue":                         {"1 " + memberName, longWhy},
		"queue ls --mine":               {"WAITS 2 nb ann"},
		"nodes --verbose":               {"gpu-server-01", longWhy},
		"nodes":                         {"FREE GPUS", "1/1 A100-SXM4-80GB, 0/1 RTX 3090"},
		"jobs":                          {"resnet-finetune-imagenet", longWhy},
		"jobs resnet-finetune-imagenet": {memberName, "running", longWhy},
		"nvidia-smi":                    {"pid 312 python (1024 MiB), db", "host h3 does not answer"},
		"why nb":                        {longWhy, "never", "ddocker move --start --gpus 1 nb gpu-server-02"},
	} {
		screen := g.ShowsOnTerminal(t, strings.Fields(command)...)
		clitest.WantWords(t, strings.Join(strings.Fields(screen), " "), words...)
		for line := range strings.SplitSeq(screen, "\n") {
			if runewidth.StringWidth(line) > 80 {
				t.Errorf("%s is too wide:\n%s", command, screen)
			}
		}
		args := strings.Fields(command + " --no-trunc")
		whole, piped := g.ShowsOnTerminal(t, args...), g.Runs(t, "", args...).Stdout
		if !slices.EqualFunc(strings.Split(whole, "\n"), strings.Split(piped, "\n"), strings.HasPrefix) { // a terminal adds columns at the end
			t.Errorf("%q on a terminal:\n%s\npiped:\n%s", args, whole, piped)
		}
	}
}

func TestScriptsGetNumbersAndWholeAnswers(t *testing.T) {
	g := wordyCluster(t)
	for command, words := range map[string][]string{
		"ps":     {`"ID":"abababababab"`, `"FullID":"` + strings.Repeat("ab", 32), `"ExitCode":137,"IsOutOfMemory":true`, `"Cores":0.5,"MemoryBytes":1073741824,"GPUCount":2`},
		"queue":  {`"WaitedSeconds":108`, `"StartTime":"2120-03-04T14:20:00`, `"Cores":null`, `"GPUCount":2`},
		"nodes":  {`"Cores":"1.5/128"`, `"CoresFree":1.5,"CoresTotal":128,"GPUsFree":1,"GPUsTotal":2`},
		"why nb": {`{"Host":"cpu"`, `"HostVerdict":"never"`, `"Verdict":"later"`, longWhy, "with fewer GPUs"},
		"why up": {`{"Host":""`, `"Verdict":"now","RunsOn":"h1"`},
		"top":    {`"GPUs":[{"Bus"`, `"Queue":[{"Name"`, `"Containers":[{`, `"Jobs":[{`, `"Hosts":[{`},
	} {
		clitest.WantWords(t, g.Runs(t, "", strings.Fields(command+" --format json")...).Stdout, words...)
	}
	g.Runs(t, "", "why", "nb", "--format", "{{.Verdict}}").Wants(t, 0, "later\n")
	g.Runs(t, "", "why", "nb", "--format", "{{.Host}}").Wants(t, 0, "gpu-server-01\ncpu\n")
	g.Runs(t, "", "why", "up", "--format", "{{.Host}}").Wants(t, 0, "")
	g.Runs(t, "", "nodes", "--format", "table {{.CoresFree}}").Wants(t, 0, "CORESFREE\n1.5\n")
	if screen, piped := g.ShowsOnTerminal(t, "ps", "--format", "json"), g.Runs(t, "", "ps", "--format", "json").Stdout; screen != piped {
		t.Errorf("JSON on a terminal:\n%s\npiped:\n%s", screen, piped)
	}

}

func TestListsShowOneUsersRows(t *testing.T) {
	g := wordyCluster(t)
	for _, flag := range []string{"--mine", "--me", "-u ann", "--filter user=ann", "--filter owner=ann", "--filter label=ddocker.owner=ann"} {
		g.Runs(t, "", strings.Fields("queue --format {{.Position}}{{.Name}} "+flag)...).Wants(t, 0, "2nb\n")
		g.Runs(t, "", strings.Fields("jobs -q "+flag)...).Wants(t, 0, "mine\n")
		ps := wordyCluster(t)
		query, _ := table.FilterQuery([]string{"label=ddocker.owner=ann"})
		if strings.HasSuffix(flag, "ann") && !strings.Contains(flag, "label=") {
			query.Set(protocol.QueryAccounts, "1")
		}
		if ps.Runs(t, "", strings.Fields("ps "+flag)...); !ps.Received("GET /containers/json?" + query.Encode()) {
			t.Errorf("ps %s asked %q", flag, ps.Asked)
		}
	}
	g.Runs(t, "", "ps", "-q", "--user", "").Wants(t, 125, "", "name is empty")
	g.Runs(t, "", "jobs", "--mine", "--user", "bob").Wants(t, 125, "", "either --mine or")
	g.Runs(t, "", "queue", "--filter", "node=x").Wants(t, 125, "", "can only be filtered by name=, user=")
	g.Runs(t, "", "queue", "-q", "--filter", "name=nb").Wants(t, 0, "nb\n")
}

func TestWhoamiShowsQuotaAndUse(t *testing.T) {
	now := protocol.Now{User: "ann", Queue: []protocol.Waiting{{User: "ann", Nodes: 2}, {User: "bob"}}, Hosts: []protocol.NowHost{{
		GPUs: []protocol.NowGPU{{Container: "nb", Owner: "ann"}, {Container: "extra", Owner: "ann"}, {Container: "his", Owner: "bob"}},
		Containers: []protocol.NowContainer{{Name: "nb", Owner: "ann", State: "running"}, {Name: "his", Owner: "bob", State: "running"}, {Name: "old", Owner: "ann", State: "exited"},
			{Name: "extra", Owner: "ann", State: "running", Standing: &protocol.Standing{Reasons: []protocol.Reason{protocol.ReasonSpare}}}},
	}}}
	g := clitest.NewAgent(t)
	g.Answers(protocol.PathNow, http.StatusOK, clitest.AsJSON(now))
	g.Answers(protocol.PathAccount, http.StatusOK, clitest.AsJSON(protocol.Account{User: "ann", Role: "user", Held: protocol.Resources{MilliCPU: 2500, Memory: 3 << 30, GPUs: 2},
		Limits: &protocol.UserLimits{GPUs: new(1), GPUsUsed: 2, HardGPUs: new(4), Idle: 90 * time.Minute},
		Exact:  &protocol.ExactGPUs{Held: 2, Quota: new(1.0), QuotaUsed: 2, HardLimit: new(4.0)}}))
	g.Runs(t, "", "whoami").Wants(t, 0, `User:       ann
Role:       user
Containers: 2 running, 2 queued
In use:     2 GPUs, 2.5 cores, 3GiB of memory
GPU quota:  2 of 1 used: over quota
Hard limit: 0 of 4 GPUs used (only --rm and compose containers count)
Idle limit: a container can be preempted after being idle for 1h30m
`)
	g.Answers(protocol.PathQueue, http.StatusOK, `[{"Name":"his","User":"bob"},{"Name":"hers","User":"ann"}]`)
	g.Runs(t, "", "queue", "-q", "--mine").Wants(t, 0, "hers\n")
}

func TestWhoamiCallsPreemptibleOnlyWhatTheAgentDoes(t *testing.T) {
	over := &protocol.Standing{Reasons: []protocol.Reason{protocol.ReasonShare}}
	containers := []protocol.NowContainer{
		{Name: "brief", Owner: "ann", Standing: &protocol.Standing{Exempt: protocol.ExemptAutoRemove}},
		{Name: "his", Owner: "bob", Standing: over},
		{Name: "nb", Owner: "ann", Standing: over},
		{Name: "lab", Owner: "hub", Account: "ann", Standing: over},
	}
	for count, want := range map[int]string{2: "", 3: ", so nb can be preempted", 4: `, so 2 containers can be preempted: see "ddocker ps --mine"`} {
		g := clitest.NewAgent(t)
		g.Answers(protocol.PathNow, http.StatusOK, clitest.AsJSON(protocol.Now{User: "ann", Hosts: []protocol.NowHost{{Containers: containers[:count]}}}))
		g.Answers(protocol.PathAccount, http.StatusOK, `{"Role":"user","Held":{"GPUs":3},"Limits":{"GPUs":1,"GPUsUsed":3},"Exact":{"Held":3,"Quota":1,"QuotaUsed":3}}`)
		g.Runs(t, "", "whoami").Wants(t, 0, `User:       ann
Role:       user
Containers: 0 running, 0 queued
In use:     3 GPUs, 0 cores, 0B of memory
GPU quota:  3 of 1 used: over quota`+want+"\n")
	}
}

func TestWhyRewordsItsFixedPhrasesOnlyOnATerminal(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/why", http.StatusOK, `{"Hosts":[{"Host":"h1","Free":"room","Lacks":"a core to share"}]}`)
	g.Runs(t, "", "why", "--cpus", "1", "--format", "{{.Host}} {{.Free}}, {{.Lacks}}").Wants(t, 0, "h1 room, a core to share\n")
	if screen := g.ShowsOnTerminal(t, "why", "--cpus", "1"); !strings.Contains(screen, "one must stay shared") || strings.Contains(screen, "room") {
		t.Errorf("a terminal shows:\n%s", screen)
	}
}
