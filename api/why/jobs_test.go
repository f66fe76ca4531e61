package why_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
)

// member is the body of a create of a job's member. More are further labels, and then further fields.
func member(job, labels, fields string) string {
	return `{"Image":"busybox","Labels":{"ddocker.job":"` + job + `"` + labels + `}` + fields + `}`
}

// rank is the body of a create of a gang's only member.
func rank(job, labels, fields string) string {
	return member(job, `,"ddocker.job.index":"1","ddocker.job.nodes":"1"`+labels, fields)
}

func TestJobsOfOthersAreHiddenWhereVisibilityIsOwn(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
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

func TestWhySaysHowAContainerHasFailedAlsoIfItKeepsItsPlace(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("big", apitest.Busybox)
		for code, words := range map[int]string{137: "ran out of memory and ended with exit code 137", 3: "exit code 3: see"} {
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/big/start", "")
			h.Twin.Exit("big", code)
			time.Sleep(time.Second)
			h.Want(http.StatusOK, words, wire.Get, "/ddocker/why/big", "")
		}
	})
}

func TestGangsOfOthersAreHiddenWhereVisibilityIsOwn(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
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
		h := w.Hosts[0]
		w.As("bob", "member")
		h.Create("eval", member("eval", "", ""))
		for user, own := range map[string]bool{"bob": true, "boss": false} {
			w.As(user, map[bool]ledger.Role{true: ledger.Member, false: ledger.Admin}[own])
			for _, path := range []string{protocol.PathJobs, protocol.PathJobs + "/eval"} {
				h.Want(http.StatusOK, fmt.Sprint(`"Own":`, own), wire.Get, path, "")
			}
		}
	})
}

func TestAJobSaysWhichMemberItRunsAfterAndHow(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("sw-1", member("sw", `,"ddocker.job.index":"1"`, ""))
		h.Create("sw-2", member("sw", `,"ddocker.job.index":"2"`, ""))
		h.Create("all", member("all", `,"ddocker.job.after":"sw"`, ""))
		h.Create("one", member("one", `,"`+protocol.LabelJobAfterAny+`":"sw-2"`, ""))
		if all, one := readJob(w, "all").Note, readJob(w, "one").Note; all != "runs after sw" || one != "runs after sw-2 (even if it fails)" {
			t.Errorf("the notes are %q and %q", all, one)
		}
	})
}

func TestARetriedJobOnADeadHostSaysSoAndNamesTheWayOut(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Led.Store(true)
		h := w.Hosts[0]
		h.Create("fit", member("fit", `,"ddocker.node":"n2"`, ""))
		time.Sleep(time.Minute)
		w.Hosts[1].Twin.Exit(w.Placement("fit").Container, 1)
		time.Sleep(time.Minute)
		h.Want(http.StatusOK, "ddocker jobs retry fit", wire.Get, "/ddocker/why/fit", "")
		w.Hosts[1].FailAndSettle()
		h.Want(http.StatusNoContent, "", wire.Post, "/ddocker/queue/fit/join", "")
		if says := h.Want(http.StatusOK, "ddocker rm -f fit", wire.Get, "/ddocker/why/fit", "").Body; strings.Contains(says, "--move") {
			t.Errorf("why says %s", says)
		}
		if job := readJob(w, "fit"); job.Waits != 1 || job.Note != "fit: host n2 does not answer" {
			t.Errorf("the job is %+v", job)
		}
	})
}
