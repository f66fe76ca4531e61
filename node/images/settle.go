package images

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/node/host"
)

// SettleImages waits for the log index, and then makes the names of this engine's images agree with
// the cluster's. It publishes the engine's own names, adds those of the cluster, and removes those
// that the cluster has removed. It returns what the engine removed since that index, also if Reconcile
// was first to do it. If it fails, Reconcile does it later.
func (n *Images) SettleImages(ctx context.Context, index uint64) ([]engine.RemovedImage, error) {
	if err := n.Cfg.Log.Read(ctx); err != nil {
		return nil, fmt.Errorf("read the cluster state: %w", err)
	}
	if err := n.Cfg.Log.Wait(ctx, index); err != nil {
		return nil, err
	}
	have, err := n.TakeNaming(ctx)
	if err != nil {
		return nil, err
	}
	defer n.completeStock(ctx, have) // a partial image may have got its first name
	defer n.Naming.Release()
	if err := n.tellImages(ctx, have); err != nil {
		return nil, err
	}
	err = n.SettleNames(ctx, have)
	var removed []engine.RemovedImage
	for _, r := range n.removed {
		if r.index >= cmp.Or(index, have.Index) {
			removed = append(removed, r.parts...)
		}
	}
	return removed, err
}

// removal is what the engine removed in one step, and the log index at which the step was planned.
type removal struct {
	index uint64
	parts []engine.RemovedImage
}

// maxRemovals is how many removals are remembered for SettleImages.
const maxRemovals = 256

// SettleNames carries out the plan of PlanNames, and reports to the cluster what the engine has
// then. The cluster must already know the given stock. Naming must have been held since before the
// stock was listed. Otherwise a name that was removed in the meantime would be published again.
func (n *Images) SettleNames(ctx context.Context, have *Stock) error {
	now, err := n.namingNow(ctx, have)
	if err != nil {
		return err
	}
	var steps []NameStep
	var index uint64
	n.Cfg.Log.View(func(l *ledger.Ledger) { steps, index = PlanNames(l, now), l.Index() })
	n.warnOfNamesakes()
	if len(steps) == 0 {
		return nil
	}
	if err := n.publish(ctx, steps); err != nil {
		return err
	}
	for _, s := range steps {
		gone, err := n.Apply(ctx, s, have)
		if err != nil {
			return err
		}
		if len(gone) > 0 {
			n.removed = append(n.removed[max(0, len(n.removed)+1-maxRemovals):], removal{index, gone})
		}
	}
	after, err := n.takeStock(ctx)
	if err != nil {
		return err
	}
	have.partial = after.partial
	n.noteNamed()
	return n.tellImages(ctx, after)
}

// namingNow collects what PlanNames needs to know.
func (n *Images) namingNow(ctx context.Context, have *Stock) (LocalNames, error) {
	now := LocalNames{Node: n.Cfg.ID, Images: have.Images, Used: map[string]bool{}, Archived: map[string]bool{}}
	n.Mu.Lock()
	now.Withheld = slices.Clone(n.withheld)
	n.Mu.Unlock()
	var claims []*ledger.Image
	var removals []ledger.Removal
	n.Cfg.Log.View(func(l *ledger.Ledger) { claims, removals = l.Claims(n.Cfg.ID), l.Removals(n.Cfg.ID) })
	now.Making, now.Overdue = n.openClaims(claims, time.Now())
	if len(removals) == 0 {
		return now, nil
	}
	list, err := n.Cfg.Engine.Containers(ctx)
	if err != nil {
		return now, err
	}
	for _, c := range list {
		now.Used[have.ID(c.ImageID)] = true
	}
	n.Cfg.Log.View(func(l *ledger.Ledger) {
		for _, id := range l.ArchiveBases(n.Cfg.ID) {
			now.Archived[id] = !now.Used[id]
		}
		maps.Copy(now.Used, l.ArchiveImages(n.Cfg.ID))
		for _, p := range l.Live(n.Cfg.ID) {
			for _, id := range p.Mounted {
				now.Used[id] = true
			}
		}
	})

	// The ledger may have forgotten this host's members, as after a restore from an older snapshot.
	if slices.ContainsFunc(removals, func(r ledger.Removal) bool { return ledger.IsBaseName(r.Name) }) {
		err = n.addStoredBases(ctx, now.Used)
	}
	return now, err
}

// publish adds to the cluster the names of this engine that it does not know.
func (n *Images) publish(ctx context.Context, steps []NameStep) error {
	var own []ledger.Image
	for _, s := range steps {
		if s.Verb == publish {
			own = append(own, ledger.Image{Name: s.Name, ID: s.ID, Layers: n.layers(ctx, s.ID)})
		}
	}
	for _, part := range SplitForMerge(own) {
		_, index, err := n.Cfg.Log.Propose(ctx, ledger.Command{Merge: &ledger.Merge{Node: n.Cfg.ID, Images: part}})
		if err != nil {
			return fmt.Errorf("publish names of images: %w", err)
		}
		if err := n.Cfg.Log.Wait(ctx, index); err != nil {
			return err
		}
	}
	return nil
}

// SplitForMerge splits images into lists that each fit into one Merge.
func SplitForMerge(images []ledger.Image) [][]ledger.Image {
	return host.SplitForLog(images, ledger.MaxMerge)
}

// Apply does one step. If the engine fails, or the ledger has decided otherwise in the
// meantime, that is not an error: the next look plans again.
func (n *Images) Apply(ctx context.Context, s NameStep, have *Stock) (removed []engine.RemovedImage, err error) {
	if s.Verb == publish {
		return nil, nil // publish has done all of them at once
	}
	n.Log.Info("settling the name of an image", "step", string(s.Verb), "name", s.Name, "image", ledger.Short(s.ID))
	switch s.Verb {
	case fulfil:
		i := ledger.Image{Name: s.Name, ID: s.ID, Owner: s.claim.Owner, Node: n.Cfg.ID, Layers: n.layers(ctx, s.ID)}
		return nil, n.proposeName(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: i, Claim: s.claim.Claim}})
	case keepName:
		i := ledger.Image{Name: s.Name, ID: s.ID, Node: n.Cfg.ID, Layers: n.layers(ctx, s.ID)}
		return nil, n.proposeName(ctx, ledger.Command{NameImage: &ledger.NameImage{Image: i}})
	case giveUp:
		return nil, n.proposeName(ctx, ledger.Command{Unclaim: &ledger.Unclaim{Claim: s.claim.Claim}})
	case Tag:
		err = n.tag(ctx, have.engine[s.ID], s.ID, s.Name)
	case Untag:
		if n.ClusterImageID(s.Name) != s.ID { // otherwise it was named again
			removed, err = n.untag(ctx, s.Name, s.ID, s.Force)
		}
	case Drop:
		if removed, err = n.drop(ctx, have.engine[s.ID], s.ID); len(removed) > 0 {
			n.Cfg.Images.Forget(s.ID)
		}
	}
	if err != nil && !engine.IsNotFound(err) {
		level := slog.LevelWarn
		if engine.HasChildren(err) {
			level = slog.LevelDebug
		}
		n.Log.Log(ctx, level, "could not settle the name of an image", "step", string(s.Verb), "name", s.Name, "image", ledger.Short(s.ID), "err", err)
	}
	return removed, nil
}

// proposeName sends the ledger a command about a name. A refusal is logged, not returned.
func (n *Images) proposeName(ctx context.Context, c ledger.Command) error {
	_, _, err := n.Cfg.Log.Propose(ctx, c)
	if refusal := ledger.RefusalIn(err); refusal != nil {
		n.Log.Warn("the cluster refused the name of an image", "err", refusal)
		return nil
	}
	if err != nil {
		return fmt.Errorf("settle the name of an image: %w", err)
	}
	return nil
}

// warnOfNamesakes warns, once each, of names that mean another image here than in the cluster. It
// is called with Naming held.
func (n *Images) warnOfNamesakes() {
	now := ledger.See(n.Cfg.Log, func(l *ledger.Ledger) map[string]string { return l.Namesakes(n.Cfg.ID) })
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if n.namesakes[name] != now[name] {
			n.Log.Warn("an image of this host and one of the cluster have the same name: use the name with the host for this host's image",
				"name", name+"@"+n.Cfg.Name, "image", ledger.Short(now[name]))
		}
	}
	n.namesakes = now
}

// Graces before a claim is given up. ClaimGrace is for a commit that this agent has not heard of yet,
// or whose outcome is unknown. longestMaking is for a pull or an import, which may take long.
const (
	ClaimGrace    = host.Grace
	longestMaking = time.Hour
)

// claimFirstSeen is when this agent first saw a claim of its node, or last worked on it, and the
// grace that starts then.
type claimFirstSeen struct {
	at    time.Time
	grace time.Duration
}

// openClaims returns the claims whose commit or pull is running, and those whose grace is over.
func (n *Images) openClaims(claims []*ledger.Image, now time.Time) (making, overdue map[string]bool) {
	making, overdue = map[string]bool{}, map[string]bool{}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	seen := map[string]claimFirstSeen{}
	for _, c := range claims {
		making[c.Claim] = n.committing[c.Claim] != nil || n.pulling[c.Claim]
		s, known := n.claims[c.Claim]
		switch {
		case making[c.Claim]:
			s = claimFirstSeen{now, ClaimGrace}
		case !known && n.claims == nil:
			s = claimFirstSeen{now, host.InheritedGrace}
		case !known && c.Commit: // its node is asked at once, or never
			s = claimFirstSeen{now, ClaimGrace}
		case !known:
			s = claimFirstSeen{now, longestMaking}
		}
		seen[c.Claim] = s
		overdue[c.Claim] = now.Sub(s.at) >= s.grace
	}
	n.claims = seen
	return making, overdue
}

// doubt starts the grace of a claim whose commit has an unknown outcome.
func (n *Images) doubt(claim string) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.claims != nil { // otherwise the grace starts with the first look
		n.claims[claim] = claimFirstSeen{time.Now(), ClaimGrace}
	}
}

// HoldClaim leaves a claim to its pull or build until release is called. Reconcile would fulfil it as soon as the engine
// has the tag, without the mark that the image is a registry's.
func (n *Images) HoldClaim(claim string) (release func()) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.pulling[claim] = true
	return func() {
		n.Mu.Lock()
		defer n.Mu.Unlock()
		delete(n.pulling, claim)
	}
}

// DoubtClaim leaves a claim whose pull has an unknown outcome to Reconcile. It fulfils the claim if the
// engine has the name, and otherwise gives it up after ClaimGrace.
func (n *Images) DoubtClaim(claim string) {
	n.doubt(claim)
	n.Kick()
}

// WithholdNames keeps new names of the repository from being published without an owner, until release is
// called. It is for a pull that learns its names only while the engine gives them.
func (n *Images) WithholdNames(repo string) (release func()) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.withheld = append(n.withheld, repo)
	return func() {
		defer n.Kick()
		n.Mu.Lock()
		defer n.Mu.Unlock()
		at := slices.Index(n.withheld, repo)
		n.withheld = slices.Delete(n.withheld, at, at+1)
	}
}

// Withholds reports whether the name is in a repository of WithholdNames, and no image of the cluster has it.
func (n *Images) Withholds(name string) bool {
	n.Mu.Lock()
	held := slices.Contains(n.withheld, Repository(name))
	n.Mu.Unlock()
	return held && n.ClusterImageID(name) == ""
}

// NamesUnsettled reports whether a name must still be added or removed here. A name that went to an
// image which is not here does not count: its removal waits until that image arrives. Nor does a claim that
// a pull or a build holds.
func (n *Images) NamesUnsettled() (waiting bool) {
	n.Mu.Lock()
	held := maps.Clone(n.pulling)
	n.Mu.Unlock()
	isLeft := func(claim *ledger.Image) bool { return !held[claim.Claim] }

	n.Cfg.Log.View(func(l *ledger.Ledger) {
		waits := func(r ledger.Removal) bool {
			i, here := l.Image(r.Name), l.Node(n.Cfg.ID)
			return r.Moved && here != nil && (i == nil || !here.HasImage(i.ID))
		}
		waiting = slices.ContainsFunc(l.Claims(n.Cfg.ID), isLeft) || slices.ContainsFunc(l.Removals(n.Cfg.ID), func(r ledger.Removal) bool { return !waits(r) })
	})
	return waiting
}
