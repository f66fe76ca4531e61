package blackbox

import (
	"fmt"
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
)

func TestAProjectGoesToTheContainerThatItsNextServiceSharesSomethingWith(t *testing.T) {
	for _, share := range []string{`"IpcMode":"container:other"`, `"PidMode":"container:other"`, `"VolumesFrom":["other:ro"]`, `"Links":["other:alias"]`} {
		inShop(t, func(w *apitest.World) {
			w.Hosts[0].Create("other", `{"Image":"busybox","Labels":{"ddocker.node":"n2"}}`)
			w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/other/start", "")
			w.Hosts[0].Create("db", service("shop", ``))
			if got := w.Placement("db").Node; got != "id-n1" {
				t.Fatalf("db is on %s", got)
			}
			w.Hosts[0].Create("web", service("shop", `,`+share))
			for _, name := range []string{"db", "web"} {
				if got := w.Placement(name).Node; got != "id-n2" {
					t.Errorf("%s: %s is on %s", share, name, got)
				}
			}
		})
	}
}

func TestWhatSharesWithAContainerMovesWithIt(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		id := w.Hosts[0].Create("db", service("shop", ``))
		w.Hosts[0].Create("side", fmt.Sprintf(`{"Image":"busybox","Labels":{"com.docker.compose.project":"shop"},"HostConfig":{"NetworkMode":"container:%s","IpcMode":"container:%s"}}`, id, id))
		w.FreeCapacity()
		w.Hosts[0].Create("web", service("shop", twoCores+`,"PidMode":"container:`+id+`"`))
		for _, name := range []string{"db", "side", "web"} {
			if got := w.Placement(name).Node; got != "id-n3" {
				t.Errorf("%s is on %s", name, got)
			}
		}
		w.Hosts[1].Want(http.StatusOK, `"IpcMode":"container:db"`, wire.Get, "/containers/side/json", "")
		w.Hosts[1].Want(http.StatusOK, `"PidMode":"container:db"`, wire.Get, "/containers/web/json", "")
	})
}

// A directory is on the host where the command was typed, so the container goes there. Containers
// that it shares something with must move there, too, which they do if they have never run.
func TestADirectoryIsNotThatOfAnotherContainersHost(t *testing.T) {
	inShop(t, func(w *apitest.World) {
		w.Hosts[0].Create("db", `{"Image":"busybox","Labels":{"ddocker.node":"n2"},"HostConfig":{"Binds":["rows:/data"]}}`)
		backup := `{"Image":"busybox","HostConfig":{"VolumesFrom":["db"],"Binds":["/srv/backup:/backup"]}}`
		w.Hosts[0].Want(http.StatusBadRequest, "and host n1 (volume /srv/backup is local to it", wire.Post, "/containers/create?name=backup", backup)
		w.Hosts[0].Want(http.StatusBadRequest, "needs both host n2 (container db is there)", wire.Post, "/containers/create?name=backup", backup)
		w.Hosts[1].Create("backup", backup)

		first := w.Hosts[0].Create("first", service("shop", ``))
		w.Hosts[1].Create("web", `{"Image":"busybox","Labels":{"com.docker.compose.project":"shop"},"HostConfig":{"NetworkMode":"container:`+first+`","Binds":["/srv/conf:/conf"]}}`)
		for _, name := range []string{"first", "web"} {
			if got := w.Placement(name).Node; got != "id-n2" {
				t.Errorf("%s is on %s", name, got)
			}
		}
	})
}

func TestAProjectGoesToTheVolumeThatAnotherUses(t *testing.T) {
	for name, runs := range map[string]bool{"nothing of it has run": false, "it runs": true} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(w *apitest.World) {
				w.Hosts[0].Create("db", service("shop", twoCores+`,"Binds":["data:/data"]`))
				w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/db/start", "")
				w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/networks/create", `{"Name":"blog_default","Labels":{"com.docker.compose.project":"blog"}}`)
				first := `{"Image":"busybox","Labels":{"com.docker.compose.project":"blog"},"HostConfig":{"NetworkMode":"bridge","Binds":["posts:/p"]}}`
				w.Hosts[1].Create("posts", first)
				if got := w.Placement("posts").Node; got != "id-n2" {
					t.Fatalf("posts is on %s", got)
				}
				next := service("blog", `,"Binds":["data:/data"]`)
				if runs {
					w.Hosts[0].Want(http.StatusNoContent, "", wire.Post, "/containers/posts/start", "")
					w.Hosts[0].Want(http.StatusServiceUnavailable, "project blog is on host n2, volume data is on host n1", wire.Post, "/containers/create?name=blog", next)
					return
				}
				w.Hosts[0].Create("blog", next)
				for _, name := range []string{"posts", "blog"} {
					if got := w.Placement(name).Node; got != "id-n1" {
						t.Errorf("%s is on %s", name, got)
					}
				}
			})
		})
	}
}
