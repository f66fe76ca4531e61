package images

import (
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

// longestBuild is how long an announced name is remembered.
const longestBuild = 24 * time.Hour

// Builds are the builds that may be running on this node's engine. The engine tags the images that
// it builds, and nobody else can read what a client tells BuildKit on its own connection. So any
// name that changes on the engine while a build is open counts as the result of a build. The
// cluster gets these names before the client can ask for them.
type Builds struct {
	mu     sync.Mutex          // guards what follows
	Owners []string            // the users of the open builds
	names  map[string]string   // image IDs by name, when the engine's names were last compared
	images map[string][]string // the engine's list at that time
	end    func()              // tells the node that the last build is closed
	// loads counts the open loads and imports, and hasLoaded says that one has ended since that time. Their images look like a build's.
	loads     int
	hasLoaded bool
	// announced has the user who has last asked for a name in a classic build. "ddocker build" makes one before it calls BuildKit.
	announced PullHints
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
		var refused *ledger.Refusal
		switch err := a.publishName(ctx, name, id, before[name], owners); {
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

// publishName gives one name to the cluster. Owners are the users of the open builds, one of whom
// becomes the name's owner. Was is the image that had the name on this engine before, if any. Only
// admins may take a name without an owner, unless the name is new on this engine and the cluster has
// it from this node.
func (a *Images) publishName(ctx context.Context, name, id, was string, owners []string) error {
	old := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
	if old != nil && old.ID == id && old.Owner != "" {
		return nil
	}
	owner := ""
	announcer, _ := a.Builds.announced.Get(name)
	switch {
	case len(owners) == 1:
		owner = owners[0]
	case old != nil && slices.Contains(owners, old.Owner):
		owner = old.Owner
	case slices.Contains(owners, announcer):
		owner = announcer
	}
	role := ledger.Member
	a.Cfg.Log.View(func(l *ledger.Ledger) { role = l.RoleOf(owner) })
	if old != nil && old.Owner == "" && (was != "" || old.Node != a.Cfg.Self) && role != ledger.Admin {
		return &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf("image %s has no owner, so only admins may reuse its name: choose another name", name)}
	}
	return a.Cfg.Images.MoveName(ctx, ledger.Image{ID: id, Name: name, Owner: owner})
}

// build lets an engine build an image: this node's, unless the build needs a network on another
// host. Names that belong to others are refused before the build starts. The cluster has the new
// names before the client learns that the build is done.
func (a *Images) build(w http.ResponseWriter, c *fleet.Call) error {
	owner := a.Who(c).Name
	names, err := a.buildNames(c, owner)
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
	if err == nil && node == a.Cfg.Self {
		err = a.openBuild(c.Context(), owner)
	}
	if err != nil {
		return err
	}
	if node != a.Cfg.Self {
		return a.buildThere(w, c, node, names)
	}
	defer a.closeBuild(c.Context(), owner)
	for _, name := range names {
		a.Builds.announced.Put(name, owner, longestBuild)
	}
	if usesBuildKit := c.URL.Query().Get("version") == "2"; usesBuildKit {
		a.noteBuilders()
	}

	seen := &seenStatus{ResponseWriter: wire.Duplex(w)}
	out, bases, err := a.withBases(c, node)
	if err != nil {
		return err
	}
	defer a.claimBases(c, node, bases, names)()
	a.Here(seen, out)
	if seen.status != http.StatusOK {
		return nil
	}
	if err := a.publishTags(c.Context(), names, owner); err != nil {
		w.Write(wire.ErrorMessage(w, err)) // the answer is already a stream of messages
	}
	return nil
}

// buildNames returns the names that the build should give, in the ledger's form. It refuses names
// that the caller may not use.
func (a *Images) buildNames(c *fleet.Call, owner string) (names []string, err error) {
	_ = a.publishBuilt(c.Context(), fleet.Patience) // the caller's last build may not be closed yet
	for _, tag := range c.URL.Query()["t"] {
		if tag == "" {
			continue
		}
		name, err := imageName(tag, "")
		if err != nil {
			return nil, wire.Invalid("%s", err)
		}
		old := ledger.See(a.Cfg.Log, func(l *ledger.Ledger) *ledger.Image { return l.Image(name) })
		switch {
		case old != nil && old.ID == "":
			return nil, a.explainTaken(c, name, &ledger.Refusal{Code: ledger.Conflict, Message: fmt.Sprintf(
				"image %s is being made on host %s: wait until it is done, or choose another name", name, a.Hosts.Name(old.Node))})
		case old != nil && old.Owner != "" && old.Owner != owner:
			return nil, ledger.Refuse(ledger.Conflict, ledger.Sentencef(
				"image %s belongs to %s: choose another name, or ask %s to run \"docker rmi %s\"", name, ledger.NameUser(old.Owner), ledger.NameUser(old.Owner), name))
		}
		if err := a.nameFree(c, name); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}

// publishTags gives the cluster the names that a build was asked to give. publishBuilt misses a
// name if this engine already had it for the same image, while the cluster has it for another.
func (a *Images) publishTags(ctx context.Context, names []string, owner string) error {
	ctx, cancel := publishing(ctx)
	defer cancel()
	var failed []error
	for _, name := range names {
		id, err := a.imageOn(ctx, a.Cfg.Self, name)
		if refused, ok := errors.AsType[*wire.StatusError](err); ok && refused.Status == http.StatusNotFound {
			continue // the build has failed
		}
		if err == nil {
			err = a.publishName(ctx, name, id, "", []string{owner})
		}
		if ledger.ExceptRefusal(err) != nil {
			return fmt.Errorf(`the build on host %s has ended, but the cluster could not record the name %s: see "ddocker nodes", and build again: %w`, a.Cfg.Name, name, err)
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// session connects a client to this node's BuildKit.
func (a *Images) session(w http.ResponseWriter, c *fleet.Call) error {
	owner := a.Who(c).Name
	err := a.admitBuild(c)
	if err == nil {
		err = a.openBuild(c.Context(), owner)
	}
	if err != nil {
		return err
	}
	defer a.closeBuild(c.Context(), owner)
	a.noteBuilders()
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
