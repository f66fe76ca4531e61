package blackbox

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/settings"
)

// member is the body of a create of a job's member. More are further labels, and then further fields.
func member(job, labels, fields string) string {
	return `{"Image":"busybox","Labels":{"ddocker.job":"` + job + `"` + labels + `}` + fields + `}`
}

func TestAJobThatCannotBeIsRefusedWithTheReason(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		for body, reason := range map[string]string{
			member("a b", "", ""):                                                "is not a name for a job",
			member("a", `,"ddocker.job.retries":"many"`, ""):                     "takes a number from 0 to 100",
			member("a", `,"ddocker.job.index":"501"`, ""):                        "takes a number from 0 to 500",
			member("a", `,"ddocker.job.values":"\u001b[2J"`, ""):                 "must be one line",
			member("a", "", `,"HostConfig":{"AutoRemove":true}`):                 "cannot have --rm",
			member("a", "", `,"HostConfig":{"RestartPolicy":{"Name":"always"}}`): "use --retries",
			`{"Image":"busybox","Labels":{"ddocker.job.after":"a"}}`:             "needs the label ddocker.job",
		} {
			h.Want(http.StatusBadRequest, reason, wire.Post, "/containers/create", body)
		}
	})
}

func TestTheLedgerKeepsNoBodyThatMayHaveASecret(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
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
		apitest.WantList(t, "containers", slices.Sorted(slices.Values(h.ContainerNames())), "done", "failed", "report", "runs")
		h.Want(http.StatusOK, `"NetworksDeleted":["byhand","unused"]`, wire.Post, apitest.OfAllUsers("/networks/prune"), "")
	})
}

func TestAPruneLeavesTheUnconfirmedContainerOfAMembersNextAttempt(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("fit", member("fit", "", ""))
		time.Sleep(time.Second)
		body := member("fit", fmt.Sprintf(`,%q:%q`, engine.LabelPlacement, w.Placement("fit").ID), "")
		if status, reply, err := h.Docker.Create(w.Context(), "next", "", []byte(body)); status != http.StatusCreated {
			t.Fatalf("%s: %v", reply, err)
		}
		h.Want(http.StatusOK, `"ContainersDeleted":null`, wire.Post, "/containers/prune", "")
	})
}

// rank is the body of a create of a gang's only member.
func rank(job, labels, fields string) string {
	return member(job, `,"ddocker.job.index":"1","ddocker.job.nodes":"1"`+labels, fields)
}

func TestAGangNeedsItsUsersRights(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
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
		h := w.Hosts[0]
		name := h.Create("other", apitest.Busybox)[:12]
		h.Create("member", rank(name, "", ""))
		h.Want(http.StatusOK, "rank 0 of job "+name, wire.Get, "/ddocker/why/"+name, "")
		h.Want(http.StatusNotFound, "No such container", wire.Del, "/containers/"+name, "")
	})
}
