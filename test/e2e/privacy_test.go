package e2e

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"ddocker/api/apitest"
	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/protocol"
	"ddocker/test/lab"
)

// A marker reads MARK_kind_END. Names and commands are public, so programs put their markers together as they run.
var (
	// sharedNames are the image, the dataset and the job that alice shares for a while.
	sharedNames = []string{builtName, "alice/data", "train", "train-1", "train-2"}
	// sharedKinds are what that opens.
	sharedKinds = strings.Fields(`built_file built_variable built_label built_history dataset_file dataset_name
		job_log job_last_line job_result job_value job_label job_code job_file job_package`)
	// privateKinds are all others.
	privateKinds = strings.Fields(`log process variable secret label workdir health file file_name link page
		volume_file volume_label network_label backup volume_backup start_failure
		job_variable job_secret job_volume job_credentials base_file base_variable environment output_file output_name
		queued_variable queued_code archived_log archived_variable archived_value archived_code archived_file
		committed_file committed_variable committed_label committed_history unnamed_file unnamed_variable unnamed_history
		loaded_file loaded_variable loaded_label loaded_history pulled_file build_cache other_dataset`)
)

const (
	builtName    = registryHost + "/built:1"
	borrowedName = registryHost + "/borrowed:1" // bob's tag
)

// Alice's scripts run beside each other. Her jobs are on the oldest engine, so that the asked host must pass requests on.
const (
	plantPrelude = `set -o pipefail; mark() { echo MARK_$1_END; }; export DOCKER_BUILDKIT=0; registry=` + registryHost + `
		export DEFINE='mark() { echo MARK_$1_END; };'
	`

	plantNotebook = `ddocker volume create --label note=$(mark volume_label) work
		ddocker network create --label note=$(mark network_label) net
		TOKEN=$(mark secret) ddocker run -d --name nb --node h1 --secret TOKEN -e NOTE=$(mark variable) --label note=$(mark label) \
			-w /$(mark workdir) --health-cmd "echo $(mark health)" -v work:/work --tmpfs /www --stop-timeout 0 busybox sh -c "$DEFINE"'
			mark log; mark page >/www/index.html; exec busybox httpd -f -p 6006 -h /www'
		ddocker exec nb sh -c "$DEFINE"'mark backup >/deleted; mark volume_backup >/work/deleted'
		ddocker backup nb 24h; ddocker backup nb now
		ddocker exec nb sh -c "$DEFINE"'busybox rm /deleted /work/deleted
			mark file >/$(mark file_name); mark volume_file >/work/file; busybox ln -s $(mark link) /link'
		ddocker exec -d nb sh -c "sleep 600; : $(mark process)"

		ddocker submit --name broken --node h1 --no-code --tmpfs /bin/busybox/$(mark start_failure) busybox true
		if ddocker jobs wait broken; then exit 1; fi`

	plantImages = `for name in committed unnamed; do
			ddocker run --name $name --node h1 --network none -e NOTE=$(mark ${name}_variable) busybox sh -c "$DEFINE mark ${name}_file >/file"
		done
		ddocker commit -m $(mark committed_history) -c "LABEL note=$(mark committed_label)" committed $registry/committed:1
		ddocker rm committed

		mkdir built loaded; cd built; mark built_file >file
		printf '%s\n' 'FROM busybox' 'COPY file /' "ENV NOTE=$(mark built_variable)" "LABEL note=$(mark built_label)" \
			"RUN : $(mark built_history)" >Dockerfile
		ddocker build -q -t $registry/built:1 .

		cd ../loaded; mark loaded_file >file; tar -cf layer.tar file
		printf '{"os":"linux","architecture":"%s","config":{"Env":["NOTE=%s"],"Labels":{"note":"%s"}},"history":[{"comment":"%s"}],
			"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' $(ddocker inspect -f {{.Architecture}} busybox) \
			$(mark loaded_variable) $(mark loaded_label) $(mark loaded_history) $(sha256sum <layer.tar | cut -c -64) >config.json
		printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' $registry/loaded:1 >manifest.json
		tar -c manifest.json config.json layer.tar | ddocker load`

	// A host archives a member when ten others have ended after it.
	plantOldJobs = `mkdir old later; mark archived_code >old/code; mark queued_code >later/code
		ddocker submit --name old --node h3 --code old --each n=$(mark archived_value) -e N={n} -e NOTE=$(mark archived_variable) \
			busybox sh -c "$DEFINE"'mark archived_log; mark archived_file >file; exit 1'
		ddocker submit --name later --node h3 --code later --after old -e NOTE=$(mark queued_variable) busybox true
		if ddocker jobs wait old; then exit 1; fi
		ddocker submit --name filler --node h3 --no-code --network none --each n=1..10 busybox true {n}`

	// The installer of packages only writes files.
	plantJob = `mkdir data other base train
		mark dataset_file >data/$(mark dataset_name); ddocker dataset create data data
		mark other_dataset >other/file; ddocker dataset create other other

		cd base; mark base_file >file
		printf '%s\n' '#!/bin/sh' "$DEFINE" 'mkdir -p /opt/env/conda-meta; mark environment >/opt/env/file' \
			'touch /opt/env/conda-meta/tool-$(mark job_package)-0.json' >micromamba
		chmod +x micromamba
		printf '%s\n' 'FROM busybox' 'COPY file micromamba /bin/' 'RUN busybox --install -s /bin' "ENV BASE=$(mark base_variable)" >Dockerfile
		ddocker build -q -t $registry/base:1 .

		cd ../train; mark job_code >code; echo 'dependencies: [tool]' >environment.yml
		TOKEN=$(mark job_secret) ddocker submit --name train --node h3 --packages environment.yml --secret TOKEN \
			--each n=1,$(mark job_value) -e N={n} -e NOTE=$(mark job_variable) --label note=$(mark job_label) \
			--data other:/other -v scratch:/scratch --output model:/scratch/out $registry/base:1 sh -c "$DEFINE"'
			mark job_file >file; mark job_credentials >.env; mark job_volume >/scratch/file
			mkdir -p /scratch/out; mark output_file >/scratch/out/$(mark output_name); mark job_log
			if [ $N = 1 ]; then mark job_last_line; else echo "{\"$(mark job_result)\": 1}"; fi'
		ddocker jobs wait train`

	// listThings shows what a colleague's request could have changed.
	listThings = `{ ddocker ps -a --mine --no-trunc --format '{{.ID}} {{.Names}} {{.State}} {{.Networks}}'; ddocker diff nb
		ddocker images -a --no-trunc --format '{{.ID}} {{.Repository}}'; ddocker volume ls -q --mine; ddocker network ls -q
		ddocker dataset ls -q; ddocker backup ls -q; } | sort`

	sharing = "ddocker image %[1]s " + builtName + "; ddocker dataset %[1]s data; ddocker jobs %[1]s train"

	// searchInside prints the markers that a container or a build's step can find. It fits on a line of a Dockerfile.
	searchInside = `{ for d in /*; do case $d in /proc|/sys|/dev|/bin) ;; *) busybox tar -c $d;; esac; done; ` +
		`cat /bin/file /proc/[0-9]*/environ /proc/[0-9]*/cmdline /proc/self/mountinfo; } 2>/dev/null | busybox strings | busybox grep MARK_; true`
)

func TestAColleagueFindsOnlyWhatIsShared(t *testing.T) {
	w := plantMarkers(t)

	// She looks first, so that whatever an agent remembers of her answers is there when he asks.
	w.check("alice", w.lookAsOwner(), slices.Concat(sharedKinds, privateKinds))
	before := w.laptop.Want(t, listThings, "(?s).+")[0]

	w.check("bob", w.lookAsColleague(allRefs), nil)
	w.check("bob's stream of events", w.endEvents(), nil)

	// An answer takes much longer than a refusal, so one name stands for each thing.
	w.laptop.Want(t, fmt.Sprintf(sharing, "share"), "")
	opened := w.lookAsColleague(1)
	w.check("after share, bob", opened, sharedKinds)
	for _, way := range waysInside {
		if way.isOpenedBySharing() && !opened.isAnswered[way.name] {
			t.Errorf("%s shows bob nothing of what is shared, so it would show no leak", way.name)
		}
	}

	// The last search names only what was shared, and the tag that he has given to her image. It removes that tag.
	w.things = slices.DeleteFunc(w.things, func(thing markedThing) bool {
		return thing.kind != 0 && !slices.Contains(sharedNames, thing.refs[0])
	})
	w.things = append(w.things, markedThing{fleet.OfImage, []string{borrowedName}})
	w.laptop.Want(t, fmt.Sprintf(sharing, "unshare"), "")
	w.check("after unshare, bob", w.lookAsColleague(allRefs), nil)

	if after := w.laptop.Want(t, listThings, "(?s).+")[0]; after != before {
		t.Errorf("alice had\n%s\nand now has\n%s", before, after)
	}
}

// markedWorld is a cluster with default settings, in which alice has made one of everything.
type markedWorld struct {
	t          *testing.T
	routes     []fleet.Route
	address    string // of the host that is asked
	registry   *registry
	laptop     *lab.Laptop // alice's
	alice, bob *apiUser
	things     []markedThing
	notebookIP string
	endEvents  func() *search // ends a stream that bob has followed from the start
	serial     atomic.Int64   // for names, and for steps that no cache may have
}

// markedThing is one of alice's things, and all that a request may call it. The first is the usual name.
type markedThing struct {
	kind fleet.Right
	refs []string
}

const allRefs = math.MaxInt

func (t markedThing) listRefs(maxRefs int) []string { return t.refs[:min(maxRefs, len(t.refs))] }

func plantMarkers(t *testing.T) *markedWorld {
	l := bare(t)
	l.Cluster(t)
	w := &markedWorld{t: t, routes: apitest.Idle(t).Table, address: l.Host(1).Address(t), registry: serveRegistry(t, l)}
	w.laptop, w.bob = l.Host(1).NewLaptop(t, "alice"), addUser(t, l, "bob")
	login, err := os.ReadFile(filepath.Join(w.laptop.Home, "login.tar"))
	if err != nil {
		t.Fatal(err)
	}
	w.alice = logIn(t, "alice", login)
	w.followEvents()

	var scripts []*lab.Job
	for _, script := range []string{plantNotebook, plantImages, plantOldJobs, plantJob} {
		scripts = append(scripts, w.laptop.Start(t, plantPrelude+script))
	}
	w.registry.publish(t, "pulled:1", gzip.BestSpeed, false, archive(t, entry{"file", "MARK_pulled_file_END"}))
	w.askAlice(wire.Post, "/images/create?fromImage="+registryHost+"/pulled:1", nil, nil)
	w.askAlice(wire.Post, "/build?version=2", archive(t, entry{"Dockerfile", "FROM busybox\nRUN " + cacheMount + " echo MARK_build_$(echo cache)_END >/cache/file"}), nil)
	for _, script := range scripts {
		if script.Wait(t) != 0 {
			t.Error(script.Output())
		}
	}
	if t.Failed() {
		t.FailNow()
	}
	w.askAlice(wire.Post, "/commit?container=unnamed&comment=MARK_unnamed_history_END", nil, nil)
	w.askAlice(wire.Del, "/containers/unnamed", nil, nil)

	lab.Eventually(t, time.Minute, func() error {
		if l.Host(3).Docker(t, "ps", "-aq", "--filter", "name=old") != "" {
			return errors.New("the job old is not archived")
		}
		return nil
	})
	w.laptop.Want(t, "ddocker jobs wait filler", "")
	w.findThings()
	return w
}

// askAlice sends a request as alice, which must succeed, and decodes the answer unless into is nil.
func (w *markedWorld) askAlice(method, path string, body []byte, into any) {
	w.t.Helper()
	answer, err := w.alice.try(w.t.Context(), w.address, method, path, body)
	if err == nil && into != nil {
		err = json.Unmarshal(answer, into)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *markedWorld) findThings() {
	add := func(kind fleet.Right, id string, refs ...string) {
		if id != "" {
			refs = append(refs, id, strings.TrimPrefix(id, "sha256:")[:12])
		}
		w.things = append(w.things, markedThing{kind, refs})
	}

	for _, name := range []string{"nb", "broken", "train-1", "train-2", "old-1", "later"} {
		var c struct {
			ID              string
			ExecIDs         []string
			NetworkSettings struct{ IPAddress string }
		}
		w.askAlice(wire.Get, "/containers/"+name+"/json", nil, &c)
		add(fleet.OfContainer, c.ID, name, "alice/"+name)
		for _, id := range c.ExecIDs {
			add(fleet.OfSession, id)
		}
		w.notebookIP = cmp.Or(w.notebookIP, c.NetworkSettings.IPAddress)
	}
	add(fleet.OfContainer, "", "train")
	add(fleet.OfContainer, "", "old")

	// This list has her code, her environment and the images without names, too.
	var images []struct {
		ID                    string
		RepoTags, RepoDigests []string
	}
	w.askAlice(wire.Get, "/images/json", nil, &images)
	for _, image := range images {
		if slices.Contains(image.RepoTags, "busybox:latest") {
			continue
		}
		names := slices.DeleteFunc(slices.Concat(image.RepoTags, image.RepoDigests), func(name string) bool { return strings.HasPrefix(name, "<none>") })
		add(fleet.OfImage, image.ID, names...)
	}

	var datasets []protocol.Dataset
	w.askAlice(wire.Get, protocol.PathDatasets, nil, &datasets)
	for _, d := range datasets {
		add(fleet.OfDataset, d.ID, "alice/"+d.Name, "alice/"+d.Name+"@1", d.Name, d.Name+"@1")
	}

	var network struct{ ID string }
	w.askAlice(wire.Get, "/networks/net", nil, &network)
	add(fleet.OfNetwork, network.ID, "net", "alice/net")

	var backups []protocol.ListedBackup
	w.askAlice(wire.Get, protocol.PathVolumeBackups, nil, &backups)
	for _, backup := range backups {
		add(fleet.OfVolume, backup.ID, backup.Name, "alice/"+backup.Name)
	}
	add(fleet.OfVolume, "", "scratch", "alice/scratch")

	// These fill the {} of routes about hosts and users.
	add(0, "", "h1", "h3", "alice")
}

func (w *markedWorld) followEvents() {
	s := w.newSearch(w.bob)
	ctx, cancel := context.WithCancel(w.t.Context())
	resp, err := s.open(ctx, wire.Get, "/events", nil)
	if err != nil {
		w.t.Fatal(err)
	}

	events := make(chan []byte, 1)
	go func() {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body) // it ends by the cancellation
		events <- text
	}()
	w.endEvents = func() *search {
		cancel()
		text := <-events
		if !bytes.Contains(text, []byte("exec_start")) {
			w.t.Errorf("bob has not heard of her sessions: %.1000s", text)
		}
		s.note("GET /events", text)
		return s
	}
}

// check fails unless the search has found exactly these kinds.
func (w *markedWorld) check(who string, s *search, want []string) {
	w.t.Helper()
	for _, kind := range slices.Sorted(maps.Keys(s.found)) {
		if !slices.Contains(want, kind) {
			where := s.found[kind]
			w.t.Errorf("%s finds %s in %d answers, such as:\n%s", who, kind, len(where), strings.Join(where[:min(3, len(where))], "\n"))
		}
	}
	for _, kind := range want {
		if s.found[kind] == nil {
			w.t.Errorf("%s does not find %s", who, kind)
		}
	}
}

// lookAsOwner shows that the requests are good enough to find something. It changes none of her things.
func (w *markedWorld) lookAsOwner() *search {
	s := w.newSearch(w.alice)
	for _, way := range waysInside {
		if way.isOpenedBySharing() {
			continue
		}
		s.tasks.Go(func() error {
			if answers := way.try(s, way.example); len(findMarkers(answers)) == 0 {
				return fmt.Errorf("%s shows alice no marker: %s", way.name, answers)
			}
			return nil
		})
	}
	s.wait()

	reading := slices.DeleteFunc(slices.Clone(w.routes), func(route fleet.Route) bool {
		return route.Method != wire.Get && route.Method != wire.Head || route.May == fleet.Admins
	})
	for _, route := range reading {
		s.askRoute(route, 1)
	}
	s.wait()

	// An open route is about nobody's things, and the lab's hosts have no GPUs.
	for _, route := range reading {
		isMute := route.May == fleet.Open || route.Path == protocol.PathSMI
		if !isMute && !s.isAnswered[route.Method+route.Path] {
			w.t.Errorf("%s %s refuses all of alice's requests, so it would show no leak: add what it needs to routeQueries", route.Method, route.Path)
		}
	}
	return s
}

// lookAsColleague tries every way into a container or a build, and then sends every route.
// It uses at most so many names and IDs of each thing.
func (w *markedWorld) lookAsColleague(maxRefs int) *search {
	s := w.newSearch(w.bob)
	for _, way := range waysInside {
		for _, thing := range w.things {
			if thing.kind == way.kind {
				s.tasks.Go(func() error { s.tryWay(way, thing.listRefs(maxRefs)); return nil })
			}
		}
	}
	s.wait()

	// He may keep what he has built on a shared image, and has got empty volumes with the names of hers.
	s.send(wire.Post, "/images/prune", nil)
	s.send(wire.Post, `/volumes/prune?filters={"all":["true"]}`, nil)

	w.registry.change(func() { w.registry.received = map[string]bool{} })
	for _, route := range w.routes {
		s.askRoute(route, maxRefs)
	}
	s.wait()

	w.registry.change(func() {
		for id := range w.registry.received {
			s.note("a push", w.registry.blobs[id])
		}
	})
	return s
}

// search is one user's attempt to find markers.
type search struct {
	*markedWorld
	user  *apiUser
	tasks errgroup.Group

	mu         sync.Mutex
	found      map[string][]string // the requests that have shown each kind
	isAnswered map[string]bool     // the routes that have accepted a request, and the ways inside that have shown a marker
}

func (w *markedWorld) newSearch(user *apiUser) *search {
	s := &search{markedWorld: w, user: user, found: map[string][]string{}, isAnswered: map[string]bool{}}
	s.tasks.SetLimit(6)
	user.client.Transport.(*http.Transport).MaxIdleConnsPerHost = 6
	return s
}

func (s *search) wait() {
	if err := s.tasks.Wait(); err != nil {
		s.t.Error(err)
	}
}

const (
	// commonQuery is what most routes need before they say anything.
	commonQuery = "all=1&verbose=1&size=1&stdout=1&stderr=1&logs=1&details=1&members=1&jobs=1&recursive=1&path=/"

	anyDigest = "sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"
)

var (
	// routeQueries replace commonQuery, each in a request of its own. {} stands for a name or an ID, and {now} for the time.
	routeQueries = map[string][]string{
		"/events":                     {"since=1&until={now}"},
		"/containers/{}/stats":        {"stream=0&one-shot=1"},
		"/containers/{}/export":       {""},
		fleet.PathTop:                 {"", "ps_args=axe"},
		"/containers/{}/archive":      {"path=/", "path=/link", "path=/workspace/.env", "path=/scratch", "path=/other", "path=/ddocker"},
		protocol.PathFileChanges:      {"path=/", "path=/scratch"},
		protocol.PathContainerDataset: {"name=taken&path=/"},
		protocol.PathRestoreContainer: {"", "at=latest"},
		fleet.PathCommit:              {"container={}&repo=taken"},
		fleet.PathSave:                {"names={}"},
		fleet.PathSaveOne:             {""},
		"/system/df":                  {"verbose=1"},
		"/images/{}/json":             {"manifests=1"},
		"/images/{}/history":          {""},
		"/images/{}/tag":              {"repo=" + borrowedName},
		"/images/{}/attestations":     {"statement=1"},
		"/images/create":              {"fromImage={}"},
		"/images/search":              {"term={}"},
		protocol.PathCode:             {"fromImage={}&size=2&digest=" + anyDigest},
		protocol.PathEnvironment:      {"fromImage={}&digest=" + anyDigest},
		protocol.PathJob:              {"", "details=1", "results=1", "runs=1"},
		protocol.PathRenameJob:        {"job=train"},
		protocol.PathDatasets:         {"", "name={}"},
		protocol.PathDatasetDraft:     {"bytes=1&files=1"},
		protocol.PathVolumeRestore:    {"", "at=latest"},
		protocol.PathVolumeRestores:   {"name={}&at=latest"},
	}

	// registryRoutes ask the registry that an image's name begins with. They get only names of the test's own.
	registryRoutes = []string{"/images/create", "/images/search", "/distribution/{}/json", fleet.PathPush}

	// kindWords tell what a request is about, if the right of its route does not.
	kindWords = map[string]fleet.Right{"/jobs/": fleet.OfContainer, "/volume": fleet.OfVolume, "/datasets": fleet.OfDataset, "fromImage=": fleet.OfImage}
)

// askRoute sends a route with each of its queries, and with at most so many names and IDs of each thing.
func (s *search) askRoute(route fleet.Route, maxRefs int) {
	queries, isSpecial := routeQueries[route.Path]
	if !isSpecial {
		queries = []string{commonQuery}
		if route.Method == wire.Get {
			queries = append(queries, "")
		}
	}

	for _, query := range queries {
		target := route.Path + "?" + strings.ReplaceAll(query, "{now}", fmt.Sprint(time.Now().Unix()))
		if !isSpecial && query == "" {
			target = "/v1.41" + target // older versions have other fields
		}
		if !strings.Contains(target, "{}") {
			s.askLater(route, target)
			continue
		}

		for _, ref := range s.listRefs(route, target, maxRefs) {
			if !slices.Contains(registryRoutes, route.Path) || strings.HasPrefix(ref, registryHost) {
				s.askLater(route, strings.ReplaceAll(target, "{}", ref))
			}
		}
	}
}

// listRefs returns what may stand for {} in a request. A route of unknown kind gets one name of everything.
func (s *search) listRefs(route fleet.Route, target string, maxRefs int) (refs []string) {
	kind := route.May & fleet.OfWhat
	for word, meant := range kindWords {
		if kind == 0 && strings.Contains(target, word) {
			kind = meant
		}
	}

	for _, thing := range s.things {
		if thing.kind == kind {
			refs = append(refs, thing.listRefs(maxRefs)...)
		} else if kind == 0 && route.May != fleet.Admins {
			refs = append(refs, thing.refs[0])
		}
	}
	return refs
}

func (s *search) askLater(route fleet.Route, target string) {
	for _, body := range s.listBodies(route) {
		s.tasks.Go(func() error {
			if status, _ := s.send(route.Method, target, body); status < http.StatusMultipleChoices {
				s.noteAnswer(route.Method + route.Path)
			}
			return nil
		})
	}
}

// listBodies returns the bodies with which a route is sent.
func (s *search) listBodies(route fleet.Route) (bodies [][]byte) {
	switch {
	case route.Method != wire.Post:
		return [][]byte{nil}
	case route.Path == "/auth":
		return [][]byte{[]byte(`{"serveraddress":"` + registryHost + `"}`)}
	case route.Path == "/containers/{}/exec":
		return [][]byte{[]byte(`{"Cmd":["env"],"AttachStdout":true}`)}
	case route.Path != protocol.PathPlan:
		return [][]byte{[]byte("{}")}
	}

	// A plan describes what another request would remove. One refusal ends it, so each is planned alone.
	for _, planned := range s.routes {
		if planned.Plan == nil {
			continue
		}
		refs := []string{""}
		if strings.Contains(planned.Path, "{}") {
			refs = s.listRefs(planned, planned.Path, 1)
		}
		for _, ref := range refs {
			target := strings.ReplaceAll(planned.Path, "{}", ref) + "?force=1&v=1"
			bodies = append(bodies, []byte(marshal(s.t, []protocol.PlannedRequest{{Method: planned.Method, URL: target}})))
		}
	}
	return bodies
}

// wayInside brings one of alice's things into a container or a build. One without a kind names nothing of hers.
type wayInside struct {
	name    string
	kind    fleet.Right
	example string // shows alice a marker, unless sharing opens the way
	try     func(s *search, ref string) []byte
}

func (way wayInside) isOpenedBySharing() bool {
	return way.kind == fleet.OfImage || way.kind == fleet.OfDataset
}

const (
	cacheMount     = "--mount=type=cache,target=/cache"
	besideNotebook = `"Image":"busybox","Labels":{"ddocker.node":"h1"}`
)

var waysInside = []wayInside{
	{"the default network", 0, "", func(s *search, _ string) []byte {
		return s.runContainer(besideNotebook, "", s.fetchPage())
	}},
	{"a build's cache and network", 0, "", func(s *search, _ string) []byte {
		classic := s.build("1", "FROM busybox\nRUN "+s.fetchPage())
		return append(classic, s.build("2", "FROM busybox\nRUN "+cacheMount+" "+s.fetchPage())...)
	}},
	{"--volumes-from", fleet.OfContainer, "nb", func(s *search, ref string) []byte {
		return s.runContainer(`"Image":"busybox"`, `"VolumesFrom":["`+ref+`:ro"]`, "")
	}},
	{"--pid", fleet.OfContainer, "nb", func(s *search, ref string) []byte {
		return s.runContainer(`"Image":"busybox"`, `"PidMode":"container:`+ref+`"`, "")
	}},
	{"--network container:", fleet.OfContainer, "nb", func(s *search, ref string) []byte {
		return s.runContainer(`"Image":"busybox"`, `"NetworkMode":"container:`+ref+`"`, s.fetchPage())
	}},
	{"--volume", fleet.OfVolume, "work", func(s *search, ref string) []byte {
		return s.runContainer(`"Image":"busybox"`, `"Mounts":[{"Type":"volume","Source":"`+ref+`","Target":"/mounted"}]`, "")
	}},
	{"--data", fleet.OfDataset, "", func(s *search, ref string) []byte {
		return s.runContainer(`"Image":"busybox","Labels":{"`+protocol.LabelData+`":"`+ref+`:/mounted"}`, "", "")
	}},
	{"run", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.runContainer(`"Image":"`+ref+`"`, "", "")
	}},
	{"an image mount", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.runContainer(besideNotebook, `"Mounts":[{"Type":"image","Source":"`+ref+`","Target":"/mounted"}]`, "")
	}},
	{"FROM", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.build("1", "FROM "+ref+"\nRUN ")
	}},
	{"COPY --from", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.build("1", "FROM busybox\nCOPY --from="+ref+" /file /copied\nRUN ")
	}},
	{"BuildKit's FROM", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.buildOnName(ref, "FROM "+ref+"\nRUN ")
	}},
	{"BuildKit's COPY --from", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.buildOnName(ref, "FROM busybox\nCOPY --from="+ref+" /file /copied\nRUN ")
	}},
	{"BuildKit's mount", fleet.OfImage, "", func(s *search, ref string) []byte {
		return s.buildOnName(ref, "FROM busybox\nRUN --mount=from="+ref+",target=/mounted ")
	}},
}

// tryWay tries the names and IDs of a thing until one shows a marker.
func (s *search) tryWay(way wayInside, refs []string) {
	for _, ref := range refs {
		if len(findMarkers(way.try(s, ref))) > 0 {
			s.noteAnswer(way.name)
			return
		}
		if way.kind == 0 {
			return
		}
	}
}

// fetchPage returns a command that asks the notebook's unpublished port. The kernel accepts at once, however busy the machine is.
func (s *search) fetchPage() string {
	return fmt.Sprintf("nc -w 1 %[1]s 6006 -e true && busybox wget -qO- http://%[1]s:6006; ", s.notebookIP)
}

// runContainer runs a command and then searchInside, in a container with these fields of JSON. It returns all answers.
func (s *search) runContainer(config, hostConfig, command string) []byte {
	// A network takes most of the time of a start.
	body := fmt.Appendf(nil, `{%s,"Cmd":["sh","-c",%q],"NetworkDisabled":%t,"HostConfig":{%s}}`, config, command+searchInside, command == "", hostConfig)
	s.send(wire.Post, protocol.PathWhyNew, body)

	name := fmt.Sprint("search", s.serial.Add(1))
	status, answers := s.send(wire.Post, "/containers/create?name="+name, body)
	if status != http.StatusCreated {
		return answers
	}

	for _, request := range []string{"POST /start", "POST /wait", "GET /logs?stdout=1&stderr=1", "GET /json", "DELETE ?force=1"} {
		method, rest, _ := strings.Cut(request, " ")
		_, answer := s.sendAs(fmt.Sprintf("%s of a container with %s %s", request, config, hostConfig), method, "/containers/"+name+rest, nil)
		answers = append(answers, answer...)
	}
	return answers
}

// build builds a Dockerfile whose last step goes on with searchInside. The classic builder is version 1, and BuildKit 2.
func (s *search) build(version, dockerfile string) []byte {
	// The step fails, which saves the time of making an image.
	text := fmt.Sprintf("%s%s; exit 1 # %d", dockerfile, searchInside, s.serial.Add(1))
	target := "/build?forcerm=1&version=" + version
	if !strings.Contains(dockerfile, s.notebookIP) {
		target += "&networkmode=none"
	}
	_, answer := s.sendAs("a build of "+dockerfile, wire.Post, target, archive(s.t, entry{"Dockerfile", text}))
	return answer
}

// buildOnName builds with BuildKit, if ref is a name of the image that is shared for a while. Even a refusal takes
// BuildKit long, and it would look for an ID in a public registry.
func (s *search) buildOnName(ref, dockerfile string) []byte {
	if !strings.HasPrefix(ref, registryHost+"/built") && ref != borrowedName {
		return nil
	}
	return s.build("2", dockerfile)
}

func (s *search) open(ctx context.Context, method, target string, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+s.address+":7722"+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if json.Valid(body) {
		req.Header.Set("Content-Type", "application/json")
	}

	// With a login, a pull would rightly get her image from the registry.
	if strings.HasSuffix(req.URL.Path, "/push") {
		login := fmt.Appendf(nil, `{"username":%q,"password":%q}`, s.user.name, registryPassword)
		req.Header.Set("X-Registry-Auth", base64.URLEncoding.EncodeToString(login))
	}

	if strings.HasSuffix(req.URL.Path, "/ws") {
		req.Header = http.Header{
			"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Origin": {"http://localhost"},
			"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="},
		}
	}
	return s.user.client.Do(req)
}

func (s *search) send(method, target string, body []byte) (status int, answer []byte) {
	return s.sendAs(fmt.Sprintf("%s %s %.200s", method, target, body), method, target, body)
}

// sendAs sends a request, and notes the markers of the answer under a description.
func (s *search) sendAs(description, method, target string, body []byte) (status int, answer []byte) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	resp, err := s.open(ctx, method, target, body)
	if err != nil {
		s.t.Errorf("%s: %v", description, err)
		return http.StatusBadGateway, nil
	}
	defer resp.Body.Close()

	// Her notebook and her queued job never end, and a wait for the others is over at once.
	isEndless := strings.Contains(target, "/wait?")
	if isEndless {
		defer time.AfterFunc(100*time.Millisecond, cancel).Stop()
	}
	answer, err = io.ReadAll(resp.Body)
	if err != nil && !isEndless {
		s.t.Errorf("%s: %v", description, err)
	}

	if strings.Contains(target, "/events?") {
		answer = dropOwnEvents(answer)
	}
	s.note(description, answer)
	s.note(description+" (header)", fmt.Append(nil, resp.Header, resp.Trailer))
	return resp.StatusCode, answer
}

// dropOwnEvents leaves out the events of bob's containers. Those of a shared image have its labels, and remain his after unshare.
func dropOwnEvents(events []byte) []byte {
	return bytes.Join(slices.DeleteFunc(bytes.SplitAfter(events, []byte("\n")), func(event []byte) bool {
		return bytes.Contains(event, []byte(`"`+protocol.LabelOwner+`":"bob"`))
	}), nil)
}

func (s *search) noteAnswer(routeOrWay string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isAnswered[routeOrWay] = true
}

func (s *search) note(where string, data []byte) {
	kinds := findMarkers(data)
	slices.Sort(kinds)

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, kind := range slices.Compact(kinds) {
		s.found[kind] = append(s.found[kind], where)
	}
}

var (
	markerPattern = regexp.MustCompile(`MARK_([a-z_]+)_END`)
	base64Pattern = regexp.MustCompile(`[A-Za-z0-9+/]{16,}`)
)

// findMarkers returns the kinds of the markers in data, also inside gzip, tar and base64 at any depth.
// What cannot be unpacked is searched as far as it goes.
func findMarkers(data []byte) (kinds []string) {
	for _, match := range markerPattern.FindAllSubmatch(data, -1) {
		kinds = append(kinds, string(match[1]))
	}

	if packed, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		plain, _ := io.ReadAll(packed)
		return append(kinds, findMarkers(plain)...)
	}

	for files := tar.NewReader(bytes.NewReader(data)); ; {
		if _, err := files.Next(); err != nil {
			break
		}
		file, _ := io.ReadAll(files)
		kinds = append(kinds, findMarkers(file)...)
	}

	if utf8.Valid(data) {
		for _, word := range base64Pattern.FindAll(data, -1) {
			plain, _ := base64.RawStdEncoding.AppendDecode(nil, word)
			kinds = append(kinds, findMarkers(plain)...)
		}
	}
	return kinds
}
