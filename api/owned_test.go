package api_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/crash"
	"ddocker/machine/engine"
	"ddocker/protocol"
	"ddocker/settings"
)

// The table of rights: every kind of container that a user can own, against every route that reads or changes a container.

// reach says what a route can make a container reach.
type reach uint8

const (
	binds    reach = 1 << iota // directories of the host, resolved again
	volumes                    // the files in its volumes
	capacity                   // GPUs, cores and memory

	nothing reach = 0
)

// containerRoutes has a row for each route whose right is about a container or a session.
func containerRoutes() map[string]reach {
	return map[string]reach{
		"POST /containers/{}/start":             binds | volumes | capacity,
		"POST /containers/{}/restart":           binds | volumes | capacity,
		"HEAD /containers/{}/archive":           binds | volumes,
		"GET /containers/{}/archive":            binds | volumes,
		"PUT /containers/{}/archive":            binds | volumes,
		"POST " + protocol.PathContainerDataset: binds | volumes,
		"POST " + protocol.PathFileChanges:      binds | volumes,
		"POST " + protocol.PathNewEnvironment:   binds | volumes,
		"POST /containers/{}/exec":              volumes,
		"POST " + protocol.PathSFTP:             volumes,
		volumesFrom:                             volumes,

		// These leave mounts out, or lead to a start only by the routes above. The test sees that none starts the container.
		"GET /containers/{}/json": nothing, "GET /containers/{}/top": nothing, "GET /containers/{}/stats": nothing,
		"GET " + protocol.PathMemberCode: nothing,
		"GET /containers/{}/changes":     nothing, "GET /containers/{}/export": nothing, "GET /containers/{}/logs": nothing,
		"POST /commit": nothing, "POST /containers/{}/update": nothing, "POST /containers/{}/rename": nothing,
		"POST /containers/{}/stop": nothing, "POST /containers/{}/kill": nothing, "POST /containers/{}/wait": nothing,
		"POST /containers/{}/pause": nothing, "POST /containers/{}/unpause": nothing, "POST /containers/{}/resize": nothing,
		"POST /containers/{}/attach": nothing, "GET /containers/{}/attach/ws": nothing, "DELETE /containers/{}": nothing,
		"POST /exec/{}/start": nothing, "POST /exec/{}/resize": nothing, "GET /exec/{}/json": nothing, "POST " + protocol.PathSignals: nothing,
		"POST " + protocol.PathQueueAwait: nothing, "POST " + protocol.PathQueueJoin: nothing, "POST " + protocol.PathQueueFirst: nothing,
		"GET " + protocol.PathQueueCode: nothing, "POST " + protocol.PathQueueCode: nothing, "POST " + protocol.PathKeep: nothing, "POST " + protocol.PathUnblock: nothing, "GET " + protocol.PathWhy: nothing,
		"POST " + protocol.PathRetryOutput: nothing, "POST " + protocol.PathJobUpdate: nothing, "POST " + protocol.PathContainerData: nothing,
		"POST " + protocol.PathJobShare: nothing, "DELETE " + protocol.PathJobShare: nothing,
		"GET " + protocol.PathRenameJob: nothing, "POST " + protocol.PathRenameJob: nothing,
		"GET " + protocol.PathMove: nothing, "POST " + protocol.PathMove: nothing, "DELETE " + protocol.PathMove: nothing,
		"GET " + protocol.PathBackup: nothing, "POST " + protocol.PathBackup: nothing, "DELETE " + protocol.PathBackup: nothing,
		"GET " + protocol.PathRestoreContainer: nothing, "POST " + protocol.PathRestoreContainer: nothing, "POST " + protocol.PathFailOver: nothing,
		"POST " + protocol.PathDial: nothing, "POST " + protocol.PathListen: nothing, "POST " + protocol.PathAccept: nothing,
		"POST " + protocol.PathDebug: nothing, "POST " + protocol.PathPorts: nothing, "POST " + protocol.PathSessionLogin: nothing,

		// These read a copy, not the container. The tests of backups show whose volumes they hand out.
		"HEAD " + protocol.PathBackupArchive: nothing, "GET " + protocol.PathBackupArchive: nothing,
	}
}

// volumesFrom is the route that names a container in its body.
const volumesFrom = "POST /containers/create"

// routesOfContainers returns the rows of the real table that are about one container. The removal is the last.
func routesOfContainers(t *testing.T) (rows []fleet.Route) {
	for _, row := range apitest.Idle(t).Table {
		if what := row.May & fleet.OfWhat; what == fleet.OfContainer || what == fleet.OfSession || keyOf(&row) == volumesFrom {
			rows = append(rows, row)
		}
	}
	at := slices.IndexFunc(rows, func(row fleet.Route) bool { return keyOf(&row) == "DELETE /containers/{}" })
	return slices.Concat(rows[:at], rows[at+1:], rows[at:at+1])
}

func keyOf(row *fleet.Route) string { return row.Method + " " + row.Path }

func TestTheTableOfRightsHasEveryRouteOfAContainer(t *testing.T) {
	listed := containerRoutes()
	for _, row := range routesOfContainers(t) {
		if _, has := listed[keyOf(&row)]; !has {
			t.Errorf("%s has no row: say in containerRoutes what it reaches", keyOf(&row))
		}
		delete(listed, keyOf(&row))
	}
	for key := range listed {
		t.Errorf("%s is no route", key)
	}
}

// owned is a cluster in which carol has a stopped container on n2, with its only GPU, two cores, memory, a directory and a volume.
type owned struct {
	*apitest.World
	name, session string
	dir           string // the mounted directory
}

const gpuOnN2 = `"DeviceRequests":[{"Driver":"nvidia","Count":1,"Capabilities":[["gpu"]]}]`

func onN2(host string) string {
	return `{"Image":"busybox","Labels":{"ddocker.node":"n2","com.docker.compose.project":"shop"},"HostConfig":{` + host + `}}`
}

func withOwned(t *testing.T, maker string, play func(o *owned)) {
	root := t.TempDir()
	apitest.InWorld(t, 2, func(w *apitest.World) {
		o := &owned{World: w, name: "diary", dir: filepath.Join(root, "d")}
		o.must(os.Mkdir(o.dir, 0o755))
		s := settings.Default()
		s.ImageReplicas, s.Stopped, s.BindRoots = 1, settings.StoppedRests, []string{root}
		w.Configure(s)
		w.PlugGPUs()
		w.Led.Store(true)
		w.As("bob", ledger.Member)
		w.Hosts[0].Want(http.StatusCreated, "", wire.Post, "/volumes/create", `{"Name":"known"}`)
		w.RunAs(maker, o.name, onN2(gpuOnN2+`,"NanoCpus":2000000000,"Memory":8589934592,"Binds":["`+o.dir+`:/x","pages:/data"]`))
		o.session = apitest.Read[struct{ ID string }](w, o.do(wire.Post, "/containers/diary/exec", `{"Cmd":["true"]}`)).ID
		w.CopyFile(o.name, "/data")
		o.do(wire.Post, "/containers/diary/stop", "")
		w.Settle()
		play(o)
	})
}

func (o *owned) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// do sends a request that must succeed.
func (o *owned) do(method, path, body string) apitest.Answer {
	o.Helper()
	got := o.ask(method, path, body, time.Minute)
	if got.Status/100 != 2 {
		o.Fatalf("%s %s: %d %s", method, path, got.Status, got.Body)
	}
	return got
}

func (o *owned) chown(query string) {
	o.Helper()
	o.As("alice", ledger.Admin)
	o.do(wire.Post, "/ddocker/chown?"+query, "")
	o.As("carol", ledger.Member)
}

// play sends a route's request about the container.
func (o *owned) play(row *fleet.Route) apitest.Answer {
	ref, query, body := o.name, "", "{}"
	if row.May&fleet.OfWhat == fleet.OfSession {
		ref = o.session
	}
	switch {
	case row.Path == fleet.PathCommit:
		query = "container=" + o.name
	case keyOf(row) == volumesFrom:
		body = `{"Image":"busybox","HostConfig":{"VolumesFrom":["` + o.name + `"]}}`
	case strings.HasSuffix(row.Path, "/archive"):
		query, body = "path=/data", string(apitest.TarOf(o.T, "more", "x"))
	case strings.HasSuffix(row.Path, "/exec"):
		body = `{"Cmd":["true"]}`
	case row.Path == protocol.PathContainerDataset:
		query, body = "name=copy&path=/data", ""
	case row.Path == protocol.PathFileChanges:
		query = "path=/data"
	case row.Path == protocol.PathNewEnvironment:
		body = string(wire.Raw(protocol.NewEnvironment{Digest: "sha256:" + strings.Repeat("0", 64), Dir: "/data"}))
	case row.Path == protocol.PathSFTP:
		body = ""
	case row.Path == protocol.PathMove:
		body = `{"start":true,"host":"n2"}`
	}
	return o.ask(row.Method, strings.Replace(row.Path, "{}", ref, 1)+"?"+query, body, 3*time.Second)
}

// ask sends a request, and gives up on an answer that lasts. The status is 0 if there was none.
func (o *owned) ask(method, path, body string, patience time.Duration) (got apitest.Answer) {
	ctx, cancel := context.WithTimeout(o.Context(), patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, "http://ddocker"+path, strings.NewReader(body))
	o.must(err)
	r.Header.Set("Content-Type", "application/json")
	if strings.Contains(path, "/sftp") {
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", "tcp")
	}
	resp, err := o.Hosts[0].Client.RoundTrip(r)
	if err != nil {
		return got
	}
	defer resp.Body.Close()
	if got.Status = resp.StatusCode; got.Status != http.StatusSwitchingProtocols {
		text, _ := io.ReadAll(resp.Body) // as far as it has come
		got.Body = string(text)
	}
	return got
}

// runs reports whether the container runs on n2.
func (o *owned) runs() bool {
	list, err := o.Hosts[1].Docker.Running(o.Context())
	o.must(err)
	return slices.ContainsFunc(list, func(c engine.Container) bool { return c.Name == o.name })
}

// displace starts the container's backup on n1 while n2 does not answer, and lets n2 return.
func (o *owned) displace() {
	o.do(wire.Post, "/ddocker/containers/diary/backup?every=24h&now=1", "")
	o.Hosts[1].FailAndSettle()
	offer := apitest.Read[protocol.RestoreOffer](o.World, o.do(wire.Get, "/ddocker/containers/diary/revive", ""))
	o.do(wire.Post, fmt.Sprint("/ddocker/containers/diary/revive?copy=", offer.Copy), "")
	o.Mu.Lock()
	clear(o.Down)
	o.Mu.Unlock()
	time.Sleep(15 * time.Second)
	o.name = "diary-on-n2"
}

// ownedKind is a kind of container. Become makes carol's container one, and returns what ends that state, or nil. While that
// lasts, a route may also wait or refuse for the state's sake.
type ownedKind struct {
	name, maker string
	become      func(o *owned) (end func())
}

func ownedKinds() []ownedKind {
	return []ownedKind{
		{"placed", "carol", func(*owned) func() { return nil }},
		{"queued", "carol", func(o *owned) func() {
			if o.Led.Store(false); o.Placement("rival") == nil {
				o.RunAs("carol", "ahead", onN2(gpuOnN2))
				defer o.do(wire.Del, "/containers/ahead?force=1", "")
			}
			if o.do(wire.Post, "/ddocker/queue/diary/join", ""); !o.Placement(o.name).Waits() {
				o.Fatal("the container is not queued")
			}
			return func() { o.Led.Store(true) }
		}},
		{"moving", "carol", func(o *owned) func() {
			resume := o.Hosts[1].PauseAt(crash.MigrateCopied)
			o.do(wire.Post, "/ddocker/containers/diary/move", `{"host":"n2","memory":9663676416}`)
			return func() {
				resume()
				for deadline := time.Now().Add(time.Hour); o.Placement(o.name).IsMigrating() && time.Now().Before(deadline); {
					time.Sleep(time.Second)
				}
			}
		}},
		{"displaced", "carol", func(o *owned) func() { o.displace(); return nil }},
		{"displaced, lost and back", "carol", func(o *owned) func() {
			o.displace()
			o.lose()()
			return nil
		}},
		{"lost", "carol", (*owned).lose},
		{"given", "dave", func(o *owned) func() { o.Accounts = []string{"carol"}; o.chown("to=carol&from=dave"); return nil }},
	}
}

// lose starts the engine of n2 without its data.
func (o *owned) lose() (end func()) {
	disk := o.Hosts[1].Twin.SwapDisk(nil)
	time.Sleep(15 * time.Second)
	if o.Placement(o.name) != nil {
		o.Fatal("the container is not lost")
	}
	return func() {
		o.Hosts[1].Twin.SwapDisk(disk)
		time.Sleep(15 * time.Second)
	}
}

func forEachKind(t *testing.T, play func(t *testing.T, kind ownedKind)) {
	for _, kind := range ownedKinds() {
		t.Run(kind.name, func(t *testing.T) { play(t, kind) })
	}
}

func TestNoRouteGivesAContainerToAnotherUser(t *testing.T) {
	forEachKind(t, func(t *testing.T, kind ownedKind) {
		withOwned(t, kind.maker, func(o *owned) {
			end := kind.become(o)
			for _, visibility := range []string{"all", "own"} {
				s := ledger.See(o.Hosts[0].Replica, (*ledger.Ledger).Settings)
				s.Visibility = visibility
				o.Configure(s)
				o.As("bob", ledger.Member)
				for _, row := range routesOfContainers(t) {
					if row.May&fleet.HowFar == fleet.Sees && visibility == "all" {
						continue
					}
					got := o.play(&row)
					if got.Status != http.StatusNotFound && (got.Status != http.StatusForbidden || visibility == "own") {
						t.Errorf("visibility %s: %s as bob: %d %s", visibility, keyOf(&row), got.Status, got.Body)
					}
				}
			}
			for _, row := range apitest.Idle(t).Table {
				if row.May != fleet.Lists {
					continue
				}
				path := strings.Replace(row.Path, "{}", "n2", 1) + fmt.Sprintf("?all=1&since=1&until=%d", time.Now().Unix())
				if got := o.ask(row.Method, path, "", 3*time.Second); strings.Contains(got.Body, o.name) {
					t.Errorf("%s shows bob the container: %s", keyOf(&row), got.Body)
				}
			}

			// The owner can do what the other tests see refused.
			if o.As("carol", ledger.Member); end != nil {
				end()
				time.Sleep(10 * time.Second)
			}
			o.do(wire.Get, "/containers/"+o.name+"/archive?path=/data", "")
			o.do(wire.Post, "/containers/create", `{"Image":"busybox","HostConfig":{"VolumesFrom":["`+o.name+`"]}}`)
			if o.do(wire.Post, "/containers/"+o.name+"/restart", ""); !o.runs() {
				t.Error("carol's container does not run")
			}
			o.do(wire.Post, "/containers/"+o.name+"/exec", `{"Cmd":["true"]}`)
		})
	})
}

func TestNoRouteLetsAnOwnerPastTheRules(t *testing.T) {
	takes := func(host string) func(*owned) {
		return func(o *owned) { o.RunAs("bob", "rival", onN2(host)) }
	}
	changes := []struct {
		name, refusal string
		closes        reach
		make          func(*owned)
	}{
		{"a link out of bind_roots", "or what it links to", binds, func(o *owned) {
			o.must(os.Remove(o.dir))
			o.must(os.Symlink("/", o.dir))
		}},
		{"the volume is given away", "volume pages belongs to bob", volumes, func(o *owned) {
			mounted := "pages"
			if slices.Contains(o.Hosts[0].Volumes(), "pages-on-n2") { // a restore has left it with the displaced container
				mounted = "pages-on-n2"
			}
			o.chown("to=bob&kind=volume&names=" + mounted)
		}},
		{"the GPU is taken", "cannot start on host n2", capacity, takes(gpuOnN2)},
		{"the cores are taken", "cannot start on host n2", capacity, takes(`"NanoCpus":3000000000`)},
		{"the memory is taken", "cannot start on host n2", capacity, takes(`"Memory":10737418240`)},
	}
	forEachKind(t, func(t *testing.T, kind ownedKind) {
		for _, change := range changes {
			t.Run(change.name, func(t *testing.T) {
				withOwned(t, kind.maker, func(o *owned) {
					var end func()
					refusal := change.refusal
					switch {
					case kind.name == "queued" && change.closes == capacity: // nobody overtakes a waiter, and its start waits
						change.make(o)
						o.As("carol", ledger.Member)
						end, refusal = kind.become(o), ""
					case kind.name == "lost" && change.closes == capacity: // a rival would go with the other disk
						kind.become(o)()
						change.make(o)
					default:
						end = kind.become(o)
						change.make(o)
					}
					o.As("carol", ledger.Member)
					playClosed := func(refusal string) {
						for _, row := range routesOfContainers(t) {
							if containerRoutes()[keyOf(&row)]&change.closes == 0 {
								continue
							}
							want := refusal
							if row.Path == protocol.PathNewEnvironment && want != "" && o.Placement(o.name) == nil {
								want = "has moved, or was created outside the cluster"
							}
							if got := o.play(&row); got.Status > 0 && got.Status < http.StatusBadRequest || row.Method != wire.Head && !strings.Contains(got.Body, want) {
								t.Errorf("%s: %d %s", keyOf(&row), got.Status, got.Body)
							}
						}
					}
					if end != nil {
						playClosed("")
						end()
						time.Sleep(10 * time.Second)
					}
					playClosed(refusal)
					for _, row := range routesOfContainers(t) {
						o.play(&row)
						if time.Sleep(200 * time.Millisecond); o.runs() {
							t.Fatalf("the container runs after %s", keyOf(&row))
						}
					}
					o.ask(wire.Del, "/containers/"+o.name+"?force=1", "", time.Minute) // this ends the requests that still wait in the queue
				})
			})
		}
	})
}
