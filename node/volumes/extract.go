package volumes

import (
	"errors"
	"slices"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/internal/clock"
	"ddocker/machine/files"
	"ddocker/node/host"
)

const (
	// choicePatience is how long extracted volumes wait for their names. After that, the agent with the request must have died.
	choicePatience = time.Minute
	// abortedLife is how long an aborted extraction stays in the ledger, so that the request can read the reason.
	abortedLife = 2 * time.Second
)

// extract does the work of an extraction's present state.
func (n *Volumes) extract(j *job, o *ledger.Object) (err error) {
	switch o.Extraction() {
	case ledger.ExtractionReady:
		return n.awaitChoice(j, o)
	case ledger.ExtractionAborted:
		return n.removeExtracted(j)
	}
	if err := n.copies.Acquire(j.ctx); err != nil {
		return err
	}
	defer n.copies.Release()
	stage, from := StageName(o.Name), o.Transfer.Restore
	j.expected.Store(from.Bytes)
	err = n.Cfg.Files.Assemble(j.ctx, files.Assembly{Stage: stage, Volumes: files.Pieces{files.WholeVolume: {Node: from.Node, Stage: from.Stage}}, Report: j.received.Store})
	if err == nil && !from.Linked {
		err = n.Cfg.Files.Separate(j.ctx, stage)
	}
	if err != nil {
		return n.AdviseOnDamage(err, from.Stage, string(o.Formerly))
	}
	return n.install(j, o)
}

// awaitChoice fails if the volumes of a restore have been ready for too long.
func (n *Volumes) awaitChoice(j *job, o *ledger.Object) error {
	isCopying := func(l *ledger.Ledger) bool {
		return slices.ContainsFunc(l.Extractions(o.Index), func(other *ledger.Object) bool { return other.Extraction() == ledger.ExtractionCopying })
	}
	for {
		wasCopying := ledger.See(n.Cfg.Log, isCopying)
		if !clock.Sleep(j.ctx, choicePatience) || !wasCopying {
			return host.Final(errors.New("the restore was interrupted"))
		}
	}
}

// removeExtracted removes the stage, too: the next restore may get the same name, and another point.
func (n *Volumes) removeExtracted(j *job) error {
	clock.Sleep(j.ctx, abortedLife)
	if err := n.Cfg.Files.Drop(j.ctx, StageName(j.volume), files.DropScratch); err != nil {
		return err
	}
	isPlaceholder, err := n.Cfg.Files.IsPlaceholder(j.ctx, j.volume)
	if err == nil && !isPlaceholder { // a sweep removes placeholders
		_, err = n.Cfg.Engine.RemoveVolume(j.ctx, j.volume)
	}
	return err
}
