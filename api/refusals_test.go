package api_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/machine/engine/enginetest"
	"ddocker/machine/gpu"
	"ddocker/protocol"
	"ddocker/settings"
)

// In all plays bob is the one who is refused. What he may not see is named diary, or belongs to carol.

// stage is a cluster of two hosts in which stopped containers rest.
type stage struct {
	*apitest.World
	n1, n2 *apitest.Host
	// secrets are words that give away what is not bob's.
	secrets []string
}

func onStage(t *testing.T, play func(s *stage)) {
	t.Helper()
	apitest.InWorld(t, 2, func(w *apitest.World) {
		rests := settings.Default()
		rests.ImageReplicas, rests.Stopped = 1, settings.StoppedRests
		w.Configure(rests)
		s := &stage{w, w.Hosts[0], w.Hosts[1], []string{"diary", "carol"}}
		s.as("bob")
		s.n2.Start("mine", "n2")
		play(s)
	})
}

func (s *stage) as(user string) {
	if user == "alice" {
		s.As(user, ledger.Admin)
	} else {
		s.As(user, ledger.Member)
	}
}

// keepSecret adds an ID to the secrets.
func (s *stage) keepSecret(id string) { s.secrets = append(s.secrets, ledger.Short(id)) }

// wantNoSecrets fails the test if the text gives something away.
func (s *stage) wantNoSecrets(what, text string) {
	s.Helper()
	if s.tellsSecrets(text) {
		s.Errorf("%s has one of %q: %s", what, s.secrets, text)
	}
}

func (s *stage) tellsSecrets(text string) bool {
	return slices.ContainsFunc(s.secrets, func(secret string) bool { return strings.Contains(text, secret) })
}

// refusal makes something be refused, and returns the answer.
type refusal func() apitest.Answer

func (s *stage) asks(method, path, body string) refusal {
	return func() apitest.Answer { return s.n1.Ask(method, path, body) }
}

// passOn returns what bob gets from n1 if the holder of his container answers so.
func (s *stage) passOn(answer func(w http.ResponseWriter)) apitest.Answer {
	engine := s.n2.API.Local.Proxy.Transport
	s.n2.API.Local.Proxy.Transport = apitest.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
		if !strings.HasSuffix(r.URL.Path, "/top") {
			return engine.RoundTrip(r)
		}
		w := &wire.Recorder{Headers: http.Header{}}
		answer(w)
		return w.Response(r), nil
	})
	defer func() { s.n2.API.Local.Proxy.Transport = engine }()
	return s.n1.Ask(wire.Get, "/containers/mine/top", "")
}

// passOnText is passOn for an engine, which sends only the text.
func (s *stage) passOnText(message string) string {
	return messageOf(s.passOn(func(w http.ResponseWriter) { wire.Fail(w, http.StatusConflict, "%s", message) }))
}

// fromHolder returns a refusal that the holder makes. It is for those that only a race brings about.
func (s *stage) fromHolder(err error) refusal {
	return func() apitest.Answer { return s.passOn(func(w http.ResponseWriter) { wire.FailWith(w, err) }) }
}

// messageOf returns the text of a refusal, or of the last message in a stream.
func messageOf(a apitest.Answer) (text string) {
	for lines := json.NewDecoder(strings.NewReader(a.Body)); ; {
		var m struct{ Message, Error, Status string }
		if err := lines.Decode(&m); err == io.EOF {
			return text
		} else if err != nil {
			return a.Body
		}
		text = m.Message + m.Error + m.Status
	}
}

// withGPU returns the body of a create for the GPU of n2.
func withGPU(labels string) string {
	return `{"Image":"busybox","Labels":{"ddocker.node":"n2"` + labels + `},"HostConfig":{"DeviceRequests":[{"Count":1,"Capabilities":[["gpu"]]}]}}`
}

// use lets a process use the GPU of n2, and waits until the GPU is unavailable.
func (s *stage) use(p gpu.Process) {
	device := apitest.GPU("GPU-n2", "0", "NVIDIA A100-SXM4-80GB", 80)
	device.Processes = []gpu.Process{p}
	s.n2.Machine.Plug(device)
	time.Sleep(time.Minute)
}

var carolsProcess = gpu.Process{PID: 312, User: "carol", Command: "diary (a); b"}

// commit gives a user an image, and returns its ID.
func (s *stage) commit(user, name string) string {
	s.as(user)
	s.n1.Create("base", apitest.BodyOn("n1"))
	s.n1.Want(http.StatusCreated, "", wire.Post, "/commit?container=base&repo="+name, "")
	s.n1.Want(http.StatusNoContent, "", wire.Del, "/containers/base", "")
	s.Settle()
	return s.ImageNamed(name + ":latest").ID
}

// carolUses gives bob an image from which carol has made a container, and returns its ID.
func (s *stage) carolUses() string {
	id := s.commit("bob", "tools")
	s.ShareImage("tools:latest")
	s.as("carol")
	s.keepSecret(s.n1.Create("diary", `{"Image":"tools","Labels":{"ddocker.node":"n1"}}`))
	s.Settle()
	return id
}

// plays set up the refusals that name what is not bob's.
var plays = map[string]func(s *stage) refusal{
	"create with a name that is taken": func(s *stage) refusal {
		s.as("carol")
		s.keepSecret(s.n1.Create("web", apitest.Busybox))
		return s.asks(wire.Post, "/containers/create?name=web", apitest.Busybox)
	},
	"logs of another user's container": func(s *stage) refusal {
		s.as("carol")
		s.n1.Create("web", apitest.Busybox)
		return s.asks(wire.Get, "/containers/web/logs?stdout=1", "")
	},
	"logs of another user's job": func(s *stage) refusal {
		s.as("carol")
		s.n1.Create("fit", `{"Image":"busybox","Labels":{"ddocker.job":"fit"}}`)
		return s.asks(wire.Get, "/containers/fit/logs?stdout=1", "")
	},
	"remove a dataset that is in use": func(s *stage) refusal {
		s.n1.AddDataset("images", "bob", map[string]string{"a": "text"})
		s.as("alice")
		s.n1.Create("diary", `{"Image":"busybox","Labels":{"ddocker.data":"bob/images:/data"}}`)
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/diary/start", "")
		return s.asks(wire.Del, protocol.PathDatasets+"/images", "")
	},
	"rename to the name of a container outside the cluster": func(s *stage) refusal {
		s.keepSecret(s.n2.CreateOutside("web"))
		return s.asks(wire.Post, "/containers/mine/rename?name=web", "")
	},
	"create with a port of the loopback": func(s *stage) refusal {
		const body = `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"PortBindings":{"80/tcp":[{"HostIp":"127.0.0.1","HostPort":"8081"}]}}}`
		s.as("carol")
		s.n1.Create("diary", body)
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/diary/start", "")
		return s.asks(wire.Post, "/containers/create?name=web", body)
	},
	"create for a card that a process uses": func(s *stage) refusal {
		s.PlugGPUs()
		s.use(carolsProcess)
		return s.asks(wire.Post, "/containers/create?name=web", withGPU(""))
	},
	"create for a card that a container uses without a grant": func(s *stage) refusal {
		s.PlugGPUs()
		s.as("carol")
		s.n1.Start("diary", "n2")
		s.use(gpu.Process{PID: 312, Container: s.Placement("diary").Container})
		return s.asks(wire.Post, "/containers/create?name=web", withGPU(""))
	},
	"create for a card that an unknown container uses": func(s *stage) refusal {
		s.PlugGPUs()
		id := strings.Repeat("ab", 32)
		s.keepSecret(id)
		s.use(gpu.Process{PID: 312, Container: id})
		return s.asks(wire.Post, "/containers/create?name=web", withGPU(""))
	},
	"create for a card that is held": func(s *stage) refusal {
		s.PlugGPUs()
		s.as("carol")
		s.n1.Create("diary", withGPU(""))
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/diary/start", "")
		return s.asks(wire.Post, "/containers/create?name=web", withGPU(""))
	},
	"create for a part of a card that is held as a whole": func(s *stage) refusal {
		s.PlugGPUs()
		s.as("carol")
		s.n1.Create("diary", withGPU(""))
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/diary/start", "")
		part := apitest.GPU("MIG-n2", "0:0", "NVIDIA A100-SXM4-80GB MIG 3g.40gb", 40)
		part.Of, part.Profile = "GPU-n2", "3g.40gb"
		s.n2.Machine.Plug(part)
		time.Sleep(time.Minute)
		return s.asks(wire.Post, "/containers/create?name=web", `{"Image":"busybox","HostConfig":{"DeviceRequests":[{"DeviceIDs":["MIG-n2"],"Capabilities":[["gpu"]]}]}}`)
	},
	"create while a container cannot be moved off its cores": func(s *stage) refusal {
		s.as("carol")
		s.n1.Start("diary", "n1")
		s.keepSecret(s.Placement("diary").Container)
		return func() apitest.Answer {
			for range 20 { // the host tries again for some seconds
				s.n1.Twin.Refuse(enginetest.Update)
			}
			return s.n1.Ask(wire.Post, "/containers/create?name=web", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NanoCpus":2000000000}}`)
		}
	},
	"start while a process uses the card": func(s *stage) refusal {
		s.PlugGPUs()
		s.n1.Create("train", withGPU(""))
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/train/start", "")
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/train/stop", "")
		time.Sleep(time.Minute)
		s.use(carolsProcess)
		return s.asks(wire.Post, "/containers/train/start", "")
	},
	"a granted card is used at the last moment": func(s *stage) refusal {
		s.PlugGPUs()
		s.use(carolsProcess)
		return s.fromHolder(ledger.Refuse(ledger.Busy, s.n2.Node.GPUs.Unusable([]string{"GPU-n2"})))
	},
	"start on the network of another user": func(s *stage) refusal {
		s.n1.Create("web", apitest.BodyOn("n2"))
		s.as("carol")
		s.n2.Network("diary")
		s.as("alice")
		s.n1.Want(http.StatusOK, "", wire.Post, "/networks/diary/connect", `{"Container":"web"}`)
		return s.asks(wire.Post, "/containers/web/start", "")
	},
	"create in the compose project of another user": func(s *stage) refusal {
		s.as("carol")
		s.n2.Network("shop_default")
		return s.asks(wire.Post, "/containers/create", `{"Image":"busybox","Labels":{"com.docker.compose.project":"shop"},"HostConfig":{"NetworkMode":"shop_default"}}`)
	},
	"the beginning of several containers' IDs": func(s *stage) refusal {
		s.as("carol")
		for seen := map[string]bool{}; ; {
			prefix := s.n1.Create(fmt.Sprint("diary", len(seen)), apitest.Busybox)[:1]
			if seen[prefix] {
				return s.asks(wire.Get, "/containers/"+prefix+"/json", "")
			}
			seen[prefix] = true
		}
	},
	"the beginning of several images' IDs": func(s *stage) refusal {
		s.n2.Replica.Cut(true) // or it reports its real images
		var images []ledger.Holding
		for _, digit := range []string{"1", "2"} {
			images = append(images, ledger.Holding{ID: "sha256:abcdef" + strings.Repeat(digit, 58)})
			s.keepSecret(images[len(images)-1].ID)
		}
		s.Propose(ledger.Command{Observe: &ledger.Observe{Node: s.n2.ID, Images: images, Seen: ledger.See(s.n1.Replica, (*ledger.Ledger).Index)}})
		return s.asks(wire.Get, "/images/abcdef/json", "")
	},
	"commit to a name that is taken": func(s *stage) refusal {
		s.keepSecret(s.commit("carol", "tools"))
		return s.asks(wire.Post, "/commit?container=mine&repo=tools", "")
	},
	"commit to a name that only the holder's engine knows": func(s *stage) refusal {
		s.n2.Replica.Cut(true) // or it reports the image
		s.keepSecret(s.n2.Twin.AddLayered("tools:latest", []byte("layer")))
		return s.asks(wire.Post, "/commit?container=mine&repo=tools", "")
	},
	"build with a name that is taken": func(s *stage) refusal {
		s.commit("carol", "tools")
		return s.asks(wire.Post, "/build?t=tools", "")
	},
	"pull a name that stays claimed": func(s *stage) refusal {
		s.n2.Replica.Cut(true) // or it releases the claim, of which it knows nothing
		s.Propose(ledger.Command{Claim: &ledger.Claim{Claim: "c1", Name: "tools:1", Node: s.n2.ID, Owner: "carol", Commit: true}})
		return s.asks(wire.Post, "/images/create?fromImage=tools&tag=1", "")
	},
	"pull the image of an administrator": func(s *stage) refusal {
		s.as("alice")
		s.secrets = append(s.secrets, "alice")
		s.Registry.Publish("reg:5000/app:1", []byte("first"))
		s.n1.Pull("reg:5000/app:1", "")
		return s.asks(wire.Post, "/images/create?fromImage=reg:5000/app&tag=1", "")
	},
	"run a private image": func(s *stage) refusal {
		s.commit("carol", "tools")
		return s.asks(wire.Post, "/containers/create", `{"Image":"tools"}`)
	},
	"run an image that needs a login": func(s *stage) refusal {
		s.as("carol")
		s.Registry.RequireAuth("hers")
		s.Registry.Publish("reg:5000/app:1")
		s.n1.Pull("reg:5000/app:1", "hers")
		return s.asks(wire.Post, "/containers/create", `{"Image":"reg:5000/app:1"}`)
	},
	"rmi of a name in use": func(s *stage) refusal {
		s.carolUses()
		return s.asks(wire.Del, "/images/tools", "")
	},
	"rmi of an ID in use": func(s *stage) refusal {
		return s.asks(wire.Del, "/images/"+s.carolUses(), "")
	},
	"rmi of a host's copy in use": func(s *stage) refusal {
		s.carolUses()
		s.as("bob")
		s.n1.Create("far", `{"Image":"tools","Labels":{"ddocker.node":"n2"}}`)
		s.Settle()
		return s.asks(wire.Del, "/images/tools@n1", "")
	},
	"rmi of an ID that has a name of another user": func(s *stage) refusal {
		id := s.commit("bob", "tools")
		s.ShareImage("tools:latest")
		s.as("carol")
		s.n1.Want(http.StatusCreated, "", wire.Post, "/images/tools/tag?repo=diary", "")
		return s.asks(wire.Del, "/images/"+id+"?force=1", "")
	},
	"rm of a network in use on another host": func(s *stage) refusal {
		s.n1.Network("shop")
		s.n1.Create("web", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"NetworkMode":"shop"}}`)
		s.as("alice")
		s.n1.Create("diary", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"NetworkMode":"shop"}}`)
		return s.asks(wire.Del, "/networks/shop", "")
	},
	"rm of a volume in use": func(s *stage) refusal {
		s.n1.Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"data"}`)
		s.as("alice")
		s.keepSecret(s.n1.Create("diary", apitest.BodyWithVolume("data")))
		return s.asks(wire.Del, "/volumes/data", "")
	},
}

// Each play is refused twice: with the names, and under "visibility": "own" without them. The first refusal also
// comes once more as plain text, as the log stores it.
func TestNoRefusalNamesWhatIsAnotherUsers(t *testing.T) {
	var played []string
	for name, play := range plays {
		t.Run(name, func(t *testing.T) {
			onStage(t, func(s *stage) {
				refused := play(s)
				s.as("bob")
				whole := messageOf(refused())
				if played = append(played, whole); !s.tellsSecrets(whole) {
					s.Fatalf("bob may see everything, and gets none of %q: %s", s.secrets, whole)
				}
				s.SetVisibility("own")
				got := refused()
				s.wantNoSecrets("the refusal", fmt.Sprint(got.Header, got.Body))
				if messageOf(got) == "" {
					s.Errorf("bob gets no reason: %+v", got)
				}
				// The asked host adds these holders, so they never come from another one.
				plain, _, _ := strings.Cut(whole, "; GPUs are held by ")
				s.wantNoSecrets("the refusal as plain text", s.passOnText(plain))
			})
		})
	}
	if len(played) < len(plays) {
		t.Skip("some plays were not chosen or have failed: IT IS NOT CHECKED THAT EACH REFUSAL HAS ONE")
	}
	verdicts := readVerdicts(t)
	for _, s := range findSites(t) {
		if verdicts[s.String()] == "hidden" && !slices.ContainsFunc(played, s.made) {
			t.Errorf("no play brings about this refusal: %s", s)
		}
	}
}

func TestRefusalsThatNameNoOtherUsersThingsArriveUnchanged(t *testing.T) {
	sites, verdicts := findSites(t), readVerdicts(t)
	onStage(t, func(s *stage) {
		s.SetVisibility("own")
		for _, site := range sites {
			text := site.sentence(func(string) string { return "mine" })
			if text == "" || verdicts[site.String()] == "hidden" || verdicts[site.String()] == "admins" {
				continue
			}
			if got := s.passOnText(text); got != text {
				s.Errorf("%s arrives as: %s", site, got)
			}
		}
	})
}

func TestRefusalsStillNameWhatIsTheCallersOwn(t *testing.T) {
	onStage(t, func(s *stage) {
		image := s.commit("bob", "tools")
		id := s.n1.Create("web", `{"Image":"tools","Labels":{"ddocker.node":"n1"},"HostConfig":{"Binds":["data:/d"]}}`)
		s.SetVisibility("own")
		for words, refused := range map[string]refusal{
			`by container "` + id + `" on host n1. You`: s.asks(wire.Post, "/containers/create?name=web", apitest.Busybox),
			"container web on host n1 is using":         s.asks(wire.Del, "/images/tools", ""),
			"volume is in use - [" + id + "]":           s.asks(wire.Del, "/volumes/data", ""),
			", as " + ledger.Short(image):               s.asks(wire.Post, "/commit?container=mine&repo=tools", ""),
		} {
			got := messageOf(refused())
			s.WantWords(got, words)
			s.WantWords(s.passOnText(got), words)
		}
	})
}

// The twin of the engine does not say these.
func TestRefusalsOfRealEnginesLoseTheirNames(t *testing.T) {
	onStage(t, func(s *stage) {
		s.SetVisibility("own")
		for said, want := range map[string]string{
			`error while removing network: network shop has active endpoints (name:"mine" id:"0a1b", name:"diary" id:"2c3d")`: `error while removing network: network shop has active endpoints (containers of somebody)`,
			`error while removing network: network shop has active endpoints (name:"mine" id:"0a1b")`:                         `error while removing network: network shop has active endpoints (name:"mine" id:"0a1b")`,
			`cannot create network 0a1b (br-0a1b): conflicts with network 2c3d (br-2c3d): networks have overlapping IPv4`:     `cannot create network 0a1b (br-0a1b): conflicts with another network: networks have overlapping IPv4`,
			`network dm-2c3d is already using parent interface eth0`:                                                          `another network is already using parent interface eth0`,
			`conflict: unable to delete 0a1b (cannot be forced) - image is being used by running container 2c3d`:              `conflict: unable to delete 0a1b (cannot be forced) - image is being used by a container of somebody`,
			`conflict: unable to delete tools:latest (must be forced) - container 2c3d is using its referenced image 0a1b`:    `conflict: unable to delete tools:latest (must be forced) - a container of somebody is using its referenced image 0a1b`,
			`Conflict. The container name "/web" is already in use by container "2c3d". You have to remove (or rename) that…`: `Conflict. The container name "/web" is already in use by a container of somebody. You have to remove (or rename) that…`,
		} {
			if got := s.passOnText(said); got != want {
				s.Errorf("got  %s\nwant %s", got, want)
			}
		}
	})
}

// No pattern knows this sentence.
func TestAHoldersRefusalIsHiddenByItsValueAndKeepsItsKind(t *testing.T) {
	onStage(t, func(s *stage) {
		err := ledger.Refuse(ledger.Conflict, ledger.Sentencef("%s is in the way", ledger.NameContainer("diary", "carol")))
		s.WantWords(messageOf(s.fromHolder(err)()), "diary is in the way")
		s.SetVisibility("own")
		got := s.fromHolder(err)()
		if messageOf(got) != "a container of somebody is in the way" || got.Header.Get(protocol.HeaderRefusal) != "conflict" {
			s.Errorf("got %+v", got)
		}
	})
}

func TestNoListSaysWhoHasAnUnavailableGPU(t *testing.T) {
	onStage(t, func(s *stage) {
		s.PlugGPUs()
		s.use(carolsProcess)
		s.n1.Create("train", withGPU(`,"ddocker.wait":""`))
		s.as("carol")
		s.n1.Start("diary", "n2")
		s.n1.Create("diary2", strings.Replace(withGPU(`,"ddocker.wait":""`), `"Labels"`, `"Env":["affinity:container==diary"],"Labels"`, 1))
		s.as("bob")
		paths := []string{"queue", "nodes", "nodes/n2", "gpus", "now"}
		for _, path := range paths {
			s.n1.Want(http.StatusOK, "(pid 312, carol)", wire.Get, "/ddocker/"+path, "")
		}
		s.SetVisibility("own")
		for _, path := range append(paths, "why/train") {
			s.wantNoSecrets(path, s.n1.Want(http.StatusOK, "", wire.Get, "/ddocker/"+path, "").Body)
		}
		s.n1.Want(http.StatusOK, "1 unavailable: used by somebody, outside any container", wire.Get, "/ddocker/queue", "")
		s.wantNoSecrets("why", s.n1.Want(http.StatusOK, "", wire.Post, "/ddocker/why", withGPU("")).Body)
	})
}

// The kind says exactly whether the same create is accepted with the label that makes it wait.
func TestARefusalForLackOfCapacitySaysWhetherWaitingHelps(t *testing.T) {
	onStage(t, func(s *stage) {
		s.PlugGPUs()
		s.CreatePinned("fills1", "n1", 3)
		s.CreatePinned("fills2", "n2", 3)
		const gpus = `"HostConfig":{"NanoCpus":2000000000,"DeviceRequests":[{"Capabilities":[["gpu"]],`
		for name, c := range map[string]struct {
			body, words string
			want        ledger.Prospect
		}{
			"full":      {`"HostConfig":{"NanoCpus":2000000000}`, "n1 has 1 core free", ledger.Later},
			"full-gpus": {gpus + `"Count":2}]}`, "n1 has 1 core free", ledger.Later},
			"cores":     {`"HostConfig":{"NanoCpus":9000000000}`, "n1 has only 4 cores in all", ledger.Unfit},
			"memory":    {`"HostConfig":{"NanoCpus":2000000000,"Memory":99000000000}`, "n1 has only 16 GiB in all", ledger.Unfit},
			"gpus":      {gpus + `"Count":3}]}`, "n1 has only 2× GPU in all", ledger.Unfit},
			"model":     {gpus + `"Count":1,"Options":{"model":"H100"}}]}`, "n1 has no H100", ledger.Unfit},
			"rules":     {`"Env":["constraint:node==gpu*"]`, "n1 does not meet constraint:node==gpu*", ledger.Unfit},
		} {
			create := "/containers/create?name=" + url.QueryEscape(name)
			got := s.n1.Want(http.StatusServiceUnavailable, c.words, wire.Post, create, `{"Image":"busybox",`+c.body+`}`)
			waits := s.n1.Ask(wire.Post, create, `{"Image":"busybox","Labels":{"ddocker.wait":""},`+c.body+`}`)
			if kind := got.Header.Get(protocol.HeaderRefusal); kind != string(c.want) {
				s.Errorf("%s: the kind is %q, want %q", name, kind, c.want)
			}
			if c.want == ledger.Later && waits.Header.Get(protocol.HeaderWaits) != "true" || c.want == ledger.Unfit && waits.Body != got.Body {
				s.Errorf("%s: with the label it gets %+v", name, waits)
			}
		}
	})
}

func TestARefusedStartSaysWhetherWaitingHelps(t *testing.T) {
	onStage(t, func(s *stage) {
		s.PlugGPUs()
		s.n1.Create("train", withGPU(""))
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/train/start", "")
		s.n1.Want(http.StatusNoContent, "", wire.Post, "/containers/train/stop", "")
		time.Sleep(time.Minute)
		wantKind := func(want ledger.Prospect, query, advice string) {
			s.Helper()
			got := s.n1.Want(http.StatusServiceUnavailable, "cannot start on host n2", wire.Post, "/containers/train/start"+query, "")
			if kind := got.Header.Get(protocol.HeaderRefusal); kind != string(want) {
				s.Errorf("the kind is %q, want %q: %s", kind, want, got.Body)
			}
			s.n1.Want(http.StatusOK, advice, wire.Get, "/ddocker/why/train", "")
		}
		s.use(carolsProcess)
		wantKind(ledger.Later, "", "ddocker start --wait train")
		s.n2.Machine.Plug()
		time.Sleep(5 * time.Minute)
		wantKind(ledger.Unfit, "", "could not take it even if it were empty")
		wantKind(ledger.Unfit, "?ddocker.wait=", "could not take it even if it were empty")
	})
}
