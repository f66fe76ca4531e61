package request_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"ddocker/api/apitest"
	"ddocker/api/request"
	"ddocker/api/wire"
)

func TestRulesAreReadAsOldSwarmReadThem(t *testing.T) {
	for _, c := range []struct {
		rule, yes, no string
	}{
		{"constraint:node==gpu1", "gpu1", "gpu10"},
		{"constraint:node==gpu*", "gpu10", "cpu1"},
		{"constraint:node==gpu?", "gpu1", "gpu10"},
		{"constraint:node==/gpu[12]/", "gpu2", "gpu3"},
		{"constraint:node==/(?i)GPU1$/", "gpu1", "gpu12"},
		{"affinity:image==a.b/c+d:1", "a.b/c+d:1", "axb/ccd:1"},
		{"affinity:com.docker.compose.service==web", "web", "web2"},
	} {
		r, err := request.ParseRule(c.rule)
		if err != nil || !r.Matches(c.yes) || r.Matches(c.no) || r.Not || r.Soft {
			t.Errorf("%s is read as %+v, %v", c.rule, r, err)
		}
	}
	for text, want := range map[string][2]bool{
		"constraint:node!=a": {true, false}, "constraint:node==~a": {false, true}, "constraint:node!=~a": {true, true},
	} {
		if r, err := request.ParseRule(text); err != nil || r.Not != want[0] || r.Soft != want[1] || r.Value != "a" {
			t.Errorf("%s is read as %+v, %v", text, r, err)
		}
	}
	for _, text := range []string{
		"constraint:node=gpu1", "constraint:==gpu1", "constraint:node==", "constraint:node==~", "constraint:", "affinity:a b==c", "constraint:node==/[/",
		"constraint:node==" + strings.Repeat("x", request.MaxRule),
	} {
		if r, err := request.ParseRule(text); err == nil {
			t.Errorf("%.40s is read as %+v", text, r)
		}
	}
}

func TestRulesLeaveTheEnvironmentAndBecomeLabels(t *testing.T) {
	body := map[string]json.RawMessage{
		"Env":    json.RawMessage(`["A=1","constraint:node!=n1","affinity:container==db","constraint:node!=n1","constraints=7"]`),
		"Labels": json.RawMessage(`{"x":"y","com.docker.swarm.constraints":"[\"node==n*\"]"}`),
	}
	rules, err := request.TakeRules(body)
	var texts []string
	for _, r := range rules {
		texts = append(texts, r.Text)
	}
	apitest.WantList(t, "rules", texts, "constraint:node==n*", "constraint:node!=n1", "affinity:container==db")
	want := `{"com.docker.swarm.affinities":"[\"container==db\"]","com.docker.swarm.constraints":"[\"node==n*\",\"node!=n1\"]","x":"y"}`
	if err != nil || string(body["Env"]) != `["A=1","constraints=7"]` || string(body["Labels"]) != want {
		t.Errorf("the environment is %s and the labels are %s, %v", body["Env"], body["Labels"], err)
	}
	again, err := request.TakeRules(body) // as Compose does when it makes a container again from its labels
	if err != nil || len(again) != len(rules) || string(body["Labels"]) != want {
		t.Errorf("read again: %d rules, %s, %v", len(again), body["Labels"], err)
	}
}

// body returns the body of a create with these labels and this environment.
func body(labels map[string]string, env ...string) string {
	return string(wire.Raw(container.Config{Image: "busybox", Labels: labels, Env: env}))
}

func TestRulesChooseTheHost(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Twin.AddImage("rare:1")
		w.Hosts[2].Create("outside", `{"Image":"busybox","Labels":{"tier":"db","ddocker.node":"n3"}}`)
		w.Hosts[1].Create("web-1", apitest.BodyOn("n2"))
		w.Settle()
		id := w.Placement("web-1").Container
		for i, c := range []struct {
			labels map[string]string
			env    string
			want   string
		}{
			{nil, "constraint:node==n2", "n2"},
			{nil, "constraint:node==id-n2", "n2"},
			{nil, "constraint:node==/[3-9]/", "n3"},
			{map[string]string{"com.docker.swarm.constraints": `["node!=n1","node!=n2"]`}, "A=1", "n3"},
			{map[string]string{"ddocker.node": "*3"}, "A=1", "n3"},
			{map[string]string{"ddocker.node": "/^n1$/"}, "A=1", "n1"},
			{map[string]string{"ddocker.node": "=n2"}, "A=1", "n2"}, // --label ddocker.node==n2
			{map[string]string{"ddocker.node!": "n2", "ddocker.node": "=~n3"}, "A=1", "n3"},
			{map[string]string{"ddocker.node!": "/n[13]/"}, "A=1", "n2"},
			{nil, "affinity:container==web-*", "n2"},
			{nil, "affinity:container==" + id, "n2"},
			{nil, "affinity:container==" + id[:12], "n2"},
			{map[string]string{"com.docker.swarm.affinities": `["container!=web-*","tier!=d?"]`}, "A=1", "n1"},
			{nil, "affinity:image==rare", "n2"},
			{nil, "affinity:image==rare:1", "n2"},
			{nil, "affinity:tier==db", "n3"},
			{nil, "constraint:node==~n3", "n3"},
			{nil, "constraint:storagedriver==twin", ""},
		} {
			name := fmt.Sprintf("c%d", i)
			w.Hosts[i%3].Create(name, body(c.labels, c.env))
			if p := w.Placement(name); c.want != "" && p.Node != "id-"+c.want {
				t.Errorf("%v %s: on %s, want %s", c.labels, c.env, p.Node, c.want)
			}
			if env := fmt.Sprint(w.Hosts[0].Inspect(name).Config.Env); strings.Contains(env, "constraint:") || strings.Contains(env, "affinity:") {
				t.Errorf("its environment is %s", env)
			}
		}
	})
}

func TestASoftRuleIsDroppedAndAHardOneIsNot(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.Hosts[0].Create("big", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Memory":16000000000}}`)
		ask := func(env string) string {
			return `{"Image":"busybox","Env":["` + env + `"],"HostConfig":{"Memory":8000000000}}`
		}
		w.Hosts[0].Create("soft", ask("constraint:node==~n2"))
		if p := w.Placement("soft"); p.Node != "id-n1" {
			t.Errorf("placed on %s", p.Node)
		}
		w.Hosts[0].Want(503, "(only a host that meets constraint:node==*2 will do)", wire.Post, "/containers/create?name=hard", ask("constraint:node==*2"))
		w.Hosts[0].Want(503, "(only n2 will do: the request names host n2)", wire.Post, "/containers/create?name=hard", ask("constraint:node==n2"))
		w.Hosts[0].Want(503, "n1 does not meet affinity:container==nobody, n2 does not meet", wire.Post, "/containers/create?name=hard", ask("affinity:container==nobody"))
		w.Hosts[0].Want(503, "no host is named n9", wire.Post, "/containers/create?name=hard", ask("constraint:node==n9"))
		w.Hosts[0].Want(400, "is not a rule for a host", wire.Post, "/containers/create?name=hard", ask("constraint:node=n1"))
		w.Hosts[0].Want(400, `no host has a value for \"colour\"`, wire.Post, "/containers/create?name=hard", ask("constraint:colour==red"))
		w.Hosts[0].Want(400, "is not a JSON list", wire.Post, "/containers/create?name=hard", `{"Image":"busybox","Labels":{"com.docker.swarm.constraints":"node==n1"}}`)
	})
}
