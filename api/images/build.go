package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
)

// Builds are the builds that may be running on this node's engine. The engine tags an image before
// its build ends, and tells nobody of the stages. So its list is compared while a build is open.
type Builds struct {
	mu     sync.Mutex          // guards what follows
	Owners []string            // the users of the open builds
	names  map[string]string   // image IDs by name, when the engine's names were last compared
	images map[string][]string // the engine's list at that time
	end    func()              // tells the node that the last build is closed
	// loads counts the open loads and imports, and hasLoaded says that one has ended since that time. Their images look like a build's.
	loads     int
	hasLoaded bool
	// attachments has the digests in the records that users have listed, with the user as a prefix.
	attachments PullHints
	// turn is a lock that can be waited for with a context: its holder compares the engine's names.
	// The first build creates it.
	turn chan struct{}
	// looked is when the last comparison began that published all names. The turn guards it.
	looked time.Time
}

// openBuild adds a build. For the first one it records the engine's names, to which later names
// are compared.
func (a *Images) openBuild(ctx context.Context, owner string) error {
	b := &a.Builds
	b.mu.Lock()
	if b.turn == nil {
		b.turn = make(chan struct{}, 1)
	}
	turn := b.turn
	b.mu.Unlock()
	select {
	case turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-turn }()
	b.mu.Lock()
	first := len(b.Owners) == 0
	b.mu.Unlock()
	var names map[string]string
	var images map[string][]string
	if first {
		var err error
		if names, images, err = a.namesHere(ctx); err != nil {
			return fmt.Errorf("the Docker Engine of %s does not answer: %w", a.Cfg.Name, err)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.Owners) == 0 {
		b.end = a.Cfg.Images.NoteBuild()
	}
	b.Owners = append(b.Owners, owner)
	if first {
		b.names, b.images, b.hasLoaded = names, images, false
	}
	return nil
}

// closeBuild publishes the names of the new images and removes the build. If publishing fails, it
// tries again for StallLimit.
func (a *Images) closeBuild(ctx context.Context, owner string) {
	ctx, cancel := publishing(ctx)
	defer cancel()
	began := time.Now()
	err := a.publishBuilt(ctx, PublishTimeout)
	for err != nil && time.Since(began) < StallLimit && clock.Sleep(ctx, askAgain) {
		err = a.publishBuilt(ctx, PublishTimeout)
	}
	if err != nil {
		a.Log.Warn("cannot publish the names of built images", "err", err)
	}
	a.Builds.mu.Lock()
	if at := slices.Index(a.Builds.Owners, owner); at >= 0 {
		a.Builds.Owners = slices.Delete(a.Builds.Owners, at, at+1)
	}
	if len(a.Builds.Owners) == 0 {
		a.Builds.end()
	}
	a.Builds.mu.Unlock()
	a.noteBuilders()
}

// namesHere returns the cluster's IDs of the images of this node's engine by name, and the engine's own list.
func (a *Images) namesHere(ctx context.Context) (names map[string]string, list map[string][]string, err error) {
	list, err = a.Cfg.Engine.ImageNames(ctx)
	if err != nil {
		return nil, nil, err
	}

	names = map[string]string{}
	for own, refs := range list {
		for _, name := range refs {
			if exact, ok := ledger.ImageName(name); ok {
				names[exact] = a.Cfg.ClusterImage(ctx, own)
			}
		}
	}
	return names, list, ctx.Err()
}

// publishBuilt gives the cluster the names that builds on this node have given to images. It does
// nothing if no build is open. It waits for the engine's list at most as long as most. Names that
// fail are tried again by the next call.
func (a *Images) publishBuilt(ctx context.Context, most time.Duration) error {
	b := &a.Builds
	b.mu.Lock()
	turn, open := b.turn, len(b.Owners) > 0
	b.mu.Unlock()
	if !open {
		return nil
	}
	asked := time.Now()
	looking, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	select {
	case turn <- struct{}{}:
	case <-looking.Done():
		return looking.Err()
	}
	defer func() { <-turn }()
	if b.looked.After(asked) { // all who waited for the turn share one list
		return nil
	}
	began := time.Now()
	now, images, err := a.namesHere(looking)
	if err != nil {
		return fmt.Errorf("list the images of %s: %w", a.Cfg.Name, err)
	}
	b.mu.Lock()
	before, imagesBefore, owners := b.names, b.images, slices.Compact(slices.Sorted(slices.Values(b.Owners)))
	isMixed := b.hasLoaded || b.loads > 0
	b.hasLoaded = false
	b.mu.Unlock()
	if !isMixed {
		a.noteBuilt(ctx, owners, imagesBefore, images)
	}

	var failed []error
	for _, name := range slices.Sorted(maps.Keys(now)) {
		id := now[name]
		if id == before[name] {
			continue
		}
		if a.Cfg.Images.Withholds(name) {
			now[name] = before[name]
			continue
		}
		owner, isMoved := a.findMover(name, id, owners)
		if !isMoved {
			continue
		}
		var refused *ledger.Refusal
		switch err := a.publishName(ctx, name, id, owner); {
		case errors.As(err, &refused):
			a.Log.Warn("name of a built image is not published", "name", name, "image", ledger.Short(id), "err", err)
		case err != nil:
			failed = append(failed, fmt.Errorf("publish %s: %w", name, err))
			now[name] = before[name]
		}
	}
	b.mu.Lock()
	b.names, b.images = now, images
	b.mu.Unlock()
	if len(failed) == 0 {
		b.looked = began
	}
	return errors.Join(failed...)
}

// findMover returns who of the users with open builds has given a name of the cluster to another image. A new name is nobody's
// here: a build has claimed its own, so this may be a base that it has pulled.
func (a *Images) findMover(name, id string, owners []string) (owner string, isMoved bool) {
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		switch old := l.Image(name); {
		case old == nil || old.ID == "" || old.ID == id:
		case old.Owner != "":
			owner, isMoved = old.Owner, slices.Contains(owners, old.Owner)
		case len(owners) == 1:
			owner, isMoved = owners[0], l.RoleOf(owners[0]) == ledger.Admin
		}
	})
	return owner, isMoved
}

// publishName gives the cluster a name that the owner's build has given on this engine.
func (a *Images) publishName(ctx context.Context, name, id, owner string) error {
	old := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	built := ledger.Image{ID: id, Name: name, Owner: owner}
	switch {
	case old != nil && old.Owner == owner && old.ID == id:
		return nil
	case old != nil && old.Owner == owner && old.ID == "":
		return a.Cfg.Images.NameImage(ctx, old.Claim, built)
	}
	return a.Cfg.Images.MoveName(ctx, built)
}

// build lets an engine build an image: this node's, unless the build needs a network on another
// host. Names that belong to others are refused before the build starts. The cluster has the new
// names before the client learns that the build is done.
func (a *Images) build(w http.ResponseWriter, c *fleet.Call) error {
	c, tags, err := readTags(c)
	if err != nil {
		return err
	}
	names, err := a.buildNames(c, tags)
	if err == nil {
		err = a.admitBuild(c)
	}
	node := a.Cfg.Self
	if err == nil {
		node, c, err = a.buildsOn(a.withoutStepContainers(c))
	}
	if err == nil {
		err = a.awaitEngine(c.Context(), node)
	}
	if err == nil {
		c, err = a.withOwnCache(c)
	}
	if err != nil {
		return err
	}
	if node != a.Cfg.Self {
		return a.buildThere(w, c, node, names)
	}

	end, err := a.beginBuild(c, names, usesBuildKit(c))
	if err != nil {
		return err
	}
	defer func() { _ = end("") }() // in case the proxy aborts the handler, and so the answer

	seen := &seenStatus{ResponseWriter: wire.Duplex(w)}
	built := &BuiltImage{ResponseWriter: seen}
	err = a.sendBuild(built, c, node, names)
	if c.Context().Err() != nil {
		built.ID = "" // only the last message is the engine's own
	}
	err = cmp.Or(err, end(built.ID))
	switch {
	case seen.status == 0:
		return err
	case seen.status == http.StatusOK && err != nil:
		w.Write(wire.ErrorMessage(w, err)) // the answer is already a stream of messages
	}
	return nil
}

// usesBuildKit reports whether a request to /build is for BuildKit.
func usesBuildKit(c *fleet.Call) bool { return c.URL.Query().Get("version") == "2" }

// session connects a client to this node's BuildKit, which then asks it for files and secrets.
func (a *Images) session(w http.ResponseWriter, c *fleet.Call) error {
	if err := a.admitBuild(c); err != nil {
		return err
	}

	a.markSession(c)
	a.Here(w, c)
	return nil
}

// seenStatus records the status of an answer.
type seenStatus struct {
	http.ResponseWriter
	status int
}

// WriteHeader records the status. It removes the length of a successful answer, because messages
// may be added to it. Refusals keep theirs: docker-py recognizes them by it.
func (s *seenStatus) WriteHeader(status int) {
	s.status = status
	if status == http.StatusOK {
		s.Header().Del("Content-Length")
	}
	s.ResponseWriter.WriteHeader(status)
}

// Unwrap returns the writer for http.ResponseController.
func (s *seenStatus) Unwrap() http.ResponseWriter { return s.ResponseWriter }
