package agent

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/engine/enginetest"
)

// commit creates an image from a container through h's agent, and returns its ID.
func (h *member) commit(ctx context.Context, name, as string) (string, error) {
	r, err := h.docker().ContainerCommit(ctx, name, container.CommitOptions{Reference: as})
	return r.ID, err
}

func (h *member) mustCommit(name, as string) (id string) {
	h.of.t.Helper()
	id, err := h.commit(h.of.soon(), name, as)
	if err != nil {
		h.of.t.Fatalf("commit %s as %s by %s: %v", name, as, h.name, err)
	}
	return id
}

// imageID returns the ID of the image with this name in h's own engine, or "".
func (h *member) imageID(name string) string {
	i, err := h.engine().ImageInspect(h.of.soon(), name)
	if err != nil {
		return ""
	}
	return i.ID
}

// names returns the image IDs by name in h's ledger. An image that is still being created has the
// ID "".
func (h *member) names() map[string]string {
	names := map[string]string{}
	h.inside().Log.View(func(l *ledger.Ledger) {
		for _, i := range l.Images() {
			names[i.Name] = i.ID
		}
	})
	return names
}

// judgeImages reports what is wrong with the images of a cluster that had time to settle: names
// without an image, names with different images on different hosts, names whose image was never
// finished, and images without a name. Acknowledged has the IDs that clients got, by name. Gone has
// the names whose removal was acknowledged.
func (w *world) judgeImages(acknowledged map[string]string, gone map[string]bool) {
	w.t.Helper()
	w.alike()
	for _, wrong := range w.wrongImages(acknowledged, gone, nil) {
		w.t.Error(wrong)
	}
}

// hasFilesOf reports whether the image has the files of a container that was recreated, and is used
// or still young.
func (h *member) hasFilesOf(i image.Summary) bool {
	list, err := h.engine().ContainerList(h.of.soon(), container.ListOptions{All: true})
	if err != nil {
		h.of.t.Fatal(err)
	}
	if i.Labels[engine.LabelFiles] != "" && time.Since(time.Unix(i.Created, 0)) < engine.FilesAge {
		return true
	}
	return i.Labels[engine.LabelFiles] != "" && slices.ContainsFunc(list, func(c container.Summary) bool { return c.ImageID == i.ID })
}

// keepsForTrials reports whether the image is the one that the host's running agent uses for its trials of GPUs.
func (h *member) keepsForTrials(i image.Summary) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.agent != nil && h.agent.engine.TrialImage() == i.ID
}

// wrongImages returns what is wrong with names and images. Images may have no name if they are from
// the time before their machine was reinstalled: see reinstalls.
func (w *world) wrongImages(acknowledged map[string]string, gone map[string]bool, reinstalls map[string]time.Time) (wrong []string) {
	say := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	names := w.up()[0].names()
	for name, id := range acknowledged {
		if names[name] != id && !gone[name] {
			say("image %s was acknowledged as %s and is now %q", name, id, names[name])
		}
	}
	copies := map[string]int{}
	for _, h := range w.hosts {
		list, err := h.engine().ImageList(w.soon(), image.ListOptions{All: true})
		if err != nil {
			w.t.Fatal(err)
		}
		for _, i := range list {
			copies[i.ID]++
			tags := slices.DeleteFunc(i.RepoTags, func(tag string) bool { return strings.HasPrefix(tag, "<none>") })
			if len(tags) == 0 && i.Created > reinstalls[h.name].Unix() && !h.hasFilesOf(i) && !h.keepsForTrials(i) {
				say("on %s the image %s has no name, but labels %v", h.name, i.ID, i.Labels)
			}
			for _, tag := range tags {
				if names[tag] != i.ID {
					say("on %s %s is %s, in the cluster %q", h.name, tag, i.ID, names[tag])
				}
			}
		}
	}
	for name, id := range names {
		if id == "" || copies[id] == 0 {
			say("image %s is %q, of which there are %d copies", name, id, copies[id])
		}
		if gone[name] {
			say("image %s was removed and is still there", name)
		}
	}
	return wrong
}

// An image can be used on every host as soon as the commit is acknowledged.
func TestACommittedImageRunsOnEveryHostAtOnce(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].mustRun(wanted{name: "work", on: "n1"})
		id := w.hosts[1].mustCommit("work", "tools:1")
		for i, h := range w.hosts {
			name := fmt.Sprint("on-", h.name)
			w.hosts[(i+1)%3].mustRun(wanted{name: name, on: h.name, image: "tools:1"})
			if got := h.imageID("tools:1"); got != id {
				t.Errorf("on %s tools:1 is %q, want %s", h.name, got, id)
			}
		}
		w.judgeImages(map[string]string{"tools:1": id}, nil)
	})
}

// If several hosts commit images under the same name at once, one commit succeeds and the others
// are refused.
func TestOneNameIsGivenToOneImage(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		for _, h := range w.hosts {
			h.twin.SetLatency(enginetest.Commit, 5*time.Millisecond)
			h.mustRun(wanted{name: "work-" + h.name, on: h.name})
		}
		told := map[string]string{}
		for round := range 8 {
			name := fmt.Sprint("same:", round)
			var mu sync.Mutex
			var ids []string
			var all sync.WaitGroup
			for i, h := range w.hosts {
				all.Go(func() {
					id, err := w.hosts[(i+1)%3].commit(w.soon(), "work-"+h.name, name)
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						ids = append(ids, id)
					} else if !strings.Contains(err.Error(), "image "+name+" ") {
						t.Errorf("the refusal does not name the image: %v", err)
					}
				})
			}
			all.Wait()
			if len(ids) != 1 {
				t.Fatalf("%s was given to %d images", name, len(ids))
			}
			told[name] = ids[0]
		}
		time.Sleep(time.Minute)
		w.judgeImages(told, nil)
	})
}

// Several creates have the same name, and their image takes long to arrive. Only one succeeds,
// although the name was free when each of them started (classicswarm#427).
func TestOneNameIsGivenOnceWhileItsImageComes(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].mustRun(wanted{name: "work", on: "n1"})
		w.hosts[0].mustCommit("work", "tools:1")
		made := map[string]string{"work": w.hosts[0].placements()[0].Container}
		var mu sync.Mutex
		var all sync.WaitGroup
		for _, h := range w.hosts[1:] {
			h.twin.SetLatency(enginetest.Load, 3*time.Second)
			all.Go(func() {
				id, err := h.create(w.soon(), wanted{name: "web", on: h.name, image: "tools:1"})
				mu.Lock()
				defer mu.Unlock()
				if err == nil && made["web"] != "" {
					t.Errorf("it was made as %s and as %s", made["web"], id)
				} else if err == nil {
					made["web"] = id
				} else if !strings.Contains(err.Error(), "is already in use by") {
					t.Errorf("on %s: %v", h.name, err)
				}
			})
		}
		began := time.Now()
		all.Wait()
		if took := time.Since(began); took < 3*time.Second || made["web"] == "" {
			t.Errorf("made: %v, after %v", made, took)
		}
		w.judge(made)
	})
}

// A minute after a commit, another host has a copy of the image.
func TestLosingTheCommittersHostAfterAMinuteLosesNoImage(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].mustRun(wanted{name: "work", on: "n1"})
		id := w.hosts[0].mustCommit("work", "tools:1")
		time.Sleep(time.Minute)
		w.hosts[0].kill()
		for _, h := range w.hosts[1:] {
			made := w.hosts[1].mustRun(wanted{name: "on-" + h.name, on: h.name, image: "tools:1"})
			c, err := h.engine().ContainerInspect(w.soon(), made)
			if err != nil || c.Image != id {
				t.Errorf("on %s the container is of %v, %v; want %s", h.name, c.Image, err, id)
			}
		}
		w.hosts[0].start()
		w.whole()
		w.judgeImages(map[string]string{"tools:1": id}, nil)
	})
}

// Hosts that were down remove an image when they are back, and nothing else.
func TestARemovalReachesHostsThatWereAway(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, w *world) {
		w.hosts[0].mustRun(wanted{name: "work", on: "n1"})
		keep := w.hosts[0].mustCommit("work", "keep:1")
		w.hosts[0].mustCommit("work", "tools:1")
		w.eventually("tools:1 is on a second host", func() bool {
			return w.hosts[1].imageID("tools:1") != "" || w.hosts[2].imageID("tools:1") != ""
		})
		away := w.hosts[1]
		if away.imageID("tools:1") == "" {
			away = w.hosts[2]
		}
		away.kill()
		if _, err := w.up()[0].docker().ImageRemove(w.soon(), "tools:1", image.RemoveOptions{}); err != nil {
			t.Fatal(err)
		}
		if away.imageID("tools:1") == "" {
			t.Fatal("a host that is down removed its image")
		}
		away.start()
		w.eventually("the host that was away removed it too", func() bool { return away.imageID("tools:1") == "" })
		time.Sleep(time.Minute)
		w.judgeImages(map[string]string{"keep:1": keep}, map[string]bool{"tools:1": true})
	})
}

// A joining host brings its images into the cluster. New names become the cluster's, and equal
// images count as one. If a name is taken, it keeps its own meaning on that host.
func TestAJoiningHostKeepsItsImages(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		ours := w.hosts[0].twin.AddLayered("python:3", []byte("ours"))
		theirs := w.hosts[1].twin.AddLayered("python:3", []byte("theirs"))
		fresh := w.hosts[1].twin.AddLayered("fresh:1", []byte("fresh"))
		w.hosts[0].start()
		w.eventually("the first host's image has its name", func() bool {
			return w.hosts[0].inside() != nil && w.hosts[0].names()["python:3"] == ours
		})
		w.hosts[1].start(joining(w.hosts[0], w.hosts[0].token()))
		w.whole()
		w.eventually("the new name is known", func() bool { return w.hosts[0].names()["fresh:1"] == fresh })
		if got := w.hosts[0].names()["python:3"]; got != ours {
			t.Errorf("python:3 is %s in the cluster, want the first host's %s", got, ours)
		}
		if got := w.hosts[1].imageID("python:3"); got != theirs {
			t.Errorf("python:3 is %s on the host that joined, want its own %s", got, theirs)
		}
		made := w.hosts[1].mustRun(wanted{name: "snake", on: "n2", image: "python:3"})
		c, err := w.hosts[1].engine().ContainerInspect(w.soon(), made)
		if err != nil || c.Image != ours {
			t.Errorf("python:3 of the cluster runs as %v, %v; want %s", c.Image, err, ours)
		}
	})
}

// Any machine may crash at any moment of a commit, of a create that copies its image, or of a
// removal. No acknowledged image is lost, and no image is left without a name.
func TestACrashAtAnyMomentOfAnImagesLifeLosesAndLeaksNothing(t *testing.T) {
	const crashes = 10
	inCluster(t, 3, func(t *testing.T, w *world) {
		l := &imageLife{world: w, rng: rand.New(rand.NewPCG(1, 1)), made: map[string]string{}, gone: map[string]bool{}}
		for _, h := range w.hosts {
			for _, op := range []enginetest.Op{enginetest.Commit, enginetest.Load, enginetest.Change, enginetest.Create} {
				h.twin.SetLatency(op, 10*time.Millisecond)
			}
			w.hosts[0].mustRun(wanted{name: "work-" + h.name, on: h.name})
		}
		for i := range crashes {
			l.crashOnce(i)
		}
		w.whole()
		time.Sleep(5 * time.Minute) // the name of a lost commit is free again after two
		w.judgeImages(l.made, l.gone)
		t.Logf("%d crashes, %d commits acknowledged, %d removals", crashes, len(l.made), len(l.gone))
		if len(l.made) < crashes/5 {
			t.Errorf("only %d commits were acknowledged", len(l.made))
		}
	})
}

// imageLife has the answers that clients got about images while machines crashed.
type imageLife struct {
	*world
	rng *rand.Rand

	mu   sync.Mutex        // guards made and gone
	made map[string]string // ID by name
	gone map[string]bool   // names that are or may be removed
}

// crashOnce commits an image, uses it on another host, and removes an older one. Meanwhile it kills
// a machine, which it then starts again.
func (l *imageLife) crashOnce(i int) {
	name := fmt.Sprint("life:", i)
	from, to, by := l.pick(), l.pick(), l.pick()
	dies, after := l.pick(), time.Duration(l.rng.IntN(60))*time.Millisecond
	var all sync.WaitGroup
	all.Go(func() {
		id, err := by.commit(l.soon(), "work-"+from.name, name)
		if err != nil {
			l.logs.note("%s was not committed: %v", name, err)
			return
		}
		l.mu.Lock()
		l.made[name] = id
		l.mu.Unlock()
		if i%2 == 1 {
			return
		}
		_, err = by.create(l.soon(), wanted{name: fmt.Sprint("life-", i), on: to.name, image: name})
		l.logs.note("create of %s: %v", name, err)
	})
	if old := l.oldest(); old != "" {
		l.mu.Lock()
		l.gone[old] = true // whatever the answer, it may be removed
		l.mu.Unlock()
		all.Go(func() {
			_, err := by.docker().ImageRemove(l.soon(), old, image.RemoveOptions{})
			l.mu.Lock()
			defer l.mu.Unlock()
			l.logs.note("removal of %s: %v", old, err)
			if err != nil {
				delete(l.gone, old)
				delete(l.made, old)
			}
		})
	}
	time.Sleep(after)
	dies.kill()
	all.Wait()
	l.eventually("there is a leader", func() bool { return l.leader() != nil })
	dies.start()
	l.whole()
}

func (l *imageLife) pick() *member { return l.hosts[l.rng.IntN(len(l.hosts))] }

// oldest returns an image name of an odd round, which no container uses, or "".
func (l *imageLife) oldest() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.made)) {
		if used := (name[len(name)-1]-'0')%2 == 0; !used && !l.gone[name] {
			return name
		}
	}
	return ""
}
