package runner

import (
	"context"
	"errors"
	"fmt"

	"ddocker/consensus/ledger"
	"ddocker/machine/engine"
	"ddocker/machine/files"
)

// Each attempt of a member runs in a new container, which has the attempt's number and the member's latest code.

// lacksCode reports whether a member has new code, and its container has another [engine.LabelCode].
func lacksCode(p *ledger.Placement, label string) bool {
	return p.Code() != nil && p.Code().ImageID != label
}

// hasEarlierAttempt reports whether a member that is about to start needs a container with the next number.
func hasEarlierAttempt(p *ledger.Placement, has *engine.Details) bool {
	if gang := p.Gang(); gang != nil { // all count the rounds, also those that have ended before their own start
		return gang.Phase == ledger.PhaseDispatched && (has.Started != "" || p.Job.Starts > 0)
	}
	return has.Started != "" && !p.IsMigrating() // a new container would abort the move
}

// renew recreates the container of a member that is about to start, for its next attempt or its new code. If only the number
// of the attempt would be wrong, a failure leaves it to start as it is.
func (n *Runners) renew(r *runner, p *ledger.Placement, has *engine.Details) (id string, err error) {
	needsCode := lacksCode(p, has.Code)
	if !needsCode && !hasEarlierAttempt(p, has) {
		return p.Container, nil
	}
	if err = n.ReadLedger(); err == nil { // without a leader, neither container could start after the recreation
		id, err = n.recreateBeside(r, p)
	}
	if err == nil {
		return id, nil
	}
	if now, unknown := n.Cfg.Engine.Details(n.Life, p.Container); unknown != nil || now.Name != p.Name { // the ledger may take the new one
		return "", fmt.Errorf("%w: recreate container %s: %w", engine.ErrUnanswered, p.Name, err)
	}
	if needsCode {
		return "", fmt.Errorf("give it the new code: %w", err)
	}
	n.Log.Warn("member starts in its old container, with the number of its last attempt", "container", p.Name, "err", err)
	return p.Container, nil
}

// hasRunOnPlace reports whether a member has been started since it got its place. Until it rests, only its container knows how
// that run has ended.
func (n *Runners) hasRunOnPlace(ctx context.Context, p *ledger.Placement) bool {
	if p == nil || p.Job == nil || p.Rests() {
		return false
	}
	has, err := n.Cfg.Engine.Details(ctx, p.Container)
	l := &Look{Placement: p, Container: &has, Memory: n.recallOf(p.Container)}
	return err == nil && has.Started != "" && (!p.Dispatched() || l.wasStarted())
}

// prepareLayer reports whether the writable layer of a container can be passed on. It first records that there are files: the
// new container will look unused until its start. If the layer cannot be passed on, each attempt commits it. That takes time,
// and files that the member deletes later still take up space in that image.
func (n *Runners) prepareLayer(p *ledger.Placement) (passes bool, err error) {
	if !p.Written {
		_, err = n.Record(ledger.Command{Confirm: &ledger.Confirm{Placement: p.ID, Node: n.Cfg.ID, Container: p.Container, Written: true}})
	}
	if err != nil || n.Cfg.Files == nil {
		return false, err
	}
	_, err = n.Cfg.Files.Measure(n.Life, files.Source{Node: n.Cfg.ID, Container: p.Container}, files.Parts{})
	if errors.Is(err, files.ErrUnsupported) {
		return false, nil
	}
	return err == nil, err
}

// provideCode brings a member's new code to this engine, and returns its reference. Files that are in an image, or need a commit,
// cannot be separated from the old code. The new code is then withdrawn, so that the member can still be retried.
func (n *Runners) provideCode(p *ledger.Placement, old *engine.Container, needsCommit bool) (ref string, err error) {
	image, err := n.Cfg.Engine.ImageConfig(n.Life, old.ImageID)
	if err != nil && !engine.IsNotFound(err) {
		return "", err
	}
	if needsCommit || image.Labels[engine.LabelFiles] != "" {
		if _, err := n.Record(ledger.Command{Recode: &ledger.Recode{Placement: p.ID}}); err != nil {
			return "", err
		}
		return "", fmt.Errorf(`host %s cannot separate its files from the old code: "ddocker jobs retry %s" runs the old code, `+
			`and a submit with another --name the new`, n.Cfg.Name, p.Name)
	}
	as := *p
	as.Image, as.ImageID = p.Code().Image, p.Code().ImageID
	if err := n.Images.Prefetch(&as); err != nil {
		return "", err
	}
	return n.Images.ProvideFrom(n.Life, &as, as.ImageID, n.Cfg.ID)
}
