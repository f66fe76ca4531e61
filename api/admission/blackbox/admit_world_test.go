package blackbox

import (
	"fmt"
	"strings"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

func TestWhatUsersMayNotSayReachesNoEngine(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		h := w.Hosts[0]
		padding := `"Labels":{"x":"` + strings.Repeat("x", wire.MaxBody-200) + `"}`
		for body, status := range map[string]int{
			`{"Image":"busybox","HostConfig":{"Privileged":true}}`:                                            403,
			`{"image":"busybox","hostconfig":{"privileged":true}}`:                                            403,
			`{"Image":"busybox","HO\u017fTCONFIG":{"PRIVILEGED":true}}`:                                       403,
			`{"Image":"busybox","HostConfig":{"Privileged":false,"privileged":true}}`:                         400,
			`{"Image":"busybox","HostConfig":{},"hostConfig":{"Privileged":true}}`:                            400,
			`{"Image":"busybox","HostConfig":{"Privileged":true}}{"Image":"busybox"}`:                         400,
			`{"Image":"busybox"} , {"HostConfig":{"Privileged":true}}`:                                        400,
			`{` + padding + `,"Image":"busybox","HostConfig":{"Privileged":true}}`:                            403,
			`{"Image":"busybox",` + padding + strings.Repeat(" ", 400) + `,"HostConfig":{"Privileged":true}}`: 400,
			`{"Image":"busybox","HostConfig":[{"Privileged":true}]}`:                                          400,
			`{"Image":"busybox","HostConfig":"{\"Privileged\":true}"}`:                                        400,
			"\xef\xbb\xbf" + `{"Image":"busybox","HostConfig":{"Privileged":true}}`:                           400,
		} {
			h.Want(status, "", wire.Post, "/containers/create?name=evil", body)
			for kind, chunked := range map[string]bool{"application/json; charset=utf-16": false, "text/json": false, "application/x-www-form-urlencoded": true, "": true, "Application/JSON": true} {
				if got := h.PostBody(kind, chunked, "/containers/create?name=evil", body); got.Status/100 != 4 {
					t.Errorf("%q, chunked: %v: %.200s: got %d %s", kind, chunked, body, got.Status, got.Body)
				}
			}
		}
		apitest.WantList(t, "containers", append(w.Hosts[0].ContainerNames(), w.Hosts[1].ContainerNames()...))
		// Unknown fields are dropped.
		h.Want(201, "", wire.Post, "/containers/create?name=plain", `{"Image":"busybox","Future":{"Privileged":true},"HostConfig":{"Future":true}}`)
		// A body that arrives in pieces is read as a whole.
		if got := h.PostBody("application/json", true, "/containers/create?name=pieces", apitest.Busybox); got.Status != 201 {
			t.Errorf("got %d %s", got.Status, got.Body)
		}
	})
}

func TestUsersJoinOnlyTheirOwnContainers(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("hers", apitest.BodyOn("n2"))
		w.As("bob", ledger.Member)
		id := h.Create("his", apitest.BodyOn("n2"))
		for field, words := range map[string]string{
			`"NetworkMode":"container:%s"`: "", `"IpcMode":"container:%s"`: "", `"PidMode":"container:%s"`: "", `"VolumesFrom":["%s:ro"]`: "", `"Links":["%s"]`: "",
		} {
			h.Want(403, words, wire.Post, "/containers/create?name=x", fmt.Sprintf(`{"Image":"busybox","HostConfig":{`+field+`}}`, "hers"))
			h.Want(404, "No such container: nobody", wire.Post, "/containers/create?name=x", fmt.Sprintf(`{"Image":"busybox","HostConfig":{`+field+`}}`, "nobody"))
		}
		h.Want(403, "", wire.Post, "/containers/create?name=x", `{"Image":"busybox","NetworkingConfig":{"EndpointsConfig":{"bridge":{"Links":["hers:db"]}}}}`)
		h.Create("both", `{"Image":"busybox","HostConfig":{"NetworkMode":"container:his","IpcMode":"container:`+id[:12]+`","VolumesFrom":["his:ro"]}}`)
		h.Create("linked", `{"Image":"busybox","HostConfig":{"Links":["his","his:db"]}}`)
		got := apitest.Read[struct {
			HostConfig struct {
				NetworkMode, IpcMode string
				VolumesFrom          []string
			}
		}](w, h.Want(200, "", wire.Get, "/containers/both/json", "")).HostConfig
		if got.NetworkMode != "container:"+id || got.IpcMode != "container:"+id || got.VolumesFrom[0] != id+":ro" {
			t.Errorf("the containers are not named by their IDs: %+v", got)
		}
		links := apitest.Read[struct{ HostConfig struct{ Links []string } }](w, h.Want(200, "", wire.Get, "/containers/linked/json", "")).HostConfig.Links
		apitest.WantList(t, "links", links, id+":his", id+":db")

		h.Want(201, "", wire.Post, "/networks/create", `{"Name":"linking"}`)
		h.Create("aliased", `{"Image":"busybox","HostConfig":{"NetworkMode":"linking"},"NetworkingConfig":{"EndpointsConfig":{"linking":{"Links":["later:db"]}}}}`)
		h.Want(200, `"later:db"`, wire.Get, "/containers/aliased/json", "")
	})
}

func TestANetworkThatIsNowhereIsNotWaitedFor(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		w.Hosts[0].Want(400, "network hers not found", wire.Post, "/containers/create?name=x", `{"Image":"busybox","HostConfig":{"NetworkMode":"hers"}}`)
		w.Hosts[0].Want(400, "network hers not found", wire.Post, "/containers/create?name=x", `{"Image":"busybox","NetworkingConfig":{"EndpointsConfig":{"hers":{}}}}`)
	})
}

func TestOtherRequestsAreAdmittedByTheList(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		w.As("bob", ledger.Member)
		h := w.Hosts[0]
		h.Create("web", apitest.Busybox)
		h.Want(204, "", wire.Post, "/containers/web/start", "")
		for _, c := range []struct{ path, body, words string }{
			{"/containers/web/exec", `{"Cmd":["true"],"Privileged":true}`, "Privileged is not allowed for ordinary users"},
			{"/containers/web/exec", `{"cmd":["true"],"pRIVILEGED":true}`, "Privileged"},
			{"/containers/web/update", `{"MemorySwap":-1}`, "MemorySwap"},
			{"/containers/web/update", `{"CpuShares":262144}`, "CpuShares"},
			{"/containers/web/update", `{"CgroupParent":"/"}`, "CgroupParent"},
			{"/containers/web/update", `{"Devices":[{"PathOnHost":"/dev/sda"}]}`, "Devices.PathOnHost /dev/sda"},
			{"/volumes/create", `{"Name":"v","DriverOpts":{"type":"none","o":"bind","device":"/"}}`, "DriverOpts"},
			{"/volumes/create", `{"Name":"v","driveropts":{"device":"/"}}`, "DriverOpts"},
			{"/volumes/create", `{"Name":"v","Driver":"sshfs"}`, "Driver sshfs"},
			{"/networks/create", `{"Name":"n","Driver":"macvlan","Options":{"parent":"eth0"}}`, "Driver macvlan"},
			{"/networks/create", `{"Name":"n","Options":{"com.docker.network.bridge.name":"docker0"}}`, "Options com.docker.network.bridge.name"},
			{"/networks/create", `{"Name":"n","IPAM":{"Config":[{"Subnet":"8.8.8.0/24"}]}}`, "IPAM.Config"},
			{"/networks/create", `{"Name":"n","ConfigOnly":true}`, "ConfigOnly"},
			{"/networks/host/connect", `{"Container":"web"}`, "network host is not allowed for ordinary users"},
			{"/networks/bridge/connect", `{"Container":"web","EndpointConfig":{"NetworkID":"abc"}}`, "EndpointConfig.NetworkID"},
			{"/networks/bridge/connect", `{"Container":"web","EndpointConfig":{"DriverOpts":{"a":"b"}}}`, "EndpointConfig.DriverOpts"},
			{"/build?networkmode=host", "", "NetworkMode host"},
			{"/build?networkmode=container:web", "", "networkmode container:web"},
			{"/build?cgroupparent=/x", "", "CgroupParent"},
			{"/build?securityopt=seccomp%3Dunconfined", "", "SecurityOpt seccomp=unconfined"},
			{`/build?ulimits=[{"name":"rtprio","soft":99,"hard":99}]`, "", "Ulimits.Name rtprio"},
			{"/build?memory=1&memswap=-1", "", "MemorySwap"},
			{"/build?entitlements=network.host", "", "entitlements network.host"},
		} {
			h.Want(403, c.words, wire.Post, c.path, c.body)
		}
		h.Want(400, "the same to Docker", wire.Post, `/build?ulimits=[{"Name":"nofile","name":"rtprio"}]`, "")
		h.Want(400, "given twice", wire.Post, `/build?networkmode=bridge&networkmode=host`, "")
		h.Want(400, "network hers not found", wire.Post, "/containers/create?name=y", `{"Image":"busybox","HostConfig":{"NetworkMode":"hers"}}`)
		w.As("alice", ledger.Admin)
		h.Want(201, "", wire.Post, "/containers/web/exec", `{"Cmd":["true"],"Privileged":true}`)
		h.Want(201, "", wire.Post, "/volumes/create", `{"Name":"v","DriverOpts":{"type":"none","o":"bind","device":"/"}}`)
	})
}

func TestAnAllowanceIsForUsers(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		w.As("bob", ledger.Member)
		h.Want(403, `with \"cap-add=SYS_PTRACE\" in \"allow\" of the settings`, wire.Post, "/containers/create?name=debug", `{"Image":"busybox","HostConfig":{"CapAdd":["SYS_PTRACE"]}}`)
		w.Allow("cap-add=SYS_PTRACE", "privileged")
		h.Create("debug", `{"Image":"busybox","HostConfig":{"CapAdd":["SYS_PTRACE"]}}`)
		h.Want(204, "", wire.Post, "/containers/debug/start", "")
		h.Want(201, "", wire.Post, "/containers/debug/exec", `{"Cmd":["true"],"Privileged":true}`)
		h.Want(403, `build is not allowed for ordinary users: an admin can allow it with \"build\"`, wire.Post, "/build", "")
		h.Want(403, "build is not allowed for ordinary users", wire.Post, "/session", "")
		h.Want(403, "build is not allowed for ordinary users", wire.Post, "/grpc", "")
	})
}

// Engines before 25 accept a HostConfig from old clients when a container starts. It was not
// checked when the container was created.
func TestAContainerIsStartedAsItWasCreated(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		h.Create("web", apitest.Busybox) // admins are refused, too: the ledger would not know
		for _, path := range []string{"/v1.23/containers/web/start", "/containers/web/start"} {
			h.Want(400, "starting container with non-empty request body", wire.Post, path, `{"Privileged":true}`)
			h.Want(400, "starting container with non-empty request body", wire.Post, path, `{"t":10}`)
			if got := h.PostBody("", true, path, `{"PidMode":"host"}`); got.Status != 400 {
				t.Errorf("%s: got %d %s", path, got.Status, got.Body)
			}
		}
		h.Want(204, "", wire.Post, "/v1.23/containers/web/start", " {} ")
		h.Want(304, "", wire.Post, "/containers/web/start", `{"t":0}`) // too short for a HostConfig
		h.Want(204, "", wire.Post, "/containers/web/restart", `{"Privileged":true}`)
		w.As("bob", ledger.Member)
		h.Create("his", apitest.Busybox)
		h.Want(403, "checkpoint-dir", wire.Post, "/containers/his/start?checkpoint=a&checkpoint-dir=/tmp", "")
		h.Want(204, "", wire.Post, "/containers/his/start", "null")
	})
}
