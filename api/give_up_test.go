package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/filters"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/protocol"
)

const ofShop = `"com.docker.compose.project":"shop"`

// shop is a cluster in which carol's compose service db runs on n2, and has a file in its volume.
type shop struct {
	*owned
	h, far *apitest.Host
	volume string // empty for an anonymous one
	old    string
}

// service returns compose's create of db. A host with a tilde is only preferred.
func (s *shop) service(host, more string) string {
	return fmt.Sprintf(`{"Image":"busybox","Env":["constraint:node==%s"],
		"Labels":{%s,"com.docker.compose.service":"db","com.docker.compose.container-number":"1","com.docker.compose.config-hash":"1"},
		"HostConfig":{"NetworkMode":"front","RestartPolicy":{"Name":"always"},"PortBindings":{"80/tcp":[{"HostPort":"8080"}]},
		"Mounts":[{"Type":"volume","Source":%q,"Target":"/data"}]%s}}`, host, ofShop, s.volume, more)
}

func withShop(t *testing.T, volume string, play func(s *shop)) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		s := &shop{owned: &owned{World: w, name: "db"}, h: w.Hosts[0], far: w.Hosts[1], volume: volume}
		w.Led.Store(true)
		w.As("carol", ledger.Member)
		s.do(wire.Post, "/networks/create", `{"Name":"front","Labels":{`+ofShop+`}}`)
		if volume != "" {
			s.do(wire.Post, "/volumes/create", `{"Name":"`+volume+`","Labels":{`+ofShop+`}}`)
		}
		w.RunAs("carol", "db", s.service("n2", `,"Memory":1073741824`))
		w.CopyFile("db", "/data")
		w.Settle()
		s.old = w.Placement("db").Container
		play(s)
	})
}

// down sends the requests of "compose down".
func (s *shop) down(query string) {
	s.Helper()
	if got := s.h.Ask(wire.Post, "/containers/db/stop", ""); got.Status >= http.StatusBadRequest {
		s.Fatalf("stop: %d %s", got.Status, got.Body)
	}
	s.do(wire.Del, "/containers/db?force=1"+query, "")
	if s.h.Ask(wire.Get, "/networks/front", "").Status != http.StatusNotFound {
		s.h.Want(http.StatusOK, `"Containers":{}`, wire.Get, "/networks/front", "")
		s.do(wire.Del, "/networks/front", "")
	}
}

// up sends those of "compose up", and wants this answer to the create.
func (s *shop) up(status int, words string) {
	s.Helper()
	s.h.Ask(wire.Post, "/networks/create", `{"Name":"front"}`) // it may exist
	if s.h.Want(status, words, wire.Post, "/containers/create?name=db", s.service("~n3", "")); status == http.StatusCreated {
		s.do(wire.Post, "/containers/db/start", "")
	}
}

func (s *shop) hasFile(container string) bool {
	return strings.Contains(s.h.Ask(wire.Get, "/containers/"+container+"/archive?path=/data", "").Body, "mine")
}

func (s *shop) heldOnFar() int64 {
	return ledger.See(s.h.Replica, func(l *ledger.Ledger) int64 { return l.Host(s.far.ID).Held.Memory })
}

// comeBack lets n2 return, and checks what is left there.
func (s *shop) comeBack() {
	s.Helper()
	s.far.Return()
	time.Sleep(2 * time.Minute)
	in := apitest.Read[struct {
		ID              string
		State           struct{ Running bool }
		Config          struct{ Labels map[string]string }
		HostConfig      struct{ RestartPolicy struct{ Name string } }
		NetworkSettings struct{ Networks map[string]struct{} }
	}](s.World, s.do(wire.Get, "/containers/db-on-n2/json", ""))
	_, connected := in.NetworkSettings.Networks["front"]
	if in.ID != s.old || in.State.Running || connected || in.HostConfig.RestartPolicy.Name == "always" || in.Config.Labels[wire.LabelProject] != "" {
		s.Errorf("the old container is %+v", in)
	}
	if p := s.Placement("db-on-n2"); p == nil || p.Owner != "carol" || !s.hasFile("db-on-n2") || s.heldOnFar() > 0 {
		s.Errorf("the old container is placed as %+v, and its host holds %d bytes", p, s.heldOnFar())
	}
}

func TestNothingIsGivenUpWhileOnlyTheAgentIsAway(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.StopAgent()
		s.Settle()
		s.h.Want(http.StatusServiceUnavailable, "only its agent is away", wire.Post, "/containers/db/stop", "")
		s.h.Want(http.StatusServiceUnavailable, "only its agent is away", wire.Del, "/containers/db?force=1", "")
		s.far.FailAndSettle()
		s.h.Want(http.StatusServiceUnavailable, `\"ddocker rm -f db\" or \"docker compose down\" gives it up`, wire.Del, "/containers/db", "")
		s.h.Want(http.StatusServiceUnavailable, `\"docker compose down\"`, wire.Post, "/containers/create?name="+s.old[:12]+"_db", s.service("~n3", ""))
		s.As("bob", ledger.Member)
		s.h.Want(http.StatusForbidden, "belongs to carol", wire.Del, "/containers/db?force=1", "")
	})
}

func TestAStopOnASilentMachineIsCarriedOutWhenItIsBack(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		warning, _ := url.PathUnescape(s.h.Want(http.StatusNoContent, "", wire.Post, "/containers/db/stop", "").Header.Get(protocol.HeaderWarning))
		s.WantWords(warning, "db may still be running")
		s.h.Want(http.StatusOK, "It is stopped when its host is back", wire.Get, protocol.FillPath(protocol.PathWhy, "db"), "")
		s.far.Return()
		time.Sleep(2 * time.Minute)
		if p := s.Placement("db"); s.runs() || !p.Stopped || p.StopOwed {
			s.Errorf("it runs: %t, and is placed as %+v", s.runs(), p)
		}
		s.do(wire.Post, "/containers/db/start", "")
		if time.Sleep(2 * time.Minute); !s.runs() {
			s.Error("its next run was stopped, too")
		}
	})
}

func TestAServiceThatWasGivenUpGetsItsFilesWhenItsHostIsBack(t *testing.T) {
	for volume, advice := range map[string]string{"rows": `\"ddocker volume rm rows\"`, "": `\"ddocker rm -v db\"`} {
		t.Run("volume "+volume, func(t *testing.T) {
			withShop(t, volume, func(s *shop) {
				s.far.FailAndSettle()
				s.down("")
				if rows := s.h.Ps("all=1"); len(rows) > 0 || s.heldOnFar() == 0 {
					s.Errorf("%v are listed, and n2 holds %d bytes", rows, s.heldOnFar())
				}
				s.do(wire.Post, "/networks/create", `{"Name":"front"}`)
				if got := s.h.Ask(wire.Post, "/containers/create?name=db", s.service("~n3", "")); !strings.Contains(got.Body, advice) {
					s.Fatalf("the create is answered with %d %s", got.Status, got.Body)
				}
				s.comeBack()
				if s.up(http.StatusCreated, ""); !s.hasFile("db") {
					s.Error("the service has not got its files")
				}
				s.do(wire.Post, "/ddocker/containers/db/backup?every=24h&now=1", "")
				if c := s.Placement("db").Backup.Copy; c == nil || len(c.Volumes)+len(c.Named) != 1 {
					s.Errorf("its backup is %+v", c)
				}
			})
		})
	}
}

func TestTheOwnerMayGoOnWithAnEmptyVolume(t *testing.T) {
	for volume, consent := range map[string]string{"rows": "/volumes/rows", "": "/containers/db?v=1"} {
		for _, role := range []ledger.Role{ledger.Member, ledger.Admin} {
			t.Run(fmt.Sprint("volume ", volume, " of a ", role), func(t *testing.T) {
				withShop(t, volume, func(s *shop) {
					s.far.FailAndSettle()
					s.down("")
					s.As("bob", ledger.Member)
					if got := s.h.Ask(wire.Del, consent, ""); got.Status < http.StatusBadRequest {
						s.Errorf("bob may agree for carol: %d", got.Status)
					}
					s.As("carol", role)
					s.do(wire.Del, consent, "")
					s.h.Want(http.StatusNotFound, "", wire.Del, consent, "")
					s.up(http.StatusCreated, "")
					if s.comeBack(); s.hasFile("db") {
						s.Error("the new service has the old files")
					}
					if volume != "" {
						s.wantOldVolume()
					}
				})
			})
		}
	}
}

// wantOldVolume checks that the volume on n2 is an ordinary one under another name, and blocks nothing.
func (s *shop) wantOldVolume() {
	s.Helper()
	apitest.WantList(s.T, "volumes", s.h.Volumes(), "rows", "rows-on-n2")
	if got := s.do(wire.Get, "/volumes?filters="+url.QueryEscape(`{"label":["`+wire.LabelProject+`"]}`), "").Body; strings.Contains(got, "rows-on-n2") {
		s.Errorf("compose finds it: %s", got)
	}
	s.wantFiles("rows-on-n2")
	s.do(wire.Post, "/ddocker/containers/db/move", `{"host":"n2"}`)
	if time.Sleep(time.Minute); s.Placement("db").Node != s.far.ID {
		s.Errorf("db has not moved: %+v", s.Placement("db").Migrated)
	}
	s.do(wire.Del, "/containers/db-on-n2", "")
	s.do(wire.Post, "/containers/create?name=brief", `{"Image":"busybox","Env":["constraint:node==n2"],"HostConfig":{"Binds":["unused:/d"]}}`)
	s.do(wire.Del, "/containers/brief", "")
	s.do(wire.Post, "/volumes/prune?filters="+url.QueryEscape(`{"all":["true"]}`), "")
	s.wantFiles("rows-on-n2")
	s.do(wire.Del, "/volumes/rows-on-n2", "")
	apitest.WantList(s.T, "volumes", s.h.Volumes(), "rows")
}

func TestAPruneSparesAnAnonymousVolumeThatWasGivenUp(t *testing.T) {
	withShop(t, strings.Repeat("a", 64), func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.do(wire.Del, "/volumes/"+s.volume, "")
		s.comeBack()
		s.do(wire.Del, "/containers/db-on-n2", "")
		s.As("alice", ledger.Admin)
		report, err := s.h.CLI(protocol.UserAgent("1")).VolumesPrune(s.Context(), filters.NewArgs(filters.Arg("label", protocol.LabelAllUsers)))
		if err != nil || len(report.VolumesDeleted) > 0 {
			t.Errorf("the prune has removed %q: %v", report.VolumesDeleted, err)
		}
		apitest.WantList(t, "volumes", s.h.Volumes(), s.volume+"-on-n2")
	})
}

func TestTheBackupOfAServiceThatWasGivenUpIsRestoredWithItsNetwork(t *testing.T) {
	for volume, advice := range map[string]string{"rows": `ddocker volume restore rows\"`, "": `ddocker start --from-backup db\"`} {
		t.Run("volume "+volume, func(t *testing.T) {
			withShop(t, volume, func(s *shop) {
				s.do(wire.Post, "/ddocker/containers/db/backup?every=24h&now=1", "")
				s.far.FailAndSettle()
				s.down("")
				s.do(wire.Post, "/networks/create", `{"Name":"front"}`)
				if got := s.h.Ask(wire.Post, "/containers/create?name=db", s.service("~n3", "")); !strings.Contains(got.Body, advice) {
					s.Fatalf("the create is answered with %d %s", got.Status, got.Body)
				}
				s.do(wire.Del, "/networks/front", "")
				offer := apitest.Read[protocol.RestoreOffer](s.World, s.do(wire.Get, "/ddocker/containers/db/revive", ""))
				s.do(wire.Post, fmt.Sprint("/ddocker/containers/db/revive?copy=", offer.Copy), "")
				s.do(wire.Post, "/containers/db/start", "")
				s.comeBack()
				apitest.WantList(t, "compose's containers", apitest.FormatContainers(s.h.Ps("all=1&filters="+url.QueryEscape(`{"label":["`+wire.LabelProject+`=shop"]}`))), "db on "+offer.To)
				if !s.hasFile("db") || !slices.Contains(s.h.Networks(), "front") || !offer.Removed || len(offer.Beside) > 0 {
					s.Errorf("after %+v it has its file: %t, and the networks are %v", offer, s.hasFile("db"), s.h.Networks())
				}
				if volume != "" {
					s.wantOldVolume()
				}
			})
		})
	}
}

func TestAVolumeThatOnlyAnOldContainerMountsGivesItsNameUp(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.comeBack()
		s.do(wire.Del, "/volumes/rows", "")
		apitest.WantList(t, "volumes", s.h.Volumes(), "rows-on-n2")
		s.do(wire.Del, "/containers/db-on-n2?v=1", "")
		apitest.WantList(t, "volumes", s.h.Volumes())
	})
}

func TestAContainerThatIsGoneWhenItsHostReturnsHoldsNothing(t *testing.T) {
	withShop(t, "", func(s *shop) {
		s.far.FailAndSettle()
		s.down("&v=1")
		s.up(http.StatusCreated, "")
		s.must(s.far.Docker.Remove(s.Context(), s.old, true, false))
		s.far.Return()
		if time.Sleep(2 * time.Minute); s.heldOnFar() > 0 {
			s.Errorf("n2 holds %d bytes", s.heldOnFar())
		}
	})
}

func TestARecreateThatComposeBreaksOffLeavesNoContainer(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		resume := s.far.PauseAt(crash.CreateMade)
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		r, err := http.NewRequestWithContext(ctx, wire.Post, "http://ddocker/containers/create?name="+s.old[:12]+"_db", strings.NewReader(s.service("n2", "")))
		s.must(err)
		r.Header.Set("Content-Type", "application/json")
		if _, err := s.h.Client.RoundTrip(r); err == nil {
			s.Fatal("the create has ended")
		}
		s.Settle()
		apitest.WantList(t, "containers", s.far.ContainerNames(), slices.Sorted(slices.Values([]string{s.old[:12] + "_db", "db"}))...)
		resume()
		s.Settle()
		apitest.WantList(t, "containers", s.far.ContainerNames(), "db")
	})
}

func TestAnImageThatNoHostDescribesMayHaveVolumes(t *testing.T) {
	withShop(t, "", func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.do(wire.Post, "/networks/create", `{"Name":"front"}`)
		for _, h := range s.Hosts {
			h.Twin.RefuseWith(http.StatusInternalServerError, func(r *http.Request) string {
				if strings.HasSuffix(r.URL.Path, "/json") && strings.Contains(r.URL.Path, "busybox") {
					return "disk trouble"
				}
				return ""
			})
		}
		withoutMounts := strings.Replace(s.service("~n3", ""), `"Mounts"`, `"Unread"`, 1)
		s.h.Want(http.StatusInternalServerError, "disk trouble", wire.Post, "/containers/create?name=db", withoutMounts)
		s.h.Want(http.StatusInternalServerError, "disk trouble", wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"ddocker.failover":"true"}}`)
	})
}

func TestOneReplicaWithAnotherNumberInheritsTheAnonymousVolumes(t *testing.T) {
	withShop(t, "", func(s *shop) {
		replica := func(number string) string {
			return strings.NewReplacer(`number":"1"`, `number":"`+number+`"`, "8080", "808"+number).Replace(s.service("~n3", ""))
		}
		s.far.FailAndSettle()
		s.do(wire.Del, "/containers/db?force=1", "")
		s.h.Want(http.StatusConflict, "would get an empty volume", wire.Post, "/containers/create?name=db-2", replica("2"))
		s.comeBack()
		resume := s.far.PauseAt(crash.CreateMade)
		var creates sync.WaitGroup
		for _, number := range []string{"2", "3"} {
			creates.Go(func() {
				s.h.Want(http.StatusCreated, "", wire.Post, "/containers/create?name=db-"+number, replica(number))
			})
		}
		s.Settle()
		resume()
		if creates.Wait(); s.hasFile("db-2") == s.hasFile("db-3") {
			t.Errorf("both or neither have the file: %t", s.hasFile("db-2"))
		}
	})
}

func TestWhatIsOnASilentMachineIsExplainedAndInspected(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.h.Want(http.StatusOK, `because host n2 does not answer (see \"ddocker nodes\"). \"ddocker rm -f db\"`, wire.Get, protocol.FillPath(protocol.PathWhy, "db"), "")
		s.h.Want(http.StatusOK, "host n2 does not answer", wire.Get, "/volumes/rows", "")
		s.down("")
		s.do(wire.Post, "/networks/create", `{"Name":"front"}`)
		if got := s.h.Ask(wire.Post, "/containers/create?name=db", s.service("~n3", "")); !strings.Contains(got.Body, `"volume rows is on host n2, which does not answer; `) {
			s.Errorf("the create is answered with %s", got.Body)
		}
		s.do(wire.Del, "/volumes/rows", "")
		s.up(http.StatusCreated, "")
		s.As("root", ledger.Admin)
		given := apitest.Read[protocol.Things](s.World, s.do(wire.Post, protocol.PathChown+"?from=carol&to=root&kind=volume", ""))
		if len(given.Things) != 2 || slices.ContainsFunc(given.Things, func(one protocol.Thing) bool { return strings.Contains(one.Name, "--") }) {
			s.Errorf("chown names %+v", given.Things)
		}
		gone := apitest.Read[protocol.Departure](s.World, s.do(wire.Del, "/ddocker/nodes/n2", ""))
		if len(gone.Containers) != 1 || gone.Containers[0].Name != "db-on-n2" || !slices.Equal(gone.Volumes, []string{"rows-on-n2"}) {
			s.Errorf("the host takes along %+v", gone)
		}
	})
}

func TestWhatIsLeftOnAHostIsExplainedAndShowsInADrain(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.do(wire.Del, "/volumes/rows", "")
		s.up(http.StatusCreated, "")
		s.comeBack()
		s.h.Want(http.StatusOK, "It is the old db, which was given up", wire.Get, protocol.FillPath(protocol.PathWhy, "db-on-n2"), "")
		s.As("root", ledger.Admin)
		const drain = "/ddocker/nodes/n2/evacuation"
		s.do(wire.Post, drain+"?by="+time.Now().UTC().Format(time.RFC3339), "")
		time.Sleep(time.Minute)
		e := apitest.Read[protocol.Evacuation](s.World, s.do(wire.Get, drain, ""))
		if len(e.Containers) != 1 || e.Containers[0].Name != "db-on-n2" || e.Containers[0].State != protocol.EvacueeStays || !e.Containers[0].Old {
			t.Errorf("the drain shows %+v", e.Containers)
		}
		if want := []protocol.Belonging{{Name: "rows-on-n2", User: "carol"}}; !slices.Equal(e.Volumes, want) {
			t.Errorf("the drain shows the volumes %+v", e.Volumes)
		}
	})
}

// listAsCompose returns the containers on which compose acts.
func (s *shop) listAsCompose() []apitest.Listed {
	return s.h.Ps("all=1&filters=" + url.QueryEscape(`{"label":["`+wire.LabelProject+`=shop","com.docker.compose.config-hash"]}`))
}

func TestAnUnfinishedRecreateIsGivenUpWithTheOldContainer(t *testing.T) {
	for _, isOldGone := range []bool{false, true} {
		withShop(t, "", func(s *shop) {
			in := apitest.Read[struct{ Mounts []struct{ Name string } }](s.World, s.do(wire.Get, "/containers/db/json", ""))
			inherits := strings.NewReplacer("8080", "8081", `"Source":""`, `"Source":"`+in.Mounts[0].Name+`"`)
			s.do(wire.Post, "/containers/create?name="+s.old[:12]+"_db", inherits.Replace(s.service("n2", "")))
			s.far.FailAndSettle()
			if s.far.Replica.Cut(true); isOldGone {
				s.must(s.far.Docker.Remove(s.Context(), s.old, true, false))
			}
			s.down("")
			apitest.WantList(t, "containers", apitest.FormatContainers(s.h.Ps("all=1")))
			s.up(http.StatusConflict, "would get an empty volume")
			s.far.Replica.Cut(false)
			s.far.Return()
			time.Sleep(2 * time.Minute)
			if s.up(http.StatusCreated, ""); !s.hasFile("db") {
				t.Errorf("the service has not got its files; the old container was gone: %t", isOldGone)
			}
			apitest.WantList(t, "compose's containers", apitest.FormatContainers(s.listAsCompose()), "db on n2")
		})
	}
}

func TestComposeDownLeavesNothingOfAnUnfinishedRecreate(t *testing.T) {
	for _, to := range []string{"n2", "n3"} {
		for _, dead := range []string{"n2", "n3"} {
			for _, isRemoved := range []bool{false, true} {
				t.Run(fmt.Sprintf("to %s, %s is down, removed %t", to, dead, isRemoved), func(t *testing.T) {
					withShop(t, "rows", func(s *shop) {
						body := `{"Image":"busybox","Env":["constraint:node==` + to + `"],"Labels":{` + ofShop + `,"com.docker.compose.config-hash":"2"}}`
						s.do(wire.Post, "/containers/create?name="+s.old[:12]+"_db", body)
						if s.Host("id-" + dead).FailAndSettle(); isRemoved {
							s.Propose(ledger.Command{Remove: &ledger.Remove{Node: "id-" + dead}})
						}
						for _, c := range s.listAsCompose() {
							s.do(wire.Del, "/containers"+c.Names[0]+"?force=1", "")
						}
						apitest.WantList(t, "containers", apitest.FormatContainers(s.h.Ps("all=1")))
					})
				})
			}
		}
	}
}

func TestARecreateOfAContainerThatWasGivenUpMeanwhileGetsNoEmptyVolume(t *testing.T) {
	withShop(t, "", func(s *shop) {
		s.far.FailAndSettle()
		s.do(wire.Del, "/containers/db?force=1", "")
		s.h.Want(http.StatusConflict, "would get an empty volume", wire.Post, "/containers/create?name="+s.old[:12]+"_db", s.service("~n3", ""))
	})
}

func TestNoGivingUpIsAdvisedWithoutAQuorum(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.h.API.Cfg.Raft = votedBy{s.h.API.Cfg.Raft, []string{s.h.ID, s.far.ID}}
		s.h.Want(http.StatusOK, "while most voters are up", wire.Get, protocol.FillPath(protocol.PathWhy, "db"), "")
	})
}

// votedBy is a raft with other voters.
type votedBy struct {
	fleet.Raft
	voters []string
}

func (r votedBy) Status() consensus.Status { return consensus.Status{Voters: r.voters} }

func TestAQueuedContainerThatLeavesASilentMachineIsListedOnce(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Led.Store(true)
		h := w.Hosts[0]
		for _, host := range []string{"n2", "n3"} {
			h.Create("on-"+host, `{"Image":"busybox","Env":["constraint:node==`+host+`"],"HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`)
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/on-"+host+"/start", "")
		}
		h.Create("next", `{"Image":"busybox","Env":["constraint:node!=n1"],"Labels":{"ddocker.job":"next"},"HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`)
		dead, other := "n2", "n3"
		if w.Placement("next").Node != "id-n2" {
			dead, other = other, dead
		}
		w.Host("id-" + dead).FailAndSettle()
		h.Want(http.StatusNoContent, "", wire.Del, "/containers/on-"+other+"?force=1", "")
		time.Sleep(time.Minute)
		apitest.WantList(t, "containers", apitest.FormatContainers(h.Ps("all=1")), "next on "+other, "on-"+dead+" on "+dead+", unreachable")
		if gone := h.Want(http.StatusOK, "on-"+dead, wire.Del, "/ddocker/nodes/"+dead, ""); strings.Contains(gone.Body, "next") {
			t.Errorf("the host takes along %s", gone.Body)
		}
	})
}

func TestTheOwnerCanGoOnIfTheFilesCannotLeaveADrainedHost(t *testing.T) {
	for volume, way := range map[string]struct{ advice, path string }{"rows": {"volume rm rows", "/volumes/rows"}, "": {"rm db-on-n2", "/containers/db-on-n2"}} {
		t.Run("volume "+volume, func(t *testing.T) {
			withShop(t, volume, func(s *shop) {
				unfollowed := ledger.See(s.h.Replica, (*ledger.Ledger).Settings)
				unfollowed.VolumeFollow = new(int64)
				s.Propose(ledger.Command{Configure: &unfollowed})
				s.far.FailAndSettle()
				s.down("")
				s.Propose(ledger.Command{Drain: &ledger.Drain{Node: s.far.ID, By: "root"}})
				s.comeBack()
				s.h.Want(http.StatusOK, "which takes its volumes over", wire.Get, protocol.PathNotices, "")
				s.do(wire.Post, "/networks/create", `{"Name":"front"}`)
				if got := s.h.Ask(wire.Post, "/containers/create?name=db", s.service("~n3", "")); !strings.Contains(got.Body, `after \"ddocker `+way.advice+`\"`) {
					s.Fatalf("the create is answered with %d %s", got.Status, got.Body)
				}
				s.do(wire.Del, way.path, "")
				s.up(http.StatusCreated, "")
			})
		})
	}
}

func TestAServiceFetchesItsVolumeFromADrainedHostThatHasComeBack(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.Propose(ledger.Command{Drain: &ledger.Drain{Node: s.far.ID, By: "root"}})
		s.comeBack()
		s.up(http.StatusCreated, "volume rows (1B) moves from host n2")
		if p := s.Placement("db"); p.Node == s.far.ID || !s.hasFile("db") {
			t.Errorf("the service is on %s, and has its file: %t", p.Node, s.hasFile("db"))
		}
	})
}

func TestTheMoveOfAVolumeNamesTheOldContainerThatItLeaves(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.comeBack()
		plan := apitest.Read[protocol.MovePlan](s.World, s.do(wire.Post, protocol.FillPath(protocol.PathVolumeMove, "rows"), `{"dryRun":true}`))
		apitest.WantList(t, "left behind", plan.Behind, "db-on-n2")
	})
}

func TestARecreateOnADrainedHostNamesTheMoveOfItsAnonymousVolumes(t *testing.T) {
	withShop(t, "", func(s *shop) {
		s.Propose(ledger.Command{Drain: &ledger.Drain{Node: s.far.ID, By: "root"}})
		s.volume = apitest.Read[struct{ Mounts []struct{ Name string } }](s.World, s.do(wire.Get, "/containers/db/json", "")).Mounts[0].Name
		const advice = `only with their container: run \"ddocker move NAME HOST\" for db, then repeat this`
		s.h.Want(http.StatusServiceUnavailable, advice, wire.Post, "/containers/create?name="+s.old[:12]+"_db", s.service("~n3", ""))
	})
}

func TestAServiceThatHasInheritedAnAnonymousVolumeMovesAwayAndBack(t *testing.T) {
	withShop(t, "", func(s *shop) {
		move := func(host string) (why string) {
			s.do(wire.Post, "/ddocker/containers/db/move", `{"host":"`+host+`"}`)
			time.Sleep(2 * time.Minute)
			return s.Placement("db").Migrated.Why
		}
		s.far.FailAndSettle()
		s.down("")
		s.comeBack()
		s.up(http.StatusCreated, "")
		move("n3")
		if why := move("n2"); why != "" || !s.hasFile("db") {
			s.Errorf("db has not moved with its file: %s", why)
		}
	})
}

func TestTheOwnerHearsOfTheVolumeThatAnAdministratorRemovesWithAnOldContainer(t *testing.T) {
	withShop(t, "rows", func(s *shop) {
		s.far.FailAndSettle()
		s.down("")
		s.do(wire.Del, "/volumes/rows", "")
		s.comeBack()
		s.As("alice", ledger.Admin)
		s.do(wire.Del, "/containers/db-on-n2?v=1", "")
		s.As("carol", ledger.Member)
		s.Settle()
		s.h.Want(http.StatusOK, "volume rows-on-n2 on n2 was removed by alice", wire.Get, protocol.PathNotices, "")
	})
}

func TestTheNameOfAnAbsentContainerNeverMeansTheStartOfAnotherID(t *testing.T) {
	withShop(t, "", func(s *shop) {
		s.RunAs("carol", "bystander", apitest.BodyOn("n1"))
		id := s.Placement("bystander").Container
		name := id[:2]
		s.do(wire.Post, "/containers/db/rename?name=old", "") // the ID may begin with db
		s.do(wire.Post, "/containers/old/rename?name="+name, "")
		s.far.FailAndSettle()
		s.Propose(ledger.Command{Remove: &ledger.Remove{Node: s.far.ID, Force: true}})
		s.h.Want(http.StatusOK, `"Status":"lost"`, wire.Get, "/containers/"+name+"/json", "")
		s.h.Want(http.StatusNotFound, "it was on host n2", wire.Post, "/containers/"+name+"/kill", "")
		s.do(wire.Del, "/containers/"+name+"?force=1", "")
		s.do(wire.Del, "/containers/"+name+"?force=1&v=1", "") // what the service's next create advises
		s.h.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/"+id[:5]+"/json", "")
	})
}
