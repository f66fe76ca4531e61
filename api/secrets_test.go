package api_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

const (
	marked   = "hf_marked-value"   // of a variable in the label of secrets
	unmarked = "an-unmarked-value" // of another one
)

// withTokens returns the body of a create with both values, more labels and a HostConfig.
func withTokens(labels, host string) string {
	return `{"Image":"busybox","Env":["HF_TOKEN=` + marked + `","URL=https://u:` + marked + `@hub","DB_PASSWORD=` + unmarked + `"],` +
		`"Labels":{"ddocker.secrets":"HF_TOKEN, UNSET"` + labels + `},"HostConfig":{` + host + `}}`
}

// askEverything sends every request of the table about each of the things, and calls each with the answers.
func askEverything(w *apitest.World, things []string, each func(row *fleet.Route, path string, got apitest.Answer)) {
	for _, row := range apitest.Idle(w.T).Table {
		if row.Path == "/session" || row.Path == fleet.PathGRPC || row.Path == fleet.PathWait || strings.HasSuffix(row.Path, "/prune") {
			continue // they wait for their client or for the container, or remove what is looked for
		}
		for i, thing := range things {
			named := strings.Contains(row.Path, "{}") || row.Path == fleet.PathSave || row.Path == fleet.PathCommit
			if i > 0 && (!named || row.May == fleet.Admins) {
				break
			}
			query := url.Values{
				"all": {"1"}, "verbose": {"1"}, "stream": {"0"}, "stdout": {"1"}, "details": {"1"}, "names": {thing}, "container": {thing},
				"since": {"0"}, "until": {fmt.Sprint(time.Now().Unix())},
			}
			for _, version := range []string{"", "/v1.24", "/v1.41"} {
				path := version + strings.Replace(row.Path, "{}", thing, 1) + "?" + query.Encode()
				each(&row, path, w.Hosts[1].Ask(row.Method, path, map[string]string{wire.Post: "{}"}[row.Method]))
				if row.Method != wire.Get {
					break
				}
			}
		}
	}
}

func TestASecretStaysWithItsContainerAndReachesNoOtherUser(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Configure(settings.Settings{StartPort: 25000, ImageReplicas: 1, Stopped: settings.StoppedRests})
		h := w.Hosts[0]
		w.CreatePinned("busy2", "n2", 1)
		w.CreatePinned("busy3", "n3", 2)

		// One container moves with its project.
		w.As("carol", ledger.Member)
		const project = `,"com.docker.compose.project":"shop"`
		h.Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"shop_default","Labels":{`+project[1:]+`}}`)
		first := h.Create("moved", withTokens(project, `"NetworkMode":"shop_default"`))
		w.As("alice", ledger.Admin)
		w.FreeCapacity()
		w.As("carol", ledger.Member)
		h.Create("web", `{"Image":"busybox","Labels":{`+project[1:]+`},"HostConfig":{"NetworkMode":"shop_default","NanoCpus":2000000000}}`)
		if h.Inspect("moved").ID == first {
			t.Fatal("the container has not moved")
		}

		// Another one is recreated, because its GPU is taken.
		w.PlugGPUs()
		gpu := func(which string) string { return `"DeviceRequests":[{` + which + `,"Capabilities":[["gpu"]]}]` }
		first = h.Create("remade", withTokens(`,"ddocker.node":"n1"`, gpu(`"Count":1`)))
		taken := w.Placement("remade").Grant.GPUs[0]
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/remade/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/remade/stop", "")
		time.Sleep(time.Minute)
		h.Create("taker", `{"Image":"busybox","HostConfig":{`+gpu(`"DeviceIDs":["`+taken+`"]`)+`}}`)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/taker/start", "")
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/remade/start", "")
		recreated := apitest.Read[struct{ ID, Image string }](w, h.Want(http.StatusOK, "", wire.Get, "/containers/remade/json", ""))
		if recreated.ID == first {
			t.Fatal("the container was not recreated")
		}
		if files := h.Want(http.StatusOK, "", wire.Get, "/images/"+recreated.Image+"/get", "").Body; strings.Contains(files, marked) || strings.Contains(files, unmarked) {
			t.Error("the image with the container's files has its variables")
		}
		h.Create("again", `{"Image":"`+recreated.Image+`"}`)
		h.Want(http.StatusOK, "", wire.Post, "/build", string(apitest.TarOf(t, "Dockerfile", "FROM "+recreated.Image)))
		session := apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/containers/remade/exec", `{"Cmd":["true"],"Env":["A=`+marked+`"]}`)).ID

		things := []string{"moved", "remade", "outsider", "n1", session, recreated.Image}
		for i, body := range []string{"", "null", `{"Cmd":["sh"]}`, `{"Env":["HF_TOKEN=` + marked + `"],"Labels":{"ddocker.secrets":""}}`} {
			for _, name := range []string{"moved", "remade"} {
				image := fmt.Sprint("of-", name, i)
				h.Want(http.StatusCreated, "", wire.Post, "/commit?container="+name+"&repo="+image+"&changes=LABEL+a%3Db", body)
				h.Want(http.StatusOK, "DB_PASSWORD="+unmarked, wire.Get, "/images/"+image+"/json", "")
				things = append(things, image)
			}
		}
		things = append(things, apitest.Read[struct{ ID string }](w, h.Want(http.StatusCreated, "", wire.Post, "/commit?container=moved", "")).ID)
		h.Want(http.StatusBadRequest, "a --change contains the value", wire.Post, "/commit?container=moved&repo=no&changes=ENV+X%3D"+marked, "")
		if status, _, err := h.Docker.Create(w.Context(), "outsider", "", []byte(withTokens("", ""))); status != http.StatusCreated {
			t.Fatal(status, err)
		}
		w.Settle()
		for _, who := range []fleet.Caller{{Name: "carol", Role: ledger.Member}, {Name: "alice", Role: ledger.Admin}} {
			w.As(who.Name, who.Role)
			h.Want(http.StatusOK, `"HF_TOKEN=`+marked, wire.Get, "/containers/moved/json", "")
			h.Want(http.StatusOK, `"HF_TOKEN=`+marked, wire.Get, "/containers/remade/json", "")
		}
		for _, host := range w.Hosts {
			ids, err := host.Docker.ImageNames(w.Context())
			if err != nil {
				t.Fatal(err)
			}
			for id := range ids {
				if strings.Contains(w.Drain(host.Docker.SaveImage(w.Context(), id)), marked) {
					t.Errorf("image %s %v of %s has the secret", id, ids[id], host.ID)
				}
			}
		}

		w.As("alice", ledger.Admin)
		for _, path := range []string{"/ddocker/audit", "/ddocker/raft/snapshot"} {
			if text := h.Want(http.StatusOK, "of-remade3", wire.Get, path, "").Body; strings.Contains(text, marked) || strings.Contains(text, unmarked) {
				t.Errorf("%s has %s", path, text)
			}
		}

		w.As("bob", ledger.Member)
		h.Want(http.StatusForbidden, "belongs to carol", wire.Get, "/images/"+recreated.Image+"/get", "")
		for path, body := range map[string]string{
			"/containers/create":                           `{"Image":"` + recreated.Image + `"}`,
			"/containers/create?name=short":                `{"Image":"` + recreated.Image[len("sha256:"):][:12] + `"}`,
			"/containers/create?name=mounter":              `{"Image":"busybox","HostConfig":{"Mounts":[{"Type":"image","Source":"` + recreated.Image + `","Target":"/m"}]}}`,
			"/images/" + recreated.Image + "/tag?repo=got": "",
		} {
			h.Want(http.StatusForbidden, "belongs to carol", wire.Post, path, body)
		}
		for _, text := range []string{"FROM " + recreated.Image, "FROM busybox\nCOPY --from=" + recreated.Image[len("sha256:"):][:12] + " / /got"} {
			h.Want(http.StatusForbidden, "belongs to carol", wire.Post, "/build", string(apitest.TarOf(t, "Dockerfile", text)))
		}
		hidden := 0
		askEverything(w, things, func(row *fleet.Route, path string, got apitest.Answer) {
			text := fmt.Sprint(got.Header, got.Body)
			hidden += strings.Count(text, `"Env":[]`)
			if strings.Contains(text, marked) || strings.Contains(text, unmarked) {
				t.Errorf("%s %s tells bob %.2000s", row.Method, path, text)
			}
		})
		if hidden == 0 {
			t.Error("no value was hidden: the test would find nothing")
		}

		// A shared image has all variables except the secrets.
		w.ShareImage("of-moved0:latest")
		if saved := h.Want(http.StatusOK, unmarked, wire.Get, "/images/of-moved0/get", "").Body; strings.Contains(saved, marked) {
			t.Error("the shared image has the secret")
		}
	})
}

func TestACommitCanMarkMoreSecrets(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("job", withTokens("", ""))
		got := h.Want(http.StatusCreated, "", wire.Post, "/commit?container=job&repo=clean&changes="+url.QueryEscape("LABEL ddocker.secrets=DB_PASSWORD"), "")
		saved := h.Want(http.StatusOK, `"DB_PASSWORD="`, wire.Get, "/images/clean/get", "").Body
		if strings.Contains(saved, marked) || strings.Contains(saved, unmarked) || got.Header.Get(protocol.HeaderWarning) != "" {
			t.Errorf("warned %q, saved %s", got.Header.Get(protocol.HeaderWarning), saved)
		}
		if got := h.Want(http.StatusBadRequest, "only names", wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"ddocker.secrets":"A=`+marked+`"}}`); strings.Contains(got.Body, marked) {
			t.Errorf("the refusal is %s", got.Body)
		}
	})
}

func TestMistakesAndHealthChecksShowNoValue(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("carol", ledger.Member)
		id := h.Create("job", apitest.Busybox)
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/start", "")
		for _, path := range []string{"/containers/create", "/containers/job/exec"} {
			for _, variable := range []string{"=" + marked, "HF_TOKEN=" + marked + `\u0000`} {
				body := `{"Image":"busybox","Cmd":["true"],"Env":["A=1","` + variable + `"]}`
				if got := h.Want(http.StatusBadRequest, "invalid environment variable: number 2", wire.Post, path, body); strings.Contains(got.Body, marked) {
					t.Errorf("the refusal is %s", got.Body)
				}
			}
		}
		h.ReplaceAnswer("/containers/"+id+"/json", `{"State":{"Health":{"Log":[{"Output":"cannot reach https://u:`+marked+`@hub"}]}},`+
			`"Config":{"Env":["UNSET","`+marked+`"],"Labels":{"ddocker.secrets":"HF_TOKEN"}}}`)
		h.Want(http.StatusOK, marked+"@hub", wire.Get, "/containers/job/json", "")
		w.As("bob", ledger.Member)
		if got := h.Want(http.StatusOK, `"Env":[]`, wire.Get, "/containers/job/json", ""); strings.Contains(got.Body, marked) {
			t.Errorf("bob reads %s", got.Body)
		}
	})
}

func TestOnlyTheOwnerReadsTheStatementsOfAttestations(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("carol", ledger.Member)
		h.Create("job", apitest.Busybox)
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=job&repo=app", "")
		w.Settle()
		h.ReplaceAnswer("/images/app:latest/attestations", `[{"PredicateType":"provenance","Statement":{"args":{"build-arg:TOKEN":"`+marked+`"}}}]`)
		const path = "/images/app/attestations?statement=true"
		h.Want(http.StatusOK, marked, wire.Get, path, "")
		w.As("bob", ledger.Member)
		h.Want(http.StatusForbidden, "belongs to carol", wire.Get, path, "")
	})
}

func TestListsOfSecretsAddUp(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("first", withTokens("", ""))
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=first&repo=base&changes="+url.QueryEscape("LABEL ddocker.secrets=DB_PASSWORD"), "")
		h.Create("second", `{"Image":"base","Env":["HF_TOKEN=`+marked+`","OTHER=`+unmarked+`"],"Labels":{"ddocker.secrets":"OTHER"}}`)
		h.Want(http.StatusCreated, "", wire.Post, "/commit?container=second&repo=next", "")
		saved := h.Want(http.StatusOK, `"DB_PASSWORD,HF_TOKEN,OTHER,UNSET"`, wire.Get, "/images/next/get", "").Body
		if strings.Contains(saved, marked) || strings.Contains(saved, unmarked) {
			t.Errorf("saved %s", saved)
		}
	})
}
