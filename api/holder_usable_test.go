package api_test

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
)

// closeDir gives a directory the mode of a private home.
func closeDir(t *testing.T, dir string) {
	t.Helper()
	if err := os.Chmod(dir, 0o750); err != nil {
		t.Fatal(err)
	}
}

// squashRoot lets the agent see files as root does on NFS with root_squash: below top, it passes only the directories
// that everybody may pass.
func squashRoot(h *apitest.Host, top string) {
	h.API.Local.IsRoot = true
	h.API.Local.EvalSymlinks = func(path string) (string, error) {
		real, err := filepath.EvalSymlinks(path)
		if err != nil || !strings.HasPrefix(real, top+"/") {
			return real, err
		}
		var denied error
		for file := real; filepath.Dir(file) != top; file = filepath.Dir(file) {
			if dir, err := os.Stat(filepath.Dir(file)); err == nil && dir.Mode()&1 == 0 {
				denied = &fs.PathError{Op: "lstat", Path: file, Err: syscall.EACCES}
			}
		}
		return real, denied
	}
}

func TestADirectoryThatRootMayNotEnterIsRefusedForEverybody(t *testing.T) {
	for name, prepare := range map[string]func(w *apitest.World, root string) (body string){
		"a member": func(w *apitest.World, root string) string {
			w.AllowBinds(root)
			w.As("bob", ledger.Member)
			return bodyWithBinds(root + "/bob/work:/w")
		},
		"an admin without bind_roots": func(w *apitest.World, root string) string {
			w.As("alice", ledger.Admin)
			return bodyWithBinds(root + "/bob/work:/w")
		},
		"--mount": func(w *apitest.World, root string) string {
			return `{"Image":"busybox","HostConfig":{"Mounts":[{"Type":"bind","Source":"` + root + `/bob/work","Target":"/w"}]}}`
		},
		"additional_options": func(w *apitest.World, root string) string {
			w.AllowBinds(root, "-v "+root+"/bob/work:/w")
			w.As("bob", ledger.Member)
			return `{"Image":"busybox","Labels":{"ddocker.type":"0"}}`
		},
		"a volume": func(w *apitest.World, root string) string {
			w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"vol","DriverOpts":{"type":"none","o":"bind","device":"`+root+`/bob/work"}}`)
			return bodyWithBinds("vol:/w")
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := home(t)
			apitest.InWorld(t, 1, func(w *apitest.World) {
				h := w.Hosts[0]
				squashRoot(h, root)
				body := prepare(w, root)
				h.Create("job", body)
				h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/start", "")
				w.Settle()
				closeDir(t, root+"/bob")
				reason := "root on host n1 cannot enter " + root + "/bob, as happens on NFS with root_squash: mount that directory itself"
				h.Want(http.StatusForbidden, reason, wire.Post, "/containers/job/restart", "")
				time.Sleep(time.Hour)
				h.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/job/json", "")
				h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/stop", "")
				h.Want(http.StatusForbidden, reason, wire.Post, "/containers/job/start", "")
				h.Want(http.StatusNoContent, "", wire.Del, "/containers/job", "")
				h.Want(http.StatusForbidden, reason, wire.Post, "/containers/create?name=second", body)
				h.Create("advised", bodyWithBinds(root+"/bob:/w"))
			})
		})
	}
}

func TestTheAdviceForAClosedDirectoryCanBeFollowed(t *testing.T) {
	root := home(t)
	if err := os.MkdirAll(root+"/our lab/bob/work", 0o755); err != nil {
		t.Fatal(err)
	}
	closeDir(t, root+"/our lab")
	closeDir(t, root+"/alice")
	point(t, root+"/our lab/bob/keys", root+"/alice/keys")
	apitest.InWorld(t, 1, func(w *apitest.World) {
		h := w.Hosts[0]
		squashRoot(h, root)
		h.API.Local.IsRoot = false // the engine may get in all the same
		h.Create("admins", bodyWithBinds(root+"/alice/keys:/w"))
		h.API.Local.IsRoot = true

		w.AllowBinds(root + "/our lab")
		w.As("bob", ledger.Member)
		const create = "/containers/create?name=job"
		h.Want(http.StatusForbidden, `root_squash: its owner can let root in with \"chmod o+x '`+root+`/our lab'\"`, wire.Post, create, bodyWithBinds(root+"/our lab/bob/work:/w"))
		h.Want(http.StatusForbidden, "or what it links to, is not among the host paths", wire.Post, create, bodyWithBinds(root+"/our lab/bob/keys:/w"))

		h.API.Local.EvalSymlinks = func(path string) (string, error) {
			return "", &fs.PathError{Op: "lstat", Path: path, Err: syscall.EACCES}
		}
		h.Want(http.StatusForbidden, "allow_root", wire.Post, create, bodyWithBinds(root+"/our lab/bob/work:/w"))
	})
}

// The kernel resolves paths from its cache for a while after their server has gone.
func TestAStartIsRefusedInTimeWhileTheFileServerIsOff(t *testing.T) {
	for user, role := range map[string]ledger.Role{"bob": ledger.Member, "alice": ledger.Admin} {
		root := home(t)
		apitest.InWorld(t, 1, func(w *apitest.World) {
			h := w.Hosts[0]
			var off atomic.Bool
			back := make(chan struct{})
			h.API.Local.AskServer = func(string) {
				if off.Load() {
					<-back
				}
			}
			h.Machine.Mount(ledger.Mount{Path: root, Source: "nas:/home"})
			time.Sleep(2 * time.Minute)
			w.AllowBinds(root)
			w.As(user, role)
			h.Create("job", bodyWithBinds(root+"/bob/work:/w"))
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/start", "")
			off.Store(true)
			began := time.Now()
			h.Want(http.StatusServiceUnavailable, "file server does not answer", wire.Post, "/containers/job/restart", "")
			if took := time.Since(began); took > 6*time.Second {
				t.Errorf("the answer to %s took %s", user, took)
			}
			h.Want(http.StatusOK, `"Running":true`, wire.Get, "/containers/job/json", "")
			close(back)
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/stop", "")
			h.Want(http.StatusNoContent, "", wire.Post, "/containers/job/start", "")
		})
	}
}
