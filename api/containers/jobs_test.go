package containers_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

// member is the body of a create of a job's member. More are further labels, and then further fields.
func member(job, labels, fields string) string {
	return `{"Image":"busybox","Labels":{"ddocker.job":"` + job + `"` + labels + `}` + fields + `}`
}

func TestJobsOfOthersAreHiddenWhereVisibilityIsOwn(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Newest()
		w.SetVisibility("own")
		h := w.Hosts[0]
		w.As("bob", "member")
		h.Create("secret-1", member("secret", `,"ddocker.job.index":"1","ddocker.job.values":"lr=1"`, ""))
		h.Create("later", member("later", `,"ddocker.job.after":"secret"`, ""))
		h.Want(http.StatusOK, `"Values":"lr=1"`, wire.Get, protocol.PathJobs+"/secret", "")
		h.Want(http.StatusOK, "runs after secret", wire.Get, "/ddocker/queue", "")
		h.Want(http.StatusOK, "runs after secret", wire.Get, "/ddocker/why/later", "")
		w.As("eve", "member")
		h.Want(http.StatusNotFound, "No such job", wire.Get, protocol.PathJobs+"/secret", "")
		h.Want(http.StatusBadRequest, "you have no other job", wire.Post, "/containers/create", member("mine", `,"ddocker.job.after":"secret"`, ""))
		h.Want(http.StatusNotFound, "", wire.Post, "/ddocker/queue/later/join", "")
		for _, path := range []string{protocol.PathJobs, "/ddocker/queue"} {
			if got := h.Want(http.StatusOK, "", wire.Get, path, "").Body; strings.Contains(got, "secret") || strings.Contains(got, "later") {
				t.Errorf("%s shows %s", path, got)
			}
		}
	})
}

func TestAJobThatCannotBeIsRefusedWithTheReason(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Want(http.StatusConflict, "jobs need this version", wire.Post, "/containers/create", member("a", "", ""))
		w.Newest()
		for body, reason := range map[string]string{
			member("a b", "", ""):                                                "is not a name for a job",
			member("a", `,"ddocker.job.retries":"many"`, ""):                     "takes a number from 0 to 100",
			member("a", `,"ddocker.job.index":"501"`, ""):                        "takes a number from 0 to 500",
			member("a", `,"ddocker.job.values":"\u001b[2J"`, ""):                 "must be one line",
			member("a", "", `,"HostConfig":{"AutoRemove":true}`):                 "cannot have --rm",
			member("a", "", `,"HostConfig":{"RestartPolicy":{"Name":"always"}}`): "give --retries",
			`{"Image":"busybox","Labels":{"ddocker.job.after":"a"}}`:             "needs the label ddocker.job",
		} {
			h.Want(http.StatusBadRequest, reason, wire.Post, "/containers/create", body)
		}
	})
}

func TestTheLedgerKeepsNoBodyThatMayHaveASecret(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Newest()
		h := w.Hosts[0]
		h.Create("first", member("first", "", ""))
		for name, c := range map[string]struct{ labels, variable string }{
			"plain": {"", "SEED=1"}, "marked": {`,"ddocker.secrets":"SEED"`, "SEED=1"}, "named": {"", "hf_token=1"}, "proxy": {"", "HTTPS_PROXY=http://me:pw@proxy"},
		} {
			h.Create(name, member(name, `,"ddocker.job.after":"first"`+c.labels, `,"Env":["`+c.variable+`"]`))
			if p := w.Placement(name); p.IsPortable() != (name == "plain") {
				t.Errorf("%s has the body %q", name, p.Job.Body)
			}
		}
	})
}

func TestAPruneLeavesWhatAJobUnderWayNeeds(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Newest()
		h := w.Hosts[0]
		for index, name := range []string{"done", "failed", "runs"} {
			h.Create(name, member("lr", fmt.Sprintf(`,"ddocker.job.index":"%d"`, index+1), ""))
		}
		h.Network("needed")
		h.Network("unused")
		if _, _, err := h.Docker.CreateNetwork(w.Context(), []byte(`{"Name":"byhand"}`)); err != nil {
			t.Fatal(err)
		}
		h.Create("report", member("report", `,"ddocker.job.after":"lr"`, `,"HostConfig":{"NetworkMode":"needed"}`))
		time.Sleep(time.Second)
		h.Twin.Exit("done", 0)
		h.Twin.Exit("failed", 1)
		time.Sleep(time.Second)
		h.Want(http.StatusOK, "", wire.Post, "/containers/prune", "")
		apitest.WantList(t, "containers", slices.Sorted(slices.Values(h.ContainerNames())), "failed", "report", "runs")
		h.Want(http.StatusOK, `"NetworksDeleted":["byhand","unused"]`, wire.Post, "/networks/prune", "")
	})
}

func TestWhySaysHowAContainerHasFailedAlsoIfItKeepsItsPlace(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("big", apitest.Busybox)
		for code, words := range map[int]string{137: "exit code 137, out of memory", 3: "exit code 3: see"} {
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/big/start", "")
			h.Twin.Exit("big", code)
			time.Sleep(time.Second)
			h.Want(http.StatusOK, words, wire.Get, "/ddocker/why/big", "")
		}
	})
}

// rank is the body of a create of a gang's only member.
func rank(job, labels, fields string) string {
	return member(job, `,"ddocker.job.index":"1","ddocker.job.nodes":"1"`+labels, fields)
}

func TestAGangNeedsLevel13AndItsUsersRights(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.Propose(ledger.Command{Raise: &ledger.Raise{To: 12}})
		h.Want(http.StatusConflict, "jobs with --nodes need this version", wire.Post, "/containers/create", rank("g", "", ""))
		w.Newest()
		w.As("bob", "member")
		h.Want(http.StatusForbidden, "rdma", wire.Post, "/containers/create", rank("g", `,"ddocker.job.rdma":""`, ""))
		h.Want(http.StatusForbidden, "host-network", wire.Post, "/containers/create", rank("g", "", `,"HostConfig":{"NetworkMode":"host"}`))

		allowed := settings.Default()
		allowed.Allow = []string{settings.AllowRDMA}
		w.Configure(allowed)
		h.Want(http.StatusServiceUnavailable, "it has no active RDMA port", wire.Post, "/containers/create", rank("g", `,"ddocker.job.rdma":""`, ""))
		w.Propose(ledger.Command{Survey: &ledger.Survey{Node: h.ID, RDMA: true}})
		h.Create("g-0", rank("g", `,"ddocker.job.rdma":""`, ""))
		h.Want(http.StatusOK, `"PathOnHost":"/dev/infiniband"`, wire.Get, "/containers/g-0/json", "")
	})
}

func TestTheNameOfAGangComesBeforeTheStartOfAnID(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Newest()
		h := w.Hosts[0]
		name := h.Create("other", apitest.Busybox)[:12]
		h.Create("member", rank(name, "", ""))
		h.Want(http.StatusOK, "rank 0 of job "+name, wire.Get, "/ddocker/why/"+name, "")
		h.Want(http.StatusNotFound, "No such container", wire.Del, "/containers/"+name, "")
	})
}

func TestGangsOfOthersAreHiddenWhereVisibilityIsOwn(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Newest()
		w.SetVisibility("own")
		h := w.Hosts[0]
		w.As("bob", "member")
		h.Create("secret-0", rank("secret", "", ""))
		h.Want(http.StatusOK, `"Name":"secret"`, wire.Get, "/ddocker/queue", "")
		h.Want(http.StatusOK, "rank 0 of job secret", wire.Get, "/ddocker/why/secret", "")
		w.As("eve", "member")
		h.Create("mine-0", rank("mine", "", ""))
		if got := h.Want(http.StatusNotFound, "", wire.Post, "/containers/secret/stop", "").Body; strings.Contains(got, "secret-0") {
			t.Errorf("a stop says %s", got)
		}
		for _, path := range []string{protocol.PathJobs, "/ddocker/queue", "/ddocker/why/mine"} {
			if got := h.Want(http.StatusOK, "mine", wire.Get, path, "").Body; strings.Contains(got, "secret") || strings.Contains(got, "bob") {
				t.Errorf("%s shows %s", path, got)
			}
		}
	})
}

func TestTheJobOfAnotherUserIsNeverTheCallersOwn(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.Newest()
		h := w.Hosts[0]
		w.As("bob", "member")
		h.Create("eval", member("eval", `,"`+protocol.LabelSubmit+`":"cafe1234"`, ""))
		for user, own := range map[string]bool{"bob": true, "boss": false} {
			w.As(user, map[bool]ledger.Role{true: ledger.Member, false: ledger.Admin}[own])
			for _, path := range []string{protocol.PathJobs, protocol.PathJobs + "/eval"} {
				h.Want(http.StatusOK, fmt.Sprint(`"Own":`, own), wire.Get, path, "")
			}
			r, got := httptest.NewRequest(wire.Get, "http://docker/containers/eval/json", nil), httptest.NewRecorder()
			r.Header.Set("User-Agent", "ddocker/1")
			if h.API.ServeHTTP(got, r); got.Code != http.StatusOK || strings.Contains(got.Body.String(), "cafe1234") != own {
				t.Errorf("an older submit of %s gets %s", user, got.Body)
			}
		}
	})
}
