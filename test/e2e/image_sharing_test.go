package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moby/go-archive/compression"

	"ddocker/test/lab"
)

// TestImagesThatShareLayers plays pulls, builds, commits, copies, pushes and removals of images that have
// layers in common, but not their blobs. After every step each name has its owner, and the name that the
// step has made and one more run, save and push with the right content.
//
// h1 has containerd's store and h3 the installed engine. h2 has containerd's store at first, and overlay2
// in the second half. DDOCKER_IMAGE_SEEDS=100-119 plays those seeds in each half, with longer schedules.
func TestImagesThatShareLayers(t *testing.T) {
	first, last, steps := 1, 1, 10
	if seeds := os.Getenv("DDOCKER_IMAGE_SEEDS"); seeds != "" {
		if _, err := fmt.Sscanf(seeds, "%d-%d", &first, &last); err != nil {
			t.Fatalf("DDOCKER_IMAGE_SEEDS is %q, want a range such as 100-119", seeds)
		}
		steps = 40
	}
	w := newImageWorld(t)
	playSeeds := func(half string, stream uint64) {
		for seed := first; seed <= last; seed++ {
			w.play(t, fmt.Sprint(half, " seed ", seed), rand.NewPCG(uint64(seed), stream), func(p *imagePlay) {
				for range steps {
					p.takeStep()
				}
				p.checkEverywhere()
			})
		}
	}
	w.play(t, "pull on a copied base", rand.NewPCG(0, 0), func(p *imagePlay) {
		base := p.pull(p.users[0], 0, "base:1")
		p.run(base, 1)
		app := p.pull(p.users[1], 1, "app:1")
		p.remove(base)
		p.checkOwners()
		p.push(app, 1)
		p.save(app, 1)
		p.run(app, 0)
		base = p.pull(p.users[0], 0, "base:1") // now beneath a copy
		p.remove(app)
		p.push(base, 0)
		p.checkEverywhere()
	})
	w.play(t, "prune counts the bytes", rand.NewPCG(0, 0), func(p *imagePlay) {
		var own, all int
		lab.Eventually(p.t, time.Minute, func() error { // a host that is slow to answer removes its images later
			p.pull(p.users[0], 0, "base:1")
			p.pull(p.users[1], 0, "app:1")
			var first, second error
			own, first = p.prune(p.users[1])
			all, second = p.prune(p.users[0])
			return errors.Join(first, second)
		})
		if own <= 0 || own >= len(p.base)/2 || all < len(p.base) {
			p.t.Errorf("prunes have reclaimed %d bytes of a small image, and then %d of its base of %d", own, all, len(p.base))
		}
	})
	playSeeds("containerd", 1)
	w.play(t, "copy after a switch of the store", rand.NewPCG(0, 0), func(p *imagePlay) {
		base := p.pull(p.users[0], 1, "base:1") // h2 has just used its store
		p.remove(base)
		app := p.pull(p.users[0], 0, "app:1")
		w.lab.Host(2).SwitchEngine(p.t, "overlay2")
		lab.Eventually(p.t, time.Minute, func() error { // until the cluster knows that the engine is back
			_, err := p.users[0].try(p.t.Context(), w.addresses[1], http.MethodPost, "/images/create?fromImage="+app, nil)
			if err != nil && strings.Contains(err.Error(), "invalid archive") {
				p.t.Fatal(err)
			}
			if err == nil {
				_, err = p.create(p.users[0], app, 1, "true")
			}
			return err
		})
		p.run(app, 1)
	})
	playSeeds("overlay2", 2)
	w.play(t, "two platforms under one name", rand.NewPCG(0, 0), (*imagePlay).playPlatforms)
}

// playPlatforms pulls a name for a foreign platform and for this one, in both orders, and runs both on every
// host. The foreign image has this machine's busybox.
func (p *imagePlay) playPlatforms() {
	const foreign = "s390x"
	u, name, layers := p.users[0], p.fullName("both:1"), map[string][][]byte{}
	for _, arch := range []string{runtime.GOARCH, foreign} {
		layers[arch] = [][]byte{archive(p.t, entry{"busybox", p.busybox}, entry{name: "marks/"}, entry{"marks/" + arch, ""})}
	}
	p.registry.publishPlatforms(p.t, p.repo+"both:1", layers)
	run := func(arch string, hosts ...int) {
		p.platform = "linux/" + arch
		for _, host := range hosts {
			p.run(p.adopt(name, u, arch), host)
		}
	}
	pull := func(host int, platform string) {
		p.ask(u, host, http.MethodPost, "/images/create?fromImage="+name+"&platform="+platform, nil)
	}
	pull(0, "")
	pull(1, "linux/"+foreign) // on a host without the index
	run(foreign, 0, 1, 2)
	run(runtime.GOARCH, 0, 2)
	p.remove(name)
	pull(0, "linux/"+foreign)
	run(foreign, 0, 2)
	lab.Eventually(p.t, time.Minute, func() error {
		if p.lab.Host(3).Docker(p.t, "images", "-q", name) == "" {
			return errors.New("the engine of h3 lacks the name")
		}
		return nil
	})
	pull(0, "")
	run(runtime.GOARCH, 1)
	run(foreign, 2)
	// The name has left the image of h3, whose engine can drop a last name only with the image.
	if r := p.lab.Host(1).Run("ddocker", "image", "prune", "-f", "--all-users"); r.Code != 0 {
		p.t.Fatal(r.Stderr)
	}
}

// imageWorld is a cluster with a registry, and two users who do not see each other's images.
type imageWorld struct {
	lab       *lab.Lab
	addresses []string
	registry  *registry
	users     []*apiUser
	busybox   string
	plays     int
}

func newImageWorld(t *testing.T) *imageWorld {
	w := &imageWorld{lab: lab.StartForTest(t, 3, "h3=installed")}
	t.Cleanup(func() {
		for _, h := range w.lab.Hosts() {
			if log := h.AgentLog(); t.Failed() || faulty.MatchString(log) {
				t.Errorf("the agent of %s wrote last:\n%s", h.Name(), tail(log, 60))
			}
		}
	})
	w.lab.Cluster(t)
	// Copies are made by the schedule alone.
	if r := w.lab.Host(1).Run("sh", "-c", `echo '{"visibility": "own", "image_replicas": 1, "buffer": {"cpu": 0, "mem": 0}}' | ddocker config apply --yes -`); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	for _, h := range w.lab.Hosts() {
		w.addresses = append(w.addresses, h.Address(t))
	}
	w.registry, w.users = serveRegistry(t, w.lab), []*apiUser{addUser(t, w.lab, "alice"), addUser(t, w.lab, "bob")}
	file, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	w.busybox = string(program)
	return w
}

// imagePlay is one schedule, and the model of what the cluster should have. Each layer adds a file to
// /marks, so an image's content is a list of marks.
type imagePlay struct {
	*imageWorld
	t       *testing.T
	random  *rand.Rand
	repo    string // prefix of the repositories in the registry
	base    []byte // the lowest layer of all images
	offers  map[string]offer
	names   map[string]ownedImage
	counter int
	// pullers has the user of each offer. A second one who pulls it could read the image of the first.
	pullers map[string]*apiUser
	// platform is that of the next containers, or empty.
	platform string
}

// offer is an image of the registry.
type offer struct {
	marks []string
	top   string // the digest of its last blob; empty if it was pushed
}

type ownedImage struct {
	owner *apiUser
	marks []string
}

// play runs a schedule on layers of its own, and removes what is left.
func (w *imageWorld) play(t *testing.T, name string, source rand.Source, schedule func(*imagePlay)) {
	w.plays++
	t.Run(name, func(t *testing.T) {
		p := &imagePlay{imageWorld: w, t: t, random: rand.New(source), repo: fmt.Sprintf("p%d/", w.plays), offers: map[string]offer{}, names: map[string]ownedImage{}}
		p.pullers = map[string]*apiUser{}
		p.base = archive(t, entry{"busybox", w.busybox}, entry{"play", p.repo}, entry{name: "marks/"}, entry{"marks/base", ""})
		p.publish("base:1", 1, false)
		p.publish("app:1", 2, false, "app")
		p.publish("tool:1", 3, true, "tool")
		p.publish("deep:1", 4, false, "app", "deep")
		p.publish("deep:2", 1, true, "app")
		schedule(p)
		p.removeAll()
	})
}

// publish puts an image with these marks above the base into the registry.
func (p *imagePlay) publish(ref string, level int, indexed bool, marks ...string) {
	layers := [][]byte{p.base}
	for _, mark := range marks {
		layers = append(layers, archive(p.t, entry{name: "marks/"}, entry{"marks/" + mark, ""}))
	}
	p.offers[ref] = offer{append(marks, "base"), p.registry.publish(p.t, p.repo+ref, level, indexed, layers...)}
}

func (p *imagePlay) fullName(ref string) string { return registryHost + "/" + p.repo + ref }

// newMark returns a word that the schedule has not used.
func (p *imagePlay) newMark(kind string) string {
	p.counter++
	return kind + strconv.Itoa(p.counter)
}

func (p *imagePlay) ask(u *apiUser, host int, method, path string, body []byte) []byte {
	p.t.Helper()
	answer, err := u.try(p.t.Context(), p.addresses[host], method, path, body)
	if err != nil {
		p.t.Fatalf("%s on h%d: %v", u.name, host+1, err)
	}
	return answer
}

func pickKey[V any](random *rand.Rand, m map[string]V) string {
	return slices.Sorted(maps.Keys(m))[random.IntN(len(m))]
}

// takeStep does one random thing and checks the cluster.
func (p *imagePlay) takeStep() {
	host, user, ref := p.random.IntN(3), p.users[p.random.IntN(2)], pickKey(p.random, p.offers)
	if known, ok := p.names[p.fullName(ref)]; ok {
		user = known.owner
	} else if first := p.pullers[ref]; first != nil {
		user = first
	}
	p.pullers[ref] = user
	kind, name := 0, ""
	if len(p.names) > 0 {
		kind, name = p.random.IntN(20), pickKey(p.random, p.names)
	}
	switch kind {
	case 0, 1, 2, 3:
		name = p.pull(user, host, ref)
	case 4:
		name = p.pullBroken(user, host, ref)
	case 5: // the registry has a newer image
		p.publish("app:1", 1+p.random.IntN(9), false, "app", p.newMark("release"))
	case 6, 7:
		p.run(name, host)
	case 8, 9:
		name = p.commit(name, host)
	case 10:
		name = p.build(name, host, "1")
	case 11, 12:
		name = p.build(name, host, "2")
	case 13: // the builder pulls the base, unless the cluster has it
		if _, ok := p.names[p.fullName(ref)]; !ok {
			p.names[p.fullName(ref)] = ownedImage{user, p.offers[ref].marks}
		}
		name = p.build(p.fullName(ref), host, "1")
	case 14:
		name = p.importBase(user, host)
	case 15:
		p.reload(name, host)
	case 16:
		p.pullDigest(user, host, ref)
	default:
		p.remove(name)
	}
	p.checkOwners()
	if _, ok := p.names[name]; ok {
		p.push(name, host)
		p.run(name, host)
	}
	if len(p.names) > 0 {
		name = pickKey(p.random, p.names)
		p.save(name, p.random.IntN(3))
		p.push(name, p.random.IntN(3))
		p.run(name, p.random.IntN(3))
	}
}

func (p *imagePlay) pull(u *apiUser, host int, ref string) (name string) {
	name = p.fullName(ref)
	p.t.Logf("%s pulls %s on h%d", u.name, ref, host+1)
	p.ask(u, host, http.MethodPost, "/images/create?fromImage="+name, nil)
	p.names[name] = ownedImage{u, p.offers[ref].marks}
	return name
}

// pullBroken pulls a new name while the registry lacks a blob, or with little patience. The name may
// appear or not.
func (p *imagePlay) pullBroken(u *apiUser, host int, ref string) (name string) {
	name = p.fullName(ref)
	patience, withheld := time.Duration(p.random.IntN(300))*time.Millisecond, ""
	if p.random.IntN(2) == 0 {
		patience, withheld = time.Minute, p.offers[ref].top
	}
	if _, ok := p.names[name]; ok {
		return name
	}
	p.t.Logf("%s pulls %s on h%d for %v, without blob %q", u.name, ref, host+1, patience, withheld)
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	defer cancel()
	p.registry.change(func() { p.registry.withheld = withheld })
	_, err := u.try(ctx, p.addresses[host], http.MethodPost, "/images/create?fromImage="+name, nil)
	p.registry.change(func() { p.registry.withheld = "" })
	p.t.Logf("the pull ends with %v", err)
	p.checkHidden(name, u)
	return p.pull(u, host, ref) // it waits for the end of the first
}

// pullDigest pulls and runs an image by its digest.
func (p *imagePlay) pullDigest(u *apiUser, host int, ref string) {
	var id string
	p.registry.change(func() { id = p.registry.manifests[p.repo+ref] })
	repo, _, _ := strings.Cut(ref, ":")
	name := p.fullName(repo + "@" + id)
	p.t.Logf("%s pulls %s by its digest on h%d", u.name, ref, host+1)
	p.ask(u, host, http.MethodPost, "/images/create?fromImage="+name, nil)
	p.names[name] = ownedImage{u, p.offers[ref].marks}
	p.run(name, host)
	p.run(name, (host+1)%3)
	delete(p.names, name)
}

func (p *imagePlay) adopt(name string, u *apiUser, marks ...string) string {
	p.names[name] = ownedImage{u, marks}
	return name
}

// create makes a container on the host and returns its ID.
func (p *imagePlay) create(u *apiUser, name string, host int, command ...string) (string, error) {
	answer, err := u.try(p.t.Context(), p.addresses[host], http.MethodPost, "/containers/create?platform="+p.platform, []byte(marshal(p.t, map[string]any{
		"Image": name, "Cmd": append([]string{"/busybox"}, command...), "Tty": true,
		"Labels": map[string]string{"ddocker.node": fmt.Sprint("h", host+1)}, "HostConfig": map[string]any{"NetworkMode": "none"},
	})))
	var made struct{ ID string }
	if err == nil {
		err = json.Unmarshal(answer, &made)
	}
	return made.ID, err
}

// execute runs a command of busybox in a container on the host, and calls ended before it removes that.
func (p *imagePlay) execute(name string, host int, ended func(container string), command ...string) {
	p.t.Helper()
	u := p.names[name].owner
	id, err := p.create(u, name, host, command...)
	if err != nil {
		p.t.Fatalf("%s on h%d: %v", name, host+1, err)
	}
	p.ask(u, host, http.MethodPost, "/containers/"+id+"/start", nil)
	p.ask(u, host, http.MethodPost, "/containers/"+id+"/wait", nil)
	ended(id)
	p.ask(u, host, http.MethodDelete, "/containers/"+id, nil)
}

func (p *imagePlay) wantMarks(name, how string, got []string) {
	p.t.Helper()
	slices.Sort(got)
	if want := slices.Sorted(slices.Values(p.names[name].marks)); !slices.Equal(got, want) {
		p.t.Fatalf("%s %s has %q, want %q", name, how, got, want)
	}
}

// run runs the image on the host, which copies it there if necessary.
func (p *imagePlay) run(name string, host int) {
	p.t.Logf("run %s on h%d", name, host+1)
	p.execute(name, host, func(id string) {
		p.wantMarks(name, "in a container", strings.Fields(string(p.ask(p.names[name].owner, host, http.MethodGet, "/containers/"+id+"/logs?stdout=1", nil))))
	}, "ls", "--color=never", "/marks")
}

func (p *imagePlay) commit(from string, host int) (name string) {
	mark, parent := p.newMark("commit"), p.names[from]
	p.t.Logf("%s of %s on h%d", mark, from, host+1)
	p.execute(from, host, func(id string) {
		p.ask(parent.owner, host, http.MethodPost, "/commit?container="+id+"&repo="+p.fullName(mark)+"&tag=1", nil)
	}, "touch", "/marks/"+mark)
	return p.adopt(p.fullName(mark+":1"), parent.owner, append(slices.Clone(parent.marks), mark)...)
}

// build builds on an image with the classic builder, version 1, or with BuildKit.
func (p *imagePlay) build(from string, host int, version string) (name string) {
	mark, parent := p.newMark("build"), p.names[from]
	name = p.fullName(mark + ":1")
	p.t.Logf("%s from %s on h%d with builder %s", mark, from, host+1, version)
	files := archive(p.t, entry{"Dockerfile", fmt.Sprintf("FROM %s\nCOPY %s /marks/\nLABEL last=%[2]s\n", from, mark)}, entry{mark, ""})
	p.ask(parent.owner, host, http.MethodPost, "/build?version="+version+"&t="+name, files)
	return p.adopt(name, parent.owner, append(slices.Clone(parent.marks), mark)...)
}

// importBase imports the common layer, which the engine compresses in its own way.
func (p *imagePlay) importBase(u *apiUser, host int) (name string) {
	name = p.fullName(p.newMark("import") + ":1")
	p.t.Logf("%s imports %s on h%d", u.name, name, host+1)
	p.ask(u, host, http.MethodPost, "/images/create?fromSrc=-&repo="+name, p.base)
	return p.adopt(name, u, "base")
}

// reload saves an image, removes it, and loads it on the host.
func (p *imagePlay) reload(name string, host int) {
	saved, was := p.save(name, p.random.IntN(3)), p.names[name]
	p.remove(name)
	p.t.Logf("load %s on h%d", name, host+1)
	p.ask(was.owner, host, http.MethodPost, "/images/load", saved)
	p.names[name] = was
	for ref := range p.offers {
		if p.fullName(ref) == name { // a pull never replaces a loaded image, so the schedule must not expect it
			p.publish(ref+"-again", 5, false, "again")
			delete(p.offers, ref)
		}
	}
}

func (p *imagePlay) remove(name string) {
	p.t.Logf("remove %s", name)
	p.ask(p.names[name].owner, p.random.IntN(3), http.MethodDelete, "/images/"+name, nil)
	delete(p.names, name)
}

// prune removes all the user's names and returns how many bytes that has reclaimed. It fails if no
// engine has reported a removal.
func (p *imagePlay) prune(u *apiUser) (int, error) {
	var done struct{ SpaceReclaimed int }
	answer := p.ask(u, 1, http.MethodPost, "/images/prune?filters="+url.QueryEscape(`{"dangling":["false"]}`), nil)
	if err := json.Unmarshal(answer, &done); err != nil {
		p.t.Fatal(err)
	}
	maps.DeleteFunc(p.names, func(_ string, i ownedImage) bool { return i.owner == u })
	if !bytes.Contains(answer, []byte(`"Deleted"`)) {
		return 0, fmt.Errorf("the prune of %s has deleted nothing: %s", u.name, answer)
	}
	return done.SpaceReclaimed, nil
}

// removeAll removes all names, and checks that no engine keeps one.
func (p *imagePlay) removeAll() {
	for _, u := range p.users {
		p.ask(u, 0, http.MethodPost, "/containers/prune", nil)
	}
	for _, name := range slices.Sorted(maps.Keys(p.names)) {
		p.remove(name)
	}
	p.checkOwners()
	for _, h := range p.lab.Hosts() {
		lab.Eventually(p.t, 10*time.Second, func() error {
			if list := h.Docker(p.t, "images", "--format", "{{.Repository}}:{{.Tag}}"); regexp.MustCompile(p.repo + `\S*:\w`).MatchString(list) {
				return fmt.Errorf("the engine of %s still has\n%s", h.Name(), list)
			}
			return nil
		})
	}
}

// readMarks returns the marks in the layers.
func (p *imagePlay) readMarks(layers [][]byte) (marks []string) {
	p.t.Helper()
	for _, blob := range layers {
		plain, err := compression.DecompressStream(bytes.NewReader(blob))
		if err != nil {
			p.t.Fatal(err)
		}
		layer, err := io.ReadAll(plain)
		if plain.Close(); err != nil {
			p.t.Fatal(err)
		}
		for file := range readArchive(p.t, layer) {
			if mark, ok := strings.CutPrefix(file, "marks/"); ok && mark != "" {
				marks = append(marks, mark)
			}
		}
	}
	return marks
}

func (p *imagePlay) save(name string, host int) []byte {
	p.t.Logf("save %s through h%d", name, host+1)
	saved := p.ask(p.names[name].owner, host, http.MethodGet, "/images/get?names="+name, nil)
	files := readArchive(p.t, saved)
	var list []struct{ Layers []string }
	if err := json.Unmarshal(files["manifest.json"], &list); err != nil || len(list) != 1 {
		p.t.Fatalf("the archive of %s lists %q: %v", name, files["manifest.json"], err)
	}
	var layers [][]byte
	for _, file := range list[0].Layers {
		layers = append(layers, files[file])
	}
	p.wantMarks(name, "in its archive", p.readMarks(layers))
	return saved
}

// push pushes the name with all its blobs. An image of the schedule can be pulled afterwards; one that the
// registry had stays as it was.
func (p *imagePlay) push(name string, host int) {
	p.t.Logf("push %s through h%d", name, host+1)
	ref, r := strings.TrimPrefix(name, p.fullName("")), p.registry
	var was string
	r.change(func() { r.received, was = map[string]bool{}, r.manifests[p.repo+ref] })
	defer r.change(func() {
		if r.received = nil; was != "" {
			r.manifests[p.repo+ref] = was
		}
	})
	repo, tag, _ := strings.Cut(ref, ":")
	p.ask(p.names[name].owner, host, http.MethodPost, "/images/"+p.fullName(repo)+"/push?tag="+tag, nil)
	p.wantMarks(name, "in the registry", p.readMarks(r.listPushed(p.t, p.repo+ref)))
	if was == "" {
		p.offers[ref], p.pullers[ref] = offer{marks: p.names[name].marks}, p.names[name].owner
	}
}

// listNames returns the owners of the schedule's names that the user sees.
func (p *imagePlay) listNames(u *apiUser, host int) map[string]string {
	var list []struct {
		RepoTags []string
		Ddocker  struct{ Owners map[string]string }
	}
	if err := json.Unmarshal(p.ask(u, host, http.MethodGet, "/images/json", nil), &list); err != nil {
		p.t.Fatal(err)
	}
	owners := map[string]string{}
	for _, i := range list {
		for _, name := range i.RepoTags {
			if strings.HasPrefix(name, p.fullName("")) && !strings.Contains(name, "@sha256:") {
				owners[name] = i.Ddocker.Owners[name]
			}
		}
	}
	return owners
}

// checkOwners checks that each user sees exactly their own names.
func (p *imagePlay) checkOwners() {
	p.t.Helper()
	for _, u := range p.users {
		want := map[string]string{}
		for name, i := range p.names {
			if i.owner == u {
				want[name] = u.name
			}
		}
		host := p.random.IntN(3)
		lab.Eventually(p.t, 5*time.Second, func() error { // the host may not have the newest entry of the log yet
			if got := p.listNames(u, host); !maps.Equal(got, want) {
				return fmt.Errorf("%s sees on h%d the names and owners\n%v, want\n%v", u.name, host+1, got, want)
			}
			return nil
		})
	}
}

// checkHidden checks that no user but the owner can list or use the name.
func (p *imagePlay) checkHidden(name string, owner *apiUser) {
	p.t.Helper()
	other, host := p.users[1-slices.Index(p.users, owner)], p.random.IntN(3)
	if _, listed := p.listNames(other, host)[name]; listed {
		p.t.Fatalf("%s lists %s of %s", other.name, name, owner.name)
	}
	if _, err := p.create(other, name, host, "true"); err == nil || !strings.Contains(err.Error(), "404") {
		p.t.Fatalf("%s creates a container of %s of %s: %v", other.name, name, owner.name, err)
	}
}

// checkEverywhere runs every name on every host.
func (p *imagePlay) checkEverywhere() {
	for _, name := range slices.Sorted(maps.Keys(p.names)) {
		p.checkHidden(name, p.names[name].owner)
		for host := range 3 {
			p.run(name, host)
		}
	}
}
