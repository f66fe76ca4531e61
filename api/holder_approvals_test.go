package api_test

import (
	"encoding/base64"
	"io/fs"
	"net/http"
	"strings"
	"syscall"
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
	redirected = "does not lead where it did"
	boxStart   = "/containers/box/start"
	boxRestart = "/containers/box/restart"
	boxFiles   = "/containers/box/archive?path=/"
)

func bindVolume(name, dir string) string {
	return `{"Name":"` + name + `","DriverOpts":{"type":"none","o":"bind","device":"` + dir + `"}}`
}

// createOutside creates a volume with plain docker.
func (s *scene) createOutside(name, dir string) {
	req, _ := http.NewRequestWithContext(s.Context(), wire.Post, "http://docker/volumes/create", strings.NewReader(bindVolume(name, dir)))
	req.Header.Set("Content-Type", wire.TypeJSON)
	resp, err := s.n2.Docker.RoundTripper().RoundTrip(req)
	if err != nil {
		s.Fatal(err)
	}
	resp.Body.Close()
}

func (s *scene) adoptVolume(to, name, dir string) {
	s.createOutside(name, dir)
	s.chown(to, "volume", "n2/"+name)
}

// forgetApprovals leaves the adopted things as a release before level 32 has stored them.
func (s *scene) forgetApprovals() { s.DropStored("adoptions", "approved") }

func TestAdoptedThingsKeepTheirRealPaths(t *testing.T) {
	for name, isEarlier := range map[string]bool{"earlier": true, "now": false} {
		t.Run(name, func(t *testing.T) {
			inScene(t, func(s *scene) {
				link := s.root + "/bob/link"
				point(t, link, "../alice/keys")
				s.adopt(link + ":/w")
				s.adoptVolume("bob", "old", link)
				if isEarlier {
					s.restartByEngine()
					s.forgetApprovals()
					s.n2.API.Containers.CheckAgain() // as at the start of the upgraded agent
					s.Settle()
					point(t, link, "../alice")
					time.Sleep(6 * time.Minute)
					s.n1.Want(200, `"Running":true`, wire.Get, "/containers/box/json", "")
				}

				point(t, link, "../alice")
				for user, role := range map[string]ledger.Role{"alice": ledger.Admin, "bob": ledger.Member} {
					s.As(user, role)
					s.n1.Want(403, redirected, wire.Post, boxRestart, "")
					s.n1.Want(403, redirected, wire.Get, boxFiles, "")
					s.n1.Want(403, redirected, wire.Post, "/containers/create", apitest.BodyWithVolume("old"))
				}

				point(t, link, "../alice/keys")
				s.RunAs("bob", "new", apitest.BodyWithVolume("old"))
				s.n1.Want(204, "", wire.Post, boxRestart, "")
				s.n1.Want(204, "", wire.Post, "/containers/box/stop", "")
				s.n1.Want(201, "", wire.Post, protocol.FillPath(protocol.PathDebug, "box")+"?name=copy", "{}")
				s.n1.Want(204, "", wire.Post, "/containers/copy/start", "")

				point(t, link, "../alice")
				s.chown("bob", "container", "box")
				s.n1.Want(204, "", wire.Post, boxStart, "")
			})
		})
	}
}

func TestAnEarlierAdoptionKeepsAColleaguesVolumeUntilThatIsGivenAway(t *testing.T) {
	inScene(t, func(s *scene) {
		s.adoptVolume("carol", "old", s.root+"/alice")
		s.adopt("old:/w")
		s.forgetApprovals()
		s.n1.Want(204, "", wire.Post, boxStart, "")
		s.chown("alice", "volume", "old")
		s.n1.Want(403, "belongs to alice", wire.Post, boxRestart, "")
	})
}

func TestAnAdminDoesNotFollowAUsersLink(t *testing.T) {
	inScene(t, func(s *scene) {
		const borrows = `{"Image":"busybox","HostConfig":{"VolumesFrom":["lender"]}}`
		s.n1.Create("box", s.body("", ""))
		s.n1.Create("lender", s.body("", ""))
		s.chown("alice", "container", "box")
		s.n1.Create("borrower", borrows)
		s.n1.Want(204, "", wire.Post, boxStart, "")
		s.n1.Want(200, "", wire.Post, protocol.FillPath(protocol.PathMove, "box"), `{"host":"n1"}`)
		time.Sleep(time.Minute)

		s.swapLink()
		s.n1.Want(403, redirected, wire.Post, boxRestart, "")
		s.n1.Want(403, "bind_roots", wire.Post, "/containers/create", borrows)
		s.n1.Want(403, redirected, wire.Post, "/containers/borrower/start", "")
	})
}

func TestADemotedAdminLosesAVolumeOutsideHisRoots(t *testing.T) {
	inScene(t, func(s *scene) {
		s.Propose(ledger.Command{AddUser: &ledger.AddUser{Name: "bob", Role: ledger.Admin}})
		s.As("bob", ledger.Admin)
		s.n1.Want(201, "", wire.Post, "/volumes/create", bindVolume("all", s.root))
		id := s.n1.Create("box", apitest.BodyWithVolume("all"))

		forecasts, _ := s.n2.API.ForecastStarts(s.Context(), fleet.Supposed{User: "bob", Role: ledger.Member}, []string{id})
		s.WantWords(forecasts[0].Refusal, "bind_roots")
		s.n1.Want(204, "", wire.Post, boxStart, "")
		s.Propose(ledger.Command{ChangeUser: &ledger.ChangeUser{Name: "bob", Role: ledger.Member}})
		s.n1.Want(403, "bind_roots", wire.Post, boxRestart, "")
	})
}

func TestAForecastSaysWhatTheStartSaysAfterTheChown(t *testing.T) {
	for _, c := range []struct {
		to      string
		kind    ledger.Kind
		refusal string
	}{{"alice", ledger.KindContainer, ""}, {"carol", ledger.Volume, "belongs to carol"}, {"carol", "", "bind_roots"}, {"carol", ledger.KindDataset, "may not read"}} {
		inScene(t, func(s *scene) {
			s.SetVisibility("own")
			s.n2.AddDataset("scans", "bob", map[string]string{"a": "1"})
			ids := []string{s.n1.Create("box", s.body(`,"ddocker.data":"scans:/in"`, `,"Mounts":[{"Type":"volume","Source":"data","Target":"/d"}]`))}
			change := fleet.Supposed{User: c.to}
			s.n1.Replica.View(func(l *ledger.Ledger) {
				change.Given, _ = l.PlanChown(&ledger.Chown{To: c.to, From: "bob", Kind: c.kind})
			})

			said, _ := s.n1.API.ForecastStarts(s.Context(), change, ids)
			s.WantWords(said[0].Refusal, c.refusal)

			s.As("alice", ledger.Admin)
			s.n1.Want(200, "", wire.Post, protocol.PathChown+"?from=bob&to="+c.to+"&kind="+string(c.kind), "")
			if got := s.n1.Ask(wire.Post, boxStart, ""); (got.Status == 204) != (said[0].Refusal == "") {
				t.Errorf("after the forecast %q: %d %s", said[0].Refusal, got.Status, got.Body)
			}

			s.n2.FailAndSettle()
			_, unanswered := s.n1.API.ForecastStarts(s.Context(), fleet.Supposed{}, ids)
			apitest.WantList(t, "unanswered", unanswered, "n2")
		})
	}
}

func TestARemovedUsersFilesCanBeRescuedAndHeCanReturn(t *testing.T) {
	inScene(t, func(s *scene) {
		remove := func() { s.n1.Want(204, "", wire.Del, protocol.FillPath(protocol.PathUser, "bob"), "") }
		s.run(`,"ddocker.backup":"24h"`, `,"RestartPolicy":{"Name":"always"}`)
		s.As("alice", ledger.Admin)
		remove()
		time.Sleep(6 * time.Minute)
		s.n1.Want(200, `"Running":true`, wire.Get, "/containers/box/json", "")
		s.n1.Want(200, "", wire.Post, protocol.FillPath(protocol.PathBackup, "box")+"?now=1", "")

		s.n1.Want(204, "", wire.Post, "/containers/box/stop", "")
		s.n1.Want(200, "", wire.Put, boxFiles, string(apitest.TarOf(t, "file", "x")))
		s.n1.Want(200, "", wire.Post, protocol.FillPath(protocol.PathMove, "box"), `{"host":"n1"}`)
		time.Sleep(time.Minute)
		apitest.WantList(t, "containers of n1", s.n1.ContainerNames(), "box")
		s.n1.Want(409, "its owner bob was removed", wire.Post, boxStart, "")

		s.Mu.Lock()
		s.Caller = &fleet.Caller{Name: "bob", Role: ledger.Member, Proof: fleet.ByAccount}
		s.Mu.Unlock()
		s.n1.Want(200, "", wire.Post, "/containers/box/wait", "")
		s.n1.Want(200, "", wire.Get, boxFiles, "")
		if !ledger.See(s.n1.Replica, func(l *ledger.Ledger) bool { return l.IsRemoved("bob") }) {
			t.Error("bob is back, although he has changed nothing")
		}
		s.n1.Want(204, "", wire.Post, boxStart, "")
		s.As("alice", ledger.Admin)
		remove()
		s.n1.Want(201, "", wire.Post, protocol.PathUsers+"?name=bob&role="+string(ledger.Member), "")
		s.n1.Want(204, "", wire.Post, boxRestart, "")
	})
}

func TestAUsersMoveLeavesTheLabsVolume(t *testing.T) {
	inScene(t, func(s *scene) {
		s.edit(func(s *settings.Settings) { s.Options = []string{"-v lab:/lab:ro"} })
		s.run(`,"ddocker.ports":"0"`, "")
		s.n1.Want(204, "", wire.Post, "/containers/box/stop", "")
		move := protocol.FillPath(protocol.PathMove, "box")
		for _, body := range []string{`{"host":"n1"}`, `{"start":true}`} {
			s.n1.Want(409, "is not yours", wire.Post, move, body)
		}
		s.As("alice", ledger.Admin)
		s.n1.Want(200, "", wire.Post, move, `{"host":"n1"}`)
	})
}

func TestAnOptionsPathInsideAUsersOwnRootCannotBeRedirected(t *testing.T) {
	inScene(t, func(s *scene) {
		s.AllowBinds(s.root, "-v "+s.root+"/$USER/work:/w")
		s.RunAs("bob", "box", `{"Image":"busybox","Labels":{"ddocker.ports":"0"}}`)
		s.swapLink()
		s.n1.Want(403, "bind_roots", wire.Post, boxRestart, "")
	})
}

const withOptions = `{"Image":"busybox","Labels":{"ddocker.ports":"0"}}`

func TestTheLabsVolumeOutlastsItsMakersRole(t *testing.T) {
	inScene(t, func(s *scene) {
		s.Propose(ledger.Command{AddUser: &ledger.AddUser{Name: "prof", Role: ledger.Admin}})
		s.As("prof", ledger.Admin)
		s.n1.Want(201, "", wire.Post, "/volumes/create", bindVolume("lab", s.root+"/bob/work"))
		s.edit(func(s *settings.Settings) { s.Options = []string{"-v lab:/lab"} })
		s.RunAs("carol", "box", withOptions)

		s.Propose(ledger.Command{RemoveUser: &ledger.RemoveUser{Name: "prof"}})
		s.n1.Want(204, "", wire.Post, boxRestart, "")
		s.n1.Want(200, "", wire.Get, boxFiles, "")
		s.RunAs("carol", "new", withOptions)

		s.chown("carol", "volume", "lab")
		s.swapLink()
		s.n1.Want(403, redirected, wire.Post, boxRestart, "")
	})
}

func TestAnOwnerlessVolumeOfTheOptionsIsNoBorrowedPath(t *testing.T) {
	inScene(t, func(s *scene) {
		s.createOutside("lab", s.root+"/alice")
		s.n1.Create("lender", s.body("", ""))
		s.edit(func(s *settings.Settings) { s.Options = []string{"-v lab:/lab"} })
		s.run(`,"ddocker.ports":"0"`, `,"VolumesFrom":["lender"]`)

		s.edit(func(s *settings.Settings) { s.Options = nil })
		s.n1.Want(403, "bind_roots", wire.Post, boxRestart, "")
	})
}

// linkingEngine describes paths, which the twin cannot: /link leads to /in, and all others are directories.
type linkingEngine struct{ http.RoundTripper }

func (e linkingEngine) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != wire.Head || !strings.HasSuffix(r.URL.Path, "/archive") {
		return e.RoundTripper.RoundTrip(r)
	}
	stat := map[string]any{"mode": fs.ModeDir}
	if r.URL.Query().Get("path") == "/link" {
		stat = map[string]any{"mode": fs.ModeSymlink, "linkTarget": "/in"}
	}
	header := http.Header{"X-Docker-Container-Path-Stat": {base64.StdEncoding.EncodeToString(wire.Raw(stat))}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: http.NoBody}, nil
}

func TestAnUnsharedDatasetStopsStartsButLeavesResults(t *testing.T) {
	inScene(t, func(s *scene) {
		const unreadable = "may not read any more"
		s.n2.API.Local.Engine = linkingEngine{s.n2.API.Local.Engine}
		s.n2.AddDataset("scans", "carol", map[string]string{"a": "1"})
		s.ShareDataset("scans", "carol")
		s.run(`,"ddocker.data":"carol/scans:/in","ddocker.failover":"10s"`, "")
		time.Sleep(time.Minute)
		s.Propose(ledger.Command{ShareDataset: &ledger.ShareDataset{Owner: "carol", Name: "scans", Private: true}})
		s.Settle()

		s.n1.Replica.View(func(l *ledger.Ledger) {
			box, _ := l.Resolve("box")
			s.WantWords(l.EstimateProtection(box.Placement, time.Now()).Detail, unreadable)
		})
		s.n1.Want(200, "ddocker dataset share", wire.Get, protocol.FillPath(protocol.PathWhy, "box"), "")
		s.n1.Want(409, unreadable, wire.Post, boxRestart, "")
		s.restartByEngine()
		time.Sleep(time.Minute)
		s.n1.Want(200, `"Running":false`, wire.Get, "/containers/box/json", "")

		s.n1.Want(200, "", wire.Put, boxFiles, string(apitest.TarOf(t, "out/file", "result")))
		s.n1.Want(200, "result", wire.Get, boxFiles+"out", "")
		for _, path := range []string{"", "in", "in/a", "out/../in", "link/a"} {
			s.n1.Want(403, unreadable, wire.Get, boxFiles+path, "")
		}
	})
}

func TestAChownWarnsOfPathsThatItCannotSee(t *testing.T) {
	inScene(t, func(s *scene) {
		const warning = "paths on n2 could not be examined"
		s.adoptVolume("bob", "old", s.root+"/alice")
		chown := string(wire.Raw([]protocol.PlannedRequest{{Method: wire.Post, URL: protocol.PathChown + "?to=carol&kind=volume&names=old"}}))

		s.n2.API.Local.EvalSymlinks = func(string) (string, error) { return "", syscall.EIO }
		s.n1.Want(200, warning, wire.Post, protocol.PathPlan, chown)
		s.n2.FailAndSettle()
		s.n1.Want(200, warning, wire.Post, protocol.PathPlan, chown)
	})
}
