package cluster_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
)

const token = "hf_personal"

// withToken returns the body of a create on n1 with a secret, more labels and a HostConfig.
func withToken(labels, host string) string {
	return `{"Image":"busybox","Env":["HF_TOKEN=` + token + `","URL=https://u:` + token + `@hub","PLAIN=kept"],` +
		`"Labels":{"ddocker.node":"n1","ddocker.secrets":"HF_TOKEN"` + labels + `},"HostConfig":{` + host + `}}`
}

// wantEmptied checks as the administrator, who reads what the engine has, that a container has lost its secret and nothing else.
func wantEmptied(w *apitest.World, name string) {
	w.Helper()
	w.As("alice", ledger.Admin)
	got := w.Hosts[0].Want(http.StatusOK, `"HF_TOKEN=","URL=","PLAIN=kept"`, wire.Get, "/containers/"+name+"/json", "")
	if strings.Contains(got.Body, token) {
		w.Errorf("%s has %s", name, got.Body)
	}
	w.As("bob", ledger.Member)
}

func TestARunningContainerKeepsItsSecretsFromItsNewOwner(t *testing.T) {
	withUsers(t, func(w *apitest.World, n1, n2 *apitest.Host) {
		w.As("carol", ledger.Member)
		id := n1.Create("nb", withToken("", ""))
		n1.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/start", "")
		n1.Twin.Print(id, token)
		chown(w, http.StatusOK, "1 secret of carol: HF_TOKEN (not handed over)", "to=bob&from=carol")
		n2.Want(http.StatusOK, token, wire.Get, "/containers/nb/logs?stdout=1", "")
		n2.Want(http.StatusCreated, "", wire.Post, "/containers/nb/exec", `{"Cmd":["env"]}`)

		w.As("bob", ledger.Member)
		time.Sleep(time.Hour) // its host looks at all running containers again
		w.WantWords(n2.Want(http.StatusOK, "", wire.Get, "/containers/nb/json", "").Body, `"HF_TOKEN=***","URL=***","PLAIN=kept"`, `"Running":true`, id)
		for _, c := range [][3]string{
			{wire.Get, "/containers/nb/logs?stdout=1"},
			{wire.Get, "/containers/nb/top?ps_args=e"},
			{wire.Put, "/containers/nb/archive?path=/"},
			{wire.Post, "/containers/nb/attach?logs=1&stdout=1"},
			{wire.Post, "/containers/nb/exec", `{"Cmd":["env"]}`},
			{wire.Post, "/ddocker/containers/nb/sftp"},
			{wire.Post, "/containers/create", `{"Image":"busybox","HostConfig":{"PidMode":"container:nb"}}`},
			{wire.Post, "/containers/create", `{"Image":"busybox","HostConfig":{"Links":["nb"]}}`},
		} {
			n2.Want(http.StatusForbidden, "secrets of its former owner", c[0], c[1], c[2])
		}

		n2.Want(http.StatusNoContent, "", wire.Post, "/containers/nb/restart", "")
		wantEmptied(w, "nb")
		n2.Want(http.StatusCreated, "", wire.Post, "/containers/nb/exec", `{"Cmd":["env"]}`)

		// The engine's twin has no times in its log.
		since, toEngine := make(chan string, 1), n1.API.Local.Proxy.Transport
		n1.API.Local.Proxy.Transport = apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/logs") {
				since <- r.URL.Query().Get("since")
			}
			return toEngine.RoundTrip(r)
		})
		n2.Want(http.StatusOK, "", wire.Get, "/containers/nb/logs?stdout=1&since=1", "")
		if at := wire.ParseTime(<-since); time.Since(at) > time.Minute {
			t.Errorf("bob reads the log since %s", at)
		}
	})
}

func TestEveryNewRunOfAGivenContainerLacksItsSecrets(t *testing.T) {
	withUsers(t, func(w *apitest.World, n1, _ *apitest.Host) {
		w.As("carol", ledger.Member)
		n1.Create("fresh", withToken("", ""))
		n1.Create("service", withToken("", `"RestartPolicy":{"Name":"always"}`))
		n1.Create("fit", withToken(`,"ddocker.job":"fit"`, ""))
		n1.Create("copied", withToken("", ""))
		n1.Want(http.StatusNoContent, "", wire.Post, "/containers/service/start", "")
		time.Sleep(time.Minute)
		n1.Twin.Exit("fit", 1)
		time.Sleep(time.Hour)
		chown(w, http.StatusOK, "", "to=bob&from=carol")

		w.As("bob", ledger.Member)
		n1.Want(http.StatusConflict, "start it again", wire.Post, "/containers/fit/start", "") // this one is taken for its creator's
		for _, name := range []string{"fresh", "fit"} {
			n1.Want(http.StatusNoContent, "", wire.Post, "/containers/"+name+"/start", "")
			w.Settle()
			wantEmptied(w, name)
		}
		wantEmptied(w, apitest.Read[struct{ ID string }](w, n1.Want(http.StatusCreated, "", wire.Post, "/ddocker/containers/copied/debug", "{}")).ID)

		time.Sleep(time.Minute)
		n1.Twin.Reboot()
		time.Sleep(10 * time.Minute)
		wantEmptied(w, "service")
		n1.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/service/json", "")

		// Given back before a start, it still has them.
		chown(w, http.StatusOK, `"Warnings":[]`, "to=carol&kind=container&names=copied")
		w.As("carol", ledger.Member)
		n1.Want(http.StatusNoContent, "", wire.Post, "/containers/copied/start", "")
		if got := n1.Want(http.StatusOK, token, wire.Get, "/containers/copied/json", ""); strings.Contains(got.Body, engine.LabelEmptied) {
			t.Errorf("carol reads %s", got.Body)
		}
	})
}

func TestAnAdoptedContainerDoesNotStartWithItsSecrets(t *testing.T) {
	withUsers(t, func(w *apitest.World, n1, _ *apitest.Host) {
		if status, _, err := n1.Docker.Create(w.Context(), "outsider", "", []byte(withToken("", ""))); status != http.StatusCreated {
			t.Fatal(status, err)
		}
		w.Settle()
		chown(w, http.StatusOK, "These cannot start again", "to=bob&kind=container&names=outsider")

		w.As("bob", ledger.Member)
		n1.Want(http.StatusOK, "HF_TOKEN=***", wire.Get, "/containers/outsider/json", "")
		n1.Want(http.StatusForbidden, "secrets of its former owner", wire.Post, "/containers/outsider/start", "")
	})
}
