package blackbox

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

// publishing returns the body of a create that publishes port 80 at the given binding.
func publishing(at string) string {
	return `{"Image":"busybox","HostConfig":{"PortBindings":{"80/tcp":[` + at + `]}}}`
}

func TestAPortAtAnAddressGoesToTheHostThatHasIt(t *testing.T) {
	apitest.InWorld(t, 3, func(w *apitest.World) {
		w.Hosts[1].Machine.Address("192.0.2.2", "192.0.2.9")
		w.Hosts[2].Machine.Address("192.0.2.9")
		time.Sleep(time.Minute) // the hosts report their addresses
		for i, c := range []struct{ ip, on string }{
			{"192.0.2.2", "id-n2"}, {"127.0.0.1", "id-n1"}, {"127.0.0.2", "id-n1"}, {"::1", "id-n1"}, {"198.51.100.7", "id-n1"},
		} {
			name := fmt.Sprint("web", i)
			w.Hosts[0].Create(name, publishing(`{"HostIp":"`+c.ip+`","HostPort":"8080"}`))
			if p := w.Placement(name); p.Node != c.on {
				t.Errorf("port 8080 at %s is on %s, want %s", c.ip, p.Node, c.on)
			}
		}
		w.Hosts[2].Create("here", publishing(`{"HostIp":"192.0.2.9","HostPort":"8080"}`))
		if p := w.Placement("here"); p.Node != "id-n3" {
			t.Errorf("the container with the address of two hosts is on %s, want the one of them that was asked", p.Node)
		}
		// The port leads from this host's loopback to the host of the container.
		w.Hosts[0].Create("away", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"PortBindings":{"80/tcp":[{"HostIp":"127.0.0.1","HostPort":"81"}]}}}`)
		w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/away/start", "")
		w.Hosts[0].Want(http.StatusConflict, "Bind for 127.0.0.1:81 failed: port is already allocated, for container away on host n2",
			wire.Post, "/containers/create?name=no", publishing(`{"HostIp":"127.0.0.1","HostPort":"81"}`))
		w.Hosts[1].Want(http.StatusBadRequest, "host n1 (the request names host n1) and host n2 (a port at 127.0.0.1 was asked for there)",
			wire.Post, "/containers/create?name=no", `{"Image":"busybox","Labels":{"ddocker.node":"n1"},"HostConfig":{"PortBindings":{"80/udp":[{"HostIp":"127.0.0.1","HostPort":"81"}]}}}`)
	})
}

func TestContainersShareARangeOfPorts(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		const some = `{"HostPort":"8000-8001"}`
		var got []uint16
		for i := range 4 {
			name := fmt.Sprint("web", i)
			w.Hosts[i%2].Create(name, publishing(some))
			got = append(got, w.Placement(name).Grant.Ports[0].Host)
		}
		slices.Sort(got[2:]) // either host may be the first to get a second container
		if !slices.Equal(got, []uint16{8000, 8001, 8000, 8001}) {
			t.Errorf("the containers have ports %v", got)
		}
		w.Hosts[0].Want(http.StatusServiceUnavailable, "no host has port 8000-8001/tcp free", wire.Post, "/containers/create?name=more", publishing(some))
	})
}

func TestPortsThatEnginesDiscardAreNobodys(t *testing.T) {
	apitest.InWorld(t, 1, func(w *apitest.World) {
		for _, name := range []string{"one", "two"} {
			w.Hosts[0].Create(name, `{"Image":"busybox","HostConfig":{"NetworkMode":"host","PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`)
			if p := w.Placement(name); len(p.Grant.Ports) != 0 {
				t.Errorf("%s holds %v", name, p.Grant.Ports)
			}
		}
		w.Hosts[0].Create("web", publishing(`{"HostPort":"8080"}`))
	})
}
